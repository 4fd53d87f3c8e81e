//! The table of links to other members. Executes the core's effects on the links, and passes their
//! input to the inbox.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{ServerId, Zxid};
use node::zab::{ElectionCause, Input, Notification, Packet, PeerFault};
use node::{LogPosition, MemberEffect, PeerIdentity, PeerInput, PeerMessage};
use parking_lot::{Condvar, Mutex};
use storage::StagingArea;
use tokio::sync::{mpsc, watch};
use tree::{Tree, View};

use super::link::{Link, SyncWriter};
use crate::inbox::{Inbox, Message};

/// Work that takes too long to run under the driver's lock.
pub(crate) enum BackgroundJob {
    /// Connect to a leader.
    Connect(ServerId, Attempt),
    /// Synchronize a learner up to `view`. If the link is gone, only release the view.
    SyncLearner {
        to: Option<SyncWriter>,
        /// The learner's last zxid, if a DIFF from the log may be possible.
        since: Option<Zxid>,
        view: View,
    },
    /// Free a tree, which may be large.
    DropTree(Box<Tree>),
}

/// Numbers the attempts to connect to a leader. Only the latest one is valid.
pub(crate) type Attempt = u64;

/// The connections to other members.
///
/// # Invariant
/// The core receives no more input from a link that was closed locally, or replaced by a newer link
/// to the same peer.
pub(crate) struct PeerLinks {
    pub(crate) me: PeerIdentity,
    table: Mutex<LinkTable>,
    /// Notified when the server has left the ensemble.
    left: Condvar,
    /// The vote to send to each member. A newer vote replaces an unsent one.
    votes: Mutex<BTreeMap<ServerId, watch::Sender<Option<Notification>>>>,
    /// Bounded in practice: each link has one sync transfer, and only one connection attempt is
    /// valid.
    jobs: mpsc::UnboundedSender<BackgroundJob>,
    /// Staged snapshots, for the disk thread to use or discard.
    pub(crate) staging: Mutex<StagingArea<LogPosition>>,
    /// Held while a snapshot is received. The number names its staged files.
    pub(super) transfer: Arc<tokio::sync::Mutex<u64>>,
}

#[derive(Default)]
struct LinkTable {
    links: BTreeMap<ServerId, Arc<Link>>,
    /// Links whose first packet the core has not handled yet. Until it has, its packets for that
    /// learner belong to the previous link.
    pending: BTreeMap<ServerId, Arc<Link>>,
    attempt: Attempt,
    /// True once the server has left the ensemble and accepts no more links.
    is_shut_down: bool,
}

impl PeerLinks {
    pub(crate) fn new(
        me: PeerIdentity,
        votes: BTreeMap<ServerId, watch::Sender<Option<Notification>>>,
        jobs: mpsc::UnboundedSender<BackgroundJob>,
    ) -> PeerLinks {
        PeerLinks {
            me,
            table: Mutex::default(),
            left: Condvar::new(),
            votes: Mutex::new(votes),
            jobs,
            staging: Mutex::default(),
            transfer: Arc::default(),
        }
    }

    /// Adds a server that no `server.N` line names to those that can be sent votes.
    pub(super) fn add_vote_receiver(
        &self,
        server: ServerId,
    ) -> watch::Receiver<Option<Notification>> {
        let (sender, receiver) = watch::channel(None);
        self.votes.lock().insert(server, sender);
        receiver
    }

    pub(super) fn remove_vote_receiver(&self, server: ServerId) {
        self.votes.lock().remove(&server);
    }

    /// The number of links, admitted or not, to the servers that `is_counted` selects.
    pub(super) fn count(&self, is_counted: impl Fn(ServerId) -> bool) -> usize {
        let table = self.table.lock();
        table.links.keys().chain(table.pending.keys()).filter(|id| is_counted(**id)).count()
    }

    /// True if the server has connected to this leader as a follower, not as an observer.
    pub(crate) fn is_follower(&self, server: ServerId) -> bool {
        self.link_to(server).is_some_and(|link| link.is_to_follower())
    }

