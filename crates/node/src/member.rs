//! This server's part in an ensemble: what it agrees on with the others, and what is to be done for that.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use base::{Now, ServerId, Zxid};
use tree::{Tree, View};
use zab::{
    Effect, Ending, Ensemble, Epochs, History, Input, Notification, Offence, Packet, Peer,
    Question, Ticket, Timing,
};

use crate::digests::DigestMonitor;
use crate::flight::Append;
use crate::relay::Relay;
use crate::said::{Entry, Introduction, Said};
use crate::wards::{Asker, Wards};

/// The shortest interval between sync heartbeats, in milliseconds.
const SYNC_HEARTBEAT_MS: i64 = 100;

/// What a member of an ensemble is told at its birth.
#[derive(Clone, Debug)]
pub struct Membership {
    /// Its id (`myid`).
    pub me: ServerId,
    /// All members.
    pub ensemble: Ensemble,
    /// How long things may take.
    pub timing: Timing,
    /// Whether clients are served by this server while it leads (`leaderServes`).
    pub leader_serves: bool,
    /// Who knows of new sessions.
    pub local_sessions: LocalSessions,
    /// After how long without a leader this server shows its state to clients that only read, in milliseconds; none is never
    /// (`readonlymode.enabled`).
    pub shows_after_ms: Option<i64>,
    /// The list of members for clients to read (`/zookeeper/config`).
    pub members: String,
    /// What its epoch files say.
    pub epochs: Epochs,
    /// True if an earlier run has recorded a [quarantine](Chore::Quarantine).
    pub is_quarantined: bool,
    /// The log that its tree was made from.
    pub history: History<Entry>,
}

/// Whether a new session is known to nobody but the server that its client has come to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LocalSessions {
    /// All servers know it.
    #[default]
    Never,
    /// It is, for good, and owns no nodes (`localSessionsEnabled`).
    Always,
    /// It is until it creates an ephemeral node (`localSessionsUpgradingEnabled`).
    UntilTheyOwn,
}

/// What a member hears of others and of its disk.
pub enum News {
    /// Something that the agreement alone is about.
    Agreement(Input<Entry>),
    /// Something was said on a link.
    Said(ServerId, Said),
    /// The whole state has come that [`Order::TakeState`] asked for. It lies durably beside the other files.
    StateTaken(Ticket, Box<Tree>),
    /// The tree is made again from the files ([`Reread::Wanted`]).
    Reread(Box<Tree>),
    /// The link to the leader is not being read, because the disk is behind.
    Backpressure,
}

/// What a server is among others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// There are no others.
    Alone,
    /// It has no leader, and serves nobody.
    Looking,
    /// It has no leader, and serves those who only want to read.
    ReadOnly,
    /// It leads.
    Leading,
    /// It follows, and votes.
    Following,
    /// It follows, and has no vote.
    Observing,
}

/// What a leader is asked by operators.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// Servers that learn from it.
    pub learners: usize,
    /// Voters among them that hold the history.
    pub synced_followers: usize,
    /// Syncs that are not answered yet.
    pub pending_syncs: usize,
    /// Since when it leads, on the monotonic clock, in milliseconds.
    pub since_ms: i64,
    /// Bytes of its proposals: the last, the least and the greatest; none before the first.
    pub proposal_bytes: Option<[usize; 3]>,
}

/// What the shell is to do for a member. All that is for one link, or for the disk, is to be done in its order.
pub enum Order {
    /// Tells a server how this one votes. Only the last such word counts, and that is said again on a new connection.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Ends a link, because of this if the other side is to blame.
    HangUp(ServerId, Option<Offence>),
    /// Says something on a link.
    Tell(ServerId, Said),
    /// Brings a learner up to what is in view: with the whole state, or with what it lacks since a transaction, if the log still has that.
    SendState {
        /// Whom.
        to: ServerId,
        /// That transaction, if the learner's log may be the begin of this server's.
        since: Option<Zxid>,
        /// The state.
        view: View,
    },
    /// Reads a whole state from the link to the leader, and nothing else before that is reported.
    TakeState(Ticket),
    /// Has the disk do something.
    Disk(Chore),
    /// Ends all links, and drops a state that is being taken: this server looks for a leader, for this reason if it had one.
    Look(Option<Ending>),
    /// Tells the operator that this server serves from now on, in this epoch.
    Serve(Standing, i64),
    /// Drops a tree that is not needed any more, where nobody waits.
    Retire(Box<Tree>),
}

