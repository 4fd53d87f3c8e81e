//! Checks reconfigurations while they happen: all servers share one chain of configurations, and
//! each commit, activation and new epoch has the quorums that this chain requires.
//!
//! The checker takes the configuration in force from the log and the activations, and computes
//! quorums without `zab`.

use std::collections::{BTreeMap, BTreeSet};

use base::Zxid;

use crate::checkers::Violation;
use crate::model::members::MemberList;
use crate::process::Lists;

/// What is known of one version.
#[derive(Debug)]
struct Version {
    list: MemberList,
    /// The version that was committed on the first server that had this one.
    parent: Zxid,
    /// The servers that have had it on disk, as pending or committed.
    saved_by: BTreeSet<usize>,
    /// The epoch of the first server that activated it.
    activated_in: Option<i64>,
}

/// Tracks the configurations of an ensemble with `reconfigEnabled`.
#[derive(Debug)]
pub(crate) struct MembershipChecker {
    versions: BTreeMap<Zxid, Version>,
    /// The newest version that any server has activated.
    active: Zxid,
    /// The versions that are transactions, as opposed to the first leader's version.
    proposed: BTreeSet<Zxid>,
    /// The newest epoch that each server has saved in either epoch file.
    accepted: BTreeMap<usize, i64>,
    /// The servers that have saved each epoch as their current one.
    joined: BTreeMap<i64, BTreeSet<usize>>,
    /// The configuration with which each established epoch began.
    pub(crate) epochs: BTreeMap<i64, MemberList>,
}

fn require(holds: bool, rule: &'static str, what: impl Fn() -> String) -> Result<(), Violation> {
    holds.then_some(()).ok_or_else(|| Violation::new(rule, what()))
}

impl MembershipChecker {
    pub(crate) fn new(list: MemberList) -> MembershipChecker {
        let (parent, saved_by) = (Zxid::ZERO, BTreeSet::new());
        let initial = Version { list, parent, saved_by, activated_in: Some(0) };
        MembershipChecker {
            versions: BTreeMap::from([(Zxid::ZERO, initial)]),
            active: Zxid::ZERO,
            proposed: BTreeSet::new(),
            accepted: BTreeMap::new(),
            joined: BTreeMap::new(),
            epochs: BTreeMap::new(),
        }
    }

    /// The newest configuration that any server has activated.
    pub(crate) fn active(&self) -> &MemberList {
        &self.versions[&self.active].list
    }

    /// The number of reconfigurations that have taken effect.
    pub(crate) fn completed(&self) -> usize {
        self.proposed.iter().filter(|it| self.is_activated(**it)).count()
    }

    fn is_activated(&self, version: Zxid) -> bool {
        self.versions.get(&version).is_some_and(|it| it.activated_in.is_some())
    }

    /// Checks that a version has one content. Unversioned lists are the operator's, and may differ.
    fn record(&mut self, list: &MemberList, parent: Zxid) -> Result<(), Violation> {
        if list.version == Zxid::ZERO {
            return Ok(());
        }
        let saved_by = BTreeSet::new();
        let new = || Version { list: list.clone(), parent, saved_by, activated_in: None };
        let known = &self.versions.entry(list.version).or_insert_with(new).list;
        require(known == list, "configuration", || format!("has {list}, but another has {known}"))
    }

    /// Records the first logging of a reconfig transaction.
    pub(crate) fn on_proposed(&mut self, zxid: Zxid, text: &[u8]) -> Result<(), Violation> {
        let list = MemberList::parse(text).filter(|list| list.version == zxid);
        let what = || format!("logs an invalid configuration at {zxid}");
        let list = list.ok_or_else(|| Violation::new("configuration", what()))?;
        let parent = self.in_force(zxid).map_or(Zxid::ZERO, |list| list.version);
        self.proposed.insert(zxid);
        self.record(&list, parent)
    }

    /// Checks a change of a server's membership in memory.
    pub(crate) fn on_changed(
        &mut self,
        server: usize,
        old: &Lists,
        new: &Lists,
    ) -> Result<(), Violation> {
        let (before, list) = (old.committed.version, &new.committed);
        self.record(list, before)?;
        new.pending.iter().try_for_each(|pending| self.record(pending, list.version))?;
        require(before <= list.version, "configuration", || {
            format!("goes back from version {before} to {list}")
        })?;
        self.activate(server, list)
    }