    /// Executes an effect of the core. A disk operation is returned to the caller instead.
    pub(crate) fn execute(&self, effect: MemberEffect) -> Option<node::DiskOp> {
        match effect {
            MemberEffect::Notify(to, peer_message) => {
                if let Some(vote) = self.votes.lock().get(&to) {
                    vote.send_replace(Some(peer_message));
                }
            }
            MemberEffect::Connect(leader) => {
                let mut table = self.table.lock();
                table.attempt += 1;
                self.spawn_job(BackgroundJob::Connect(leader, table.attempt));
            }
            MemberEffect::Disconnect(on, why) => {
                if let Some(link) = self.table.lock().links.remove(&on) {
                    if let Some(why) = why {
                        tracing::warn!(server = on.0, "disconnected peer: {}", describe_fault(why));
                    }
                    link.close();
                }
            }
            MemberEffect::Send(to, peer_message) => self.send(to, &peer_message),
            MemberEffect::SendSnapshot { to, since, view } => {
                let to = self.link_to(to).map(|link| link.begin_sync());
                self.spawn_job(BackgroundJob::SyncLearner { to, since, view });
            }
            MemberEffect::ReceiveSnapshot(position) => {
                let table = self.table.lock();
                table.links.values().for_each(|link| link.request_snapshot(position));
            }
            MemberEffect::Disk(op) => return Some(op),
            MemberEffect::StartElection(why) => {
                if why == Some(ElectionCause::Shutdown) {
                    self.leave();
                } else {
                    self.close_all();
                }
            }
            MemberEffect::StartServing(..) => {}
            MemberEffect::DropTree(tree) => self.spawn_job(BackgroundJob::DropTree(tree)),
        }
        None
    }

    fn spawn_job(&self, job: BackgroundJob) {
        // The receiver is gone during shutdown.
        let _ = self.jobs.send(job);
    }

    fn send(&self, to: ServerId, peer_message: &PeerMessage) {
        if let PeerMessage::Zab(Packet::Rejected(end)) = peer_message {
            tracing::error!(
                server = to.0,
                leader_zxid = %end,
                "rejected a member that is ahead of the leader: it has history that this quorum \
                 lacks, as after a restore from backup; stop it and run `rookeeper recover resync`, \
                 or it may win a later election if it is not quarantined"
            );
        }
        if *peer_message == PeerMessage::Resync {
            tracing::warn!(server = to.0, "told a member with a digest mismatch to resync");
        }
        if let Some(link) =
            self.link_to(to).filter(|link| !peer_message.is_extension() || link.has_extensions())
        {
            link.append(|out| match peer_message {
                // A Java follower does not know INFORM, even if this leader gives it no vote.
                PeerMessage::Zab(Packet::Inform(zxid, entry)) if link.is_to_follower() => {
                    PeerMessage::Zab(Packet::Proposal(*zxid, entry.clone())).write(self.me, out);
                    PeerMessage::Zab(Packet::Commit(*zxid)).write(self.me, out);
                }
                _ => peer_message.write(self.me, out),
            });
        }
    }

    fn link_to(&self, server: ServerId) -> Option<Arc<Link>> {
        self.table.lock().links.get(&server).cloned()
    }

    /// Flushes all links.
    pub(crate) fn flush(&self) {
        let links: Vec<Arc<Link>> = self.table.lock().links.values().cloned().collect();
        links.iter().for_each(|link| link.flush());
    }

    /// Frees the memory that lagging learners take.
    pub(crate) fn close_lagging(&self) {
        let links: Vec<Arc<Link>> = self.table.lock().links.values().cloned().collect();
        links.iter().for_each(|link| link.close_if_lagging());
    }

    fn close_all(&self) {
        let mut table = self.table.lock();
        table.attempt += 1;
        std::mem::take(&mut table.links).into_values().for_each(|link| link.close());
    }

    /// Waits until the core has left the ensemble or the timeout passes, then closes all links.
    pub(crate) fn wait_until_left(&self, timeout: Duration) {
        self.left.wait_while_for(&mut self.table.lock(), |table| !table.is_shut_down, timeout);
        self.leave();
    }

    /// Closes all links for shutdown and refuses new ones.
    fn leave(&self) {
        self.close_all();
        let mut table = self.table.lock();
        table.is_shut_down = true;
        std::mem::take(&mut table.pending).into_values().for_each(|link| link.close());
        self.left.notify_all();
    }

    // --- input to the core

    /// Registers a new learner's link as pending, and queues its first packet for the core.
    pub(crate) fn add_pending(&self, link: &Arc<Link>, peer_message: PeerMessage, inbox: &Inbox) {
        let mut table = self.table.lock();
        if table.is_shut_down {
            return link.close();
        }
        if let Some(old) = table.pending.insert(link.peer, link.clone()) {
            old.close();
        }
        inbox.put([Message::LearnerConnected(link.clone(), peer_message)]);
    }

    /// Makes a pending link current, just before the core handles its first packet. Returns false
    /// if the learner has since reconnected or disconnected.
    pub(crate) fn admit(&self, link: &Arc<Link>) -> bool {
        let mut table = self.table.lock();
        let last = table.pending.get(&link.peer);
        let is_last = last.is_some_and(|last| Arc::ptr_eq(last, link));
        if is_last
            && let Some(arrived) = table.pending.remove(&link.peer)
            && let Some(old) = table.links.insert(link.peer, arrived)
        {
            old.close();
        }
        is_last
    }

