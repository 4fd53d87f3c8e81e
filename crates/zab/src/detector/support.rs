//! Whether fast failover is on. A Java voter sends no pre-vote and holds no lease, so one such voter
//! turns it off for the whole ensemble.
//!
//! For example, servers 1 and 2 announce support to their leader 3, which turns fast failover on.
//! Server 1 concludes that all voters support it. So it keeps it on as the next leader, while 3 is
//! down.

use alloc::collections::BTreeSet;

use base::ServerId;

use crate::config::ConfigState;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Support {
    /// The voters that are known to support it, from their own word or from a leader's.
    supporters: BTreeSet<ServerId>,
}

impl Support {
    /// Records what a leader's learners have announced.
    pub(crate) fn record_learners(
        &mut self,
        learners: impl Iterator<Item = (ServerId, bool)>,
        config: &ConfigState,
    ) {
        for (server, has_support) in learners {
            if has_support {
                self.supporters.insert(server);
            } else {
                self.supporters.remove(&server);
            }
        }

        self.supporters.retain(|server| config.is_voter(*server));
    }

    /// Records whether this server's leader has fast failover on.
    pub(crate) fn record_leader(&mut self, is_on: bool, config: &ConfigState) {
        self.supporters = config.voters().filter(|_| is_on).collect();
    }

    /// True if the other voters, and the rule for a quorum, allow fast failover.
    pub(crate) fn is_complete(&self, me: ServerId, config: &ConfigState) -> bool {
        config.voters().all(|voter| voter == me || self.supporters.contains(&voter))
            && !config.is_oracle_active()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Quorum, QuorumConfig};

    #[test]
    fn every_other_voter_must_be_known_to_support_it() {
        let voters = Quorum::Majority((1..=3).map(ServerId).collect());
        let config = QuorumConfig::new(voters, [ServerId(4)].into()).into();
        for (was_on, learners, expected) in [
            (false, &[(2, true), (4, true)][..], false),
            (false, &[(2, true), (3, true), (4, false)], true),
            (true, &[(2, true)], true),
            (true, &[(2, false)], false),
        ] {
            let mut support = Support::default();
            support.record_leader(was_on, &config);
            support.record_learners(learners.iter().map(|it| (ServerId(it.0), it.1)), &config);
            assert_eq!(support.is_complete(ServerId(1), &config), expected, "{learners:?}");
        }
    }
}
