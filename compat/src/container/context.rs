//! The inputs of a build: the base image and the build context.

use std::env;
use std::path::{self, Path, PathBuf};

use anyhow::{Result, ensure};

use super::shell::{self, quote_path};
use crate::harness::workspace;

/// Names an archive of `cargo xtask dist` to build from, instead of the binary under test.
const ARCHIVE: &str = "ROOKEEPER_ARCHIVE";

/// The only base image. A minimal Debian root, from which it is made too, stands in for it.
const BASE: &str = "debian:12-slim";

/// Returns the root filesystem of the base image, which `mmdebstrap` creates once.
pub(super) fn base(image: &str, cache: &Path) -> Result<PathBuf> {
    ensure!(image == BASE, "FROM {image}: the test harness has only {BASE}");
    let root = cache.join("debian-12");
    if !root.exists() {
        shell::run(&format!(
            "cd {}; rm -rf new; mkdir new
             [ -e bookworm.tar ] || {{
                 mmdebstrap --variant=minbase bookworm new.tar; mv new.tar bookworm.tar; }}
             tar --numeric-owner -xpf bookworm.tar -C new; mv new debian-12",
            quote_path(cache)
        ))?;
    }
    Ok(root)
}

/// Fills `folder` with the files that the build context has after `cargo xtask dist`.
pub(super) fn lay_out(folder: &Path) -> Result<()> {
    let name = format!("rookeeper-0.0.0-linux-{}", env::consts::ARCH);
    let add_archive = match env::var_os(ARCHIVE) {
        Some(archive) => format!("cp {} target/dist/", quote_path(&path::absolute(archive)?)),
        // The archive is reproducible, so that the layers made from it are reused.
        None => format!(
            r#"mkdir {name}; cp -r "$repository"/{{bin,conf,LICENSE}} {name}/
               cp {} {name}/bin/rookeeper
               tar --sort=name --mtime=@0 -c {name} | gzip -1n > target/dist/{name}.tar.gz"#,
            quote_path(&path::absolute(workspace::binary())?)
        ),
    };
    let (folder, repository) = (quote_path(folder), quote_path(&workspace::root()));
    shell::run(&format!(
        r#"repository={repository}; cd {folder}; mkdir -p deploy target/dist
           cp -r "$repository/deploy/docker" deploy/
           {add_archive}"#
    ))
    .map(drop)
}
