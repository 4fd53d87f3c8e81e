//! Renders the chart.

use anyhow::{Context, Result, ensure};
use compat::workspace;
use xtask::fetch::{pins, program};
use yaml_rust2::{Yaml, YamlLoader};

/// The objects of one revision of the release `zk`, in the namespace `prod`.
pub(crate) struct Manifest(Vec<Yaml>);

impl Manifest {
    /// Each of `values` is an argument of `--set`.
    pub(crate) fn render(values: &[&str]) -> Result<Manifest> {
        let mut helm = program(&pins::HELM)?;
        helm.args(["template", "zk", "--namespace=prod"]);
        helm.arg(workspace::root().join("deploy/helm/rookeeper"));
        // The suite's names have no cache, unless a test says so.
        helm.arg("--set=dnsCacheSeconds=0");
        helm.args(values.iter().map(|value| format!("--set={value}")));
        let output = helm.output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(Manifest(YamlLoader::load_from_str(&String::from_utf8(output.stdout)?)?))
    }

    pub(crate) fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Yaml> {
        self.0.iter().filter(move |object| text(&object["kind"]) == kind)
    }

    pub(crate) fn first<'a>(&'a self, kind: &'a str) -> Result<&'a Yaml> {
        self.all(kind).next().with_context(|| format!("the chart has no {kind}"))
    }

    /// The `spec` of the stateful set.
    pub(crate) fn servers(&self) -> Result<&Yaml> {
        Ok(&self.first("StatefulSet")?["spec"])
    }

    pub(crate) fn replicas(&self) -> Result<usize> {
        Ok(self.servers()?["replicas"].as_i64().context("no replicas")?.try_into()?)
    }

    /// The pod `spec` of the job that Helm runs at `event`.
    pub(crate) fn hook(&self, event: &str) -> Result<&Yaml> {
        let runs = |job: &&Yaml| {
            text(&job["metadata"]["annotations"]["helm.sh/hook"]).split(',').any(|it| it == event)
        };
        Ok(&self.all("Job").find(runs).context("no such hook")?["spec"]["template"]["spec"])
    }
}

/// A string, or nothing if it is absent.
pub(crate) fn text(value: &Yaml) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a list, or none if it is absent.
pub(crate) fn items(value: &Yaml) -> &[Yaml] {
    value.as_vec().map_or(&[], Vec::as_slice)
}

/// A list of strings. As in Kubernetes, a number is an error.
pub(crate) fn strings(value: &Yaml) -> Result<Vec<String>> {
    let string = |item: &Yaml| item.as_str().map(String::from).context("not a string");
    items(value).iter().map(string).collect()
}

/// The entries of a map of strings.
pub(crate) fn entries(value: &Yaml) -> impl Iterator<Item = (&str, &str)> {
    value.as_hash().into_iter().flatten().map(|(key, value)| (text(key), text(value)))
}
