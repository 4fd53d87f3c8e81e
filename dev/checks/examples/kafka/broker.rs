//! Fetches Kafka, and runs its brokers.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use harness::{ports, process, workspace};

const FETCH_DEADLINE: Duration = Duration::from_secs(600);

/// Kafka's default `zookeeper.session.timeout.ms`.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(18);

/// Settings that keep a broker small. All ZooKeeper settings have their defaults.
const SETTINGS: &str = "auto.create.topics.enable=false
background.threads=2
group.initial.rebalance.delay.ms=0
log.cleaner.dedupe.buffer.size=2097152
log.index.size.max.bytes=65536
num.io.threads=2
num.network.threads=1
offsets.topic.num.partitions=3
";

/// Fetches the jars of `dev/checks/examples/kafka/pom.xml` unless they are cached, and returns the
/// class path.
pub fn fetch() -> Result<String> {
    let source = workspace::root().join("dev/checks/examples/kafka");
    let folder = workspace::cache().join("kafka");
    let (pom, stamp) = (fs::read(source.join("pom.xml"))?, folder.join(".fetched"));
    if !fs::read(&stamp).is_ok_and(|fetched| fetched == pom) {
        println!("fetching Kafka with Maven");
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let mut maven = Command::new("mvn");
        maven.current_dir(&source).args(["--batch-mode", "dependency:copy-dependencies"]);
        maven.arg(format!("-DoutputDirectory={}", folder.display()));
        process::run_quiet(&mut maven, FETCH_DEADLINE)?;
        fs::write(stamp, pom)?;
    }
    Ok(format!("{}:{}/*", source.display(), folder.display()))
}

/// Returns a command for a small JVM that logs at `level`.
pub fn java(class_path: &str, class: &str, level: &str) -> Command {
    let mut java = harness::java(class_path, class);
    java.env("JAVA_TOOL_OPTIONS", format!("-Dkafka.log.level={level}"));
    java
}

/// A running broker, which is killed on drop.
pub struct Broker {
    /// The address of its listener.
    pub address: String,
    /// The file with its output.
    log: PathBuf,
    child: Child,
}

impl Broker {
    /// Starts broker `id` with its files below `folder`, without waiting for it.
    pub fn spawn(class_path: &str, folder: &Path, id: usize, zookeeper: &str) -> Result<Self> {
        let folder = folder.join(format!("broker-{id}"));
        fs::create_dir_all(&folder)?;
        let address = format!("127.0.0.1:{}", ports::free(1));
        let own = format!(
            "broker.id={id}\nlisteners=PLAINTEXT://{address}\nlog.dirs=data\nzookeeper.connect={zookeeper}\n"
        );
        fs::write(folder.join("server.properties"), own + SETTINGS)?;
        let log = folder.join("server.log");
        let output = File::create(&log)?;
        let mut kafka = java(class_path, "kafka.Kafka", "INFO");
        kafka.arg("server.properties").current_dir(&folder);
        kafka.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        Ok(Self { address, log, child: kafka.spawn().context("failed to start java")? })
    }

    /// Returns true once the broker serves. Fails if it has exited.
    pub fn has_started(&mut self) -> Result<bool> {
        if let Some(status) = self.child.try_wait()? {
            anyhow::bail!("a broker ended with {status}; see {}", self.log.display());
        }
        Ok(fs::read_to_string(&self.log)?.contains("] started"))
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
