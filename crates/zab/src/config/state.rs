//! The configurations that one server knows, and the quorum rules that follow from them.
//!
//! A change takes effect through a *joint quorum* (Shraer, Reed, Malkhi, Junqueira: "Dynamic
//! reconfiguration of primary/backup clusters", 2012). While it is pending, every decision needs a
//! quorum of the old and of the new configuration, because either may be in force elsewhere.
//!
//! # Invariants
//! - The committed version only rises, and a pending version is higher.
//! - A static membership never changes.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use base::{Epoch, ServerId, Zxid, mutant};

use super::QuorumConfig;
use crate::quorum::Quorum;

/// The configurations that a server keeps durably.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Membership {
    /// The last configuration that this server knows to be committed.
    pub committed: Arc<QuorumConfig>,
    /// A newer one that has been proposed (Java's "last seen" configuration).
    pub pending: Option<Arc<QuorumConfig>>,
}

impl From<QuorumConfig> for Membership {
    fn from(committed: QuorumConfig) -> Membership {
        Membership { committed: Arc::new(committed), pending: None }
    }
}

/// The list that a voter goes by.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ReportedList {
    list: Arc<QuorumConfig>,
    reported_ms: i64,
    /// True if the voter has no other leader than this server, and no newer history.
    yields: bool,
}

/// A server's membership, and the unversioned member lists that differ from it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConfigState {
    membership: Membership,
    is_dynamic: bool,
    /// The different list that each voter has reported. During a rolling restart that
    /// changes the list, a quorum of either list could elect a leader, and no version orders them.
    foreign: BTreeMap<ServerId, ReportedList>,
    has_oracle: bool,
    /// The voter that the oracle lets be a quorum alone, and the one that it does without.
    lone_voter: Option<(ServerId, ServerId)>,
}

impl From<QuorumConfig> for ConfigState {
    /// A membership that never changes (`reconfigEnabled=false`).
    fn from(config: QuorumConfig) -> ConfigState {
        ConfigState::new(config.into(), false)
    }
}

impl ConfigState {
    /// A membership that follows reconfigurations (`reconfigEnabled=true`).
    #[must_use]
    pub fn dynamic(Membership { committed, pending }: Membership) -> ConfigState {
        let pending = pending.filter(|pending| pending.version > committed.version);
        ConfigState::new(Membership { committed, pending }, true)
    }

    fn new(membership: Membership, is_dynamic: bool) -> ConfigState {
        let foreign = BTreeMap::new();
        ConfigState { membership, is_dynamic, foreign, has_oracle: false, lone_voter: None }
    }

    /// Adds an [oracle](crate::Input::OracleAnswered). It counts whenever the committed
    /// configuration is a majority of two voters.
    #[must_use]
    pub fn with_oracle(self) -> ConfigState {
        ConfigState { has_oracle: true, ..self }
    }

    pub(crate) fn is_dynamic(&self) -> bool {
        self.is_dynamic
    }

    pub(crate) fn membership(&self) -> &Membership {
        &self.membership
    }

    pub(crate) fn committed(&self) -> &Arc<QuorumConfig> {
        &self.membership.committed
    }

    pub(crate) fn pending(&self) -> Option<&Arc<QuorumConfig>> {
        self.membership.pending.as_ref()
    }

    /// The version of the pending configuration, or else of the committed one.
    pub(crate) fn latest_version(&self) -> Zxid {
        self.pending().unwrap_or(self.committed()).version
    }

    /// The first epoch after `highest` that `leader` may choose. Voters with an oracle choose epochs
    /// without each other. The lower id takes the odd ones, so that even after a wrong answer no
    /// zxid names two transactions (C-103).
    pub(crate) fn epoch_after(&self, highest: Epoch, leader: ServerId) -> Epoch {
        let next = highest.next();
        let belongs_to_partner = self
            .oracle_partner(leader)
            .is_some_and(|partner| next.0.is_multiple_of(2) == (leader < partner));
        if belongs_to_partner { next.next() } else { next }
    }

    // --- changes

    /// Replaces the pending configuration. One that is not newer than the committed configuration
    /// counts as none. Returns true if anything has changed.
    pub(crate) fn set_pending(&mut self, next: Option<Arc<QuorumConfig>>) -> bool {
        let next = next.filter(|next| self.is_newer(next));
        let previous = core::mem::replace(&mut self.membership.pending, next);
        previous != self.membership.pending
    }

    /// Commits a configuration. Returns false, and ignores it, unless it is newer.
    pub(crate) fn activate(&mut self, config: Arc<QuorumConfig>) -> bool {
        if !self.is_newer(&config) {
            return false;
        }

        self.membership.pending.take_if(|pending| pending.version <= config.version);
        // The oracle's answer holds only for the two voters that it was asked about.
        self.lone_voter.take_if(|(voter, absent)| partner_in(&config, *voter) != Some(*absent));

        self.membership.committed = config;
        self.foreign.clear();
        true
    }

