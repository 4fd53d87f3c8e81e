//! What a member of an ensemble does besides serving its clients.

use base::{Now, Prng, ServerId, Zxid};
use bytes::Bytes;
use node::zab::{Ensemble, Epochs, History, Input as Fact, Kept, Member, Patience, Quorum, Timing};
use node::{Brain, Chore, LocalSessions, Membership, News, Order, Reread, Ticket};
use storage::{
    Aside, Asides, AtRest, EpochFile, Error, Logged, Old, Origin, Recovered, RecoveryOptions,
    SnapshotOptions, receive_state,
};

use super::{Deed, ENTRIES_KEPT, Heard, LOG, Process, settings};

/// A server's place in its ensemble.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    pub(crate) me: ServerId,
    pub(crate) voters: i64,
    pub(crate) observers: i64,
    pub(crate) epoch_txns_max: u32,
    /// The weights of the voters, group by group; none if a majority decides.
    pub(crate) groups: &'static [&'static [u32]],
}

/// Bytes of transactions that a server keeps for others.
const KEPT_BYTES: usize = 1 << 20;

impl Place {
    /// Whether these voters are enough, by their numbers. `zab` is not asked.
    pub(crate) fn are_enough(&self, agrees: impl Fn(usize) -> bool) -> bool {
        let voters = usize::try_from(self.voters).unwrap_or(0);
        let mut votes = (0..voters).map(agrees);
        if self.groups.is_empty() {
            return 2 * votes.filter(|agrees| *agrees).count() > voters;
        }
        let agreeing = self.groups.iter().filter(|weights| {
            let agreeing = weights.iter().zip(&mut votes).filter(|(_, agrees)| *agrees);
            2 * agreeing.map(|(weight, _)| weight).sum::<u32>() > weights.iter().sum()
        });
        2 * agreeing.count() > self.groups.len()
    }

    fn quorum(&self) -> Quorum {
        let voters = (1..=self.voters).map(ServerId);
        if self.groups.is_empty() {
            return Quorum::Majority(voters.collect());
        }
        let members = (0..).zip(self.groups).flat_map(|(group, weights)| {
            weights.iter().map(move |weight| Member { group, weight: *weight })
        });
        Quorum::Hierarchical(voters.zip(members).collect())
    }

    pub(super) fn brain(&self, recovered: &mut Recovered, is_quarantined: bool, now: Now) -> Brain {
        let observers = (1..=self.observers).map(|number| ServerId(self.voters + number));
        let ensemble = Ensemble { quorum: self.quorum(), observers: observers.collect() };
        let timing = Timing {
            tick_ms: 1000,
            init_ms: 5000,
            sync_ms: 3000,
            rest_ms_max: 1000,
            election: Patience::default(),
            epoch_txns_max: self.epoch_txns_max,
        };
        let kept = std::mem::take(&mut recovered.kept);
        let entries = kept.entries.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
        let limits = Kept { count: ENTRIES_KEPT, bytes: KEPT_BYTES };
        let membership = Membership {
            is_quarantined,
            members: String::new(),
            me: self.me,
            ensemble,
            timing,
            leader_serves: true,
            local_sessions: LocalSessions::Never,
            shows_after_ms: None,
            epochs: Epochs {
                accepted: recovered.epochs.accepted.unwrap_or(0),
                current: recovered.epochs.current.unwrap_or(0),
            },
            history: match recovered.origin {
                Origin::Unformatted => History::lost(limits),
                _ => History::recovered(kept.base, entries, Zxid::ZERO, limits),
            },
        };
        let settings = node::Settings { server_id: self.me.0.to_le_bytes()[0], ..settings() };
        Brain::member(settings, &mut recovered.tree, now, membership)
    }
}

/// What a member's disk has besides log and snapshots.
#[derive(Default)]
pub(crate) struct MemberDisk {
    pub(super) recovery: RecoveryOptions,
    /// States that were taken, and the one that the log continues.
    pub(super) taken: Asides<Ticket>,
    pub(super) aside: Option<Aside>,
    pub(super) states: u64,
    /// Whether its files were damaged, and no leader's state has taken their place yet.
    pub(super) is_lost: bool,
    /// True if a quarantine is recorded in its files.
    pub(crate) is_quarantined: bool,
    /// Whether one has just done so.
    pub(crate) is_healed: bool,
    /// Whether the tree is not what the files hold.
    pub(super) has_other_tree: bool,
    /// What the brain wants to have of the state that comes next.
    pub(crate) wants: Option<Ticket>,
}

impl Process {
    pub(super) fn take_orders(&mut self, now: Now) {
        while let Some(order) = self.brain.poll_order(now) {
            match order {
                Order::Disk(Chore::Append(append)) => self.log(append),
                Order::Disk(chore) => self.log_queue.push_back(chore),
                Order::TakeState(ticket) => self.member.wants = Some(ticket),
                order => {
                    if matches!(order, Order::Look(_)) {
                        self.member.wants = None;
                    }
                    self.deeds.push_back(Deed::Order(order));
                }
            }
        }
    }

