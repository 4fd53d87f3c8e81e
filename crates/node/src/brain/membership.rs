//! How the brain of a member does what its ensemble has agreed on.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::iter;
use core::mem;

use base::{Mutant, Now, ServerId, Zxid, is_planted};
use tree::{ConnId, Overlay, SessionTracker, Tree};
use wire::{LogEntry, OpCode, Txn, TxnHeader};
use zab::{Departure, Ending, Ensemble, Input, Offence, Packet};

use super::closing::ClosingSessions;
use super::{Brain, sessions_of};
use crate::flight::Flight;
use crate::lane::Backlog;
use crate::member::{
    Chore, Leadership, Member, News, Order, Reread, Rereading, Role, Standing, Step,
};
use crate::reaper::Reaper;
use crate::relay::Relay;
use crate::replica::{Replica, WatchLock};
use crate::said::{Entry, Said};
use crate::sink::Sink;
use crate::wards::{Asker, Wards};

impl Brain {
    /// What this server is among others.
    #[must_use]
    pub fn standing(&self) -> Standing {
        self.member.as_ref().map_or(Standing::Alone, Member::standing)
    }

    /// What operators ask of a leader; none if this server is none.
    #[must_use]
    pub fn leadership(&self) -> Option<Leadership> {
        self.member.as_ref()?.leadership()
    }

    /// The learners without a vote that hold this leader's history.
    pub fn synced_non_voters(&self) -> impl Iterator<Item = ServerId> {
        self.member.iter().flat_map(|member| {
            let quorum = &member.peer.ensemble().quorum;
            let synced = member.peer.learners().filter(|(_, is_synced)| *is_synced);
            synced.map(|(learner, _)| learner).filter(|learner| !quorum.is_voter(*learner))
        })
    }

    /// Whom this server follows or observes.
    #[must_use]
    pub fn leader(&self) -> Option<ServerId> {
        self.member.as_ref()?.peer.follows()
    }

    /// How many servers of its ensemble have a say; none if it is alone.
    #[must_use]
    pub fn voters(&self) -> Option<usize> {
        self.member.as_ref().map(|member| member.peer.ensemble().quorum.voters().count())
    }

    pub(super) fn role(&self) -> Option<&Role> {
        self.member.as_ref().map(|member| &member.role)
    }

    pub(super) fn leader_serves(&self) -> bool {
        self.member.as_ref().is_none_or(|member| member.leader_serves)
    }

    /// Whether it makes transactions of what clients want.
    pub(super) fn decides(&self) -> bool {
        matches!(self.role(), None | Some(Role::Leads(_)))
    }

    /// Whether it has prepared this transaction itself, on a tree that nobody else had changed.
    pub(super) fn has_prepared(&self, zxid: Zxid) -> bool {
        self.member.as_ref().is_none_or(|member| {
            let epoch = i64::from(zxid.epoch().0);
            matches!(member.role, Role::Leads(_)) && member.peer.leads() == Some(epoch)
        })
    }

    /// Who of a member's clients waits for a transaction. Others may have asked for it.
    pub(super) fn who_asked(&self, header: &TxnHeader) -> Option<ConnId> {
        self.member.as_ref()?;
        let conn = *self.by_session.get(&header.session)?;
        let ask = self.connections.get(&conn)?.lane.next_write()?;
        // Sessions end of their own accord, too, and any request may have failed.
        let of_session = |op: i32| {
            [OpCode::CreateSession, OpCode::CloseSession].into_iter().find(|it| it.code() == op)
        };
        let is_asked = ask.xid == header.cxid && of_session(ask.op.code()) == of_session(header.op);
        is_asked.then_some(conn)
    }

    /// What is to be done for a member, in this order.
    #[must_use]
    pub fn poll_order(&mut self, now: Now) -> Option<Order> {
        let member = self.member.as_mut()?;
        if let Some(group) = self.flight.take_group() {
            member.propose(now, &group.append);
        }
        if matches!(&member.role, Role::Leads(wards) if wards.has_question()) {
            let question = member.confirm(now);
            if let (Role::Leads(wards), Some(question)) = (&mut member.role, question) {
                wards.note_question(question);
            }
        }
        member.next_order()
    }

