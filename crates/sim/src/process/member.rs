//! The ensemble part of a simulated process: its topology, disk operations and snapshot transfer.

use base::{Epoch, Now, Prng, ServerId, Zxid};
use bytes::Bytes;
use node::zab::{
    ElectionTimeouts, Epochs, History, Input as ZabInput, Quorum, QuorumConfig, Retention, Timing,
    WeightedVoter,
};
use node::{
    DiskOp, LocalSessions, LogPosition, MemberEffect, PeerInput, QuorumSettings, Reload, ServerCore,
};
use storage::{
    EpochFile, Error, FrozenTree, LogRange, OldFiles, Origin, Recovered, RecoveryOptions,
    SnapshotOptions, StagedSnapshot, StagingArea, receive_snapshot,
};

use super::{CoreInput, HostEffect, LOG, Process, RETAINED_ENTRIES, settings};

/// The ensemble's configuration, and this server's id in it.
#[derive(Clone, Debug)]
pub(crate) struct Topology {
    pub(crate) me: ServerId,
    pub(crate) voters: i64,
    pub(crate) observers: i64,
    pub(crate) epoch_txns_max: u32,
    /// The voters' weights by group. Empty for a majority quorum.
    pub(crate) groups: &'static [&'static [u32]],
}

/// Bytes of log entries that a server retains in memory for learners.
const RETAINED_BYTES: usize = 1 << 20;

impl Topology {
    /// True if the voters whose indices satisfy `agrees` form a quorum. Computed independently of
    /// `zab`.
    pub(crate) fn is_quorum(&self, agrees: impl Fn(usize) -> bool) -> bool {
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
            weights.iter().map(move |weight| WeightedVoter { group, weight: *weight })
        });
        Quorum::Hierarchical(voters.zip(members).collect())
    }

    pub(super) fn build_core(
        &self,
        recovered: &mut Recovered,
        is_quarantined: bool,
        now: Now,
    ) -> ServerCore {
        let observers = (1..=self.observers).map(|number| ServerId(self.voters + number));
        let ensemble = QuorumConfig::new(self.quorum(), observers.collect());
        let timing = Timing {
            tick_ms: 1000,
            init_ms: 5000,
            sync_ms: 3000,
            backoff_ms_max: 1000,
            election: ElectionTimeouts::default(),
            epoch_txns_max: self.epoch_txns_max,
        };
        let kept = std::mem::take(&mut recovered.log_tail);
        let entries = kept.entries.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
        let limits = Retention { count: RETAINED_ENTRIES, bytes: RETAINED_BYTES };
        let membership = QuorumSettings {
            is_quarantined,
            me: self.me,
            ensemble,
            timing,
            leader_serves: true,
            local_sessions: LocalSessions::Disabled,
            read_only_after_ms: None,
            epochs: Epochs::from_files(recovered.epochs.accepted, recovered.epochs.current),
            history: match recovered.origin {
                Origin::Unformatted => History::lost(limits),
                _ => History::recovered(kept.base, entries, Zxid::ZERO, limits),
            },
        };
        let settings = node::Settings { server_id: self.me.0.to_le_bytes()[0], ..settings() };
        ServerCore::member(settings, &mut recovered.tree, now, membership)
    }
}

/// A member's storage state, apart from the log and snapshots.
#[derive(Default)]
pub(crate) struct MemberDisk {
    pub(super) recovery: RecoveryOptions,
    /// Snapshots that were received and staged. `staged` is the one to which the log is appended.
    pub(super) staging: StagingArea<LogPosition>,
    pub(super) staged: Option<StagedSnapshot>,
    pub(super) snapshots_received: u64,
    /// True if the files were damaged, and no snapshot from a leader has replaced them yet.
    pub(super) is_lost: bool,
    /// True if a quarantine is recorded in its files.
    pub(crate) is_quarantined: bool,
    /// Set when a leader's snapshot has just replaced damaged files.
    pub(crate) is_repaired: bool,
    /// True if the tree in memory may not match the files.
    pub(super) has_other_tree: bool,
    /// The position of the snapshot that the core waits to receive.
    pub(crate) expected_snapshot: Option<LogPosition>,
}

impl Process {
    pub(super) fn drain_effects(&mut self, now: Now) {
        while let Some(effect) = self.core.poll_effect(now) {
            match effect {
                MemberEffect::Disk(DiskOp::Append(append)) => self.log(append),
                MemberEffect::Disk(disk_op) => self.log_queue.push_back(disk_op),
                MemberEffect::ReceiveSnapshot(position) => {
                    self.member.expected_snapshot = Some(position)
                }
                effect => {
                    if matches!(effect, MemberEffect::StartElection(_)) {
                        self.member.expected_snapshot = None;
                    }
                    self.effects.push_back(HostEffect::Core(effect));
                }
            }
        }
    }

    pub(crate) fn push_input(&mut self, input: PeerInput) {
        self.inbox.push_back(CoreInput::Peer(input));
    }

