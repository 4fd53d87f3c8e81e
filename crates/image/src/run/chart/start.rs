//! Carries out a pod's decision, writes `zoo.cfg`, and becomes the server.

use std::io::ErrorKind;
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::Duration;
use std::{fs, io, thread};

use storage::ENSEMBLE_FILE;
use tree::DigestScheme;

use super::admin::{self, succeed};
use super::beacon;
use super::pod::{self, PREPARING, at};
use super::volume::{self, CONFIG, FOUNDERS, MEMBER, NEW, RESTORED, if_exists};
use crate::Result;
use crate::founding::{Decision, Members, Release, Source, decide, lists};
use crate::run::system::System;
use crate::run::{exec, log, log_failure, variable};
use crate::zoo_cfg::ZooCfg;

/// Holds the reason of a [`Decision::Stop`] until the pod is deleted.
const STOPPED: &str = "/tmp/stopped";

const BACKOFF: Duration = Duration::from_secs(1);

pub(super) fn run(system: &System<'_>, restore_options: &[String]) -> Result<ExitCode> {
    let id = pod::server_id()?;
    at(PREPARING, fs::write(PREPARING, ""))?;
    volume::finish_founding()?;
    if let Some(path) = variable("CHART_RESTORE_PATH") {
        restore(system, id, &format!("/restore/{path}"), restore_options)?;
    }

    beacon::serve(false);
    let membership = loop {
        match select_membership(system, id)? {
            Some(membership) => break membership,
            None => thread::sleep(BACKOFF),
        }
    };

    let digest = DigestScheme::default().identity(&pod::super_user()?);
    let mut config = pod::require("CHART_CONFIG")?.replace(pod::CHART_LIMITS, pod::LIMITS);
    config.extend(volume::log_dir().map(|dir| format!("\ndataLogDir={dir}")));
    config += &format!(
        "\ndataDir={MEMBER}\nDigestAuthenticationProvider.superDigest={digest}\n{membership}"
    );

    volume::set_old_logs_aside()?;
    write_or_purge(system, &format!("{MEMBER}/myid"), &format!("{id}\n"))?;
    write_or_purge(system, CONFIG, &config)?;
    pod::write_key_stores()?;
    pod::copy_limits()?;

    at("chart.sh", system.program("chart.sh").arg("watch").spawn())?;
    at(PREPARING, fs::remove_file(PREPARING))?;
    Ok(exec(system.program("rookeeper").args(["server", CONFIG])))
}

/// Returns the membership part of `zoo.cfg`, unless the pod has to wait.
fn select_membership(system: &System<'_>, id: u8) -> Result<Option<String>> {
    let release = pod::release()?;
    let volume = volume::read()?;
    let read_members = || log_failure(admin::read_members(&release));
    let decision = match pod::read(STOPPED) {
        Ok(reason) => Decision::Hold(reason),
        Err(_) => decide(&release, id, &volume, &beacon::ask_all(&release, None), read_members),
    };

    pod::set_problem(match &decision {
        Decision::Hold(reason) | Decision::Stop(reason) => Some(reason),
        _ => None,
    })?;
    if matches!(decision, Decision::Join { sets_aside: false, .. } | Decision::AwaitMembers) {
        if_exists(FOUNDERS, fs::remove_file(FOUNDERS))?;
    }

    Ok(Some(match decision {
        Decision::Resume => match volume.source {
            Source::Dynamic(file) => format!("dynamicConfigFile={file}\n"),
            _ => volume.lines,
        },
        Decision::Found => {
            log(&format!("no pod has data; founding an ensemble of {}", release.count));
            let lines: String = (1..=release.count).map(|id| release.line(id)).collect();
            at(NEW, volume::write(&format!("{NEW}/initialize"), ""))?;
            volume::found(&lines)?;
            lines
        }
        Decision::Adopt => {
            // The logs may hold reconfigurations that name the original, so only the tree is kept.
            log("founding an ensemble with the copied tree; the copied files go to /data/stale");
            restore_to_new(system, MEMBER, &[])?;
            if_exists(NEW, fs::remove_file(format!("{NEW}/version-2/{ENSEMBLE_FILE}")))?;
            volume::found(&release.line(id))?;
            release.line(id)
        }
        Decision::Join { members, sets_aside } => join(system, &release, id, members, sets_aside)?,
        Decision::AwaitMembers => {
            log(&format!(
                "server {id} knows of no membership; waiting for the members to contact it"
            ));
            release.line(1) + &release.line(id)
        }
        Decision::Wait(reason) => {
            log(&reason);
            return Ok(None);
        }
        Decision::Hold(_) => return Ok(None),
        Decision::Stop(reason) => return at(STOPPED, fs::write(STOPPED, reason)).map(|()| None),
    }))
}

