//! `xtask dist`: builds the release archive with `bin/`, `conf/`, `deploy/`, `docs/` and the binary.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::process;
use crate::workspace::{git, release_build, root, target};

const BUILD_DEADLINE: Duration = Duration::from_secs(3600);

/// Folders and files that are copied unchanged.
const PARTS: &[&str] =
    &["bin", "conf", "deploy", "docs", "README.md", "README.zh-CN.md", "CHANGELOG.md", "LICENSE"];

/// Creates an installation in `folder` with this binary.
///
/// # Errors
/// Returns an error if a file cannot be copied.
pub fn lay_out(folder: &Path, binary: &Path) -> Result<()> {
    for part in PARTS {
        copy(&root().join(part), &folder.join(part))?;
    }
    let installed = folder.join("bin/rookeeper");
    fs::copy(binary, installed).with_context(|| binary.display().to_string())?;
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop).with_context(|| from.display().to_string());
    }
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        copy(&entry.path(), &to.join(entry.file_name()))?;
    }
    Ok(())
}

/// Builds the release archive, `target/dist/rookeeper-VERSION.tar.gz`.
///
/// # Errors
/// Returns an error if the build or the packing fails.
pub fn run() -> Result<()> {
    let mut build = release_build();
    // An ordinary build may name an earlier commit with the same sources.
    if git(&["status", "--porcelain", "--untracked-files=no"]).is_ok_and(|it| it.is_empty()) {
        build.env("ROOKEEPER_BUILD_COMMIT", git(&["rev-parse", "--short=12", "HEAD"])?);
    }
    ensure!(process::run(&mut build, BUILD_DEADLINE)?.success(), "the release build failed");
    let binary = target().join("release/rookeeper");
    let name = format!("rookeeper-{}", env!("CARGO_PKG_VERSION"));
    let dist = target().join("dist");
    let folder = dist.join(&name);
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    lay_out(&folder, &binary)?;
    // Remove the debug symbols.
    let stripped = Command::new("strip").arg(folder.join("bin/rookeeper")).status();
    ensure!(stripped.is_ok_and(|status| status.success()), "strip is needed (binutils)");
    let archive: PathBuf = dist.join(format!("{name}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.current_dir(&dist).args(["-czf".as_ref(), archive.as_os_str()]).arg(&name);
    ensure!(tar.status()?.success(), "tar failed");
    println!("{} ({} KB)", archive.display(), archive.metadata()?.len() / 1024);
    Ok(())
}
