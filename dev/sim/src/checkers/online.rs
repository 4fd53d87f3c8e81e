//! Checks that run during the simulation: durability across restarts, agreement, snapshots and
//! session expiry. Also records the log for the history checkers.

use std::collections::{BTreeMap, VecDeque};

use base::{Now, SessionId, Zxid};
use node::AppendBatch;
use storage::{FakeDisk, SnapshotContent, SnapshotFile, load_snapshot};
use tree::{Owner, Tree};
use wire::{Limits, LogEntry, OpCode, Txn};

use crate::checkers::Violation;
use crate::checkers::delivery::DeliveryChecker;
use crate::checkers::ids::IdChecker;
use crate::checkers::leases::LeaseChecker;
use crate::checkers::membership::MembershipChecker;
use crate::checkers::progress::ProgressChecker;
use crate::checkers::protocol::ProtocolChecker;
use crate::checkers::silence::SilenceChecker;
use crate::model::members::MemberList;
use crate::plan::{CLOCK_DRIFT_MAX, TIMEOUT_MS};
use crate::process::{REAP_INTERVAL_MS, Ticks};

/// The time within which anything must complete once faults have stopped, in microseconds.
pub(crate) const LIVENESS_TIMEOUT_US: u64 = 3_000_000;

/// The times at which servers received data from a session within the last timeout, in
/// microseconds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contacts(VecDeque<u64>);

impl Contacts {
    /// Of the contacts within this many microseconds, only the first and the last are kept.
    const COALESCE_US: u64 = 50_000;

    fn record(&mut self, now_us: u64, timeout_us: u64) {
        let is_old = |at_us: &mut u64| has_timed_out(*at_us, now_us, timeout_us);
        while self.0.pop_front_if(is_old).is_some() {}
        let before_last = self.0.len().checked_sub(2).map(|number| self.0[number]);
        if before_last.is_some_and(|at_us| now_us - at_us < Contacts::COALESCE_US) {
            self.0.pop_back();
        }
        self.0.push_back(now_us);
    }

    fn last_us(&self) -> u64 {
        self.0.back().copied().unwrap_or(0)
    }

    /// The time from the first contact within the timeout to the last, in microseconds. 0 if there
    /// was none.
    fn span_us(&self, now_us: u64, timeout_us: u64) -> u64 {
        let first = self.0.iter().find(|at_us| !has_timed_out(**at_us, now_us, timeout_us));
        first.map_or(0, |first_us| 1 + self.last_us() - first_us)
    }
}

/// True if a session last seen at `contact_us` has timed out by the fastest clock.
fn has_timed_out(contact_us: u64, now_us: u64, timeout_us: u64) -> bool {
    now_us - contact_us >= timeout_us - timeout_us * CLOCK_DRIFT_MAX.unsigned_abs() / 1000
}

/// Observes the servers during a run, and records the first violation.
pub(crate) struct OnlineChecker {
    is_standalone: bool,
    /// True if it has seen only what happened since a majority was restored.
    pub(crate) is_restored: bool,
    /// The payload of each transaction that any server logged. If a standalone server loses a
    /// suffix in a crash, that suffix is removed.
    log: BTreeMap<Zxid, Vec<u8>>,
    pub(crate) deliveries: DeliveryChecker,
    pub(crate) ticks: Ticks,
    /// When each global session was created, and with which timeout in milliseconds.
    created: BTreeMap<SessionId, (u64, i32)>,
    /// The recent contacts of each session.
    pub(crate) contacts: BTreeMap<SessionId, Contacts>,
    /// When the current server started or began to lead, which resets all session timeouts.
    started_us: u64,
    /// Injected delays of peer messages: the maximum delay and the time at which it ended.
    pub(crate) delays: Vec<(u64, u64)>,
    pub(crate) protocol: ProtocolChecker,
    pub(crate) leases: LeaseChecker,
    pub(crate) ids: IdChecker,
    /// Present in a run with gray failures.
    pub(crate) progress: Option<ProgressChecker>,
    /// Present in a run with silent clients.
    pub(crate) silence: Option<SilenceChecker>,
    /// Present if reconfiguration is enabled.
    pub(crate) membership: Option<MembershipChecker>,
    /// When each reconfig transaction was proposed.
    pub(crate) reconfigs_proposed_us: BTreeMap<Zxid, u64>,
    pub(crate) violation: Option<Violation>,
}