fn join(
    system: &System<'_>,
    release: &Release,
    id: u8,
    members: Members,
    sets_aside: bool,
) -> Result<String> {
    if sets_aside {
        log("moving the data of a former member to /data/stale");
        volume::set_aside()?;
    }

    if !lists(&members.lines, id) {
        log(&format!("server {id} is not a member; it follows without a vote until it is added"));
        // This spares the server a refusal at its first attempt. The watch process repeats it.
        log_failure(admin::invite(release, id));
        return Ok(members.lines + &release.line(id));
    }

    log(&format!("server {id} is a member; it votes once it has the leader's data"));
    let file = format!("{CONFIG}.dynamic.{}", members.version);
    write_or_purge(system, &file, &members.lines)?;
    Ok(format!("dynamicConfigFile={file}\n"))
}

/// On a full volume, does the server's purge ahead of it, and tries again.
fn write_or_purge(system: &System<'_>, path: &str, text: &str) -> Result {
    let result = volume::write(path, text);
    let kind = result.as_ref().err().map(io::Error::kind);
    let config = ZooCfg::parse(pod::require("CHART_CONFIG")?.as_bytes());
    let number = |key| config.get(key).and_then(|it| it.parse::<u32>().ok()).unwrap_or(0);
    if !matches!(kind, Some(ErrorKind::StorageFull | ErrorKind::QuotaExceeded))
        || number("autopurge.purgeInterval") == 0
    {
        return at(path, result);
    }

    log("the volume is full; purging old snapshots and logs");
    let count = number("autopurge.snapRetainCount").max(3).to_string();
    let logs = volume::log_dir().unwrap_or_else(|| MEMBER.into());
    succeed(system.program("rookeeper").args(["purge", &logs, MEMBER, "-n", &count]))?;
    at(path, volume::write(path, text))
}

fn restore(system: &System<'_>, id: u8, source: &str, options: &[String]) -> Result {
    let release = pod::release()?;
    if volume::read_optional(RESTORED)?.is_some_and(|it| it.trim_end_matches('\n') == source) {
        log(&format!("{source} is already restored"));
        return Ok(());
    } else if volume::read()?.has_history {
        return Err(
            "cannot restore, because the volume has data; delete it or unset restore.path".into()
        );
    } else if (id, release.count) != (1, 1) {
        return Err("a restore needs replicaCount=1".into());
    }

    log(&format!("restoring {source}"));
    restore_to_new(system, source, options)?;
    volume::found(&release.line(id))
}

/// `source` is an archive or a data directory.
fn restore_to_new(system: &System<'_>, source: &str, options: &[String]) -> Result {
    let mut restore = system.program("rookeeper");
    restore.args(["restore", "--data-dir", NEW]).args(options);

    if Path::new(source).is_dir() {
        let mut backup = system.program("rookeeper");
        backup.args(["backup", "--full-speed", "--data-dir", source, "-"]).stdout(Stdio::piped());
        if let Some(logs) = volume::log_dir().filter(|_| source == MEMBER) {
            backup.args(["--data-log-dir", &logs]);
        }

        let mut backup = at(source, backup.spawn())?;
        succeed(restore.arg("-").stdin(backup.stdout.take().ok_or("the backup has no output")?))?;
        drop(restore);
        if !at(source, backup.wait())?.success() {
            return Err(format!("cannot back up {source}"));
        }
    } else {
        succeed(restore.arg(source))?;
    }

    at(NEW, volume::write(&format!("{NEW}/restored"), &format!("{source}\n")))
}