    /// Registers a link to the leader. Returns false if the attempt is obsolete.
    pub(crate) fn on_connected(&self, link: &Arc<Link>, attempt: Attempt, inbox: &Inbox) -> bool {
        let mut table = self.table.lock();
        let is_wanted = table.attempt == attempt && !table.is_shut_down;
        if is_wanted {
            if let Some(old) = table.links.insert(link.peer, link.clone()) {
                old.close();
            }
            let connected = Input::Connected(link.peer);
            inbox.put([Message::Peer(PeerInput::Zab(connected))]);
        }
        is_wanted
    }

    /// Reports that the leader is unreachable, unless the attempt is obsolete.
    pub(crate) fn on_connect_failed(&self, leader: ServerId, attempt: Attempt, inbox: &Inbox) {
        if self.table.lock().attempt == attempt {
            let disconnected = Input::Disconnected(leader);
            inbox.put([Message::Peer(PeerInput::Zab(disconnected))]);
        }
    }

    pub(crate) fn is_current_attempt(&self, attempt: Attempt) -> bool {
        self.table.lock().attempt == attempt
    }

    /// Queues input from a link. Returns false, and queues nothing, if the link is no longer
    /// current.
    pub(crate) fn submit(
        &self,
        link: &Arc<Link>,
        inputs: impl IntoIterator<Item = PeerInput>,
        inbox: &Inbox,
    ) -> bool {
        let table = self.table.lock();
        let is_current = table.is_current(link);
        if is_current {
            inbox.put(inputs.into_iter().map(Message::Peer));
        }
        is_current
    }

    /// Reports that a link has ended, if it is still current.
    pub(crate) fn on_closed(&self, link: &Arc<Link>, inbox: &Inbox) {
        let mut table = self.table.lock();
        if table.is_current(link) {
            let disconnected = Input::Disconnected(link.peer);
            inbox.put([Message::Peer(PeerInput::Zab(disconnected))]);
            let LinkTable { links, pending: arriving, .. } = &mut *table;
            for links in [links, arriving] {
                if links.get(&link.peer).is_some_and(|known| Arc::ptr_eq(known, link)) {
                    links.remove(&link.peer);
                }
            }
        }
    }
}

impl LinkTable {
    /// True if this is the newest link to its peer.
    fn is_current(&self, link: &Arc<Link>) -> bool {
        let known = [&self.links, &self.pending].map(|links| links.get(&link.peer));
        known.into_iter().flatten().next_back().is_some_and(|known| Arc::ptr_eq(known, link))
    }
}

fn describe_fault(fault: PeerFault) -> &'static str {
    match fault {
        PeerFault::DuplicateId => "it has this server's id",
        PeerFault::ImplausibleEpoch => "its acceptedEpoch is implausible for this ensemble",
        PeerFault::UnexpectedPacket => "unexpected packet",
        PeerFault::InvalidProposal => "invalid proposal",
        PeerFault::Timeout => "timed out (syncLimit, or initLimit while joining)",
        PeerFault::NotAcking => "no ACK within syncLimit; check whether its disk has stalled",
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    async fn link(listener: &TcpListener, learner: ServerId) -> Arc<Link> {
        let address = listener.local_addr().expect("an address");
        let (called, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        called.expect("a connection");
        Link::new(learner, accepted.expect("a connection").0)
    }

    #[tokio::test]
    async fn only_the_newest_pending_link_is_admitted() {
        let (jobs, _) = mpsc::unbounded_channel();
        let me =
            PeerIdentity { server: ServerId(1), votes: true, config_version: base::Zxid::ZERO };
        let links = PeerLinks::new(me, BTreeMap::new(), jobs);
        let (inbox, learner) = (Inbox::default(), ServerId(2));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let (old, new) = (link(&listener, learner).await, link(&listener, learner).await);
        let greeting = || PeerMessage::Zab(Packet::LearnerInfo { accepted: base::Epoch::ZERO });
        links.add_pending(&old, greeting(), &inbox);
        links.add_pending(&new, greeting(), &inbox);
        let mut waiting = Vec::new();
        inbox.take(&mut waiting);
        let admitted = waiting.iter().filter_map(|message| match message {
            Message::LearnerConnected(link, _) => {
                Some((Arc::ptr_eq(link, &new), links.admit(link)))
            }
            _ => None,
        });
        assert_eq!(admitted.collect::<Vec<_>>(), [(false, false), (true, true)]);
    }
}
