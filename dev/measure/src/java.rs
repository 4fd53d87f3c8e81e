//! The baseline: Apache ZooKeeper with the fastest settings that were found for it, on the newest
//! JDK of this machine. None of them weakens durability, or turns off a check.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fs};

use harness::Settings;

/// Where Debian and RHEL install JDKs.
const JDK_FOLDER: &str = "/usr/lib/jvm";

/// The flags for any JDK. `docs/benchmarks/running.md` has the ones that were tried.
const FLAGS: &[&str] = &[
    "-XX:+UseParallelGC",
    "-XX:+UseTransparentHugePages",
    "-Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
    "-Dzookeeper.commitProcessor.numWorkerThreads=0",
    "-Dzookeeper.globalOutstandingLimit=20000",
    // This takes about as few snapshots of a million znodes as Rookeeper does by default.
    "-Dzookeeper.snapCount=1000000",
    "-Dio.netty.leakDetection.level=disabled",
];

const FLAGS_FROM_JDK_25: &[&str] = &["-XX:+UseCompactObjectHeaders"];

/// The flags that shorten a failover. They follow the baseline's, and so override them.
pub const FAILOVER_FLAGS: &[&str] = &[
    // A member ignores a vote that arrives before it has left its role. By default, the vote is
    // sent again after 200 ms.
    "-Dzookeeper.fastleader.minNotificationInterval=10",
    // A follower often connects before the new leader listens. By default, it retries after 100 ms.
    "-Dzookeeper.leaderConnectDelayDuringRetryMs=20",
    "-Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NIOServerCnxnFactory",
];

/// `None` if only the one in `PATH` is known.
static NEWEST_JDK: LazyLock<Option<Jdk>> = LazyLock::new(Jdk::find_newest);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Jdk {
    major_version: u32,
    bin: PathBuf,
}

impl Jdk {
    /// Considers `JAVA_HOME`, the JDKs in `PATH`, and those that the system has installed.
    fn find_newest() -> Option<Jdk> {
        let path = env::var_os("PATH").unwrap_or_default();
        let home_of = |folder: PathBuf| {
            Some(folder.join("java").canonicalize().ok()?.ancestors().nth(2)?.to_owned())
        };

        let mut homes = Vec::from_iter(env::var_os("JAVA_HOME").map(PathBuf::from));
        homes.extend(env::split_paths(&path).filter_map(home_of));
        homes.extend(fs::read_dir(JDK_FOLDER).into_iter().flatten().flatten().map(|it| it.path()));
        homes.iter().filter_map(|home| Jdk::at(home)).max()
    }

    /// A runtime without the JDK's tools does not count, because the warm-up needs them.
    fn at(home: &Path) -> Option<Jdk> {
        let major_version = major_version(&fs::read_to_string(home.join("release")).ok()?)?;
        let bin = home.join("bin");
        bin.join("jstat").exists().then_some(Jdk { major_version, bin })
    }
}

/// Reads the version from a JDK's `release` file.
fn major_version(release: &str) -> Option<u32> {
    let version = release.lines().find_map(|line| line.strip_prefix("JAVA_VERSION=\""))?;
    version.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
}

/// Returns the command for a program of the baseline's JDK, such as `jstat`.
pub fn tool(name: &str) -> Command {
    Command::new(NEWEST_JDK.as_ref().map_or_else(|| name.into(), |jdk| jdk.bin.join(name)))
}

/// Returns the baseline's flags, apart from the size of its heap.
pub fn flags() -> Vec<&'static str> {
    let is_recent = NEWEST_JDK.as_ref().is_some_and(|jdk| jdk.major_version >= 25);
    [FLAGS, if is_recent { FLAGS_FROM_JDK_25 } else { &[] }].concat()
}

/// Returns the settings of the baseline with this heap, in `-Xmx` syntax. They change nothing for
/// Rookeeper.
pub fn settings(folder: &Path, heap: &str) -> Settings {
    let mut jvm = vec![format!("-Xms{heap}"), format!("-Xmx{heap}")];
    jvm.extend(flags().into_iter().map(String::from));
    let mut settings = Settings { jvm, ..Settings::new(folder) };

    if let Some(jdk) = &*NEWEST_JDK {
        let path = format!("{}:{}", jdk.bin.display(), env::var("PATH").unwrap_or_default());
        settings.env.push(("PATH".into(), path));
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_file_gives_the_major_version() {
        for (version, major) in [("25.0.3", 25), ("26-ea", 26), ("17", 17)] {
            let release = format!("JAVA_VERSION_DATE=\"2026\"\nJAVA_VERSION=\"{version}\"\n");
            assert_eq!(major_version(&release), Some(major));
        }
    }
}
