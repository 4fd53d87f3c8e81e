//! Renders the chart.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use yaml_rust2::{Yaml, YamlLoader};

use crate::processes::workspace;

/// The objects of one revision of the release `zk`, in the namespace `prod`.
pub struct Manifest(Vec<Yaml>);

impl Manifest {
    /// Each of `values` is an argument of `--set`, or an option.
    pub fn render(values: &[&str]) -> Result<Manifest> {
        let root = workspace::root();
        // `cargo xtask fetch` installs Helm, unless micromamba is missing.
        let fetched = workspace::cache().join("conda/helm/bin/helm");
        let mut helm = Command::new(if fetched.exists() { fetched } else { "helm".into() });
        helm.current_dir(&root);
        helm.args(["template", "zk", "--namespace=prod"]);
        helm.arg(root.join("deploy/helm/rookeeper"));
        helm.args(values.iter().map(|value| match value.starts_with("--") {
            true => value.to_string(),
            false => format!("--set={value}"),
        }));
        let output = helm.output().context("cannot run Helm; run `cargo xtask fetch`")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(Manifest(YamlLoader::load_from_str(&String::from_utf8(output.stdout)?)?))
    }

    /// The objects of a kind.
    pub fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Yaml> {
        self.0.iter().filter(move |object| text(&object["kind"]) == kind)
    }

    /// The first object of a kind.
    pub fn first<'a>(&'a self, kind: &'a str) -> Result<&'a Yaml> {
        self.all(kind).next().with_context(|| format!("the chart has no {kind}"))
    }

    /// The `spec` of the stateful set.
    pub fn servers(&self) -> Result<&Yaml> {
        Ok(&self.first("StatefulSet")?["spec"])
    }

    /// The pod `spec` of the job that Helm runs at `event`.
    pub fn hook(&self, event: &str) -> Result<&Yaml> {
        let runs = |job: &&Yaml| {
            text(&job["metadata"]["annotations"]["helm.sh/hook"]).split(',').any(|it| it == event)
        };
        Ok(&self.all("Job").find(runs).context("no such hook")?["spec"]["template"]["spec"])
    }
}

/// A string, or nothing if it is absent.
pub fn text(value: &Yaml) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a list, or none if it is absent.
pub fn items(value: &Yaml) -> &[Yaml] {
    value.as_vec().map_or(&[], Vec::as_slice)
}

/// The entries of a map of strings.
pub fn entries(value: &Yaml) -> impl Iterator<Item = (&str, &str)> {
    value.as_hash().into_iter().flatten().map(|(key, value)| (text(key), text(value)))
}