impl OnlineChecker {
    pub(crate) fn new(servers: usize) -> OnlineChecker {
        OnlineChecker {
            is_standalone: servers == 1,
            is_restored: false,
            log: BTreeMap::new(),
            deliveries: DeliveryChecker::default(),
            ticks: Ticks::SHORT,
            created: BTreeMap::new(),
            contacts: BTreeMap::new(),
            started_us: 0,
            delays: Vec::new(),
            protocol: ProtocolChecker::default(),
            leases: LeaseChecker::default(),
            ids: IdChecker::default(),
            progress: None,
            silence: None,
            membership: None,
            reconfigs_proposed_us: BTreeMap::new(),
            violation: None,
        }
    }

    /// Creates a checker for an ensemble that reconfigures, and starts with these members.
    pub(crate) fn with_reconfig(servers: usize, initial: MemberList) -> OnlineChecker {
        let membership = Some(MembershipChecker::new(initial));
        OnlineChecker { membership, ..OnlineChecker::new(servers) }
    }

    /// Creates a checker for an ensemble that starts from restored files.
    pub(crate) fn after_restore(servers: usize) -> OnlineChecker {
        let deliveries = DeliveryChecker::after_restore();
        OnlineChecker { is_restored: true, deliveries, ..OnlineChecker::new(servers) }
    }

    /// The timeout of a session. That of a local or restored one is taken to be the default.
    pub(crate) fn timeout_us(&self, session: SessionId) -> u64 {
        u64::from(self.created.get(&session).map_or(TIMEOUT_MS, |it| it.1).unsigned_abs()) * 1000
    }

    /// Records that a server has received data from a session.
    pub(crate) fn on_contact(&mut self, session: SessionId, now_us: u64) {
        let timeout_us = self.timeout_us(session);
        self.contacts.entry(session).or_default().record(now_us, timeout_us);
    }

    /// Records a violation, unless there already is one.
    pub(crate) fn record_violation(&mut self, rule: &'static str, what: String) {
        self.violation.get_or_insert(Violation::new(rule, what));
    }

    /// Records a failed check as a violation by `server`.
    pub(crate) fn record_result(&mut self, server: usize, result: Result<(), Violation>) {
        if let Err(Violation { rule, what }) = result {
            self.record_violation(rule, format!("server {server} {what}"));
        }
    }

    /// Checks a standalone server that starts at `last`. It must have every zxid that a client has
    /// `seen`.
    pub(crate) fn on_start(&mut self, last: Zxid, seen: Zxid, now_us: u64) {
        if !self.is_standalone {
            return;
        }
        if seen > last {
            let what = format!("a client has seen {seen}, but the server starts at {last}");
            self.record_violation("durability", what);
        }
        self.started_us = now_us;
        self.log.split_off(&last.next());
    }

    /// Checks a server that starts leading `epoch` with history up to `initial`.
    pub(crate) fn on_leader(&mut self, server: usize, epoch: i64, initial: Zxid, now_us: u64) {
        self.started_us = now_us;
        if let Some(progress) = &mut self.progress
            && self.deliveries.newest_epoch() < Some(epoch)
        {
            progress.on_leader(server, now_us);
        }
        let result = self.deliveries.on_leader(server, epoch, initial);
        self.record_result(server, result);
    }

    /// Checks that a member applies `zxid` in order after `before`.
    pub(crate) fn on_delivery(&mut self, server: usize, before: Option<Zxid>, zxid: Zxid) {
        if !self.is_standalone {
            let result = self.deliveries.on_delivery(before, zxid);
            self.record_result(server, result);
        }
    }

