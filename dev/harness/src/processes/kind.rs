//! The server implementations and releases, and the commands that start them.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::processes::runner::Runner;
use crate::processes::{class_archive, workspace};

/// Turns off a JVM's optimizing compiler, which does not pay off in a test.
pub(crate) const SHORT_RUN: &str = "-XX:TieredStopAtLevel=1";

/// The locale of every JVM. Without one, as in a container, JDK 17 takes ASCII as its charset, and
/// prints and hashes `?` for each other character.
pub(crate) const LOCALE: (&str, &str) = ("LC_ALL", "C.UTF-8");

/// An Apache ZooKeeper release line, as downloaded by `xtask fetch`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Release {
    /// 3.4.10, which many guides install.
    V3_4,
    /// The last release of the 3.4 line.
    V3_4_14,
    /// The 3.5 line.
    V3_5,
    /// The 3.6 line.
    V3_6,
    /// The 3.7 line.
    V3_7,
    /// The 3.8 line.
    V3_8,
    /// The reference for compatibility. Where 3.10 has another default, ours is that of this line.
    V3_9,
    /// The newest line.
    V3_10,
}

impl Release {
    /// The name of the release, and of its folder.
    pub fn line(self) -> &'static str {
        match self {
            Self::V3_4 => "3.4",
            Self::V3_4_14 => "3.4.14",
            Self::V3_5 => "3.5",
            Self::V3_6 => "3.6",
            Self::V3_7 => "3.7",
            Self::V3_8 => "3.8",
            Self::V3_9 => "3.9",
            Self::V3_10 => "3.10",
        }
    }

    /// Returns this release's class path. The jars come first, as a class archive requires.
    pub fn class_path(self) -> String {
        let folder = workspace::cache().join("java").join(self.line());
        format!("{0}/lib/*:{0}/conf", folder.display())
    }
}

/// Returns the class path of the libraries that `xtask fetch` stored as `name`, with their logging
/// configuration first.
#[must_use]
pub fn class_path(name: &str) -> String {
    let folder = workspace::cache().join("java").join(name);
    format!("{}:{}/*", folder.join("conf").display(), folder.join("lib").display())
}

/// Returns a `java` command tuned for short programs: a small heap and fast startup.
pub fn java(class_path: &str, class: &str) -> Command {
    let mut java = Command::new("java");
    java.envs([LOCALE]);
    java.args(["-Xmx256m", "-XX:+UseSerialGC", SHORT_RUN]).args(class_archive::flags(class_path));
    java.args(["-cp", class_path, class]);
    java
}

/// Which server to start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Kind {
    /// Rookeeper, with the path of its binary.
    Rookeeper(PathBuf),
    /// Apache ZooKeeper.
    Java(Release),
}

/// The reference release of Apache ZooKeeper.
pub const JAVA: Kind = Kind::Java(Release::V3_9);

/// Returns `count` servers of the kind under test.
pub fn ours(count: usize) -> Vec<Kind> {
    vec![Kind::under_test(); count]
}

impl Kind {
    /// The binary under test.
    pub fn rookeeper() -> Self {
        Self::Rookeeper(workspace::binary())
    }

    /// Returns the server under test: Rookeeper, or Apache ZooKeeper if `ROOKEEPER_UNDER_TEST=java`. The
    /// latter validates a suite's expectations.
    pub fn under_test() -> Self {
        match std::env::var("ROOKEEPER_UNDER_TEST") {
            Ok(name) if name == "java" => Self::Java(Release::V3_9),
            _ => Self::rookeeper(),
        }
    }

    /// The command that starts a server on the configuration file `config`.
    pub(crate) fn command(&self, config: &Path, properties: &[String], jvm: &[String]) -> Runner {
        let properties = properties.iter().map(|property| format!("-D{property}"));
        let mut command;
        match self {
            Self::Rookeeper(binary) => {
                command = Runner::new(binary);
                command.arg("server").args(properties).arg(config);
            }
            Self::Java(release) => {
                command = Runner::new("java");
                command.envs([LOCALE]);
                command.args(["-cp", &release.class_path()]).args(properties).args(jvm);
                if jvm.iter().any(|flag| flag == SHORT_RUN) {
                    command.args(class_archive::flags(&release.class_path()));
                }
                command.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain").arg(config);
            }
        }
        command
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rookeeper(binary) => write!(f, "{}", binary.display()),
            Self::Java(release) => write!(f, "Apache ZooKeeper {}", release.line()),
        }
    }
}
