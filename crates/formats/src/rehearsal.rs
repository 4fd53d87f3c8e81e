//! What a member has found when it last tried what an election needs: its disks, and new
//! connections to the other voters.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use core::time::Duration;

use serde_json::{Map, Value, json};

/// The shortest time between the starts of two rehearsals on request, because anyone can ask.
pub const INTERVAL: Duration = Duration::from_secs(2);

/// The result of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// An election would get through this step.
    Passed,
    /// It would not, for this cause.
    Failed(String),
    /// The peer runs Apache ZooKeeper or release 0.4.0, so the step is not attempted.
    Skipped,
}

/// The last completed attempt of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// How long ago it has started.
    pub age_ms: u64,
    /// Its result.
    pub outcome: Outcome,
}

/// The steps of a member. One that has never completed is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rehearsal {
    /// The fsync of a new file in each data directory.
    pub disk: Option<Step>,
    /// The connections to each other voter.
    pub peers: BTreeMap<i64, Step>,
}

impl Step {
    fn to_json(&self) -> Value {
        let (result, cause) = match &self.outcome {
            Outcome::Passed => ("passed", None),
            Outcome::Failed(cause) => ("failed", Some(cause)),
            Outcome::Skipped => ("skipped", None),
        };
        json!({ "ageMs": self.age_ms, "result": result, "cause": cause })
    }

    /// An unknown result counts as a failure.
    fn from_json(value: &Value) -> Option<Step> {
        let outcome = match value["result"].as_str()? {
            "passed" => Outcome::Passed,
            "skipped" => Outcome::Skipped,
            other => Outcome::Failed(value["cause"].as_str().unwrap_or(other).into()),
        };
        Some(Step { age_ms: value["ageMs"].as_u64()?, outcome })
    }
}

impl Rehearsal {
    /// The age of each peer's step that has passed.
    pub(crate) fn reached(&self) -> BTreeMap<i64, u64> {
        let passed = self.peers.iter().filter(|(_, step)| step.outcome == Outcome::Passed);
        passed.map(|(peer, step)| (*peer, step.age_ms)).collect()
    }

    pub(crate) fn to_json(&self) -> Value {
        let peers = self.peers.iter().map(|(peer, step)| (peer.to_string(), step.to_json()));
        json!({ "disk": self.disk.as_ref().map(Step::to_json), "peers": Map::from_iter(peers) })
    }

    pub(crate) fn parse(json: &str) -> Option<Rehearsal> {
        let value: Value = serde_json::from_str(json).ok()?;
        let read = |(peer, step): (&String, _)| Some((peer.parse().ok()?, Step::from_json(step)?));

        Some(Rehearsal {
            disk: Step::from_json(&value["disk"]),
            peers: value["peers"].as_object()?.iter().filter_map(read).collect(),
        })
    }
}
