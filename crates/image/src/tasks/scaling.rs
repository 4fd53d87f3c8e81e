//! Makes servers 1 to `count` the voters. `rookeeper cluster` refuses a change that would lose the
//! quorum, and each step can be repeated.

use crate::founding::{Release, Report, lists, server_ids};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Phase {
    /// Before an upgrade or rollback: removes the other members, while their pods still run.
    Before,
    /// After it, or after an installation on old volumes: adds the new members too.
    After,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Remove(u64),
    Add(u8),
}

/// What the pods' reports say about an upgrade.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Rollout {
    /// All pods serve, or the upgrade restarts none that does.
    Safe,
    /// No pod is known to serve, so there may be nothing to lose.
    Unknown,
    /// It restarts a pod that serves, while this server's does not.
    Lacks(u8),
}

/// Judges an upgrade to the pod template with the hash `revision`. Kubernetes does not wait for a
/// pod that is down before it restarts the others.
pub(crate) fn judge_rollout(pods: &Release, revision: &str, reports: &[Report]) -> Rollout {
    let serving = Vec::from_iter(pods.identify(reports).filter(|(_, it)| it.is_serving));
    let restarts = serving.iter().any(|(_, it)| it.revision.as_deref() != Some(revision));
    match (1..=pods.count).find(|id| serving.iter().all(|(other, _)| other != id)) {
        _ if serving.is_empty() => Rollout::Unknown,
        Some(id) if restarts => Rollout::Lacks(id),
        _ => Rollout::Safe,
    }
}

/// True if the server lines have more than servers 1 to `count`.
pub(crate) fn has_surplus(count: u8, lines: &str) -> bool {
    server_ids(lines).last().is_some_and(|id| *id > u64::from(count))
}

/// Tries the changes that the server lines lack, and returns true if there was none. `apply`
/// returns false for a refusal.
pub(crate) fn reconcile(
    phase: Phase,
    count: u8,
    lines: &str,
    mut apply: impl FnMut(Change) -> bool,
) -> bool {
    let surplus = server_ids(lines).into_iter().filter(|id| *id > u64::from(count));
    let missing = (1..=count).filter(|id| phase == Phase::After && !lists(lines, *id));
    let changes = Vec::from_iter(surplus.map(Change::Remove).chain(missing.map(Change::Add)));
    for &change in &changes {
        // A refused removal can succeed once another member is removed.
        if !apply(change) && matches!(change, Change::Add(_)) {
            break;
        }
    }
    changes.is_empty()
}

#[cfg(test)]
mod tests {
    use super::Change::{Add, Remove};
    use super::Phase::{After, Before};
    use super::*;

    #[test]
    fn no_serving_pod_is_restarted_while_another_is_down() {
        let pods =
            Release { name: "zk".into(), domain: "svc".into(), count: 3, adopts_clones: false };
        // Each letter is the revision of a pod that serves.
        for (revisions, expected) in [
            ("ooo", Rollout::Safe),
            ("-oo", Rollout::Lacks(1)),
            ("on-", Rollout::Lacks(3)),
            ("nn-", Rollout::Safe),
            ("---", Rollout::Unknown),
        ] {
            let report = |(id, revision): (u8, char)| Report {
                host: pods.host(id),
                is_serving: revision != '-',
                revision: Some(revision.into()),
                ..Report::default()
            };
            let reports = Vec::from_iter((1..).zip(revisions.chars()).map(report));
            assert_eq!(judge_rollout(&pods, "n", &reports), expected, "{revisions}");
        }
    }

    #[test]
    fn members_leave_first_and_join_in_order() {
        for (phase, count, members, is_accepted, expected) in [
            (After, 3, "1 2 3", true, &[][..]),
            (Before, 3, "1", true, &[]),
            (Before, 1, "1 2 3", false, &[Remove(2), Remove(3)]),
            (After, 3, "1 20 300", true, &[Remove(20), Remove(300), Add(2), Add(3)]),
            (After, 3, "1 4", false, &[Remove(4), Add(2)]),
        ] {
            let lines: String = members.split(' ').flat_map(|id| ["server.", id, "=a\n"]).collect();
            let mut tried = Vec::new();
            let is_done = reconcile(phase, count, &lines, |change| {
                tried.push(change);
                is_accepted
            });
            assert_eq!((&tried[..], is_done), (expected, expected.is_empty()), "{members}");
        }
    }
}
