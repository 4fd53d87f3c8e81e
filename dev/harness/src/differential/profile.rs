//! Server configurations for differential runs.

use std::path::Path;

use super::generator;
use crate::{Release, Settings};

/// The configuration of both servers in a run.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    /// The name shown in messages.
    pub name: &'static str,
    /// The release of Apache ZooKeeper whose replies are expected.
    pub reference: Release,
    /// System properties.
    pub properties: &'static [&'static str],
    /// Lines of `zoo.cfg`.
    pub lines: &'static [&'static str],
}

/// Makes sessions outlive the run, because each server would expire them at a different time.
const LONG_SESSIONS: &[&str] = &["minSessionTimeout=120000", "maxSessionTimeout=600000"];

/// Keeps the container and TTL reaper from running.
const NO_REAPER: &str = "znode.container.checkIntervalMs=100000000";

impl Profile {
    /// Optional features enabled: extended types, quotas and reconfig.
    pub const EXTENDED: Profile = Profile {
        name: "extended",
        properties: &[
            "zookeeper.extendedTypesEnabled=true",
            "zookeeper.enforceQuota=true",
            NO_REAPER,
        ],
        lines: &["reconfigEnabled=true"],
        ..Profile::PLAIN
    };

    /// The default configuration.
    pub const PLAIN: Profile =
        Profile { name: "plain", reference: Release::V3_9, properties: &[NO_REAPER], lines: &[] };

    /// Settings that change client-visible behavior. Each run uses one of them.
    pub const VARIANTS: &[Profile] = &[
        Profile {
            name: "no permission checks",
            properties: &[
                NO_REAPER,
                "zookeeper.skipACL=yes",
                "zookeeper.extendedTypesEnabled=true",
                "zookeeper.DigestAuthenticationProvider.enabled=false",
            ],
            ..Profile::PLAIN
        },
        Profile {
            name: "another digest algorithm",
            properties: &[
                NO_REAPER,
                "zookeeper.DigestAuthenticationProvider.digestAlg=SHA-256",
                "zookeeper.DigestAuthenticationProvider.superDigest=super:wjySwxg860UATFtciuZ1lpzrCHrPeov6SPu/ZD56uig=",
            ],
            ..Profile::PLAIN
        },
        Profile {
            name: "small frames",
            properties: &[NO_REAPER, "jute.maxbuffer=4096", "zookeeper.extendedTypesEnabled=true"],
            ..Profile::PLAIN
        },
        Profile {
            name: "old closeSession and TTL nodes",
            properties: &[
                NO_REAPER,
                "zookeeper.closeSessionTxn.enabled=false",
                "zookeeper.extendedTypesEnabled=true",
                "zookeeper.emulate353TTLNodes=true",
            ],
            ..Profile::PLAIN
        },
        Profile {
            name: "eager checks",
            properties: &[
                NO_REAPER,
                "zookeeper.enableEagerACLCheck=true",
                "zookeeper.enforceQuota=true",
            ],
            lines: &["maxResponseCacheSize=0"],
            ..Profile::PLAIN
        },
    ];

    /// Returns the settings of a server with this profile in `folder`.
    #[must_use]
    pub fn settings(&self, folder: &Path) -> Settings {
        let digest = format!(
            "zookeeper.DigestAuthenticationProvider.superDigest={}",
            generator::SUPER_DIGEST
        );
        let mut settings = Settings::new(folder).property(digest);
        for property in self.properties {
            settings = settings.property(*property);
        }
        for line in LONG_SESSIONS.iter().chain(self.lines) {
            settings = settings.line(*line);
        }
        settings
    }
}