/// What a member's disk does, one thing after the other.
#[derive(Clone, Debug)]
pub enum Chore {
    /// Adds to the log; to be reported.
    Append(Append),
    /// Cuts the log behind a transaction; to be reported as an append is. If the tree has more it is to be made again from what is
    /// left, and to be reported, too.
    Truncate(Ticket, Reread),
    /// Builds the tree from the files again, and reports it with [`News::Reread`]. It was freed
    /// for a snapshot that did not arrive.
    Reload,
    /// Keeps `acceptedEpoch`; to be reported.
    SaveAcceptedEpoch(i64),
    /// Keeps `currentEpoch`; to be reported.
    SaveCurrentEpoch(i64),
    /// From now on the log continues this state, which was taken and lies beside the files that are there.
    StepAside {
        /// The state.
        state: Ticket,
        /// The last transaction of the state that this server has had so far.
        own: Zxid,
        /// True if that state had the wrong digest. Its files are then kept.
        is_resync: bool,
    },
    /// A state that was taken is of no use any more.
    Discard(Ticket),
    /// What lies aside is dropped: the log goes on where it was.
    StepBack,
    /// Puts what lies aside in the place of all else, in one moment with `currentEpoch`; to be reported.
    Adopt(i64),
    /// Ends the server: its ensemble has other members than it knows. Two who go by the old list could make a quorum of their own.
    Halt,
    /// Records durably that this server is ahead of its ensemble and must stay out of it.
    Quarantine {
        /// This server's last zxid.
        own: Zxid,
        /// Where the leader's history ended.
        leader: Zxid,
    },
}

/// Whether a tree is to be made again from the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reread {
    /// It is.
    Wanted,
    /// The one there is does not know what was cut off.
    Needless,
}

/// What a member serves as.
#[derive(Default)]
pub(crate) enum Role {
    /// Nobody is served.
    #[default]
    Idle,
    /// There was no leader for long, and whoever only reads is shown what is there.
    Shows,
    /// It decides, for others as well.
    Leads(Wards),
    /// It passes on what clients want.
    Learns(Relay),
}

/// What concerns the state, and therefore waits for the exclusive section. What was asked for behind it waits, too.
pub(crate) enum Step {
    Commit(Zxid),
    SendState(ServerId, Option<Zxid>),
    Truncate(Ticket),
    TakeState(Ticket),
    SaveCurrentEpoch(i64),
    Confirmed(Question),
    /// The leader has answered the oldest sync.
    Synced,
    Established(i64),
    Looking(Option<Ending>),
    Other(Effect<Entry>),
}

pub(crate) struct Member {
    pub(crate) me: Introduction,
    pub(crate) peer: Peer<Entry>,
    pub(crate) role: Role,
    steps: VecDeque<Step>,
    orders: VecDeque<Order>,
    collected: Collected,
    pub(crate) digests: DigestMonitor,
    /// A state that has come from a leader, until this server takes part in its epoch.
    pub(crate) taken: Option<Box<Tree>>,
    /// A tree that is being made again; nothing is done to the state before it is there.
    pub(crate) reread: Option<Rereading>,
    /// The last zxid of the tree, while that is freed to make room for its replacement.
    pub(crate) unloaded: Option<Zxid>,
    /// When the next [`Said::SyncHeartbeat`] may be sent, on the monotonic clock.
    next_heartbeat_ms: i64,
    /// Bytes that were proposed and are not applied.
    pub(crate) proposed_bytes: usize,
    /// The begin of the epoch in which it serves. Java's servers tell clients of it as of a transaction.
    pub(crate) begin: Zxid,
    pub(crate) leader_serves: bool,
    pub(crate) local_sessions: LocalSessions,
    shows_after_ms: Option<i64>,
    pub(crate) members: String,
    /// Since when nobody is served, on the monotonic clock.
    pub(crate) idle_since_ms: i64,
}

pub(crate) enum Rereading {
    UnderWay,
    Done(Box<Tree>),
}

/// Entries for the log that have not been ordered yet.
#[derive(Default)]
struct Collected {
    generation: u64,
    bytes: Vec<u8>,
    entries: Vec<(Zxid, usize)>,
}

