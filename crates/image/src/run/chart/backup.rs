//! The job that writes a verified archive, and then deletes the oldest.

use std::fs;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use jiff::Timestamp;

use super::admin::{command, succeed};
use super::pod::{self, at};
use super::volume::remove_dir;
use crate::Result;
use crate::founding::Release;
use crate::host::Host;
use crate::run::system::System;
use crate::run::{log, log_failure, poll, variable};
use crate::tasks::archives::{name_archive, select_expired};

const VOLUME: &str = "/backup";
const BACKOFF: Duration = Duration::from_secs(2);

pub(super) fn run(system: &System<'_>, keep: usize, retry_seconds: u32) -> Result<ExitCode> {
    let release = pod::release()?;
    let name = name_archive(&release.name, Timestamp::now());
    let unfinished = format!("{VOLUME}/.{}-unfinished", release.name);
    // A job that was killed may have left a partial download.
    remove_dir(&unfinished)?;
    at(&unfinished, fs::create_dir(&unfinished))?;

    let path = format!("{unfinished}/{name}");
    let result = download(system, &release, &path, retry_seconds)
        .and_then(|()| at(&path, fs::rename(&path, format!("{VOLUME}/{name}"))));
    result.and(remove_dir(&unfinished))?;
    at(VOLUME, platform::file::sync_dir(VOLUME.as_ref()))?;
    log(&format!("wrote {name}"));

    for old in select_expired(&release.name, at(VOLUME, system.list(VOLUME))?, &name, keep) {
        at(&old, fs::remove_file(format!("{VOLUME}/{old}")))?;
        log(&format!("removed {old}"));
    }
    Ok(ExitCode::SUCCESS)
}

/// A network policy can take a while to admit a new pod, so the members are asked repeatedly.
fn download(system: &System<'_>, release: &Release, path: &str, seconds: u32) -> Result {
    let gives = |id| log_failure(download_from(system, &release.host(id), path)).is_some();
    let mut is_retry = false;
    let is_done = poll(seconds, BACKOFF, || {
        if std::mem::replace(&mut is_retry, true) {
            log("no member gave a snapshot; retrying");
        }
        (1..=release.count).any(gives)
    });
    if is_done { Ok(()) } else { Err("no member gave a snapshot; the old archives remain".into()) }
}

/// The sync is a separate command, because the admin port and the client port can differ in TLS.
fn download_from(system: &System<'_>, host: &str, path: &str) -> Result {
    let client = || command(system, &[host.to_owned()]);
    succeed(client()?.args(["shell", "--stop-on-error", "sync", "/"]).stdout(Stdio::null()))?;

    let mut backup = client()?;
    backup.args(["backup", "--no-sync", "--url"]);
    if let Some(secret) = variable("CHART_ADMIN_TLS") {
        pod::write_key_stores()?;
        backup.arg(format!("https://{host}:8080"));
        backup.args(["--key-store", &format!("/tmp/{secret}.pem")]);
        backup.args(["--trust-store", &format!("/tls/{secret}/ca.crt")]);
    } else {
        backup.arg(format!("http://{host}:8080"));
    }

    succeed(backup.arg(path))
}
