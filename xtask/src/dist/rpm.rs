//! The RPM, built by `rpmbuild`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use super::package_tree::{PackageTree, format_date, require};
use super::{Staged, VERSION, output_folder, output_of};
use crate::workspace::root;

pub(super) fn check_tools() -> Result<()> {
    require("rpmbuild", "install rpm, or rpm-build")
}

/// Packs `rookeeper-VERSION-1.ARCH.rpm`.
pub(super) fn build(staged: &Staged, maintainer: &str) -> Result<PathBuf> {
    let (tree, arch) = (lay_out(staged)?, staged.arch.name());
    let mut rpmbuild = Command::new("rpmbuild");
    rpmbuild.env("SOURCE_DATE_EPOCH", staged.timestamp.to_string());
    rpmbuild.args(["-bb", "--quiet", "--target", &format!("{arch}-linux")]);
    for definition in [
        format!("_topdir {}", tree.work.display()),
        format!("package_root {}", tree.root.display()),
        format!("package_version {VERSION}"),
        format!("package_maintainer {maintainer}"),
        format!("package_date {}", format_date(staged, "+%a %b %d %Y")?),
    ] {
        rpmbuild.arg("--define").arg(definition);
    }
    output_of(rpmbuild.arg(root().join("deploy/rpm/rookeeper.spec")))?;
    let name = format!("rookeeper-{VERSION}-1.{arch}.rpm");
    let package = output_folder().join(&name);
    fs::rename(tree.work.join("RPMS").join(arch).join(name), &package)?;
    Ok(package)
}

fn lay_out(staged: &Staged) -> Result<PackageTree> {
    let tree = PackageTree::create(staged, "rpm")?;
    let unit = root().join("deploy/systemd/rookeeper.service");
    tree.add(&unit, "usr/lib/systemd/system/rookeeper.service")?;
    for (from, to) in [
        ("share/zsh", "usr/share/zsh"),
        ("LICENSE", "usr/share/licenses/rookeeper/LICENSE"),
        ("THIRD-PARTY-LICENSES.txt", "usr/share/licenses/rookeeper/THIRD-PARTY-LICENSES.txt"),
    ] {
        tree.add(&staged.folder.join(from), to)?;
    }
    symlink("../../licenses/rookeeper/LICENSE", tree.prepare("usr/share/doc/rookeeper/LICENSE")?)?;
    tree.normalize_modes()?;
    Ok(tree)
}
