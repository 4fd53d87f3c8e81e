//! Runs the shell scripts that assemble root filesystems.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::harness::process;

/// Time limit for a script, which may install packages.
const DEADLINE: Duration = Duration::from_secs(1200);

/// `PATH` of the scripts, and of an image that sets none.
pub(super) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Mounts `/proc` and a minimal `/dev` in the directory `$root`.
pub(super) const MOUNT_PROC_AND_DEV: &str = r#"
mount -t proc proc "$root/proc"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
cp -a /dev/{null,zero,full,random,urandom} "$root/dev/"
mkdir -m 1777 "$root/dev/shm"
ln -s /proc/self/fd "$root/dev/fd"
ln -s fd/0 "$root/dev/stdin"; ln -s fd/1 "$root/dev/stdout"; ln -s fd/2 "$root/dev/stderr"
"#;

/// Quotes one word.
pub(super) fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

pub(super) fn quote_path(path: &Path) -> String {
    quote(&path.to_string_lossy())
}

/// Runs a Bash script in private mount and pid namespaces, and returns its output.
pub(super) fn run(script: &str) -> Result<String> {
    let mut bash = Command::new("unshare");
    bash.args(["--mount", "--propagation=private", "--pid", "--fork", "--kill-child"]);
    bash.args(["bash", "-euo", "pipefail", "-c", &format!("umask 022\n{script}")]);
    let mut output = String::new();
    let status = process::run_merged(bash.env("PATH", PATH), DEADLINE, |line| {
        output.extend([line, "\n"]);
    })?;
    ensure!(status.success(), "{script}\nended with {status}:\n{output}");
    Ok(output)
}