impl Member {
    pub(crate) fn new(membership: Membership, now: Now) -> Member {
        let Membership { me, ensemble, timing, epochs, history, .. } = membership;
        let votes = ensemble.quorum.is_voter(me);
        let mut member = Member {
            me: Introduction { server: me, votes },
            peer: Peer::new(me, ensemble, timing, epochs, history, now.mono_ms),
            role: Role::Idle,
            steps: VecDeque::new(),
            orders: VecDeque::new(),
            collected: Collected::default(),
            digests: DigestMonitor::default(),
            taken: None,
            reread: None,
            unloaded: None,
            next_heartbeat_ms: 0,
            proposed_bytes: 0,
            begin: Zxid::ZERO,
            leader_serves: membership.leader_serves,
            local_sessions: membership.local_sessions,
            shows_after_ms: membership.shows_after_ms,
            members: membership.members,
            idle_since_ms: now.mono_ms,
        };
        if membership.is_quarantined {
            member.peer.restore_quarantine(now.mono_ms);
        }
        member.collect();
        member
    }

    pub(crate) fn standing(&self) -> Standing {
        match self.role {
            Role::Idle => Standing::Looking,
            Role::Shows => Standing::ReadOnly,
            Role::Leads(_) => Standing::Leading,
            Role::Learns(_) if self.me.votes => Standing::Following,
            Role::Learns(_) => Standing::Observing,
        }
    }

    /// When it begins to show its state; never if it has none that can be trusted, or is about to get another.
    pub(crate) fn shows_at_ms(&self) -> Option<i64> {
        let shows = matches!(self.role, Role::Idle)
            && self.peer.is_looking()
            && !self.peer.is_quarantined()
            && self.unloaded.is_none()
            && !self.peer.history().is_lost();
        self.shows_after_ms.filter(|_| shows).map(|after_ms| self.idle_since_ms + after_ms)
    }

    /// Whether it shows its state although there is a leader to be: that is over.
    fn shows_too_long(&self) -> bool {
        matches!(self.role, Role::Shows) && !self.peer.is_looking()
    }

    pub(crate) fn tell_peer(&mut self, now: Now, input: Input<Entry>) {
        if let Input::Received(server, Packet::Info { .. }) | Input::Disconnected(server) = &input {
            self.forget_link(*server);
        }
        self.peer.handle(now.mono_ms, input);
        self.collect();
        self.send_sync_heartbeat(now);
    }

    /// Keeps the leader from giving up a sync that takes longer than `initLimit`.
    fn send_sync_heartbeat(&mut self, now: Now) {
        if let Some(leader) = self.peer.syncs_with()
            && now.mono_ms >= self.next_heartbeat_ms
        {
            self.next_heartbeat_ms = now.mono_ms + SYNC_HEARTBEAT_MS;
            self.order(Order::Tell(leader, Said::SyncHeartbeat));
        }
    }

    /// A link has ended, or another has taken its place: what was meant for it would go out on the next.
    fn forget_link(&mut self, server: ServerId) {
        if let Role::Leads(wards) = &mut self.role {
            wards.forget_learner(server);
        }
        self.steps.retain(|step| {
            !matches!(step, Step::SendState(to, _) | Step::Other(Effect::Send(to, _) | Effect::HangUp(to, _)) if *to == server)
        });
    }

    /// Proposes what was prepared. If this server does not lead any more, nobody hears of it: its clients are cut off.
    pub(crate) fn propose(&mut self, now: Now, group: &Append) {
        let mut start = 0;
        for (zxid, end) in &group.entries {
            let entry = group.bytes.slice(start..*end);
            self.note_size(end - start);
            start = *end;
            let Some(proposed) = self.peer.propose(now.mono_ms, entry) else { break };
            assert!(proposed == *zxid, "prepared as {zxid}, and proposed as {proposed}");
        }
        self.proposed_bytes += start;
        self.collect();
    }

    fn note_size(&mut self, bytes: usize) {
        if let Role::Leads(wards) = &mut self.role {
            let [_, least, greatest] = wards.proposal_bytes.unwrap_or([bytes; 3]);
            wards.proposal_bytes = Some([bytes, least.min(bytes), greatest.max(bytes)]);
        }
    }

