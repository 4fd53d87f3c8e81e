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
    /// Apache ZooKeeper 3.10 with the same tuning, which only `--compare-java` measures.
    #[value(skip)]
    NewestJava,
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
            Self::NewestJava => "ZooKeeper 3.10",
            Self::Rookeeper => "Rookeeper",
            Self::Null => "null server",
        }
    }

    /// Returns true for any release of Apache ZooKeeper.
    pub fn is_java(self) -> bool {
        matches!(self, Self::Java | Self::NewestJava)
    }

    /// Returns the harness's kind for this server, or `None` for the null server.
    pub fn kind(self) -> Option<Kind> {
        match self {
            Self::Java => Some(Kind::Java(Release::V3_9)),
            Self::NewestJava => Some(Kind::Java(Release::V3_10)),
            Self::Rookeeper => Some(Kind::rookeeper()),
            Self::Null => None,
        }
    }
}
