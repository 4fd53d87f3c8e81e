//! Helm, for the release `zk`.

use std::process::Command;

use anyhow::Result;
use harness::container::Image;

use crate::namespace::{Namespace, output};

/// The name of the release's objects.
pub(crate) const NAME: &str = "zk-rookeeper";

pub(crate) const STATEFUL_SET: &str = "statefulset/zk-rookeeper";

/// The values of every release. With the default requests, few pods would fit on the node.
const VALUES: &str = "image.repository=localhost/rookeeper,image.pullPolicy=Never,\
    resources.requests.cpu=1m,resources.requests.memory=32Mi,jobResources.requests.cpu=1m";

/// The option that makes Helm wait for the pods.
pub(crate) const WAIT: &str = "--wait";

impl Namespace {
    /// Returns a command of Helm for the chart and the image of `version`. Each of `values` is an
    /// argument of `--set`, or an option.
    pub(crate) fn helm(&self, verb: &str, version: Image, values: &[&str]) -> Command {
        let mut helm = self.command("helm", &[verb, "zk"]);
        helm.arg(version.context().join("deploy/helm/rookeeper"));
        helm.args(["--timeout=10m", &format!("--set={VALUES},image.tag={}", version.tag())]);
        helm.args(values.iter().map(|value| match value.starts_with("--") {
            true => value.to_string(),
            false => format!("--set={value}"),
        }));
        helm
    }

    /// Installs the chart, waits for the pods, and returns the notes.
    pub(crate) fn install(&self, values: &[&str]) -> Result<String> {
        output(self.helm("install", Image::Current, values).arg(WAIT))
    }

    /// Upgrades the release, and waits for the pods.
    pub(crate) fn upgrade(&self, values: &[&str]) -> Result<()> {
        self.upgrade_without_waiting(&[values, &[WAIT]].concat())
    }

    /// Upgrades the release, and waits only for its hooks.
    pub(crate) fn upgrade_without_waiting(&self, values: &[&str]) -> Result<()> {
        output(&mut self.helm("upgrade", Image::Current, values)).map(drop)
    }

    /// Runs `helm template | kubectl apply`.
    pub(crate) fn apply_template(&self, values: &[&str]) -> Result<()> {
        self.apply(&output(&mut self.helm("template", Image::Current, values))?)
    }

    /// Uninstalls the release, and waits until its pods are gone. The claims stay.
    pub(crate) fn uninstall(&self) -> Result<()> {
        output(&mut self.command("helm", &["uninstall", "zk"]))?;
        // Helm leaves failed hooks and other jobs, whose pods keep their claims in use.
        self.kubectl(&["delete", "jobs,pods", "--all"]).map(drop)
    }

    /// Returns the client address of the Service.
    pub(crate) fn service(&self) -> String {
        format!("{NAME}.{}.svc.cluster.local:2181", self.name)
    }

    /// Returns the domain of the pods' names.
    pub(crate) fn domain(&self) -> String {
        format!("{NAME}-headless.{}.svc.cluster.local", self.name)
    }

    /// Returns the connect string with the names of three pods.
    pub(crate) fn pod_names(&self, port: u16) -> String {
        [0, 1, 2].map(|ordinal| format!("{NAME}-{ordinal}.{}:{port}", self.domain())).join(",")
    }
}
