//! The Debian package, built by `cargo-deb`.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use serde_json::json;

use super::package_tree::{PackageTree, compress, format_date, require};
use super::{Arch, Staged, VERSION, output_folder, output_of};
use crate::workspace::root;

const DOC: &str = "usr/share/doc/rookeeper";

pub(super) fn check_tools() -> Result<()> {
    require("cargo-deb", "run `cargo install --locked cargo-deb@3.8.0`")?;
    require("xz", "install xz-utils")
}

/// Packs `rookeeper_VERSION-1_ARCH.deb`.
pub(super) fn build(staged: &Staged, maintainer: &str) -> Result<PathBuf> {
    let tree = lay_out(staged, maintainer)?;
    let [major, minor] = staged.glibc;
    let manifest = fill_in(staged, maintainer, "cargo-deb.toml")?
        .replace("@GLIBC@", &format!("{major}.{minor}"))
        .replace("@SCRIPTS@", &json!(root().join("deploy/debian")).to_string())
        .replace("@ASSETS@", &list_assets(&tree.root, Path::new(""))?.join(",\n"));
    fs::write(tree.work.join("Cargo.toml"), manifest)?;
    fs::write(tree.work.join("empty.rs"), "")?;

    let arch = match staged.arch {
        Arch::X86_64 => "amd64",
        Arch::Aarch64 => "arm64",
    };
    let package = output_folder().join(format!("rookeeper_{VERSION}-1_{arch}.deb"));
    let mut cargo_deb = Command::new("cargo-deb");
    cargo_deb.current_dir(&tree.work).env("SOURCE_DATE_EPOCH", staged.timestamp.to_string());
    cargo_deb.env("CARGO_TARGET_DIR", tree.work.join("target"));
    cargo_deb.args(["--no-build", "--no-strip", "--compress-type=xz", "--compress-system"]);
    output_of(cargo_deb.args(["--target", &staged.arch.triple(), "--output"]).arg(&package))?;
    Ok(package)
}

fn lay_out(staged: &Staged, maintainer: &str) -> Result<PackageTree> {
    let tree = PackageTree::create(staged, "deb")?;
    let (deploy, folder) = (root().join("deploy"), &staged.folder);
    tree.add(&deploy.join("systemd/rookeeper.service"), "lib/systemd/system/rookeeper.service")?;
    tree.add(&deploy.join("debian/takeover.conf"), "usr/share/rookeeper/takeover.conf")?;
    tree.add(&deploy.join("debian/lintian-overrides"), "usr/share/lintian/overrides/rookeeper")?;
    tree.add(&folder.join("share/zsh/site-functions"), "usr/share/zsh/vendor-completions")?;
    tree.add(&deploy.join("debian/copyright"), &format!("{DOC}/copyright"))?;
    symlink("../../common-licenses/Apache-2.0", tree.prepare(&format!("{DOC}/LICENSE"))?)?;
    let licenses = "THIRD-PARTY-LICENSES.txt";
    tree.add(&folder.join(licenses), &format!("{DOC}/{licenses}"))?;
    compress(&tree.add(&folder.join("CHANGELOG.md"), &format!("{DOC}/changelog"))?)?;
    let changelog = tree.prepare(&format!("{DOC}/changelog.Debian"))?;
    fs::write(&changelog, fill_in(staged, maintainer, "changelog")?)?;
    compress(&changelog)?;
    tree.normalize_modes()?;
    Ok(tree)
}

/// Reads a template in `deploy/debian`, and inserts the version, the date and the maintainer.
fn fill_in(staged: &Staged, maintainer: &str, name: &str) -> Result<String> {
    let template = fs::read_to_string(root().join("deploy/debian").join(name))?;
    Ok(template
        .replace("@VERSION@", VERSION)
        .replace("@DATE@", &format_date(staged, "-R")?)
        .replace("@MAINTAINER@", maintainer))
}

/// Lists the files below `folder` of the tree as TOML values. A JSON string is also a TOML string.
fn list_assets(tree: &Path, folder: &Path) -> Result<Vec<String>> {
    let mut assets = Vec::new();
    for entry in fs::read_dir(tree.join(folder))? {
        let entry = entry?;
        let (installed, metadata) = (folder.join(entry.file_name()), entry.metadata()?);
        if metadata.is_dir() {
            assets.extend(list_assets(tree, &installed)?);
        } else if metadata.is_symlink() {
            let (dest, target) = (json!(installed), json!(fs::read_link(entry.path())?));
            assets.push(format!("{{ dest = {dest}, link_name = {target} }}"));
        } else {
            let mode = format!("{:o}", metadata.permissions().mode() & 0o777);
            assets.push(json!([Path::new("root").join(&installed), installed, mode]).to_string());
        }
    }
    assets.sort();
    Ok(assets)
}
