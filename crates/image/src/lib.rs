//! The programs of the container image, which the scripts in `deploy/docker/scripts` call.
//!
//! # Modules
//! - `plan/`: turns variables and existing files into the files to write, messages, or an error.
//!   It changes nothing, and sees the container only through `Host`.
//! - `founding/`: decides how a pod of the Helm chart starts.
//! - `tasks/`: decides about the chart's votes, jobs and probes.
//! - `run/`: the programs, with all I/O.

#![cfg(target_os = "linux")]

mod founding;
mod host;
mod kafka_tls;
mod plan;
mod run;
mod tasks;
mod zoo_cfg;

pub use founding::Members;
pub use run::{Arguments, read_committed_members, restart_with_server_flags, run};

/// An error is the message for the container's log. It never has a password.
type Result<T = ()> = std::result::Result<T, String>;

/// The directory of the scripts. Tests install them below another root.
const SCRIPTS: &str = "/usr/local/lib/rookeeper";

/// The folder in the data directory for generated files, if their usual place is read-only.
const FALLBACK_CONF: &str = "container-conf";

/// The JAAS file beside `zoo.cfg`.
const JAAS_FILE: &str = "zoo_jaas.conf";

/// Returns the last component of a path.
fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

/// Returns a path without its last component.
fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or(".", |(parent, _)| parent)
}

/// True if `path` is `dir` or below it.
fn is_within(path: &str, dir: &str) -> bool {
    std::path::Path::new(path).starts_with(dir)
}