    /// Takes in what a member hears of others and of its disk.
    pub fn hear<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        news: News,
        sink: &mut dyn Sink,
    ) {
        let Some(member) = &mut self.member else { return };
        match news {
            News::Agreement(input) => member.tell_peer(now, input),
            News::Said(from, said) => self.listen(replica, now, from, said, sink),
            News::StateTaken(ticket, tree) => {
                member.tell_peer(now, Input::StateTaken(ticket));
                if member.peer.history().ticket(ticket.zxid) == ticket {
                    member.taken = Some(tree);
                    let own = member.unloaded.unwrap_or(replica.tree.last_zxid());
                    let is_resync = member.digests.is_resyncing();
                    member.do_chore(Chore::StepAside { state: ticket, own, is_resync });
                } else {
                    member.order(Order::Retire(tree));
                    member.do_chore(Chore::Discard(ticket));
                }
            }
            News::Reread(tree) => member.reread = Some(Rereading::Done(tree)),
            News::Backpressure => self.report_touches(now, sink),
        }
    }

    fn listen<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        from: ServerId,
        said: Said,
        sink: &mut dyn Sink,
    ) {
        match said {
            Said::Zab(packet) => {
                if matches!(packet, Packet::Ping(_)) {
                    self.note_touched(now, sink);
                    self.request_resync(now);
                }
                let Some(member) = &mut self.member else { return };
                match judge(&replica.tree, member.peer.ensemble(), &packet) {
                    Verdict::Sound => member.tell_peer(now, Input::Received(from, packet)),
                    Verdict::Nonsense => {
                        member.order(Order::HangUp(from, Some(Offence::NoTransaction)));
                        member.tell_peer(now, Input::Disconnected(from));
                    }
                    Verdict::OtherMembers => member.do_chore(Chore::Halt),
                }
            }
            Said::Pong(question, touched) => {
                if self.is_followed_by(from) {
                    self.touch(now, &touched);
                } else {
                    // A sync heartbeat is an empty PING on the wire.
                    self.listen(replica, now, from, Said::SyncHeartbeat, sink);
                }
                if let Some(member) = &mut self.member {
                    member.tell_peer(now, Input::Received(from, Packet::Pong(question)));
                }
            }
            Said::SyncHeartbeat => {
                if let Some(member) = &mut self.member {
                    member.tell_peer(now, Input::StateMoves(from));
                }
            }
            Said::Request(_) | Said::Revalidate(_) | Said::DigestReport(_)
                if !self.is_followed_by(from) => {}
            Said::DigestReport(report) => self.handle_digest_report(from, report),
            Said::DigestQuery => self.handle_digest_query(),
            Said::Resync => self.handle_resync(now, from),
            Said::Request(errand) => self.run_errand(&replica.tree, now, from, &errand),
            Said::Revalidate(wanted) => self.revalidate(replica, now, from, wanted, sink),
            Said::Revalidated(session, is_valid) => {
                if let Some(Role::Learns(relay)) = self.role_mut() {
                    relay.note_validity(session, is_valid);
                }
            }
            Said::Synced => {
                if let Some(member) = &mut self.member {
                    member.note_synced();
                }
            }
        }
    }

    /// Whether the server holds this one's history: nobody else has clients to speak for.
    fn is_followed_by(&self, server: ServerId) -> bool {
        self.member
            .as_ref()
            .is_some_and(|member| member.peer.learners().any(|it| it == (server, true)))
    }

    /// The newest state that clients can have seen of this ensemble.
    #[must_use]
    pub fn newest(&self, tree: &Tree) -> Zxid {
        let begin = self.member.as_ref().map_or(Zxid::ZERO, |member| member.begin);
        tree.last_zxid().max(begin)
    }

    pub(super) fn role_mut(&mut self) -> Option<&mut Role> {
        self.member.as_mut().map(|member| &mut member.role)
    }

    // --- within the exclusive section

    pub(super) fn take_steps<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        if matches!(self.role(), Some(Role::Shows)) {
            // What was shown may go back now.
            self.dismiss_all(replica, sink);
            self.serve_nobody(&replica.tree, now);
        }
        if let Some(member) = &mut self.member
            && let Some(Rereading::Done(tree)) =
                member.reread.take_if(|reread| matches!(reread, Rereading::Done(_)))
        {
            member.replace(replica, now, tree);
        }
        // What is committed one by one is applied together.
        let mut committed = None;
        while let Some(step) = self.member.as_mut().and_then(Member::next_step) {
            if let Step::Commit(zxid) = step {
                committed = Some(zxid);
                continue;
            }
            self.apply_upto(replica, committed.take(), sink);
            self.take_step(replica, now, step, sink);
        }
        self.apply_upto(replica, committed, sink);
        self.answer_syncs(replica, sink);
    }

    /// Applies what is committed. Whoever asked for a sync before a transaction is answered before that.
    fn apply_upto<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        committed: Option<Zxid>,
        sink: &mut dyn Sink,
    ) {
        let Some(upto) = committed else { return };
        let is_here = |who: &Asker| !matches!(who, Asker::Learner(_));
        while let Some(Role::Leads(wards)) = self.role_mut()
            && let Some((who, after)) = wards.pop_before(upto, is_here)
        {
            self.apply_entries(replica, after, sink);
            self.answer_asker(replica, who, sink);
        }
        self.apply_entries(replica, upto, sink);
    }

    fn apply_entries<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        upto: Zxid,
        sink: &mut dyn Sink,
    ) {
        let Some(member) = &mut self.member else { return };
        let behind = member.peer.history().after(replica.tree.last_zxid());
        let entries: Vec<Entry> =
            behind.take_while(|(zxid, _)| *zxid <= upto).map(|(_, entry)| entry.clone()).collect();
        let bytes: usize = entries.iter().map(Entry::len).sum();
        member.proposed_bytes = member.proposed_bytes.saturating_sub(bytes);
        self.apply_all(replica, entries.iter().map(|entry| &entry[..]), iter::repeat(None), sink);
        self.catch_up(upto, sink);
        if let Some(member) = &mut self.member {
            member.peer.note_applied(upto, Entry::len);
        }
    }

    fn take_step<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        now: Now,
        step: Step,
        sink: &mut dyn Sink,
    ) {
        let Some(member) = &mut self.member else { return };
        match step {
            Step::SendState(to, since) => {
                member.order(Order::SendState { to, since, view: replica.tree.view() });
            }
            Step::Truncate(to) => {
                let knows_more =
                    replica.tree.last_zxid() > to.zxid && !is_planted(Mutant::CutTreeStays);
                if knows_more {
                    member.unload(replica);
                    member.reread = Some(Rereading::UnderWay);
                }
                let reread = if knows_more { Reread::Wanted } else { Reread::Needless };
                member.do_chore(Chore::Truncate(to, reread));
            }
            Step::TakeState(ticket) => {
                // A member without a database has an empty tree, and no files to reload it from.
                if !member.peer.history().is_lost() {
                    member.unload(replica);
                }
                member.order(Order::TakeState(ticket));
            }
            Step::SaveCurrentEpoch(epoch) => match member.taken.take() {
                Some(tree) => {
                    member.replace(replica, now, tree);
                    member.digests.handle_snapshot_installed();
                    member.do_chore(Chore::Adopt(epoch));
                }
                None => member.do_chore(Chore::SaveCurrentEpoch(epoch)),
            },
            Step::Confirmed(question) => {
                if let Role::Leads(wards) = &mut member.role {
                    wards.note_confirmed(question);
                }
            }
            Step::Synced => self.synced(replica, now, sink),
            Step::Established(epoch) => self.serve(&replica.tree, now, epoch),
            Step::Looking(why) => {
                if let Some(tree) = member.taken.take() {
                    member.order(Order::Retire(tree));
                    member.do_chore(Chore::StepBack);
                }
                if let Some(Ending::Learned(Departure::Ahead(leader))) = why {
                    let own = member.peer.history().last();
                    member.do_chore(Chore::Quarantine { own, leader });
                }
                member.order(Order::Look(why));
                if member.unloaded.is_some() && why != Some(Ending::Left) {
                    member.reread = Some(Rereading::UnderWay);
                    member.do_chore(Chore::Reload);
                }
                self.dismiss_all(replica, sink);
                self.serve_nobody(&replica.tree, now);
            }
            Step::Commit(_) | Step::Other(_) => {}
        }
    }

    /// There is a leader: clients are served.
    fn serve(&mut self, tree: &Tree, now: Now, epoch: i64) {
        let Some(member) = &mut self.member else { return };
        member.begin = Zxid(epoch << 32);
        member.digests.handle_epoch_established();
        if let Some(next) = member.peer.next_zxid() {
            member.role = Role::Leads(Wards::new(member.begin, now));
            self.overlay = Overlay::new(tree);
            self.flight = Flight::new(Zxid(next.0 - 1));
            self.reaper = Reaper::new(&self.settings, now);
            self.tracker = sessions_of(tree, self.settings.tick_ms, now);
        } else if member.peer.follows().is_some() {
            member.role = Role::Learns(Relay { touched_ms: now.mono_ms, ..Relay::default() });
        } else {
            // That is over already.
            return;
        }
        member.order(Order::Serve(member.standing(), epoch));
        if self.decides() {
            self.resume_closing(tree);
        }
    }

    fn dismiss_all<L: WatchLock>(&self, replica: &mut Replica<L>, sink: &mut dyn Sink) {
        for conn in self.connections.keys() {
            if !is_planted(Mutant::ClientsOutliveLeader) {
                sink.close(*conn);
            }
            replica.watches.get_mut().remove_conn(*conn);
        }
    }

    /// There is no leader: whatever clients wanted, they will have to ask somebody else what became of it.
    pub(super) fn serve_nobody(&mut self, tree: &Tree, now: Now) {
        let seed = tree.options().hash_seed;
        self.connections.clear();
        self.by_session.clear();
        self.backlog = Backlog::default();
        self.renewals.clear();
        self.closing = ClosingSessions::default();
        self.overlay = Overlay::new(tree);
        self.flight = Flight::new(tree.last_zxid());
        self.tracker = SessionTracker::new(self.settings.tick_ms, seed);
        self.locals = self.tracker.clone();
        if let Some(member) = &mut self.member {
            member.role = Role::Idle;
            member.idle_since_ms = now.mono_ms;
            member.proposed_bytes = 0;
        }
    }
}