    fn on_epoch_saved(&mut self, file: EpochFile, epoch: Epoch) {
        self.effects.push_back(HostEffect::EpochSaved(file, epoch.into()));
        self.push_input(PeerInput::Zab(match file {
            EpochFile::Accepted => ZabInput::AcceptedEpochSaved(epoch),
            EpochFile::Current => ZabInput::CurrentEpochSaved(epoch),
        }));
    }

    /// Reads the log entries after `since` up to `upto`. Returns `None` if they are unavailable or
    /// the disk fails.
    pub(crate) fn logged_since(&self, since: Zxid, upto: Zxid) -> Option<LogRange> {
        self.directory.read_log_range(since, upto, u64::MAX).ok().flatten()
    }

    /// Stages a snapshot received from the leader, and passes its tree to the core.
    ///
    /// # Errors
    /// Returns an error if the snapshot is invalid or the disk fails.
    pub(crate) fn on_snapshot_received(
        &mut self,
        bytes: &[u8],
        prng: &mut Prng,
    ) -> Result<(), Error> {
        let Some(position) = self.member.expected_snapshot.take() else { return Ok(()) };
        let options = tree::Options { hash_seed: prng.bits(), ..self.member.recovery.tree };
        let (mut tree, _) = receive_snapshot(bytes, position.zxid, options)?;
        self.member.snapshots_received += 1;
        let mut state = FrozenTree::new(&mut tree);
        let staged = self.directory.stage_snapshot(
            self.member.snapshots_received,
            &mut state,
            SnapshotOptions::default(),
        )?;
        drop(state);
        self.member.staging.add(position, staged);
        self.push_input(PeerInput::SnapshotReceived(position, Box::new(tree)));
        Ok(())
    }

    /// Runs a disk operation, like the log thread of `server`.
    pub(super) fn run_disk_op(
        &mut self,
        disk_op: DiskOp,
        now: Now,
        prng: &mut Prng,
    ) -> Result<(), Error> {
        match disk_op {
            DiskOp::Append(_) => {}
            DiskOp::Truncate(to, reload_mode) => {
                self.abort_snapshot();
                self.log.roll()?;
                self.directory.truncate(to.zxid)?;
                self.log = self.directory.log_writer(LOG).with_last_zxid(to.zxid);
                (self.written, self.durable) = (to.zxid, to.zxid);
                self.core.handle_persisted(now, to);
                self.drain_effects(now);
                if reload_mode == Reload::Required {
                    self.reload(prng)?;
                }
            }
            DiskOp::Reload => {
                self.abort_snapshot();
                self.log.roll()?;
                self.log = self.directory.log_writer(LOG).with_last_zxid(self.durable);
                self.reload(prng)?;
            }
            DiskOp::SaveAcceptedEpoch(epoch) => {
                self.directory.save_epoch(EpochFile::Accepted, epoch.into())?;
                self.on_epoch_saved(EpochFile::Accepted, epoch);
            }
            DiskOp::SaveCurrentEpoch(epoch) => {
                self.member.has_other_tree = false;
                self.directory.save_epoch(EpochFile::Current, epoch.into())?;
                self.on_epoch_saved(EpochFile::Current, epoch);
            }
            DiskOp::UseStaged { snapshot: state, .. } => {
                self.member.staged = self.member.staging.select(&state)?;
                self.written = state.zxid;
            }
            DiskOp::Quarantine { .. } => {
                self.directory.quarantine("ahead of the leader")?;
                self.member.is_quarantined = true;
            }
            // Only the fuzzer announces a different membership.
            DiskOp::Halt => {
                let (path, what) = ("/data".into(), "there are other members".to_owned());
                return Err(Error::Directory { path, what, remedy: "" });
            }
            DiskOp::DiscardStaged(position) => self.member.staging.discard(&position)?,
            DiskOp::AbortStaged => {
                self.member.staged.take().map_or(Ok(()), StagedSnapshot::discard)?;
                self.written = self.durable;
            }
            DiskOp::InstallSnapshot(epoch) => {
                self.abort_snapshot();
                self.log.roll()?;
                let old = if self.member.is_lost { OldFiles::Kept } else { OldFiles::Removed };
                self.member.staged.take().expect("it was taken").install(epoch.into(), old)?;
                self.member.is_repaired |= std::mem::take(&mut self.member.is_lost);
                self.member.has_other_tree = false;
                self.durable = self.written;
                self.since_snapshot = (0, 0);
                self.log = self.directory.log_writer(LOG);
                self.on_epoch_saved(EpochFile::Current, epoch);
            }
        }
        Ok(())
    }

    fn reload(&mut self, prng: &mut Prng) -> Result<(), Error> {
        self.member.recovery.tree.hash_seed = prng.bits();
        self.member.has_other_tree = true;
        let recovered = self.directory.recover(&self.member.recovery, &mut |_| {})?;
        self.push_input(PeerInput::Reloaded(Box::new(recovered.tree)));
        Ok(())
    }

    fn abort_snapshot(&mut self) {
        if let Some(view) = self.snapshot.take()
            && view.is_of(&self.replica.tree)
        {
            drop(self.replica.tree.end_view(&view));
        }
    }
}
