//! Decides how a pod of the Helm chart starts, from its volume and the other pods' reports.
//!
//! # Invariants
//! - A member starts from its own files, and needs no other pod for that.
//! - An ensemble is founded only if every pod reports that it has no history. A pod that does not
//!   answer may have the data. Any other empty server has no vote until it has the leader's snapshot.
//! - No server starts beside a pod that is seen to serve another ensemble, or on files that name
//!   the pods of another release.
//! - A start never changes the membership.

mod membership;
mod report;
#[cfg(test)]
mod tests;

use membership::Membership;
pub(crate) use membership::{is_majority, server_ids};
pub(crate) use report::Report;
use zab::Identity;

/// The pods of a release. The one with ordinal N runs server N + 1.
pub(crate) struct Release {
    pub name: String,
    pub domain: String,
    pub count: u8,
    /// The value `adoptClonedVolumes`.
    pub adopts_clones: bool,
}

impl Release {
    pub(crate) fn host(&self, id: u8) -> String {
        format!("{}-{}.{}", self.name, id - 1, self.domain)
    }

    pub(crate) fn hosts(&self) -> Vec<String> {
        (1..=self.count).map(|id| self.host(id)).collect()
    }

    /// The line has no client port, so that a change of the TLS settings needs no reconfiguration.
    pub(crate) fn line(&self, id: u8) -> String {
        format!("server.{id}={}:2888:3888:participant\n", self.host(id))
    }

    /// True if there are server lines, and none names a pod of this release.
    pub(crate) fn is_stranger_to(&self, lines: &str) -> bool {
        !lines.is_empty() && !lines.contains(&format!(".{}:", self.domain))
    }

    /// Returns the reports of this release's pods, with their ids.
    pub(crate) fn identify<'a>(
        &self,
        reports: &'a [Report],
    ) -> impl Iterator<Item = (u8, &'a Report)> {
        let find = |id| reports.iter().find(|report| report.host == self.host(id));
        (1..=self.count).filter_map(move |id| Some((id, find(id)?)))
    }
}

/// Where a volume's server lines come from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Source {
    /// No server has been configured on it.
    #[default]
    Nothing,
    /// The pod has founded an ensemble, whose first configuration is not active yet.
    Founders,
    /// This dynamic file, of the last configuration that the server has activated.
    Dynamic(String),
    /// `zoo.cfg`, for a server that was not a member at its start.
    Guest,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Volume {
    pub source: Source,
    pub lines: String,
    /// True once a leader has synchronized it, or an archive was restored to it.
    pub has_history: bool,
    pub identity: Option<Identity>,
}

impl Volume {
    /// True if the server is a member, as far as its files know.
    pub(crate) fn is_member(&self, id: u8) -> bool {
        self.source != Source::Guest && lists(&self.lines, id)
    }

    /// Returns what the volume tells of its pod. A server that has joined an ensemble is no founder.
    pub(crate) fn report(&self, release: &Release, id: u8, has_server: bool) -> Report {
        let is_founder = !self.has_history && (!has_server || self.source == Source::Founders);
        Report {
            host: release.host(id),
            founders: is_founder.then_some(release.count),
            is_clone: release.is_stranger_to(&self.lines),
            identity: self.identity,
            membership: match &self.source {
                Source::Dynamic(path) if self.has_history => Membership::of_file(path, &self.lines),
                _ => None,
            },
            ..Report::default()
        }
    }
}

/// The committed configuration of a running ensemble.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Members {
    /// The `server.N` lines, each with its newline.
    pub lines: String,
    /// The version, in hexadecimal.
    pub version: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Start with the volume's own lines.
    Resume,
    /// Found an ensemble of all pods.
    Found,
    /// Found an ensemble of one with the tree of a cloned volume.
    Adopt,
    /// Follow the running ensemble. With `sets_aside`, first move the files to `/data/stale`.
    Join { members: Members, sets_aside: bool },
    /// Start with lines that have no quorum without server 1, and yield to any member's. The quorum
    /// may need this server, if it stopped while it was being added.
    AwaitMembers,
    /// Decide again soon.
    Wait(String),
    /// Decide again soon; only a change of the values helps.
    Hold(String),
    /// Start no server in this pod. A later decision could miss the other ensemble.
    Stop(String),
}