impl Member {
    fn replace<L>(&mut self, replica: &mut Replica<L>, now: Now, mut tree: Box<Tree>) {
        tree.show_members(&self.members, now.wall_ms);
        mem::swap(&mut replica.tree, &mut *tree);
        self.unloaded = None;
        self.order(Order::Retire(tree));
    }

    /// Frees the tree before its replacement is built, so that memory never holds two. The empty
    /// tree in its place has zxid 0, of which no snapshot is taken.
    fn unload<L>(&mut self, replica: &mut Replica<L>) {
        let options = *replica.tree.options();
        // Views recognize their tree by its seed.
        let empty = Tree::new(tree::Options { hash_seed: !options.hash_seed, ..options });
        let old = mem::replace(&mut replica.tree, empty);
        self.unloaded = Some(old.last_zxid());
        self.order(Order::Retire(Box::new(old)));
    }
}

/// What to make of something that another server says.
enum Verdict {
    Sound,
    /// It carries what cannot be applied: nobody could do without it later.
    Nonsense,
    /// The ensemble gets other members than this server knows.
    OtherMembers,
}

fn judge(tree: &Tree, ensemble: &Ensemble, packet: &Packet<Entry>) -> Verdict {
    match packet {
        Packet::Proposal(zxid, entry) | Packet::Inform(zxid, entry) => {
            match LogEntry::decode(entry, tree.options().limits) {
                Ok(entry) if entry.header.zxid != *zxid => Verdict::Nonsense,
                Ok(LogEntry { txn: Txn::Reconfig(config), .. })
                    if !is_list_of(ensemble, config.data.unwrap_or_default()) =>
                {
                    Verdict::OtherMembers
                }
                Ok(_) => Verdict::Sound,
                Err(_) => Verdict::Nonsense,
            }
        }
        Packet::Info { .. }
        | Packet::Promise { .. }
        | Packet::Ack(_)
        | Packet::Pong(_)
        | Packet::NewEpoch(_)
        | Packet::Diff(_)
        | Packet::Trunc(_)
        | Packet::Snap(_)
        | Packet::Commit(_)
        | Packet::NewLeader(_)
        | Packet::UpToDate
        | Packet::Rejected(_)
        | Packet::Ping(_) => Verdict::Sound,
    }
}

