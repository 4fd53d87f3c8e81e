//! Checks for the tools that the steps require, and reports all missing ones before any build
//! starts.

use std::collections::BTreeMap;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::process::run_quiet;

/// Limit for one probe. Maven's, the slowest, starts a JVM.
const DEADLINE: Duration = Duration::from_secs(60);

/// Something that a step needs and cannot fetch.
pub(super) struct Prerequisite {
    what: &'static str,
    /// A shell command that succeeds if the prerequisite is met.
    probe: &'static str,
    remedy: &'static str,
}

const fn needs(what: &'static str, probe: &'static str, remedy: &'static str) -> Prerequisite {
    Prerequisite { what, probe, remedy }
}

const GIT: Prerequisite =
    needs("git, and a git checkout", "git rev-parse HEAD", "apt-get install git; git clone");
pub(super) const RUSTFMT: Prerequisite =
    needs("rustfmt", "cargo fmt --version", "rustup component add rustfmt");
pub(super) const CLIPPY: Prerequisite =
    needs("clippy", "cargo clippy --version", "rustup component add clippy");
const CC: Prerequisite = needs("a C compiler", "cc --version", "apt-get install gcc");
const MAKE: Prerequisite = needs("make", "make --version", "apt-get install make");

/// A program that [`crate::fetch::program`] has fetched, can fetch, or finds on `PATH`.
macro_rules! conda_program {
    ($name:literal) => {
        needs(
            concat!("micromamba, or ", $name, " on PATH"),
            concat!(
                "command -v micromamba || command -v ",
                $name,
                " || test -f .cache/conda/",
                $name,
                "/.fetched"
            ),
            "see mamba.readthedocs.io",
        )
    };
}

pub(super) const ACTIONLINT: Prerequisite = conda_program!("actionlint");
const BUBBLEWRAP: Prerequisite = conda_program!("bwrap");
pub(super) const CARGO_DENY: Prerequisite = conda_program!("cargo-deny");
pub(super) const HELM: Prerequisite = conda_program!("helm");
pub(super) const RUFF: Prerequisite = conda_program!("ruff");
pub(super) const SHELLCHECK: Prerequisite = conda_program!("shellcheck");

pub(super) const BUILD: &[Prerequisite] = &[CC, MAKE];

const NAMESPACES: Prerequisite = needs(
    "user, network and mount namespaces",
    "unshare --net --mount --map-root-user true",
    "allow unprivileged user namespaces, or run the container with more privileges",
);

pub(super) const BARE_MACHINE: &[Prerequisite] = &[BUBBLEWRAP, NAMESPACES];

pub(super) const FETCH: &[Prerequisite] = &[
    CC,
    needs(
        "a JDK, version 17 or newer",
        "javac --release 17 --version && java --version && command -v keytool",
        "apt-get install default-jdk-headless",
    ),
    needs("Maven", "mvn --version", "apt-get install maven"),
    needs(
        "Python 3.11 or newer, with pip and venv",
        "python3 -c 'import sys, ensurepip, pip, venv; sys.exit(sys.version_info < (3, 11))'",
        "apt-get install python3-pip python3-venv",
    ),
    needs(
        "Python's headers, for a dependency of kazoo's suite",
        "test -f \"$(python3 -c 'import sysconfig; print(sysconfig.get_path(\"include\"))')/Python.h\"",
        "apt-get install python3-dev",
    ),
    needs(
        "Node.js 20 or newer, and npm",
        "node -e 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)' && command -v npm",
        "apt-get install nodejs npm; Debian 12's is too old, see nodejs.org",
    ),
    needs(
        "apt-get, dpkg and tar",
        "command -v apt-get && command -v dpkg && command -v tar",
        "use Debian; the C client comes from its packages",
    ),
];

pub(super) const SUITES: &[Prerequisite] = &[
    needs("ip", "PATH=$PATH:/usr/sbin:/sbin; ip -Version", "apt-get install iproute2"),
    needs("OpenSSL 3", "openssl list -providers -provider legacy", "apt-get install openssl"),
    needs(
        "nsenter, script and setpriv",
        "command -v nsenter && command -v script && command -v setpriv",
        "apt-get install util-linux bsdutils",
    ),
    BUBBLEWRAP,
    NAMESPACES,
    needs(
        "a limit of 11,000 open files",
        "ulimit -S -n 11000",
        "raise the hard limit (ulimit -Hn)",
    ),
];

/// Fails with a list of the missing prerequisites.
pub(super) fn check<'a>(required: impl Iterator<Item = &'a Prerequisite>) -> Result<()> {
    let distinct: BTreeMap<&str, &Prerequisite> =
        required.chain([&GIT]).map(|it| (it.what, it)).collect();
    let missing: String = thread::scope(|scope| {
        let probes: Vec<_> =
            distinct.values().map(|it| (it, scope.spawn(|| is_present(it)))).collect();
        let results = probes.into_iter().map(|(it, probe)| (it, probe.join().unwrap_or(false)));
        let missing = results.filter(|(_, is_present)| !is_present);
        missing.map(|(it, _)| format!("\n  {} ({})", it.what, it.remedy)).collect()
    });
    ensure!(missing.is_empty(), "missing prerequisites:{missing}");
    Ok(())
}

fn is_present(prerequisite: &Prerequisite) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.current_dir(crate::workspace::root()).args(["-c", prerequisite.probe]);
    run_quiet(&mut shell, DEADLINE).is_ok()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::ci::steps::STEPS;

    /// True if a step may run in a checkout that has only these files, with `bin` as `PATH`.
    fn is_ready(step: &str, files: &[&str]) -> bool {
        let folder = tempfile::tempdir().unwrap();
        for file in files.iter().map(|file| folder.path().join(file)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            symlink("/bin/sh", file).unwrap();
        }
        STEPS.iter().find(|it| it.name == step).unwrap().requires.iter().all(|it| {
            let mut shell = Command::new("/bin/sh");
            shell.current_dir(&folder).env("PATH", folder.path().join("bin"));
            run_quiet(shell.args(["-c", it.probe]), DEADLINE).is_ok()
        })
    }

    #[test]
    fn a_linter_step_needs_micromamba_or_its_programs() {
        for (step, programs) in [
            ("shell-lints", &["bin/shellcheck"][..]),
            ("workflow-lints", &["bin/actionlint", "bin/shellcheck"]),
            ("chart-lints", &["bin/helm"]),
            ("chart-lints", &[".cache/conda/helm/.fetched"]),
            ("dependencies", &["bin/cargo-deny"]),
        ] {
            assert!(is_ready(step, programs) && is_ready(step, &["bin/micromamba"]), "{step}");
            assert!(!is_ready(step, &programs[1..]), "{step}");
        }
    }

    #[test]
    fn everything_missing_is_named_once() {
        let required = [
            needs("one", "false", "get one"),
            needs("present", "true", "nothing"),
            needs("two", "no-such-program", "get two"),
            needs("one", "false", "get one"),
        ];
        let error = check(required.iter()).unwrap_err().to_string();
        assert!(error.ends_with(":\n  one (get one)\n  two (get two)"), "{error}");
    }
}
