//! Fetches Debian packages with apt. They are unpacked into a folder, not installed, so the
//! download needs no root.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::pins::{
    DEBIAN, DEBIAN_CHROMIUM, DEBIAN_KERBEROS, DEBIAN_PROMETHEUS, DEBIAN_PYTHON_KERBEROS,
};
use super::{DEADLINE, Item, client, text};
use crate::process::run_lines;
use crate::workspace::cache;

/// Names a browser to use in place of Debian's, which Ubuntu does not have.
const CHROMIUM: &str = "ROOKEEPER_CHROMIUM";

type Download = fn(&Path, &[&str]) -> Result<()>;

pub(super) fn items() -> Vec<Item> {
    let mut items = vec![
        item("C client (Debian)", "deb", DEBIAN, download),
        item("KDC (Debian)", "krb5", DEBIAN_KERBEROS, download),
        item("Kerberos for kazoo (Debian)", "python-kerberos", DEBIAN_PYTHON_KERBEROS, download),
        item("Prometheus (Debian)", "prometheus", DEBIAN_PROMETHEUS, download),
    ];
    if std::env::var_os(CHROMIUM).is_none() {
        items.push(item("Chromium (Debian)", "chromium", DEBIAN_CHROMIUM, download_with_missing));
    }
    items
}

fn item(name: &str, folder: &str, packages: &'static [&str], download: Download) -> Item {
    Item {
        name: name.into(),
        folder: cache().join(folder),
        recipe: packages.join(" "),
        make: Box::new(move |folder| make(folder, packages, download)),
    }
}

fn make(folder: &Path, packages: &[&str], download: Download) -> Result<()> {
    if download(folder, packages).is_err() {
        // The package lists may be missing or outdated.
        client("apt-get", folder, &["update", "--quiet"])
            .context("apt-get download found nothing, apt-get update failed")?;
        download(folder, packages)?;
    }
    for package in std::fs::read_dir(folder)?.flatten() {
        let package = package.path();
        if package.extension().is_some_and(|end| end == "deb") {
            client("dpkg", folder, &["--extract", text(&package)?, "."])?;
        }
    }
    Ok(())
}

fn download(folder: &Path, packages: &[&str]) -> Result<()> {
    client("apt-get", folder, &[&["download", "--quiet"], packages].concat())
}

/// Also downloads the dependencies that are not installed.
fn download_with_missing(folder: &Path, packages: &[&str]) -> Result<()> {
    let mut plan = Command::new("apt-get");
    plan.args(["install", "--simulate", "--no-install-recommends"]).args(packages);
    let mut missing = Vec::new();
    let status = run_lines(&mut plan, DEADLINE, |line| {
        let name = line.strip_prefix("Inst ").and_then(|rest| rest.split(' ').next());
        missing.extend(name.filter(|name| !packages.contains(name)).map(str::to_owned));
    })?;
    ensure!(status.success(), "apt-get cannot install {packages:?}; set {CHROMIUM} to a browser");
    let missing: Vec<&str> = missing.iter().map(String::as_str).collect();
    download(folder, &[packages, &missing].concat())
}
