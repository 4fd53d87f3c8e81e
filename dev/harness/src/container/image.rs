//! Lays out the build contexts, and starts the engine.

use std::path::{self, Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Result, ensure};

use crate::processes::{process, workspace};

/// Names an archive of `cargo xtask dist` to build from, instead of the binary under test.
const ARCHIVE: &str = "ROOKEEPER_ARCHIVE";

/// The variable that `engine.sh` sets.
const IN_ENGINE: &str = "ROOKEEPER_IN_ENGINE";

/// The images of earlier releases, with their commits.
pub(super) const RELEASES: [(Image, &str); 2] =
    [(Image::V0_1_0, "3c3acd05"), (Image::V0_4_0, "29a49f18")];

const DEADLINE: Duration = Duration::from_secs(300);

/// An image in the engine.
///
/// That of a release has the release's Dockerfile and scripts. It has the release's binary if that
/// is in `.cache/releases/COMMIT`, where `cargo xtask release-check` builds it, and otherwise the
/// one under test.
#[derive(Clone, Copy, Debug)]
pub enum Image {
    /// The checkout's, with the binary under test or the archive in `ROOKEEPER_ARCHIVE`.
    Current,
    /// Release 0.1.0, which ignored Confluent's variables. Its data must keep its mode (C-202).
    V0_1_0,
    /// Release 0.4.0, from which a rolling upgrade must work.
    V0_4_0,
}

impl Image {
    /// Returns the name and the tag.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Image::Current => "rookeeper:local",
            Image::V0_1_0 => "rookeeper:0.1.0",
            Image::V0_4_0 => "rookeeper:0.4.0",
        }
    }

    /// Returns the tag.
    #[must_use]
    pub fn tag(self) -> &'static str {
        self.name().trim_start_matches("rookeeper:")
    }

    /// Returns the build context, which has `deploy` as that version had it.
    #[must_use]
    pub fn context(self) -> PathBuf {
        contexts().join(self.tag())
    }
}

fn contexts() -> PathBuf {
    workspace::target().join("podman/contexts")
}

/// Builds the images, and runs this program again with the engine. Only that second run returns.
/// It has no network, so fetch what it needs beforehand.
pub fn enter_engine() -> Result<()> {
    if env::var_os(IN_ENGINE).is_some() {
        return Ok(());
    }
    let (mut engine, _lock) = prepare_engine()?;
    engine.arg(env::current_exe()?).args(env::args_os().skip(1));
    std::process::exit(engine.status()?.code().unwrap_or(1))
}

/// Lays out the contexts. Returns a command that builds the images and runs its further arguments,
/// and the lock that keeps other runs from changing the contexts.
pub(super) fn prepare_engine() -> Result<(Command, fs::File)> {
    ensure!(rustix::process::geteuid().is_root(), "the container tests need root");
    let state = workspace::target().join("podman");
    fs::create_dir_all(&state)?;
    let lock = fs::File::create(state.join("lock"))?;
    lock.lock()?;
    lay_out_contexts()?;
    let mut engine = Command::new(workspace::root().join("dev/harness/src/container/engine.sh"));
    engine.args([state, contexts()]);
    Ok((engine, lock))
}

fn lay_out_contexts() -> Result<()> {
    let (local, root) = (Image::Current.context(), workspace::root());
    if contexts().exists() {
        fs::remove_dir_all(contexts())?;
    }
    run_in(&local, r#"cp -r "$1"/{bin,conf,deploy} ."#, &root)?;
    match env::var_os(ARCHIVE) {
        Some(archive) => {
            let script = r#"cp "$1" target/dist/; tar -xf "$1" --strip-components=1 --wildcards '*/bin/rookeeper'"#;
            run_in(&local, script, archive.as_ref())?;
        }
        None => pack(&local, &workspace::use_release_build()?)?,
    }
    for (image, commit) in RELEASES {
        let script = format!(r#"git -C "$1" archive {commit} bin conf deploy | tar -x"#);
        run_in(&image.context(), &script, &root)?;
        let mut binary = workspace::cache().join("releases").join(commit).join("rookeeper");
        if !binary.exists() {
            println!(
                "{} is missing, so {} gets the binary under test",
                binary.display(),
                image.name()
            );
            binary = local.join("bin/rookeeper");
        }
        pack(&image.context(), &binary)?;
    }
    Ok(())
}

/// Adds an archive like that of `cargo xtask dist`. It is reproducible, so its layers are reused.
fn pack(context: &Path, binary: &Path) -> Result<()> {
    let script = r#"strip -o bin/rookeeper "$1"
        tar --sort=name --mtime=@0 -c ./bin ./conf |
            gzip -1n > "target/dist/rookeeper-0.0.0-linux-$(uname -m).tar.gz""#;
    run_in(context, script, binary)
}

fn run_in(context: &Path, script: &str, argument: &Path) -> Result<()> {
    fs::create_dir_all(context.join("target/dist"))?;
    let mut bash = Command::new("bash");
    bash.args(["-euo", "pipefail", "-c", script, "bash"]).arg(path::absolute(argument)?);
    process::run_quiet(bash.current_dir(context), DEADLINE)
}
