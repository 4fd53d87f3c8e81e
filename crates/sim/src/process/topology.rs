//! The configuration of a simulated ensemble.

use base::ServerId;
use node::zab::{ElectionTimeouts, Quorum, QuorumConfig, Timing, WeightedVoter};
use node::{LocalSessions, QuorumSettings};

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

    pub(super) fn quorum_settings(&self) -> QuorumSettings {
        let observers = (1..=self.observers).map(|number| ServerId(self.voters + number));
        QuorumSettings {
            me: self.me,
            ensemble: QuorumConfig::new(self.quorum(), observers.collect()),
            pending: None,
            reconfig: None,
            has_oracle: false,
            observer_master_seed: None,
            timing: Timing {
                tick_ms: 1000,
                init_ms: 5000,
                sync_ms: 3000,
                backoff_ms_max: 1000,
                election: ElectionTimeouts::default(),
                epoch_txns_max: self.epoch_txns_max,
            },
            leader_serves: true,
            local_sessions: LocalSessions::Disabled,
            read_only_after_ms: None,
        }
    }
}
