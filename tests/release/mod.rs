//! The release promises: a program that follows the user docs keeps working, and the data of every
//! release opens.
//!
//! `documented/README.md` describes the programs, and `fixtures/README.md` the data. Set
//! `ROOKEEPER_BIN` to test another binary.

mod api;
mod cli;
mod config;
mod data;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::{Kind, Server, release};

/// The commit of each release, which names its fixture folder.
const RELEASES: [&str; 7] =
    ["f674c75", "3c3acd05", "b3b9f331", "a1484c5b", "d6ddecb3", "cddd42b3", "29a49f18"];

/// Limit on any single wait; wide, because tests run side by side on loaded machines.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Defines `$module` with one test per name, each calling `$check($release, name)`.
macro_rules! fixture_tests {
    ($module:ident = $release:literal, $folder:literal, $check:ident: $($name:ident)*) => {
        mod $module {
            $(#[test]
            fn $name() -> anyhow::Result<()> {
                super::$check($release, stringify!($name))
            })*

            #[test]
            fn every_fixture_has_a_test() -> anyhow::Result<()> {
                let folder = crate::release::fixtures($release).join($folder);
                crate::release::ensure_lists(&folder, &[$(stringify!($name)),*])
            }
        }
    };
}
use fixture_tests;

/// Returns the fixture folder of a release.
fn fixtures(release: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/release/fixtures").join(release)
}

/// Returns the folder of the commands, keys and chart values that the user docs show.
fn documented() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/release/documented")
}

/// Fails unless `folder` holds exactly the entries in `names`, ignoring extensions.
fn ensure_lists(folder: &Path, names: &[&str]) -> Result<()> {
    let files = release::file_names(folder)?;
    let mut found: Vec<&str> = files.iter().filter_map(|file| file.split('.').next()).collect();
    let mut names = names.to_vec();
    found.sort_unstable();
    names.sort_unstable();
    ensure!(found == names, "fixtures are {found:?}, but tests are {names:?}");
    Ok(())
}

/// Starts an empty standalone server in a temporary folder.
fn start_server() -> Result<Server> {
    Server::temporary(Kind::rookeeper(), release::settings)
}