    pub(crate) fn hear(&mut self, news: News) {
        self.inbox.push_back(Heard::News(news));
    }

    fn saved(&mut self, file: EpochFile, epoch: i64) {
        self.deeds.push_back(Deed::Saved(file, epoch));
        self.hear(News::Agreement(match file {
            EpochFile::Accepted => Fact::AcceptedEpochSaved(epoch),
            EpochFile::Current => Fact::CurrentEpochSaved(epoch),
        }));
    }

    /// What the log still has of this, if the disk can say so.
    pub(crate) fn logged_since(&self, since: Zxid, upto: Zxid) -> Option<Logged> {
        self.directory.logged_since(since, upto, u64::MAX).ok().flatten()
    }

    /// A whole state has come.
    ///
    /// # Errors
    /// When the disk fails.
    pub(crate) fn take_state(&mut self, bytes: &[u8], prng: &mut Prng) -> Result<(), Error> {
        let Some(ticket) = self.member.wants.take() else { return Ok(()) };
        let options = tree::Options { hash_seed: prng.bits(), ..self.member.recovery.tree };
        let (mut tree, _) = receive_state(bytes, ticket.zxid, options)?;
        self.member.states += 1;
        let mut state = AtRest::new(&mut tree);
        let aside =
            self.directory.set_aside(self.member.states, &mut state, SnapshotOptions::default())?;
        drop(state);
        self.member.taken.add(ticket, aside);
        self.hear(News::StateTaken(ticket, Box::new(tree)));
        Ok(())
    }

    /// As `server`'s thread of the log does it.
    pub(super) fn do_chore(
        &mut self,
        chore: Chore,
        now: Now,
        prng: &mut Prng,
    ) -> Result<(), Error> {
        match chore {
            Chore::Append(_) => {}
            Chore::Truncate(to, reread) => {
                self.end_snapshot();
                self.log.roll()?;
                self.directory.truncate(to.zxid)?;
                self.log = self.directory.log_writer(LOG).behind(to.zxid);
                (self.written, self.durable) = (to.zxid, to.zxid);
                self.brain.persisted(now, to);
                self.take_orders(now);
                if reread == Reread::Wanted {
                    self.reload(prng)?;
                }
            }
            Chore::Reload => {
                self.end_snapshot();
                self.log.roll()?;
                self.log = self.directory.log_writer(LOG).behind(self.durable);
                self.reload(prng)?;
            }
            Chore::SaveAcceptedEpoch(epoch) => {
                self.directory.save_epoch(EpochFile::Accepted, epoch)?;
                self.saved(EpochFile::Accepted, epoch);
            }
            Chore::SaveCurrentEpoch(epoch) => {
                self.member.has_other_tree = false;
                self.directory.save_epoch(EpochFile::Current, epoch)?;
                self.saved(EpochFile::Current, epoch);
            }
            Chore::StepAside { state, .. } => {
                self.member.aside = self.member.taken.choose(&state)?;
                self.written = state.zxid;
            }
            Chore::Quarantine { .. } => {
                self.directory.quarantine("ahead of the leader")?;
                self.member.is_quarantined = true;
            }
            // Only strangers here say that there are other members.
            Chore::Halt => {
                let (path, what) = ("/data".into(), "there are other members".to_owned());
                return Err(Error::Directory { path, what, remedy: "" });
            }
            Chore::Discard(ticket) => self.member.taken.discard(&ticket)?,
            Chore::StepBack => {
                self.member.aside.take().map_or(Ok(()), Aside::discard)?;
                self.written = self.durable;
            }
            Chore::Adopt(epoch) => {
                self.end_snapshot();
                self.log.roll()?;
                let old = if self.member.is_lost { Old::Kept } else { Old::Removed };
                self.member.aside.take().expect("it was taken").adopt(epoch, old)?;
                self.member.is_healed |= std::mem::take(&mut self.member.is_lost);
                self.member.has_other_tree = false;
                self.durable = self.written;
                self.since_snapshot = (0, 0);
                self.log = self.directory.log_writer(LOG);
                self.saved(EpochFile::Current, epoch);
            }
        }
        Ok(())
    }

    fn reload(&mut self, prng: &mut Prng) -> Result<(), Error> {
        self.member.recovery.tree.hash_seed = prng.bits();
        self.member.has_other_tree = true;
        let recovered = self.directory.recover(&self.member.recovery, &mut |_| {})?;
        self.hear(News::Reread(Box::new(recovered.tree)));
        Ok(())
    }

    fn end_snapshot(&mut self) {
        if let Some(view) = self.snapshot.take()
            && view.is_of(&self.replica.tree)
        {
            drop(self.replica.tree.end_view(&view));
        }
    }
}
