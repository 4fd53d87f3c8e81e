//! Inspects and disrupts the pods of the servers.

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::namespace::{Namespace, eventually, expect_text};
use crate::release::{NAME, STATEFUL_SET};

pub(crate) fn pod(ordinal: usize) -> String {
    format!("pod/{NAME}-{ordinal}")
}

impl Namespace {
    pub(crate) fn exec(&self, ordinal: usize, command: &[&str]) -> Result<String> {
        self.kubectl(&[&["exec", &pod(ordinal), "--container=rookeeper", "--"], command].concat())
    }

    /// Runs a client command as the super user, in pod 0.
    pub(crate) fn admin(&self, command: &[&str]) -> Result<String> {
        self.exec(0, &[&["/chart/admin.sh"], command].concat())
    }

    pub(crate) fn logs(&self, ordinal: usize) -> Result<String> {
        self.kubectl(&["logs", &pod(ordinal), "--container=rookeeper"])
    }

    pub(crate) fn wait_for_log(&self, ordinal: usize, text: &str) -> Result<()> {
        eventually("the pod logs it", || expect_text(&self.logs(ordinal)?, text))
    }

    pub(crate) fn address(&self, ordinal: usize) -> Result<String> {
        self.get(&pod(ordinal), "{.status.podIP}")
    }

    pub(crate) fn replicas(&self) -> Result<usize> {
        Ok(self.get(STATEFUL_SET, "{.spec.replicas}")?.parse()?)
    }

    /// Returns an id that changes if the pod is replaced or its container restarts.
    pub(crate) fn container_id(&self, ordinal: usize) -> Result<String> {
        self.get(&pod(ordinal), "{.status.containerStatuses[*].containerID}")
    }

    pub(crate) fn is_ready(&self, ordinal: usize) -> Result<bool> {
        let template = r#"{.status.conditions[?(@.type=="Ready")].status}"#;
        Ok(self.get(&pod(ordinal), template)? == "True")
    }

    pub(crate) fn wait_for_readiness(&self, ordinal: usize, is_ready: bool) -> Result<()> {
        eventually("the readiness changes", || {
            ensure!(self.is_ready(ordinal)? == is_ready, "pod {ordinal} is not ready={is_ready}");
            Ok(())
        })
    }

    /// Waits until there are `count` voters, all up and ready. Returns the configuration's version.
    pub(crate) fn wait_for_voters(&self, count: usize) -> Result<String> {
        (0..count).try_for_each(|ordinal| self.wait_for_readiness(ordinal, true))?;
        eventually("the voters are up", || self.check_voters(count))
    }

    /// Checks that there are `count` voters, all up. Returns the configuration's version.
    pub(crate) fn check_voters(&self, count: usize) -> Result<String> {
        let list = self.admin(&["cluster", "list"])?;
        let summary = list.lines().find_map(|line| line.strip_prefix("version ")?.split_once(": "));
        let (version, voters) = summary.context("no summary")?;
        ensure!(voters.starts_with(&format!("{count} of {count} voters up")), "{list}");
        Ok(version.to_owned())
    }

    /// Deletes pods at once, and waits until they are gone. The StatefulSet replaces them.
    pub(crate) fn delete_pods(&self, ordinals: &[usize]) -> Result<()> {
        let pods: Vec<String> = ordinals.iter().copied().map(pod).collect();
        let pods: Vec<&str> = pods.iter().map(String::as_str).collect();
        self.kubectl(&[&["delete"], &pods[..]].concat()).map(drop)
    }

    /// Ends the server, and waits until the kubelet has started another in the same pod.
    pub(crate) fn restart_container(&self, ordinal: usize) -> Result<()> {
        let old = self.container_id(ordinal)?;
        // The command may end with the container, so only the new id shows its success.
        let sent = self.exec(ordinal, &["bash", "-c", "kill 1"]);
        eventually("the container restarts", || {
            ensure!(self.container_id(ordinal)? != old, "the signal's result is {sent:?}");
            Ok(())
        })
    }

    /// Keeps a pod down until it is deleted, with an image that does not exist.
    pub(crate) fn break_pod(&self, ordinal: usize) -> Result<()> {
        self.kubectl(&["set", "image", &pod(ordinal), "rookeeper=localhost/missing:missing"])?;
        self.wait_for_readiness(ordinal, false)
    }

    /// Requests an eviction, as a drain does, and waits until the pod is gone.
    pub(crate) fn evict(&self, ordinal: usize) -> Result<()> {
        let uid = || self.get(&pod(ordinal), "{.metadata.uid}");
        let (name, old) = (format!("{NAME}-{ordinal}"), uid()?);
        let path = format!("/api/v1/namespaces/{}/pods/{name}/eviction", self.name);
        let body =
            json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
        self.send(&["create", "--raw", &path], &body)?;
        eventually("the pod is replaced", || {
            ensure!(uid()? != old, "{name} still exists");
            Ok(())
        })
    }
}
