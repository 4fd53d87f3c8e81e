//! The table of links to other members. Executes the core's effects on the links, and passes their
//! input to the inbox.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use base::ServerId;
use engine::{Attempt, Inbox, LinkTable};
use node::zab::{
    ElectionCause, Input, KEEPALIVE, Membership, Notification, Packet, PeerFault, StepDownReason,
};
use node::{Effect, PeerInput, PeerMessage};
use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;

use crate::driver::admission::AdmissionState;
use crate::driver::jobs::{BackgroundJob, JobQueue};
use crate::driver::membership::{MembershipView, log_awaited_quorum, log_pending};
use crate::driver::quorum_metrics::Transfers;
use crate::driver::rehearsals::Rehearsals;
use crate::driver::{Event, Message};
use crate::memory::MemoryBudget;
use crate::net::link::Link;

/// The connections to other members.
pub(crate) struct PeerLinks {
    /// What this server's notifications say about its ensemble's id.
    pub(crate) identity: Mutex<Option<node::zab::IdentityReport>>,
    pub(crate) me: ServerId,
    table: Mutex<LinkTable<Arc<Link>>>,
    /// The links of the last hand-over, which send their last packets before they close.
    lingering: Mutex<Vec<Weak<Link>>>,
    /// Notified when the server has left the ensemble.
    left: Condvar,
    /// The membership, for the tasks. It changes only while `votes` is locked.
    view: watch::Sender<MembershipView>,
    /// The leader, while this server follows it.
    pub(crate) followed: watch::Sender<Option<ServerId>>,
    /// True while this server is the elected leader, as of the last turn.
    pub(crate) elected: watch::Sender<bool>,
    /// The vote to send to each member. A newer vote replaces an unsent one.
    votes: Mutex<BTreeMap<ServerId, watch::Sender<Option<Notification>>>>,
    jobs: JobQueue,
    /// Held while a snapshot is received. The number names its staged files.
    pub(crate) transfer: Arc<tokio::sync::Mutex<u64>>,
    pub(crate) diffs: Transfers,
    pub(crate) snaps: Transfers,
    pub(crate) rehearsals: Rehearsals,
    pub(crate) admission: AdmissionState,
}

impl PeerLinks {
    pub(crate) fn new(
        me: ServerId,
        view: watch::Sender<MembershipView>,
        jobs: JobQueue,
    ) -> PeerLinks {
        if let Some(pending) = &view.borrow().membership.pending {
            log_pending(me, pending);
        }

        PeerLinks {
            me,
            identity: Mutex::default(),
            table: Mutex::default(),
            lingering: Mutex::default(),
            left: Condvar::new(),
            view,
            followed: watch::Sender::new(None),
            elected: watch::Sender::new(false),
            votes: Mutex::default(),
            jobs,
            transfer: Arc::default(),
            diffs: Transfers::default(),
            snaps: Transfers::default(),
            rehearsals: Rehearsals::default(),
            admission: AdmissionState::default(),
        }
    }

    /// The current membership.
    pub(crate) fn view(&self) -> MembershipView {
        self.view.borrow().clone()
    }

    /// Publishes whether this server is the elected leader. Only a change wakes the tasks.
    pub(crate) fn set_elected(&self, is_elected: bool) {
        if *self.elected.borrow() != is_elected {
            self.elected.send_replace(is_elected);
        }
    }

    /// Returns the votes for a server, beginning with one that no task has sent yet.
    pub(crate) fn subscribe_votes(
        &self,
        server: ServerId,
    ) -> watch::Receiver<Option<Notification>> {
        let mut receiver = self.votes.lock().entry(server).or_default().subscribe();
        if receiver.borrow().is_some() {
            receiver.mark_changed();
        }
        receiver
    }

    /// Forgets the vote for a server, unless that has just become a member.
    pub(crate) fn unsubscribe_votes(&self, server: ServerId) {
        let mut votes = self.votes.lock();
        if !self.view.borrow().is_listed(server) {
            votes.remove(&server);
        }
    }

