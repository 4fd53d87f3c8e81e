//! The bare machine, on which the gate runs the tests of `cargo test`.
//!
//! The README promises that they need only the build tools. A machine that runs the whole gate has
//! far more, so a test could depend on that unnoticed. bubblewrap takes it away: the tests run as
//! an ordinary user, without `.cache`, a locale, further namespaces, or any program but those in
//! `PROGRAMS` and Rust's.

use std::collections::BTreeSet;
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::fetch::{self, pins};
use crate::workspace::{BIN, cache};

/// The C toolchain, and commands that even a minimal Debian has. Add no others.
const PROGRAMS: &str = "as cc ld make \
    awk bash cmp diff find flock grep gzip sed sh tar xargs \
    [ basename cat chmod cp cut date dd dirname du echo env expr false head id install ln ls mkdir mkfifo \
    mktemp mv nohup od printf readlink realpath rm rmdir seq sha256sum sleep sort stat tail tee \
    test timeout touch tr true truncate uname uniq wc yes";

/// The folder that has the programs inside.
const PROGRAM_FOLDER: &str = "/usr/bin";

/// The folders of programs that are emptied. Tests can name these in absolute paths.
const HIDDEN_FOLDERS: [&str; 3] = [PROGRAM_FOLDER, "/usr/sbin", "/usr/local/bin"];

/// The first id that Debian gives to a user.
const USER_ID: &str = "1000";

/// The variables that are passed in, by prefix.
const KEPT_VARIABLES: [&str; 6] = ["CARGO", "HOME", "NEXTEST_", "ROOKEEPER_", "RUST", "TMPDIR"];

/// A command that runs `program` on the bare machine, in the repository's root.
///
/// # Errors
/// Returns an error if bubblewrap or one of the programs is missing.
pub fn command(program: &Path) -> Result<Command> {
    let mut bwrap = fetch::program(&pins::BUBBLEWRAP)?;
    bwrap.args(["--unshare-user", "--disable-userns", "--uid", USER_ID, "--gid", USER_ID]);
    bwrap.args(["--dev-bind", "/", "/"]);

    let hidden = HIDDEN_FOLDERS.map(PathBuf::from).into_iter().chain([cache()]);
    for folder in hidden.filter(|folder| folder.is_dir() && !folder.is_symlink()) {
        bwrap.arg("--tmpfs").arg(folder);
    }

    let name = program.file_name().context("the program has no name")?;
    let allowed = PROGRAMS.split_whitespace().chain(["cargo", "rustc"]).map(OsStr::new);
    for program in allowed.chain([program.as_os_str()]) {
        let source =
            locate(program).with_context(|| format!("{} is missing", program.display()))?;
        let inside = Path::new(PROGRAM_FOLDER).join(source.file_name().unwrap_or_default());
        bwrap.arg("--ro-bind").arg(source).arg(inside);
    }

    // An installed binary under test lies in one of the hidden folders.
    if let Some(binary) = env::var_os(BIN).map(std::path::absolute).transpose()? {
        bwrap.arg("--ro-bind-try").args([&binary, &binary]);
    }

    let is_kept = |name: &OsStr| {
        KEPT_VARIABLES.iter().any(|prefix| name.as_encoded_bytes().starts_with(prefix.as_bytes()))
    };
    bwrap.env_clear().envs(env::vars_os().filter(|(name, _)| is_kept(name)));
    // bubblewrap itself may have to be found on this machine's `PATH`.
    bwrap.envs(env::var_os("PATH").map(|path| ("PATH", path)));
    bwrap.args(["--setenv", "PATH", PROGRAM_FOLDER, "--"]).arg(name);
    Ok(bwrap)
}

/// Finds a program on `PATH`. An absolute path stands for itself.
fn locate(program: &OsStr) -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}

/// A nextest filter for the packages that `cargo test` covers: the workspace's default members.
pub(super) fn default_members() -> Result<String> {
    let metadata = crate::cargo::metadata()?;
    let ids = metadata["workspace_default_members"].as_array().context("no default members")?;
    let ids: BTreeSet<&str> = ids.iter().filter_map(|id| id.as_str()).collect();

    let packages = metadata["packages"].as_array().context("no packages")?.iter();
    let members = packages.filter(|it| it["id"].as_str().is_some_and(|id| ids.contains(id)));
    let filters = members.filter_map(|it| Some(format!("package(={})", it["name"].as_str()?)));
    Ok(Vec::from_iter(filters).join(" | "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_members_have_the_binary_but_not_the_suites() {
        let filter = default_members().unwrap();
        assert!(filter.contains("(=rookeeper)") && filter.contains("(=rookeeper-sim)"), "{filter}");
        assert!(!filter.contains("(=harness)") && !filter.contains("(=xtask)"), "{filter}");
    }
}
