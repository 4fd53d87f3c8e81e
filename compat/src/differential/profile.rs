//! How servers are set up.

use std::path::Path;

use super::generator;
use crate::Settings;

/// How both servers are set up for a run.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    /// What it is called in messages.
    pub name: &'static str,
    /// System properties of both.
    pub properties: &'static [&'static str],
    /// Lines of both configuration files.
    pub lines: &'static [&'static str],
}

/// Sessions outlive the run, and no reaper comes by: what a server does of its own accord, each does in its own time.
const LONG_SESSIONS: &[&str] = &["minSessionTimeout=120000", "maxSessionTimeout=600000"];

/// No reaper comes by.
const NO_REAPER: &str = "znode.container.checkIntervalMs=100000000";

impl Profile {
    /// With all that has to be switched on.
    pub const EXTENDED: Profile = Profile {
        name: "extended",
        properties: &[
            "zookeeper.extendedTypesEnabled=true",
            "zookeeper.enforceQuota=true",
            NO_REAPER,
        ],
        lines: &["reconfigEnabled=true"],
    };

    /// As a server is without a word.
    pub const PLAIN: Profile = Profile { name: "plain", properties: &[NO_REAPER], lines: &[] };

    /// Settings that change what clients see, one for each run.
    pub const VARIANTS: &[Profile] = &[
        Profile {
            name: "no permission checks",
            properties: &[
                NO_REAPER,
                "zookeeper.skipACL=yes",
                "zookeeper.extendedTypesEnabled=true",
                "zookeeper.DigestAuthenticationProvider.enabled=false",
            ],
            lines: &[],
        },
        Profile {
            name: "another hash",
            properties: &[
                NO_REAPER,
                "zookeeper.DigestAuthenticationProvider.digestAlg=SHA-256",
                "zookeeper.DigestAuthenticationProvider.superDigest=super:wjySwxg860UATFtciuZ1lpzrCHrPeov6SPu/ZD56uig=",
            ],
            lines: &[],
        },
        Profile {
            name: "small frames",
            properties: &[NO_REAPER, "jute.maxbuffer=4096", "zookeeper.extendedTypesEnabled=true"],
            lines: &[],
        },
        Profile {
            name: "old closeSession and TTL nodes",
            properties: &[
                NO_REAPER,
                "zookeeper.closeSessionTxn.enabled=false",
                "zookeeper.extendedTypesEnabled=true",
                "zookeeper.emulate353TTLNodes=true",
            ],
            lines: &[],
        },
        Profile {
            name: "eager checks",
            properties: &[
                NO_REAPER,
                "zookeeper.enableEagerACLCheck=true",
                "zookeeper.enforceQuota=true",
            ],
            lines: &["maxResponseCacheSize=0"],
        },
    ];

    /// Where and how a server of this phase runs.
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
