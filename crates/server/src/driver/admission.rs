//! Whom this server has refused, and whether a leader has admitted it. The tasks in `quorum` write
//! this, and the findings and `ruok` read it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use base::ServerId;
use parking_lot::Mutex;
use wire::PeerRefusal;

/// How long a refusal is reported. A server that still runs is refused again well within this time.
const REFUSAL_LIFETIME: Duration = Duration::from_secs(15);

/// How many refused callers are reported. Anyone can call, and each report is a log line.
const CALLERS_MAX: usize = 8;

/// A caller: the id that it claims, and its address.
type CallerKey = (ServerId, IpAddr);

#[derive(Default)]
pub(crate) struct AdmissionState {
    /// True once another server has shown a leader or data.
    has_seen_ensemble: AtomicBool,
    /// The members that have voted or were absent, at any time since the start.
    asked: Mutex<BTreeSet<ServerId>>,
    /// True once this process has led, or a leader has admitted it.
    was_admitted: AtomicBool,
    /// The last refusal of this server, with its sender and time.
    own_refusal: Mutex<Option<(ServerId, PeerRefusal, Instant)>>,
    refused: Mutex<BTreeMap<CallerKey, (PeerRefusal, Instant)>>,
}

impl AdmissionState {
    pub(crate) fn record_ensemble_seen(&self) {
        self.has_seen_ensemble.store(true, Ordering::Relaxed);
    }

    pub(crate) fn record_asked(&self, member: ServerId) {
        self.asked.lock().insert(member);
    }

    pub(crate) fn record_own_admission(&self) {
        self.was_admitted.store(true, Ordering::Relaxed);
        *self.own_refusal.lock() = None;
    }

    pub(crate) fn record_own_refusal(&self, by: ServerId, refusal: PeerRefusal) {
        self.record_ensemble_seen();
        *self.own_refusal.lock() = Some((by, refusal, Instant::now()));
    }

    pub(crate) fn was_admitted(&self) -> bool {
        self.was_admitted.load(Ordering::Relaxed)
    }

    /// True if no leader has admitted this process yet, and the ensemble may exist. That is unknown
    /// until each of the `other_voters` has been asked.
    pub(crate) fn is_awaited(&self, mut other_voters: impl Iterator<Item = ServerId>) -> bool {
        // A vote is recorded before its sender counts as asked, so this order leaves no gap.
        let is_unknown = other_voters.any(|voter| !self.asked.lock().contains(&voter));
        !self.was_admitted() && (is_unknown || self.has_seen_ensemble.load(Ordering::Relaxed))
    }

    /// The server that has recently refused this one, and why.
    pub(crate) fn own_refusal(&self) -> Option<(ServerId, PeerRefusal)> {
        let (by, refusal, at) = (*self.own_refusal.lock())?;
        (at.elapsed() < REFUSAL_LIFETIME).then_some((by, refusal))
    }

    /// Records the verdict on a caller: its refusal, or `None` if it is admitted.
    pub(crate) fn record_caller(&self, caller: CallerKey, refusal: Option<PeerRefusal>) {
        let mut refused = self.refused.lock();
        refused.retain(|key, (_, at)| *key != caller && at.elapsed() < REFUSAL_LIFETIME);

        if let Some(refusal) = refusal.filter(|_| refused.len() < CALLERS_MAX) {
            refused.insert(caller, (refusal, Instant::now()));
        }
    }

    /// The callers that were recently refused.
    pub(crate) fn refused_callers(&self) -> Vec<(CallerKey, PeerRefusal)> {
        let refused = self.refused.lock();
        let recent = refused.iter().filter(|(_, (_, at))| at.elapsed() < REFUSAL_LIFETIME);
        recent.map(|(caller, (refusal, _))| (*caller, *refusal)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_a_founder_only_once_it_has_asked_every_voter() {
        let state = AdmissionState::default();
        let is_awaited = || state.is_awaited([ServerId(2), ServerId(3)].into_iter());

        state.record_asked(ServerId(2));
        assert!(is_awaited());
        state.record_asked(ServerId(3));
        assert!(!is_awaited());

        state.record_ensemble_seen();
        assert!(is_awaited());
        state.record_own_admission();
        assert!(!is_awaited());
    }

    #[test]
    fn few_refusals_are_kept_and_an_admission_ends_one() {
        let state = AdmissionState::default();
        let caller = |id| (ServerId(id), IpAddr::from([10, 0, 0, 1]));

        (0..100).for_each(|id| state.record_caller(caller(id), Some(PeerRefusal::Unlisted)));
        state.record_caller(caller(0), None);

        let refused = state.refused_callers();
        assert_eq!((refused.len(), refused[0].0), (CALLERS_MAX - 1, caller(1)));
    }
}