    /// The number of links, admitted or not, to the servers that `is_counted` selects.
    pub(crate) fn count(&self, is_counted: impl Fn(ServerId) -> bool) -> usize {
        self.table.lock().iter().filter(|(server, _)| is_counted(*server)).count()
    }

    /// True while so much is unsent to the followed leader that no more requests should be relayed.
    pub(crate) fn is_leader_link_full(&self) -> bool {
        let leader = *self.followed.borrow();
        let link = leader.and_then(|leader| self.link_to(leader));
        link.is_some_and(|link| link.unsent_bytes() > MemoryBudget::IN_FLIGHT_SOFT.bytes())
    }

    /// True if a connected leader or learner does not support Rookeeper's extensions.
    pub(crate) fn has_java_peer(&self) -> bool {
        self.table.lock().iter().any(|(_, link)| !link.has_extensions())
    }

    /// Changes the table, and closes the links that have left it.
    fn update<R>(&self, change: impl FnOnce(&mut LinkTable<Arc<Link>>) -> R) -> R {
        let mut table = self.table.lock();
        let result = change(&mut table);

        for (_, link) in table.take_dropped() {
            link.close();
        }
        result
    }

    /// Executes an effect of the core, if it concerns other members.
    pub(crate) fn execute(&self, effect: Effect) {
        match effect {
            Effect::Notify(to, notification) => self.send_vote(to, notification),
            Effect::MembershipChanged(membership) => self.set_membership(membership),
            Effect::AwaitingQuorum { config, reported_by } => {
                log_awaited_quorum(self.me, &config, reported_by);
            }
            Effect::ConnectToMaster(master) => {
                let attempt = self.update(LinkTable::begin_attempt);
                self.jobs.push(BackgroundJob::ConnectToMaster(master, attempt));
            }
            Effect::Connect(leader) => {
                let attempt = self.update(LinkTable::begin_attempt);
                self.jobs.push(BackgroundJob::Connect(leader, attempt));
            }
            Effect::Disconnect(peer, fault) => self.disconnect(peer, fault),
            Effect::Send(to, message) => self.send(to, &message),
            Effect::SendProposals(to, batch) => {
                if let Some(link) = self.link_to(to) {
                    link.append_proposals(&batch);
                }
            }
            Effect::SendSnapshot { to, since, comparison, is_in_epoch, view } => {
                // The job is queued even without a link, because it must end the view.
                let to = self.link_to(to).map(|link| link.begin_sync());
                self.jobs.push(BackgroundJob::SyncLearner {
                    to,
                    since,
                    comparison,
                    is_in_epoch,
                    view: *view,
                });
            }
            Effect::SendLog { to, since, upto } => {
                if let Some(link) = self.link_to(to) {
                    self.jobs.push(BackgroundJob::SendLog { to: link.begin_sync(), since, upto });
                }
            }
            Effect::ReceiveSnapshot(position) => {
                self.table.lock().admitted().for_each(|link| link.request_snapshot(position));
            }
            Effect::StartElection(Some(ElectionCause::Shutdown)) => self.leave(),
            Effect::StartElection(Some(
                ElectionCause::SteppedDown(
                    StepDownReason::Reconfigured(_)
                    | StepDownReason::Transferred(_)
                    | StepDownReason::ZxidRollover,
                )
                | ElectionCause::Restore,
            )) => self.close_all_after_flush(),
            Effect::StartElection(_) => self.update(LinkTable::disconnect_all),
            Effect::DropTree(_)
            | Effect::StartServing(..)
            | Effect::ForeignServer(_)
            | Effect::DiffRejected(_)
            | Effect::DiffUnverified(_)
            | Effect::Append(_)
            | Effect::Disk(_)
            | Effect::RestoreEnded(_) => {}
        }
    }

