//! What a pod tells the other pods about itself.

use zab::Identity;

use super::membership::Membership;
use crate::zoo_cfg::ZooCfg;

/// A pod reports that it is empty with a `dataDir` below this path, as those of 0.4.0 expect.
const EMPTY_PREFIX: &str = "/tmp/beacon/";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    /// The pod's own name. An outdated DNS record can lead to any other pod.
    pub host: String,
    /// The number of founders that the pod expects, if it has no history and would be one.
    pub founders: Option<u8>,
    /// True if its volume is a copy from another release.
    pub is_clone: bool,
    pub identity: Option<Identity>,
    pub membership: Option<Membership>,
    pub is_leader: bool,
    /// True if its server is part of a quorum.
    pub is_serving: bool,
    /// True while it may be adding its server to the voters.
    pub is_asking: bool,
    /// A hash of its pod template.
    pub revision: Option<String>,
    /// Why the pod stays out of the Service.
    pub problem: Option<String>,
}

impl Report {
    /// Returns the reply to `conf`.
    pub(crate) fn render(&self) -> String {
        let Report { host, is_serving, is_leader, is_clone, .. } = self;
        let mut text =
            format!("host={host}\nserving={is_serving}\nleader={is_leader}\ncopied={is_clone}\n");
        text.extend(
            self.founders.map(|it| format!("dataDir={EMPTY_PREFIX}{host}/{it}/version-2\n")),
        );
        text.extend(self.membership.as_ref().map(|it| format!("members={it}\n")));
        text.extend(self.is_asking.then_some("asking=true\n"));
        text.extend(self.revision.as_ref().map(|it| format!("revision={it}\n")));
        text.extend(self.problem.as_ref().map(|it| format!("problem={it}\n")));
        text.extend(self.identity.as_ref().map(Identity::to_string));
        text
    }

    pub(crate) fn parse(text: &str) -> Option<Report> {
        let lines = ZooCfg::parse(text.as_bytes());
        let empty =
            lines.get("dataDir").and_then(|it| it.strip_prefix(EMPTY_PREFIX)?.split_once('/'));

        Some(Report {
            host: lines.get("host")?.into(),
            founders: empty.and_then(|(_, rest)| rest.split_once('/')?.0.parse().ok()),
            is_clone: lines.get("copied") == Some("true"),
            identity: text.parse().ok(),
            membership: lines.get("members").and_then(Membership::parse),
            is_leader: lines.get("leader") == Some("true"),
            is_serving: lines.get("serving") == Some("true"),
            is_asking: lines.get("asking") == Some("true"),
            revision: lines.get("revision").map(String::from),
            problem: lines.get("problem").map(String::from),
        })
    }
}
