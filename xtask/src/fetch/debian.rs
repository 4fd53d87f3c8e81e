//! Fetches Debian packages with apt. They are unpacked into a folder, not installed, so the
//! download needs no root.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::pins::{
    DEBIAN, DEBIAN_CHROMIUM, DEBIAN_CLICKHOUSE, DEBIAN_CONTAINERD, DEBIAN_KERBEROS, DEBIAN_NGINX,
    DEBIAN_PKI, DEBIAN_PROMETHEUS, DEBIAN_PYTHON_KERBEROS,
};
use super::{DEADLINE, Item, client, fetch_on_demand, text};
use crate::process::run_lines;
use crate::workspace::cache;

/// Names a browser to use in place of Debian's, which Ubuntu does not have.
const CHROMIUM: &str = "ROOKEEPER_CHROMIUM";

type Download = fn(&Path, &[&str]) -> Result<()>;

pub(super) fn items() -> Vec<Item> {
    let mut items = vec![
        item("C client (Debian)", "deb", DEBIAN, download),
        item("certificate tools (Debian)", "pki", DEBIAN_PKI, download_with_missing),
        item("ClickHouse (Debian)", "clickhouse-server", DEBIAN_CLICKHOUSE, download_with_missing),
        item("KDC (Debian)", "krb5", DEBIAN_KERBEROS, download),
        item("Kerberos for kazoo (Debian)", "python-kerberos", DEBIAN_PYTHON_KERBEROS, download),
        item("nginx (Debian)", "nginx", DEBIAN_NGINX, download),
        item("Prometheus (Debian)", "prometheus", DEBIAN_PROMETHEUS, download),
    ];
    if std::env::var_os(CHROMIUM).is_none() {
        items.push(item("Chromium (Debian)", "chromium", DEBIAN_CHROMIUM, download_with_missing));
    }
    items
}

/// Unpacks the container runtime of the Kubernetes node unless it is there, and returns its folder.
///
/// # Errors
/// Returns an error if the download fails.
pub fn containerd() -> Result<PathBuf> {
    fetch_on_demand(item(
        "containerd (Debian)",
        "containerd",
        DEBIAN_CONTAINERD,
        download_with_missing,
    ))
}

fn item(name: &str, folder: &str, packages: &'static [&str], download: Download) -> Item {
    Item {
        name: name.into(),
        folder: cache().join(folder),
        recipe: packages.join(" "),
        make: Box::new(move |folder| make(folder, packages, download)),
    }
}

/// Downloads packages and unpacks them in `folder`.
pub(super) fn unpack(folder: &Path, packages: &[&str]) -> Result<()> {
    make(folder, packages, download)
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
    let mut query = Command::new("apt-cache");
    query.env("LC_ALL", "C").arg("policy").args(packages.iter().map(|name| format!("{name}t64")));
    let mut policy = String::new();
    let status = run_lines(&mut query, DEADLINE, |line| policy.extend([line, "\n"]))?;
    ensure!(status.success(), "apt-cache policy failed with {status}");
    let names: Vec<&str> = packages.iter().map(|name| current_name(name, &policy)).collect();
    client("apt-get", folder, &[&["download", "--quiet"], &names[..]].concat())
}

/// Debian 13 and Ubuntu 24.04 renamed the libraries that use a 64-bit `time_t` to `NAMEt64`.
/// Returns that name if `policy`, the output of `apt-cache policy`, has a candidate for it.
fn current_name<'a>(name: &'a str, policy: &'a str) -> &'a str {
    let mut package = "";
    for line in policy.lines() {
        if !line.starts_with(' ') {
            package = line.trim_end_matches(':');
        } else if package.strip_suffix("t64") == Some(name)
            && line.trim_start().strip_prefix("Candidate: ").is_some_and(|it| it != "(none)")
        {
            return package;
        }
    }
    name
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_t64_name_is_used_only_if_it_has_a_candidate() {
        let policy = "libss2t64:\n  Installed: (none)\n  Candidate: (none)\n  Version table:\n\
                      libev4t64:\n  Installed: (none)\n  Candidate: 1:4.33-2.1\n  Version table:\n";
        let names = ["libev4", "libss2", "ev4", "strace"].map(|name| current_name(name, policy));
        assert_eq!(names, ["libev4t64", "libss2", "ev4", "strace"]);
    }
}