pub(crate) fn lists(lines: &str, id: u8) -> bool {
    lines.lines().any(|line| line.starts_with(&format!("server.{id}=")))
}

/// `read_members` asks the running ensemble, and fails without a quorum.
pub(crate) fn decide(
    release: &Release,
    id: u8,
    volume: &Volume,
    reports: &[Report],
    read_members: impl FnOnce() -> Option<Members>,
) -> Decision {
    let is_clone = release.is_stranger_to(&volume.lines);
    if is_clone && !release.adopts_clones {
        return Decision::Hold(format!(
            "the volume of {} was copied from another release, whose pods it names; to make the \
             copy an ensemble of its own, upgrade with adoptClonedVolumes=true",
            release.host(id)
        ));
    } else if volume.is_member(id) && !is_clone {
        let conflict = find_conflict(release, id, &volume.report(release, id, false), reports);
        return conflict.filter(|_| volume.has_history).map_or(Decision::Resume, Decision::Stop);
    }

    // Server 1 adopts its copy only if no pod has history of this release.
    let may_adopt = is_clone && volume.has_history && id == 1;
    let agrees = |it: &Report| it.founders == Some(release.count) || may_adopt && it.is_clone;
    let agreed: Vec<_> = release.identify(reports).filter(|(_, it)| agrees(it)).collect();
    let missing = (1..=release.count).find(|other| !agreed.iter().any(|(id, _)| id == other));
    if missing.is_none() && may_adopt {
        return Decision::Adopt;
    } else if missing.is_none() && id <= release.count && !volume.has_history {
        return Decision::Found;
    }

    let was_configured = volume.source != Source::Nothing;
    match read_members().filter(|it| !it.lines.is_empty() && !release.is_stranger_to(&it.lines)) {
        Some(members) => {
            // No quorum depends on a former member's data, and it may be from before a restore.
            let is_former = volume.has_history && !(was_configured && lists(&members.lines, id));
            Decision::Join { members, sets_aside: is_clone || is_former }
        }
        None if volume.has_history && was_configured && !is_clone && id > 1 => {
            Decision::AwaitMembers
        }
        None => Decision::Wait(format!(
            "founding no ensemble, because {} has data or does not answer",
            release.host(missing.unwrap_or(id))
        )),
    }
}

/// Returns the problem and its remedy, if another pod serves an ensemble other than that of `own`.
pub(crate) fn find_conflict(
    release: &Release,
    id: u8,
    own: &Report,
    reports: &[Report],
) -> Option<String> {
    let (_, other) = release.identify(reports).find(|&(other, it)| {
        let is_foreign = Identity::are_foreign(own.identity, it.identity);
        other != id
            && it.is_serving
            && (is_foreign || have_foreign_members(release, [own, it], reports))
    })?;
    Some(format!(
        "the volume of {} belongs to another ensemble than the one that {} serves; back up both, \
         delete the claims of the ensemble that you give up, and then delete all pods",
        release.host(id),
        other.host
    ))
}

/// True if the member lists show two ensembles where the ids cannot. A different list alone proves
/// nothing, because a server may have missed a reconfiguration.
fn have_foreign_members(release: &Release, pair: [&Report; 2], reports: &[Report]) -> bool {
    let has_id = |it: &&Report| it.identity.as_ref().is_some_and(|it| it.is_committed);
    let [Some(own), Some(other)] = pair.map(|it| it.membership.as_ref()) else { return false };
    let is_running = |members: &Membership| {
        let serves = |it: &Report| it.is_serving && it.membership.as_ref() == Some(members);
        let pods = Vec::from_iter(release.identify(reports).filter(|(_, it)| serves(it)));
        pods.iter().any(|(_, it)| it.is_leader) && members.is_quorum(pods.iter().map(|(id, _)| *id))
    };
    !pair.iter().all(has_id)
        && (own.contradicts(other) || own != other && is_running(own) && is_running(other))
}