/// Whether a configuration, as `/zookeeper/config` has it, names these members.
fn is_list_of(ensemble: &Ensemble, config: &[u8]) -> bool {
    let text = core::str::from_utf8(config).unwrap_or_default();
    let members = text.lines().filter_map(|line| {
        let (id, place) = line.strip_prefix("server.")?.split_once('=')?;
        Some((ServerId(id.trim().parse().ok()?), !place.contains(":observer")))
    });
    let named: Vec<(ServerId, bool)> = members.collect();
    let count = ensemble.quorum.voters().count() + ensemble.observers.len();
    let is_known = |(id, votes): &(ServerId, bool)| {
        ensemble.has(*id) && ensemble.quorum.is_voter(*id) == *votes
    };
    named.len() == count && named.iter().all(is_known)
}

#[cfg(test)]
mod tests {
    use zab::Quorum;

    use super::*;

    #[test]
    fn a_list_of_other_members_is_told_from_ours() {
        let ensemble = Ensemble {
            quorum: Quorum::Majority((1..=2).map(ServerId).collect()),
            observers: [ServerId(3)].into(),
        };
        let first = "server.1=a:2888:3888:participant;2181\nserver.2=b:2888:3888:participant\n";
        let is_ours =
            |rest: &str| is_list_of(&ensemble, alloc::format!("{first}{rest}").as_bytes());
        assert!(is_ours("server.3=c:2888:3888:observer\nversion=200000001"));
        for other in ["", "server.3=c:2888:3888:participant", "server.4=d:2888:3888:observer"] {
            assert!(!is_ours(other), "{other}");
        }
    }
}
