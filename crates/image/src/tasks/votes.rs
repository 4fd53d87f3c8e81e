//! When a pod asks for its own vote, and what it says about voters that have no pod.
//!
//! A shrink removes servers before `replicaCount` changes, and their pods must not ask again. So it
//! first records its target in a znode, which stays until those pods are gone.

use std::collections::BTreeSet;

use crate::founding::{is_majority, server_ids};

/// The name of that znode below `/zookeeper`, without the target.
pub(crate) const SHRINK_PREFIX: &str = "shrinking-to-";

/// Returns the targets among the children of `/zookeeper`.
pub(crate) fn parse_shrinks(children: &[String]) -> BTreeSet<u8> {
    children.iter().filter_map(|it| it.strip_prefix(SHRINK_PREFIX)?.parse().ok()).collect()
}

/// Returns why the pod of server `id`, which is no member, never asks for a vote.
pub(crate) fn find_exclusion(id: u8, count: u8, shrinks: &BTreeSet<u8>) -> Option<String> {
    let target = shrinks.first().filter(|target| **target < id)?;
    Some(format!(
        "server {id} has no vote, because a shrink to {target} has begun; if that was given up or \
         is over, run `/chart/scale.sh after {count} 240` in a pod"
    ))
}

/// Returns the problem and the way back, if `replicaCount` has left voters without a pod.
pub(crate) fn describe_orphans(
    count: u8,
    lines: &str,
    is_running: impl Fn(u8) -> bool,
) -> Option<String> {
    let voters = server_ids(lines);
    let is_orphan = |id: u64| u8::try_from(id).is_ok_and(|id| id > count && !is_running(id));
    let orphans = voters.iter().filter(|id| is_orphan(**id)).count();
    let all = voters.len();
    let highest = voters.last()?;

    let remove = format!("run `/chart/scale.sh before {count} 240` in this pod");
    let remedy = match orphans {
        0 => return None,
        _ if is_majority(&voters, |id| !is_orphan(id)) => remove,
        _ => format!(
            "keep the claims, and set replicaCount back to {highest}; once the pods are ready, \
             {remove}, and lower it again"
        ),
    };
    Some(format!("replicaCount is {count}, so {orphans} of {all} voters have no pod; {remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shrink_excludes_the_pods_above_its_target() {
        for (children, is_excluded) in [
            ("config\nquota", false),
            ("config\nshrinking-to-1", true),
            ("shrinking-to-3", false),
            ("shrinking-to-3\nshrinking-to-2", true),
        ] {
            let names = Vec::from_iter(children.lines().map(String::from));
            let exclusion = find_exclusion(3, 5, &parse_shrinks(&names));
            assert_eq!(exclusion.is_some(), is_excluded, "{children}");
        }
    }

    #[test]
    fn the_way_back_depends_on_the_quorum() {
        let lines: String = (1..=5).map(|id| format!("server.{id}=a\n")).collect();
        let describe = |count, running| describe_orphans(count, &lines, |id| id <= running);
        assert_eq!([describe(5, 0), describe(3, 5)], [None, None]);
        assert!(describe(3, 3).unwrap().contains("no pod; run `/chart/scale.sh before 3"));
        assert!(describe(2, 2).unwrap().contains("set replicaCount back to 5"));
    }
}
