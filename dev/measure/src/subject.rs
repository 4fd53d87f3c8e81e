//! The benchmarked servers: Apache ZooKeeper, Rookeeper and the null server.

use clap::ValueEnum;
use harness::{Kind, Release};
use serde::{Deserialize, Serialize};

/// A benchmarked server.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, ValueEnum,
)]
#[serde(rename_all = "lowercase")]
pub enum Subject {
    /// Apache ZooKeeper 3.9, tuned.
    Java,
    /// The release build of this repository.
    Rookeeper,
    /// The null server.
    Null,
}

impl Subject {
    /// Returns the name used in the report.
    pub fn title(self) -> &'static str {
        match self {
            Self::Java => "Apache ZooKeeper",
            Self::Rookeeper => "Rookeeper",
            Self::Null => "null server",
        }
    }

    /// Returns the harness's kind for this server, or `None` for the null server.
    pub fn kind(self) -> Option<Kind> {
        match self {
            Self::Java => Some(Kind::Java(Release::V3_9)),
            Self::Rookeeper => Some(Kind::rookeeper()),
            Self::Null => None,
        }
    }
}
