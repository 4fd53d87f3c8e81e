//! Fetches Debian packages with apt. They are unpacked into a folder, not installed, so the
//! download needs no root.

use std::path::Path;

use anyhow::{Context, Result};

use super::pins::DEBIAN;
use super::{Item, client, text};
use crate::workspace::cache;

pub(super) fn items() -> Vec<Item> {
    vec![Item {
        name: "C client (Debian)".into(),
        folder: cache().join("deb"),
        recipe: DEBIAN.join(" "),
        make: Box::new(make),
    }]
}

fn make(folder: &Path) -> Result<()> {
    if download(folder).is_err() {
        // The package lists may be missing or outdated.
        client("apt-get", folder, &["update", "--quiet"])
            .context("apt-get download found nothing, apt-get update failed")?;
        download(folder)?;
    }
    for package in std::fs::read_dir(folder)?.flatten() {
        let package = package.path();
        if package.extension().is_some_and(|end| end == "deb") {
            client("dpkg", folder, &["--extract", text(&package)?, "."])?;
        }
    }
    Ok(())
}

fn download(folder: &Path) -> Result<()> {
    client("apt-get", folder, &[&["download", "--quiet"], DEBIAN].concat())
}