    /// What operators ask of a leader.
    pub(crate) fn leadership(&self) -> Option<Leadership> {
        let Role::Leads(wards) = &self.role else { return None };
        let mut leadership = Leadership {
            pending_syncs: wards.pending_syncs(),
            since_ms: wards.since_ms,
            proposal_bytes: wards.proposal_bytes,
            ..Leadership::default()
        };
        for (learner, is_synced) in self.peer.learners() {
            leadership.learners += 1;
            let votes = self.peer.ensemble().quorum.is_voter(learner);
            leadership.synced_followers += usize::from(is_synced && votes);
        }
        Some(leadership)
    }

    /// Asks whether this server still leads.
    pub(crate) fn confirm(&mut self, now: Now) -> Option<Question> {
        let question = self.peer.confirm(now.mono_ms);
        self.collect();
        question
    }

    /// Takes over what the agreement asks for.
    fn collect(&mut self) {
        while let Some(effect) = self.peer.poll_effect() {
            self.steps.push_back(match effect {
                Effect::Commit(zxid) => Step::Commit(zxid),
                Effect::SendState { to, since, .. } => Step::SendState(to, since),
                Effect::Truncate(to) => Step::Truncate(to),
                Effect::TakeState(ticket) => Step::TakeState(ticket),
                Effect::SaveCurrentEpoch(epoch) => Step::SaveCurrentEpoch(epoch),
                Effect::Confirmed(question) => Step::Confirmed(question),
                Effect::Established(epoch) => Step::Established(epoch),
                Effect::Looking(why) => Step::Looking(why),
                other @ (Effect::Notify(..)
                | Effect::Connect(_)
                | Effect::Send(..)
                | Effect::HangUp(..)
                | Effect::Append(..)
                | Effect::SaveAcceptedEpoch(_)) => Step::Other(other),
            });
        }
        self.carry_others();
    }

    /// Passes on what waits for nothing.
    fn carry_others(&mut self) {
        let is_other = |step: &mut Step| matches!(step, Step::Other(_));
        while let Some(Step::Other(effect)) = self.steps.pop_front_if(is_other) {
            self.carry(effect);
        }
    }

    /// The leader has answered the oldest sync. Whatever it committed before is applied first.
    pub(crate) fn note_synced(&mut self) {
        self.steps.push_back(Step::Synced);
    }

    /// Whether something is to be done to the state.
    pub(crate) fn has_steps(&self) -> bool {
        if self.shows_too_long() {
            return true;
        }
        match self.reread {
            Some(Rereading::UnderWay) => false,
            Some(Rereading::Done(_)) => true,
            None => !self.steps.is_empty(),
        }
    }

    /// What is to be done to the state next.
    pub(crate) fn next_step(&mut self) -> Option<Step> {
        self.carry_others();
        if self.reread.is_some() { None } else { self.steps.pop_front() }
    }

    /// Has the shell do what does not concern the state.
    fn carry(&mut self, effect: Effect<Entry>) {
        let order = match effect {
            Effect::Notify(to, said) => Order::Notify(to, said),
            Effect::Connect(leader) => Order::Connect(leader),
            Effect::Send(to, Packet::Pong(question)) => {
                let touched = match &mut self.role {
                    Role::Learns(relay) => relay.take_touched(),
                    Role::Idle | Role::Shows | Role::Leads(_) => Vec::new(),
                };
                Order::Tell(to, Said::Pong(question, touched))
            }
            Effect::Send(to, packet) => {
                if let Packet::Commit(zxid) | Packet::Inform(zxid, _) = &packet {
                    self.answer_learner(to, *zxid);
                }
                Order::Tell(to, Said::Zab(packet))
            }
            Effect::HangUp(on, why) => Order::HangUp(on, why),
            Effect::Append(ticket, entry) => return self.log(ticket, &entry),
            Effect::SaveAcceptedEpoch(epoch) => {
                return self.do_chore(Chore::SaveAcceptedEpoch(epoch));
            }
            Effect::SendState { .. }
            | Effect::Truncate(_)
            | Effect::TakeState(_)
            | Effect::SaveCurrentEpoch(_)
            | Effect::Commit(_)
            | Effect::Confirmed(_)
            | Effect::Established(_)
            | Effect::Looking(_) => return,
        };
        self.orders.push_back(order);
    }