    /// Checks the membership with which a server starts. A leader stores a committed change before
    /// it applies it, so the change may take effect only now.
    pub(crate) fn on_started(&mut self, server: usize, lists: &Lists) -> Result<(), Violation> {
        if !self.proposed.contains(&lists.committed.version) {
            return Ok(());
        }
        self.activate(server, &lists.committed)
    }

    /// Checks the first activation of a version.
    fn activate(&mut self, server: usize, list: &MemberList) -> Result<(), Violation> {
        if self.is_activated(list.version) {
            return Ok(());
        }
        let Version { parent, saved_by, .. } = &self.versions[&list.version];
        let active = self.active();
        require(*parent == active.version, "configuration", || {
            format!("activates {list}, which replaces version {parent} and not {active}")
        })?;
        for config in [active, list] {
            require(config.is_quorum(|voter| saved_by.contains(&voter)), "activation", || {
                format!(
                    "activates {list}, which only {saved_by:?} have saved: no quorum of {config}"
                )
            })?;
        }
        let epoch = self.accepted.get(&server).copied().unwrap_or(0);
        self.versions.entry(list.version).and_modify(|it| it.activated_in = Some(epoch));
        self.active = list.version;
        Ok(())
    }

    /// Records that a server's membership is durable.
    pub(crate) fn on_saved(&mut self, server: usize, lists: &Lists) {
        for list in lists.both() {
            self.versions.entry(list.version).and_modify(|it| _ = it.saved_by.insert(server));
        }
    }

    pub(crate) fn on_epoch_saved(&mut self, server: usize, epoch: i64, is_current: bool) {
        self.accepted.insert(server, epoch);
        if is_current {
            self.joined.entry(epoch).or_default().insert(server);
        }
    }

    /// Checks a server that starts leading `epoch` with `list` as its committed configuration.
    pub(crate) fn on_leader(&mut self, epoch: i64, list: &MemberList) -> Result<(), Violation> {
        self.epochs.insert(epoch, list.clone());
        let mut earlier =
            self.versions.values().filter(|it| it.activated_in.is_some_and(|at| at < epoch));
        if let Some(newer) = earlier.rfind(|it| it.list.version > list.version) {
            let what = format!("leads epoch {epoch} with {list}, but {} is active", newer.list);
            return Err(Violation::new("configuration", what));
        }
        let Version { list: known, parent, activated_in, .. } = &self.versions[&list.version];
        // A leader that completes a pending change needs the previous quorum too.
        let previous = (*activated_in == Some(epoch)).then(|| &self.versions[parent].list);
        let joined = self.joined.get(&epoch).cloned().unwrap_or_default();
        std::iter::once(known).chain(previous).try_for_each(|config| {
            require(config.is_quorum(|voter| joined.contains(&voter)), "quorum", || {
                format!("leads epoch {epoch}, which only {joined:?} joined: no quorum of {config}")
            })
        })
    }

    /// The configuration that the transactions before `zxid` leave in force.
    fn in_force(&self, zxid: Zxid) -> Option<&MemberList> {
        let last = self.proposed.range(zxid.epoch().start_zxid()..zxid).next_back();
        last.map(|version| &self.versions[version].list)
            .or_else(|| self.epochs.get(&i64::from(zxid.epoch().0)))
    }

