//! Fetches Debian packages with apt. They are unpacked into a folder, not installed, so the
//! download needs no root.

use std::path::Path;

use anyhow::{Context, Result};

use super::pins::{DEBIAN, DEBIAN_KERBEROS, DEBIAN_PROMETHEUS, DEBIAN_PYTHON_KERBEROS};
use super::{Item, client, text};
use crate::workspace::cache;

pub(super) fn items() -> Vec<Item> {
    vec![
        item("C client (Debian)", "deb", DEBIAN),
        item("KDC (Debian)", "krb5", DEBIAN_KERBEROS),
        item("Kerberos for kazoo (Debian)", "python-kerberos", DEBIAN_PYTHON_KERBEROS),
        item("Prometheus (Debian)", "prometheus", DEBIAN_PROMETHEUS),
    ]
}

fn item(name: &str, folder: &str, packages: &'static [&str]) -> Item {
    Item {
        name: name.into(),
        folder: cache().join(folder),
        recipe: packages.join(" "),
        make: Box::new(move |folder| make(folder, packages)),
    }
}

fn make(folder: &Path, packages: &[&str]) -> Result<()> {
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
