//! A pod's variables, and its files outside the data volume. `/tmp` outlasts the container.

use std::fs;
use std::io;
use std::path::Path;

use crate::Result;
use crate::founding::Release;
use crate::run::{log, variable};

/// While this file exists, the readiness probe fails with its text.
pub(super) const PROBLEM: &str = "/tmp/problem";

/// While this file exists, the liveness probe passes without a server.
pub(super) const PREPARING: &str = "/tmp/preparing";

/// The value `clientLimits`, which is read-only.
pub(super) const CHART_LIMITS: &str = "/chart/limits.conf";

/// The server's copy of it, which `rookeeper limits` can change.
pub(super) const LIMITS: &str = "/tmp/limits.conf";

pub(super) fn require(name: &str) -> Result<String> {
    variable(name).ok_or_else(|| format!("{name} is not set"))
}

/// Adds the path to an error.
pub(super) fn at<T>(path: &str, result: io::Result<T>) -> Result<T> {
    result.map_err(|error| format!("{path}: {error}"))
}

pub(super) fn read(path: &str) -> Result<String> {
    at(path, fs::read_to_string(path))
}

/// The values that can change are files, because a change of a variable would restart the pods.
pub(super) fn release() -> Result<Release> {
    Ok(Release {
        name: require("CHART_NAME")?,
        domain: require("CHART_DOMAIN")?,
        count: read("/chart/replicaCount")?.trim().parse().map_err(|_| "invalid replicaCount")?,
        adopts_clones: read("/chart/adoptClonedVolumes").is_ok_and(|it| it.trim() == "true"),
    })
}

pub(super) fn server_id() -> Result<u8> {
    let name = require("POD_NAME")?;
    let id = name.rsplit('-').next().and_then(|ordinal| ordinal.parse::<u8>().ok()?.checked_add(1));
    id.ok_or_else(|| format!("the pod {name} has no ordinal"))
}

/// Returns `super:PASSWORD`.
pub(super) fn super_user() -> Result<String> {
    match read("/auth/password")?.trim_end_matches('\n') {
        "" => Err("the super user's password is empty".into()),
        password => Ok(format!("super:{password}")),
    }
}

/// Records why the pod must stay out of the Service, and logs a new reason.
pub(super) fn set_problem(problem: Option<&str>) -> Result {
    match problem {
        _ if read(PROBLEM).ok().as_deref() == problem => Ok(()),
        Some(text) => {
            log(&format!("error: {text}"));
            at(PROBLEM, fs::write(PROBLEM, text))
        }
        None => at(PROBLEM, fs::remove_file(PROBLEM)),
    }
}

/// Joins the key and the certificate of each Secret. The server reloads a store that has changed.
pub(super) fn write_key_stores() -> Result {
    for name in ["client", "quorum"] {
        let key = format!("/tls/{name}/tls.key");
        let write = || {
            // The kubelet replaces a Secret by changing one link, so both are read from its target.
            let key = fs::canonicalize(&key)?;
            let parts = [fs::read(&key)?, fs::read(key.with_file_name("tls.crt"))?];
            platform::file::replace(format!("/tmp/{name}.pem").as_ref(), 0o600, &parts.join(&b'\n'))
        };
        if Path::new(&key).exists() {
            at(&key, write())?;
        }
    }
    Ok(())
}

/// Replaces the server's limits with the chart's, if those have changed since the last call.
pub(super) fn copy_limits() -> Result {
    const COPIED: &str = "/tmp/limits.copied";
    let text = read(CHART_LIMITS)?;
    if read(COPIED).is_ok_and(|copied| copied == text) {
        return Ok(());
    }
    let write =
        |path: &str| at(path, platform::file::replace(path.as_ref(), 0o644, text.as_bytes()));
    write(LIMITS).and_then(|()| write(COPIED))
}