    /// A transaction that was proposed after a learner had asked for a sync is decided: a quorum has followed since. The learner must
    /// hear of the sync first, which stands before that transaction among its clients' requests.
    fn answer_learner(&mut self, learner: ServerId, decided: Zxid) {
        let Role::Leads(wards) = &mut self.role else { return };
        while wards.pop_before(decided, |who| *who == Asker::Learner(learner)).is_some() {
            self.orders.push_back(Order::Tell(learner, Said::Synced));
        }
    }

    fn log(&mut self, ticket: Ticket, entry: &Entry) {
        if ticket.generation != self.collected.generation {
            self.order_append();
            self.collected.generation = ticket.generation;
        }
        self.collected.bytes.extend_from_slice(entry);
        self.collected.entries.push((ticket.zxid, self.collected.bytes.len()));
    }

    fn order_append(&mut self) {
        let Collected { generation, bytes, entries } = &mut self.collected;
        if let Some((zxid, _)) = entries.last() {
            let ticket = Ticket { generation: *generation, zxid: *zxid };
            let bytes = core::mem::take(bytes).into();
            let append = Append { ticket, bytes, entries: core::mem::take(entries) };
            self.orders.push_back(Order::Disk(Chore::Append(append)));
        }
    }

    pub(crate) fn do_chore(&mut self, chore: Chore) {
        self.order_append();
        self.orders.push_back(Order::Disk(chore));
    }

    pub(crate) fn order(&mut self, order: Order) {
        self.orders.push_back(order);
    }

    pub(crate) fn next_order(&mut self) -> Option<Order> {
        if self.orders.is_empty() {
            self.order_append();
        }
        self.orders.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use zab::{Kept, Patience, Quorum, State, Vote};

    use super::*;

    const NOW: Now = Now { mono_ms: 0, wall_ms: 0 };
    const ME: ServerId = ServerId(2);
    const OTHER: ServerId = ServerId(1);

    fn one_of_two() -> Member {
        let (quorum, election) = (Quorum::Majority([ME, OTHER].into()), Patience::default());
        let (tick_ms, init_ms, sync_ms, rest_ms_max, epoch_txns_max) = (1, 10, 5, 1, 9);
        let membership = Membership {
            me: ME,
            ensemble: Ensemble { quorum, observers: [].into() },
            timing: Timing { tick_ms, init_ms, sync_ms, rest_ms_max, election, epoch_txns_max },
            leader_serves: true,
            local_sessions: LocalSessions::Never,
            shows_after_ms: None,
            members: String::new(),
            epochs: Epochs::default(),
            is_quarantined: false,
            history: History::recovered(Zxid::ZERO, [], Zxid::ZERO, Kept { count: 1, bytes: 1 }),
        };
        Member::new(membership, NOW)
    }

    /// What it says when it hears all of this in one turn.
    fn answer(
        member: &mut Member,
        heard: impl IntoIterator<Item = Input<Entry>>,
    ) -> Vec<Packet<Entry>> {
        heard.into_iter().for_each(|input| member.tell_peer(NOW, input));
        while member.next_step().is_some() {}
        let said =
            |order| if let Order::Tell(_, Said::Zab(packet)) = order { Some(packet) } else { None };
        core::iter::from_fn(|| member.next_order()).filter_map(said).collect()
    }

    #[test]
    fn what_waits_to_be_said_on_a_link_is_not_said_on_the_next() {
        let (mut member, said) = (one_of_two(), |packet| Input::Received(OTHER, packet));
        let vote = Vote { epoch: 0, zxid: Zxid::ZERO, leader: ME };
        let way = [
            Input::Notified(OTHER, Notification { state: State::Looking, vote, round: 1 }),
            said(Packet::Info { accepted: 0 }),
            Input::AcceptedEpochSaved(1),
            said(Packet::Promise { current: Some(0), last: Zxid::ZERO }),
            Input::CurrentEpochSaved(1),
        ];
        assert_eq!(answer(&mut member, way).last(), Some(&Packet::NewLeader(1)));
        let anew = [Packet::Ack(Zxid(1 << 32)), Packet::Info { accepted: 1 }].map(said);
        assert_eq!(answer(&mut member, anew), [Packet::NewEpoch(1)]);
    }
}