    /// Checks a transaction that its leader applies. `durable` are the servers that have it on disk.
    pub(crate) fn on_commit(&self, zxid: Zxid, durable: &[usize]) -> Result<(), Violation> {
        let new = self.proposed.get(&zxid).map(|version| &self.versions[version].list);
        self.in_force(zxid).into_iter().chain(new).try_for_each(|config| {
            require(config.is_quorum(|voter| durable.contains(&voter)), "quorum", || {
                format!(
                    "commits {zxid}, which is durable only on {durable:?}: no quorum of {config}"
                )
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Zxid = Zxid(1 << 32);
    const CHANGE: Zxid = Zxid(1 << 32 | 5);

    /// A list with servers `first` to `first + 2`.
    fn list(version: Zxid, first: usize) -> MemberList {
        let mut list = MemberList { version, ..MemberList::new(first + 3, 0, &[]) };
        list.members.retain(|server, _| *server >= first);
        list
    }

    fn committed(committed: MemberList) -> Lists {
        Lists { committed, pending: None }
    }

    /// Makes `new` pending on these servers, and activates it on server 0.
    fn change(
        checker: &mut MembershipChecker,
        (old, new): (MemberList, MemberList),
        savers: &[usize],
    ) -> Result<(), Violation> {
        let pending = Lists { committed: old.clone(), pending: Some(new.clone()) };
        checker.on_changed(0, &committed(old), &pending)?;
        savers.iter().for_each(|server| checker.on_saved(*server, &pending));
        checker.on_changed(0, &pending, &committed(new))
    }

    /// Servers 0 to 2 are in epoch 1, and their replacement by servers 3 to 5 is proposed.
    fn proposed() -> MembershipChecker {
        let mut checker = MembershipChecker::new(list(Zxid::ZERO, 0));
        (0..2).for_each(|server| checker.on_epoch_saved(server, 1, true));
        change(&mut checker, (list(Zxid::ZERO, 0), list(FIRST, 0)), &[0, 1]).unwrap();
        checker.on_leader(1, &list(FIRST, 0)).unwrap();
        let text = list(CHANGE, 3).lines().join("\n") + "\nversion=100000005";
        checker.on_proposed(CHANGE, text.as_bytes()).unwrap();
        checker
    }

    #[test]
    fn a_reconfig_needs_both_quorums_and_later_commits_the_new_one() {
        let is_allowed = |offset: i64, durable: &[usize]| {
            proposed().on_commit(Zxid(CHANGE.0 + offset), durable).is_ok()
        };
        assert!(is_allowed(-1, &[0, 1]) && !is_allowed(-1, &[0, 3, 4]));
        assert!(is_allowed(0, &[0, 1, 3, 4]));
        assert!(!is_allowed(0, &[0, 1, 3]) && !is_allowed(0, &[0, 3, 4]));
        assert!(is_allowed(1, &[3, 4]) && !is_allowed(1, &[0, 1, 2, 3]));
    }

    #[test]
    fn activation_needs_both_quorums_and_extends_one_chain() {
        let lists = || (list(FIRST, 0), list(CHANGE, 3));
        let rule = |result: Result<(), Violation>| result.unwrap_err().rule;
        assert_eq!(rule(change(&mut proposed(), lists(), &[0, 1, 3])), "activation");
        assert_eq!(rule(change(&mut proposed(), lists(), &[0, 3, 4])), "activation");
        let (all, other_content) = ([0, 1, 2, 3, 4, 5], (list(FIRST, 0), list(CHANGE, 2)));
        assert_eq!(rule(change(&mut proposed(), other_content, &all)), "configuration");
        let mut checker = proposed();
        change(&mut checker, lists(), &all).unwrap();
        let fork = (list(FIRST, 0), list(Zxid(2 << 32 | 1), 1));
        assert_eq!(rule(change(&mut checker, fork, &all)), "configuration");
        assert_eq!(rule(checker.on_leader(2, &list(FIRST, 0))), "configuration");
    }

    #[test]
    fn a_start_activates_a_change_that_was_stored_and_not_applied() {
        let start = |savers: &[usize]| {
            let (mut checker, stored) = (proposed(), committed(list(CHANGE, 3)));
            savers.iter().for_each(|server| checker.on_saved(*server, &stored));
            checker.on_started(0, &stored).map(|()| checker.active().version)
        };
        assert_eq!(start(&[0, 1, 3, 4]).unwrap(), CHANGE);
        assert_eq!(start(&[0, 1, 3]).unwrap_err().rule, "activation");
    }

    #[test]
    fn a_leader_that_completes_a_change_needs_both_quorums() {
        let is_allowed = |joined: &[usize]| {
            let mut checker = proposed();
            joined.iter().for_each(|server| checker.on_epoch_saved(*server, 2, true));
            change(&mut checker, (list(FIRST, 0), list(CHANGE, 3)), &[0, 1, 3, 4]).unwrap();
            checker.on_leader(2, &list(CHANGE, 3)).is_ok()
        };
        assert!(is_allowed(&[0, 1, 3, 4]) && !is_allowed(&[0, 1, 3]) && !is_allowed(&[0, 3, 4]));
    }
}
