//! The packaged Helm charts.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use super::{VERSION, output_folder, output_of};
use crate::fetch::{self, pins};
use crate::workspace::helm_charts;

pub(super) fn check_tools() -> Result<()> {
    ensure!(!helm_charts()?.is_empty(), "deploy/helm has no chart");
    fetch::program(&pins::HELM).map(drop)
}

/// Packages each chart, with the version of the other release files. That is also its image tag.
pub(super) fn build() -> Result<Vec<PathBuf>> {
    let package = |chart: PathBuf| {
        let mut helm = fetch::program(&pins::HELM)?;
        helm.args(["package", "--version", VERSION, "--app-version", VERSION]);
        let output = output_of(helm.arg(chart).arg("-d").arg(output_folder()))?;
        let (_, path) = output.split_once("saved it to: ").context("helm named no package")?;
        Ok(PathBuf::from(path.trim_end()))
    };
    helm_charts()?.into_iter().map(package).collect()
}