    fn send_vote(&self, to: ServerId, notification: Notification) {
        let mut votes = self.votes.lock();

        // The task of a new member may not run yet.
        if votes.contains_key(&to) || self.view.borrow().is_listed(to) {
            votes.entry(to).or_default().send_replace(Some(notification));
        }
    }

    /// Publishes the membership, and forgets the votes for non-members that no task will send.
    fn set_membership(&self, membership: Membership) {
        let mut votes = self.votes.lock();
        self.view.send_modify(|view| {
            view.update(self.me, membership);
            votes.retain(|server, vote| view.is_listed(*server) || !vote.is_closed());
        });
    }

    fn disconnect(&self, peer: ServerId, fault: Option<PeerFault>) {
        let had_link = self.update(|table| table.disconnect(peer));
        if had_link && let Some(fault) = fault {
            tracing::warn!(server = peer.0, "disconnected peer: {}", describe_fault(fault));
        }
    }

    /// Ends the links for a hand-over. Their last packets must still be sent, because they name the
    /// successor or complete its log.
    fn close_all_after_flush(&self) {
        let mut table = self.table.lock();
        table.disconnect_all();

        let links = table.take_dropped();
        for (_, link) in &links {
            link.close_after_flush();
        }
        *self.lingering.lock() = links.iter().map(|(_, link)| Arc::downgrade(link)).collect();
    }

    fn send(&self, to: ServerId, message: &PeerMessage) {
        log_divergence(to, message);

        // A Java peer does not know the packets of Rookeeper's extensions.
        let Some(link) = self.link_to(to) else { return };
        if message.is_extension() && !link.has_extensions() {
            return;
        }

        if let PeerMessage::Zab(Packet::LearnerInfo(_)) = message {
            return link.append_with_pass(|out| message.write(self.me, out));
        }

        link.append(|out| message.write(self.me, out));
        match message {
            PeerMessage::Zab(Packet::Ping(_)) => {
                link.set_keepalive(self.me, Packet::Ping(KEEPALIVE));
            }
            PeerMessage::Pong(..) => link.set_keepalive(self.me, Packet::Pong(KEEPALIVE)),
            _ => {}
        }
    }

    pub(crate) fn link_to(&self, server: ServerId) -> Option<Arc<Link>> {
        self.table.lock().get(server).cloned()
    }

    /// The links that the core has admitted.
    pub(crate) fn admitted(&self) -> Vec<Arc<Link>> {
        self.table.lock().admitted().cloned().collect()
    }

    /// Flushes all links.
    pub(crate) fn flush(&self) {
        for link in &self.admitted() {
            link.flush();
        }
    }

    /// Frees the memory that lagging learners take.
    pub(crate) fn close_lagging(&self, pre_image_bytes: usize) {
        for link in &self.admitted() {
            link.close_if_lagging(pre_image_bytes);
        }
    }

    /// Waits until the core has left the ensemble or the timeout passes, then closes all links.
    pub(crate) fn wait_until_left(&self, timeout: Duration) {
        self.left.wait_while_for(&mut self.table.lock(), |table| !table.is_shut_down(), timeout);
        self.leave();
    }

    /// Waits until the links of the last hand-over have closed, or the timeout passes. Their
    /// packets may be the only word of a change that has removed this server.
    pub(crate) fn wait_for_lingering(&self, timeout: Duration) {
        let links = std::mem::take(&mut *self.lingering.lock());
        let deadline = Instant::now() + timeout;
        for link in links.iter().filter_map(Weak::upgrade) {
            link.wait_until_closed(deadline);
        }
    }

    /// Closes all links for shutdown and refuses new ones.
    fn leave(&self) {
        self.update(LinkTable::shut_down);
        self.left.notify_all();
    }

    // Inputs are queued while the table is locked, so that none follows its link's replacement.

