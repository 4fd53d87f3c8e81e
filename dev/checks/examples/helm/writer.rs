//! Apache's Java client, which writes throughout a scenario.

use anyhow::{Result, ensure};
use harness::{ChildProcess, Release, java, javac};

use crate::namespace::Namespace;

/// It is shorter than the DNS cache time, so that sessions expire if clients wait that out.
const SESSION_TIMEOUT_MS: &str = "20000";

/// Writes until it is stopped or dropped.
pub(crate) struct Writer {
    process: ChildProcess,
    /// The client port of the pods.
    port: String,
}

impl Writer {
    /// Starts three sessions, and waits until they write.
    pub(crate) fn start(servers: &str) -> Result<Writer> {
        Writer::start_with(servers, 3, &[])
    }

    /// Starts a writer with these options of the JVM.
    pub(crate) fn start_with(servers: &str, sessions: usize, options: &[String]) -> Result<Writer> {
        // The client of 3.9 ends its own session in a long outage, even if the servers keep it.
        let class_path = javac::compile(&Release::V3_8.class_path(), &["ChartWriter"])?;
        let mut command = java(&class_path, "ChartWriter");
        command.env("JDK_JAVA_OPTIONS", options.join(" "));
        command.args([servers, &sessions.to_string(), SESSION_TIMEOUT_MS]);
        let port = servers.rsplit(':').next().unwrap_or_default().into();
        let mut writer = Writer { process: ChildProcess::start(&mut command)?, port };
        writer.request("progress")?;
        Ok(writer)
    }

    /// Waits for new writes, and checks that every pod has all that were acknowledged.
    pub(crate) fn check_writes(&mut self, namespace: &Namespace) -> Result<()> {
        self.request("progress")?;
        self.check_pods(namespace)
    }

    /// Checks the writes, and that no session has expired since the start.
    pub(crate) fn check_sessions(&mut self, namespace: &Namespace) -> Result<()> {
        self.check_writes(namespace)?;
        self.request("sessions")
    }

    /// Checks that every pod has all acknowledged writes.
    pub(crate) fn check_pods(&mut self, namespace: &Namespace) -> Result<()> {
        (0..namespace.replicas()?).try_for_each(|ordinal| {
            self.check_server(&format!("{}:{}", namespace.address(ordinal)?, self.port))
        })
    }

    /// Checks that a server has all acknowledged writes.
    pub(crate) fn check_server(&mut self, address: &str) -> Result<()> {
        self.request(&format!("verify {address}"))
    }

    /// Waits for new writes, and then closes the sessions.
    pub(crate) fn stop(&mut self) -> Result<()> {
        self.request("progress")?;
        self.request("stop")
    }

    fn request(&mut self, command: &str) -> Result<()> {
        let result = self.process.request(command, "result: ")?;
        ensure!(result == "result: ok", "the writer's {command:?} has the {result}");
        Ok(())
    }
}