    /// True if this server would replace its committed configuration with `config`.
    pub(crate) fn is_newer(&self, config: &QuorumConfig) -> bool {
        mutant!(
            OlderConfigAdopted,
            return self.is_dynamic && config.version != self.committed().version
        );
        self.is_dynamic && config.version > self.committed().version
    }

    // --- quorums

    /// True if the server is a voter in the committed or the pending configuration.
    pub(crate) fn is_voter(&self, server: ServerId) -> bool {
        self.committed().is_voter(server) || self.pending().is_some_and(|it| it.is_voter(server))
    }

    /// True if the committed configuration lists the server as an observer. A server that it does
    /// not list at all is a follower without a vote.
    pub(crate) fn is_observer(&self, server: ServerId) -> bool {
        self.committed().observers.contains(&server)
    }

    /// The voters of the committed and the pending configuration, each once.
    pub(crate) fn voters(&self) -> impl Iterator<Item = ServerId> + '_ {
        let pending = self.pending().into_iter().flat_map(|pending| pending.quorum.voters());
        let joiners = pending.filter(|voter| !self.committed().is_voter(*voter));
        self.committed().quorum.voters().chain(joiners)
    }

    /// True if the server, whose log ends at `last`, may be elected. Servers ignore votes for a
    /// candidate that they do not know. So it must be eligible in each foreign list, and a pending
    /// change counts only if the candidate has logged it.
    pub(crate) fn may_lead(&self, server: ServerId, last: Zxid) -> bool {
        let may_lead = |config: &Arc<QuorumConfig>| config.quorum.may_lead(server);
        let logged = self.pending().filter(|pending| pending.version <= last);
        (may_lead(self.committed()) || logged.is_some_and(may_lead))
            && self.foreign_lists().all(|(_, list)| may_lead(list))
    }

    /// True if a quorum of the committed configuration agrees, and one of the pending.
    pub(crate) fn is_quorum(&self, agrees: impl Fn(ServerId) -> bool) -> bool {
        self.is_met(self.committed(), &agrees)
            && self.pending().is_none_or(|pending| self.is_met(pending, &agrees))
    }

    /// True if the servers that agree can elect a leader.
    pub(crate) fn is_election_quorum(&self, agrees: impl Fn(ServerId) -> bool) -> bool {
        mutant!(ElectionIgnoresPending, return self.committed().quorum.is_met(agrees));
        self.is_quorum(agrees)
    }

    /// True if the servers that agree can establish an epoch. That also takes a quorum of each
    /// foreign list, which then cannot have a leader of its own.
    pub(crate) fn is_epoch_quorum(&self, agrees: impl Fn(ServerId) -> bool) -> bool {
        self.is_election_quorum(&agrees)
            && self.binding_lists().all(|list| list.quorum.is_met(&agrees))
    }

    /// The foreign lists of which a new leader needs a quorum.
    fn binding_lists(&self) -> impl Iterator<Item = &Arc<QuorumConfig>> {
        let is_waived = self.is_foreign_list_waived();
        self.foreign_lists().map(|(_, list)| list).filter(move |_| !is_waived)
    }

    /// The voters of each configuration in which those that are no witnesses form a quorum. That
    /// quorum may have committed a write, or accepted an epoch, of which no witness knows.
    pub(crate) fn unwitnessed_voters(
        &self,
        is_witness: impl Fn(ServerId) -> bool,
    ) -> impl Iterator<Item = ServerId> {
        let configs = [self.committed()].into_iter().chain(self.pending());
        let quorums = configs.chain(self.binding_lists()).map(|config| &config.quorum);
        let unwitnessed = quorums.filter(move |quorum| {
            mutant!(EmptyVoterIsWitness, return false);
            quorum.is_met(|voter| !is_witness(voter))
        });

        // A voter without weight has decided nothing.
        unwitnessed.flat_map(|quorum| quorum.voters().filter(|voter| quorum.may_lead(*voter)))
    }

    /// True if the only voter with another list has a larger one and yields, and the others are a
    /// quorum. That list still needs a quorum of this one, so it cannot have a leader of its own.
    fn is_foreign_list_waived(&self) -> bool {
        self.foreign.len() == 1
            && self.is_quorum(|voter| !self.foreign.contains_key(&voter))
            && self.foreign.values().all(|it| it.yields && is_larger(&it.list, self.committed()))
    }

    /// True if the server's list has no quorum among the voters of a smaller one, so that it may
    /// wait for hosts that do not exist yet.
    pub(crate) fn needs_new_hosts(&self, server: ServerId) -> bool {
        let own = self.config_of(server);
        let mut lists = self.foreign_lists().map(|(_, list)| list).chain([self.committed()]);
        lists.any(|list| is_larger(own, list) && !own.quorum.is_met(|it| list.is_voter(it)))
    }

    /// True if the server counts toward [`ConfigState::is_epoch_quorum`].
    pub(crate) fn is_epoch_voter(&self, server: ServerId) -> bool {
        self.is_voter(server) || self.foreign_lists().any(|(_, list)| list.is_voter(server))
    }

    /// True if the servers that have logged a proposal commit it. A change, and each proposal after
    /// it, needs the joint quorum.
    pub(crate) fn is_commit_quorum(&self, zxid: Zxid, logged: impl Fn(ServerId) -> bool) -> bool {
        let Some(pending) = self.pending().filter(|pending| pending.version <= zxid) else {
            return self.is_met(self.committed(), logged);
        };

        mutant!(CommitIgnoresNewQuorum, return self.committed().quorum.is_met(logged));
        mutant!(CommitIgnoresOldQuorum, return pending.quorum.is_met(logged));
        self.is_met(self.committed(), &logged) && self.is_met(pending, &logged)
    }

    /// True if the servers that agree are a quorum of `config`. The oracle speaks only for the two
    /// voters that it was asked about.
    pub(crate) fn is_met(&self, config: &QuorumConfig, agrees: impl Fn(ServerId) -> bool) -> bool {
        config.quorum.is_met(&agrees)
            || self.lone_voter.is_some_and(|(voter, absent)| {
                partner_in(config, voter) == Some(absent) && agrees(voter)
            })
    }

    // --- the oracle

    /// True if one voter may lead alone, as far as the oracle allows.
    pub(crate) fn is_oracle_active(&self) -> bool {
        self.committed().quorum.voters().next().and_then(|it| self.oracle_partner(it)).is_some()
    }

    /// The other voter, if the oracle is active and this server is a voter.
    pub(crate) fn oracle_partner(&self, voter: ServerId) -> Option<ServerId> {
        self.has_oracle.then(|| partner_in(self.committed(), voter))?
    }

    /// Lets the first voter be a quorum without the second. Returns true if that is a change.
    pub(crate) fn set_lone_voter(&mut self, lone_voter: Option<(ServerId, ServerId)>) -> bool {
        core::mem::replace(&mut self.lone_voter, lone_voter) != lone_voter
    }

    // --- foreign lists

    /// The foreign lists, each with the voter that reports it.
    pub(crate) fn foreign_lists(&self) -> impl Iterator<Item = (ServerId, &Arc<QuorumConfig>)> {
        self.foreign.iter().map(|(server, it)| (*server, &it.list))
    }

    /// True if a quorum of each foreign list has logged a proposal, so that a leader which that list
    /// elects later has it. A list without a quorum that can log it is skipped: it must not stop an
    /// established leader.
    pub(crate) fn is_logged_in_foreign_lists(
        &self,
        has_logged: impl Fn(ServerId) -> bool,
        can_log: impl Fn(ServerId) -> bool,
    ) -> bool {
        let is_logged = |list: &QuorumConfig| list.quorum.is_met(&has_logged);
        self.foreign.is_empty()
            || self.foreign_lists().all(|(_, it)| is_logged(it) || !it.quorum.is_met(&can_log))
    }

    /// The configuration that a server goes by: its foreign list, or else the committed one.
    pub(crate) fn config_of(&self, server: ServerId) -> &QuorumConfig {
        self.foreign.get(&server).map_or(self.committed(), |it| &it.list)
    }

    /// Records the list that a server reports. Returns true if no voter has reported it before.
    pub(crate) fn record_list(
        &mut self,
        from: ServerId,
        list: Arc<QuorumConfig>,
        yields: bool,
        now_ms: i64,
    ) -> bool {
        // Where versions order two lists, the newer one replaces the older, so neither is foreign.
        let own = self.committed();
        let is_ordered = self.is_dynamic && own.version.max(list.version) > Zxid::ZERO;
        let is_foreign = !is_ordered && own.is_voter(from) && list.quorum != own.quorum;
        mutant!(ForeignListIgnored, let is_foreign = false);

        if !is_foreign {
            self.forget_list(from);
            return false;
        }

        let is_new = self.foreign_lists().all(|(_, known)| known.quorum != list.quorum);
        self.foreign.insert(from, ReportedList { list, reported_ms: now_ms, yields });
        is_new
    }

    /// Forgets the list of a voter that is unreachable.
    pub(crate) fn forget_list(&mut self, server: ServerId) {
        self.foreign.remove(&server);
    }

    /// Forgets the lists that were last reported before this time.
    pub(crate) fn expire_lists(&mut self, before_ms: i64) {
        self.foreign.retain(|_, it| it.reported_ms >= before_ms);
    }
}

fn is_larger(list: &QuorumConfig, other: &QuorumConfig) -> bool {
    list.quorum.voters().count() > other.quorum.voters().count()
}

/// The other voter, if the configuration is a majority of `voter` and one more.
fn partner_in(config: &QuorumConfig, voter: ServerId) -> Option<ServerId> {
    let Quorum::Majority(voters) = &config.quorum else { return None };
    let is_pair = voters.len() == 2 && voters.contains(&voter);
    voters.iter().copied().find(|other| is_pair && *other != voter)
}