    /// Records a batch that a server queues for its log, and checks that each zxid has one payload.
    pub(crate) fn on_append(&mut self, server: usize, append: &AppendBatch, now_us: u64) {
        self.deliveries.on_logged(server, append.position.zxid);
        for ((zxid, _), payload) in append.entries.iter().zip(append.payloads()) {
            match self.log.get(zxid) {
                Some(known) if known == payload => {}
                Some(_) => self.record_violation(
                    "agreement",
                    format!("two different transactions have zxid {zxid}"),
                ),
                // The first server to log a transaction is the one that prepared it.
                None => {
                    self.log.insert(*zxid, payload.to_vec());
                    self.check_expiry(payload, now_us);
                    self.record_reconfig(server, payload, now_us);
                }
            }
        }
    }

    fn record_reconfig(&mut self, server: usize, payload: &[u8], now_us: u64) {
        if let Some(checker) = &mut self.membership
            && let Ok(LogEntry { header, txn: Txn::Reconfig(set), .. }) =
                LogEntry::decode(payload, Limits::default())
        {
            self.reconfigs_proposed_us.insert(header.zxid, now_us);
            let result = checker.on_proposed(header.zxid, set.data.unwrap_or_default());
            self.record_result(server, result);
        }
    }

    /// Checks that no session expires before its timeout. The exception is a session seen only by a
    /// follower that is cut off from the leader.
    fn check_expiry(&mut self, payload: &[u8], now_us: u64) {
        let Ok(LogEntry { header, txn, .. }) = LogEntry::decode(payload, Limits::default()) else {
            return;
        };
        if let Txn::CreateSession(timeout_ms) = txn {
            self.created.insert(header.session, (now_us, timeout_ms));
        }
        if let Some(silence) = self.silence.as_mut().filter(|_| header.cxid > 0) {
            silence.on_write(header.session, now_us);
        }
        // An expiry has cxid 0, because clients number their requests from 1.
        if header.op != OpCode::CloseSession.code() || header.cxid != 0 {
            return;
        }
        let timeout_us = self.timeout_us(header.session);
        self.leases.on_expiry_proposed(header.zxid, header.session, timeout_us);
        let epoch = i64::from(header.zxid.epoch().0);
        if self.deliveries.newest_epoch() > Some(epoch) || self.deliveries.is_restored(header.zxid)
        {
            // A deposed leader's transactions never commit.
            return;
        }
        // A follower that is cut off from its leader may keep serving clients for this long.
        let serves_us = (self.ticks.sync_ms + self.ticks.tick_ms).unsigned_abs() * 1000;
        let grace_us = if self.is_standalone { 0 } else { serves_us };
        let span_us = self
            .contacts
            .get(&header.session)
            .map_or(0, |contact| contact.span_us(now_us, timeout_us));
        // A follower reports sessions only when pinged, and keeps serving while pinged. A delay
        // therefore counts at both ends.
        let lately = self
            .delays
            .iter()
            .filter(|(_, until_us)| !has_timed_out(now_us.min(*until_us), now_us, timeout_us));
        let late_us: u64 = lately.map(|(by_us, _)| 2 * by_us).sum();
        // A restart resets all timeouts. An election need not.
        let is_reset = self.is_standalone && !has_timed_out(self.started_us, now_us, timeout_us);
        if is_reset || span_us > grace_us + late_us {
            let what = format!(
                "{} expired, but was active for {span_us} us within its timeout",
                header.session
            );
            self.record_violation("expiry", what);
        }
    }

