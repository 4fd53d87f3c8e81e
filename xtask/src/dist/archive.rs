//! The tar archive.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use super::{Arch, Staged, VERSION, output_folder, output_of};

/// Packs `rookeeper-VERSION-linux-ARCH.tar.gz`. The archive for this machine's architecture also
/// gets the link `rookeeper-VERSION.tar.gz`.
pub(super) fn build(staged: &Staged) -> Result<PathBuf> {
    let name = format!("rookeeper-{VERSION}-linux-{}.tar.gz", staged.arch.name());
    let archive = output_folder().join(&name);
    let mut tar = Command::new("tar");
    tar.current_dir(staged.folder.parent().context("the staged folder has no parent")?);
    tar.args(["--create", "--use-compress-program=gzip --no-name", "--sort=name"]);
    tar.args(["--owner=0", "--group=0", "--numeric-owner"]);
    tar.arg(format!("--mtime=@{}", staged.timestamp)).arg("--file").arg(&archive);
    output_of(tar.arg(format!("rookeeper-{VERSION}")))?;
    if staged.arch == Arch::of_host()? {
        let link = output_folder().join(format!("rookeeper-{VERSION}.tar.gz"));
        if link.symlink_metadata().is_ok() {
            fs::remove_file(&link)?;
        }
        symlink(name, link)?;
    }
    Ok(archive)
}