    /// Registers a new learner's link as pending, and queues its first packet for the core.
    pub(crate) fn add_pending(&self, link: &Arc<Link>, message: PeerMessage, inbox: &Inbox<Event>) {
        self.update(|table| {
            if table.add_pending(link.peer, link.clone()) {
                inbox.put([Message::Shell(Event::LearnerConnected(link.clone(), message))]);
            }
        });
    }

    /// See [`LinkTable::admit`].
    pub(crate) fn admit(&self, link: &Arc<Link>) -> bool {
        self.update(|table| table.admit(link.peer, link))
    }

    /// Registers a link to the leader. Returns false if the attempt is obsolete.
    pub(crate) fn on_connected(
        &self,
        link: &Arc<Link>,
        attempt: Attempt,
        inbox: &Inbox<Event>,
    ) -> bool {
        self.update(|table| {
            let is_wanted = table.complete_attempt(attempt, link.peer, link.clone());
            inbox.put(is_wanted.then(|| PeerInput::Zab(Input::Connected(link.peer)).into()));
            is_wanted
        })
    }

    /// Reports that the leader is unreachable, unless the attempt is obsolete.
    pub(crate) fn on_connect_failed(
        &self,
        leader: ServerId,
        attempt: Attempt,
        inbox: &Inbox<Event>,
    ) {
        let table = self.table.lock();
        if table.is_current_attempt(attempt) {
            inbox.put([PeerInput::Zab(Input::Disconnected(leader)).into()]);
        }
    }

    pub(crate) fn is_current_attempt(&self, attempt: Attempt) -> bool {
        self.table.lock().is_current_attempt(attempt)
    }

    /// Queues input from a link. Returns false, and queues nothing, if the link is no longer
    /// current.
    pub(crate) fn submit(
        &self,
        link: &Arc<Link>,
        inputs: impl IntoIterator<Item = PeerInput>,
        inbox: &Inbox<Event>,
    ) -> bool {
        let table = self.table.lock();
        let is_current = table.is_current(link.peer, link);
        if is_current {
            inbox.put(inputs.into_iter().map(Message::from));
        }
        is_current
    }

    /// Reports that a link has ended, if it is still current.
    pub(crate) fn on_closed(&self, link: &Arc<Link>, inbox: &Inbox<Event>) {
        let mut table = self.table.lock();
        if table.handle_ended(link.peer, link) {
            inbox.put([PeerInput::Zab(Input::Disconnected(link.peer)).into()]);
        }
    }
}

/// Logs a message that tells a member that its data differs from the leader's.
fn log_divergence(to: ServerId, message: &PeerMessage) {
    match message {
        PeerMessage::Zab(Packet::Rejected(end)) => tracing::error!(
            server = to.0,
            leader_zxid = %end,
            "rejected a member that is ahead of the leader: it has history that this quorum \
             lacks, as after a restore from backup; stop it and run `rookeeper recover resync`, \
             or it may win a later election if it is not quarantined"
        ),
        PeerMessage::Resync => {
            tracing::warn!(server = to.0, "told a member with a digest mismatch to resync");
        }
        _ => {}
    }
}

fn describe_fault(fault: PeerFault) -> &'static str {
    match fault {
        PeerFault::DuplicateId => "it has this server's id",
        PeerFault::ImplausibleEpoch => "its acceptedEpoch is implausible for this ensemble",
        PeerFault::ConfigMismatch => "its configuration has another version",
        PeerFault::UnexpectedPacket => "unexpected packet",
        PeerFault::InvalidProposal => "invalid proposal",
        PeerFault::Timeout => "timed out (syncLimit, or initLimit while joining)",
        PeerFault::AheadOfMaster => "the observer has newer transactions than this follower",
        PeerFault::ForeignEnsemble => "it has the data of another ensemble",
        PeerFault::RelayFull => "too many relayed requests await the leader's reply",
        PeerFault::NoSecret => {
            "it cannot check secret session passwords; `rookeeper cluster passwords java` lets it in"
        }
        PeerFault::NotAcking => "no ACK within syncLimit; check whether its disk has stalled",
    }
}
