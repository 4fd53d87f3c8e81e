//! The namespace of a scenario, and `kubectl` in it.

use std::fs;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use harness::container::{Exit, node};
use harness::retry;
use serde_json::json;

/// Time limit for a change of the cluster.
pub(crate) const DEADLINE: Duration = Duration::from_secs(300);

/// Time limit for one command. A rolling restart waits out the DNS cache for each pod.
const COMMAND_DEADLINE: Duration = Duration::from_secs(900);

/// Each poll starts `kubectl`, and often a process in a pod.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

pub(crate) struct Namespace {
    pub(crate) name: String,
}

impl Namespace {
    /// Runs `test` in a new namespace. If it fails, saves the events and the pods' logs.
    pub(crate) fn run(name: &str, test: impl FnOnce(&Namespace) -> Result<()>) -> Result<()> {
        let namespace = Namespace { name: name.into() };
        let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
        let metadata = json!({"name": name, "labels": labels});
        namespace.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}))?;
        let result = test(&namespace).with_context(|| match namespace.save_logs() {
            Ok(path) => format!("the logs are in {path}"),
            Err(error) => format!("the logs are lost ({error})"),
        });
        let deleted = namespace.kubectl(&["delete", "namespace", name, "--wait=false"]);
        result.and(deleted.map(drop))
    }

    fn save_logs(&self) -> Result<String> {
        let mut text = self.kubectl(&["get", "pods,events", "--output=wide"])?;
        for pod in self.kubectl(&["get", "pods", "--output=name"])?.lines() {
            let logs = self.kubectl(&["logs", pod]).unwrap_or_else(|error| error.to_string());
            text.extend(["\n--- ", pod, "\n", &logs]);
        }
        let path = node::state().join(format!("{}.log", self.name));
        fs::write(&path, text)?;
        Ok(path.display().to_string())
    }

    /// Returns a command for `kubectl` or `helm` in this namespace.
    pub(crate) fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(["--namespace", &self.name]).args(arguments);
        command
    }

    pub(crate) fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        output(&mut self.command("kubectl", arguments))
    }

    /// Returns the result of a JSONPath template for an object, such as `pod/NAME`.
    pub(crate) fn get(&self, object: &str, template: &str) -> Result<String> {
        self.kubectl(&["get", object, &format!("--output=jsonpath={template}")])
    }

    /// Runs `kubectl apply`.
    pub(crate) fn apply(&self, manifest: &impl ToString) -> Result<()> {
        self.send(&["apply"], manifest)
    }

    /// Runs a command of `kubectl` that reads a file.
    pub(crate) fn send(&self, arguments: &[&str], content: &impl ToString) -> Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        fs::write(&file, content.to_string())?;
        output(self.command("kubectl", arguments).arg("--filename").arg(file.path())).map(drop)
    }

    /// Creates or replaces a Secret.
    pub(crate) fn set_secret(&self, name: &str, files: &serde_json::Value) -> Result<()> {
        self.apply(&json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files,
        }))
    }
}

/// Returns the standard output of a command that succeeds. An error has both streams.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let Exit { code, stdout, stderr } = Exit::within(command, COMMAND_DEADLINE)?;
    ensure!(code == 0, "{} exited with {code}:\n{stdout}{stderr}", harness::process::name(command));
    Ok(stdout)
}

/// Repeats `attempt` until it succeeds.
pub(crate) fn eventually<T>(what: &str, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    retry(what, DEADLINE, || attempt().inspect_err(|_| thread::sleep(POLL_INTERVAL)))
}

/// Checks that `result` is an error that contains `text`.
pub(crate) fn expect_failure<T>(result: Result<T>, text: &str) -> Result<()> {
    match result {
        Ok(_) => bail!("a command succeeded that should fail with {text:?}"),
        Err(error) if format!("{error:#}").contains(text) => Ok(()),
        Err(error) => Err(error.context(format!("the error lacks {text:?}"))),
    }
}

/// Checks that `output` contains `text`.
pub(crate) fn expect_text(output: &str, text: &str) -> Result<()> {
    ensure!(output.contains(text), "{text:?} is not in:\n{output}");
    Ok(())
}
