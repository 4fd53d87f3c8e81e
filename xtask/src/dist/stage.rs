//! Lays out the installation that every format packs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use devtools::installation::lay_out;

use super::{Arch, VERSION, binary, crate_list, licenses, output_folder, output_of, toolchain};
use crate::workspace::git;

/// Each shell, and where it looks for completions below an installation prefix.
const COMPLETIONS: &[(&str, &str)] = &[
    ("bash", "share/bash-completion/completions/rookeeper"),
    ("fish", "share/fish/vendor_completions.d/rookeeper.fish"),
    ("zsh", "share/zsh/site-functions/_rookeeper"),
];

/// A complete installation for one architecture.
pub(super) struct Staged {
    pub(super) arch: Arch,
    /// Has the files of [`lay_out`] with a stripped binary, [`COMPLETIONS`], `share/man/man1` and
    /// `THIRD-PARTY-LICENSES.txt`.
    pub(super) folder: PathBuf,
    /// The oldest glibc that the binary runs on.
    pub(super) glibc: [u32; 2],
    /// The time of every packed file, in seconds since 1970, so that packing is reproducible.
    pub(super) timestamp: u64,
}

/// Stages an installation with a stripped copy of `source`.
pub(super) fn stage(source: &Path, enforces_limits: bool) -> Result<Staged> {
    let arch = binary::arch(source)?;
    // A copy, because `source` may be in the folder that is replaced.
    let stripped = tempfile::NamedTempFile::new_in(output_folder())?.into_temp_path();
    fs::copy(source, &stripped)?;
    output_of(toolchain::strip_command(arch)?.arg(&stripped))?;
    let glibc = binary::check(&stripped, arch, enforces_limits)?;
    if enforces_limits {
        crate_list::check(&stripped)?;
    }

    let folder = output_folder().join(format!("stage/{}/rookeeper-{VERSION}", arch.name()));
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    lay_out(&folder, &stripped)?;
    let rookeeper = || toolchain::run_command(arch, &folder.join("bin/rookeeper"));
    output_of(Command::new("chmod").arg("755").arg(folder.join("bin/rookeeper")))?;
    for (shell, path) in COMPLETIONS {
        let path = folder.join(path);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(path, output_of(rookeeper()?.args(["completions", shell]))?)?;
    }
    let man_pages = folder.join("share/man/man1");
    fs::create_dir_all(&man_pages)?;
    output_of(rookeeper()?.arg("man").arg(man_pages))?;
    fs::write(folder.join("THIRD-PARTY-LICENSES.txt"), licenses::render(&arch.triple())?)?;
    // The modes must not depend on the umask.
    output_of(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(&folder))?;
    let staged = Staged { arch, folder, glibc, timestamp: timestamp()? };
    let [major, minor] = staged.glibc;
    println!("dist: the {} binary needs glibc {major}.{minor}", arch.name());
    Ok(staged)
}

fn timestamp() -> Result<u64> {
    let seconds = std::env::var("SOURCE_DATE_EPOCH")
        .or_else(|_| git(&["log", "-1", "--format=%ct"]))
        .context("outside a git checkout, set SOURCE_DATE_EPOCH")?;
    seconds.parse().with_context(|| format!("SOURCE_DATE_EPOCH={seconds} is not a number"))
}