    /// Checks that a snapshot is a consistent point-in-time image, despite concurrent writes, and
    /// holds only committed transactions. The history of a stale member is unknown.
    pub(crate) fn on_snapshot(
        &mut self,
        disk: &FakeDisk,
        written: &SnapshotFile,
        is_stale: bool,
        members: Option<&MemberList>,
    ) {
        let is_committed = self.deliveries.is_delivered(written.zxid)
            || members.is_some_and(|it| self.deliveries.ends_initial_history(written.zxid, it));
        if !self.is_standalone && !is_stale && !is_committed {
            let what = format!("{} holds an uncommitted transaction", written.path.display());
            self.record_violation("snapshot", what);
        }
        let loaded = load_snapshot(disk, written, tree::Options::default(), &mut |_| {});
        // Disk corruption is detected later, when a server loads the file.
        let Ok(SnapshotContent { tree, digest: Some((zxid, digest)), .. }) = loaded else { return };
        if tree.digest() != digest {
            let what = format!("{} differs from the tree at {zxid}", written.path.display());
            self.record_violation("snapshot", what);
        }
    }

    /// Checks that every session without recent contact has expired.
    pub(crate) fn check_sessions_expired(&self, tree: &Tree, now_us: u64) -> Result<(), Violation> {
        for (session, _) in tree.sessions() {
            let contact_us = self.last_contact_us(session);
            if contact_us + self.timeout_us(session) + LIVENESS_TIMEOUT_US < now_us {
                let what =
                    format!("{session} was last active at {contact_us} us but has not expired");
                return Err(Violation::new("expiry", what));
            }
        }
        Ok(())
    }

    /// Checks that a server's local sessions are its own, and have had recent contact.
    pub(crate) fn check_local_sessions(
        &self,
        server: usize,
        is_local: impl Fn(SessionId) -> bool,
        now_us: u64,
    ) -> Result<(), Violation> {
        for session in self.contacts.keys().copied().filter(|session| is_local(*session)) {
            let contact_us = self.last_contact_us(session);
            let why = if usize::from(session.0.to_be_bytes()[0]) != server + 1 {
                "another server has created"
            } else if self.created.contains_key(&session) {
                "was upgraded"
            } else if contact_us + self.timeout_us(session) + LIVENESS_TIMEOUT_US < now_us {
                "has timed out"
            } else {
                continue;
            };
            let what = format!("server {server} has the local session {session}, which {why}");
            return Err(Violation::new("local", what));
        }
        Ok(())
    }

    /// True if a server has logged a transaction with this zxid.
    pub(crate) fn is_logged(&self, zxid: Zxid) -> bool {
        self.log.contains_key(&zxid)
    }

    /// The payloads of the history that ends at `last`.
    pub(crate) fn log_until(&mut self, mut last: Zxid) -> Vec<Vec<u8>> {
        let mut history = Vec::new();
        while last > Zxid::ZERO {
            let epoch = i64::from(last.epoch().0);
            let of_epoch = self.log.range(Zxid(epoch << 32)..=last).rev();
            history.extend(of_epoch.map(|(_, payload)| payload.clone()));
            last = self.deliveries.before_epoch_of(last);
        }
        history.reverse();
        history
    }

    /// The session's last contact, or the last reset of all timeouts if that is later.
    fn last_contact_us(&self, session: SessionId) -> u64 {
        let created_us = self.created.get(&session).map_or(0, |it| it.0);
        self.contacts.get(&session).map_or(created_us, Contacts::last_us).max(self.started_us)
    }

    /// Checks that no TTL node has been both expired and childless for several scans.
    pub(crate) fn check_reaped(&self, tree: &Tree, now: Now) -> Result<(), Violation> {
        let lately_ms = now.wall_ms - 3 * REAP_INTERVAL_MS;
        let is_recent = |zxid| {
            let entry = self.log.get(&zxid).map(|it| LogEntry::decode(it, Limits::default()));
            matches!(entry, Some(Ok(entry)) if entry.header.time_ms > lately_ms)
        };
        let is_overdue = |path: &String| {
            tree.node(path).map(|node| node.stat_persisted()).is_some_and(|stat| {
                let owner = Owner::read(stat.ephemeral_owner, tree.options().types);
                matches!(owner, Owner::Ttl(_)) && !is_recent(stat.pzxid)
            })
        };
        match tree.reap_candidates(lately_ms, 0).find(is_overdue) {
            Some(path) => Err(Violation::new("reaper", format!("{path} was not deleted"))),
            None => Ok(()),
        }
    }
}
