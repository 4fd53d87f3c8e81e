//! The probes of a server's pod.

use std::fs;
use std::process::{Command, ExitCode};

use jiff::Timestamp;

use super::pod::{self, at};
use super::{beacon, volume};
use crate::Result;
use crate::host::Host;
use crate::run::exec;
use crate::run::health::output_of;
use crate::run::system::System;
use crate::tasks::readiness::{find_delay, is_reached_by_all};

/// Passes without a quorum, and while the pod waits for others: a restart helps in neither case.
pub(super) fn live(system: &System<'_>) -> ExitCode {
    if system.exists(pod::PREPARING) { ExitCode::SUCCESS } else { ask_server(system, "ruok") }
}

pub(super) fn ready(system: &System<'_>, cache_seconds: u32) -> Result<ExitCode> {
    if let Ok(problem) = pod::read(pod::PROBLEM) {
        return Err(problem);
    }
    let now_us = Timestamp::now().as_microsecond();
    if now_us < find_dns_expiry_us(now_us, cache_seconds)? {
        return Err(format!("waiting {cache_seconds} s for DNS caches to expire"));
    }
    Ok(ask_server(system, "srvr"))
}

/// Returns the time from which no cache has an older address. Its file outlasts the container.
fn find_dns_expiry_us(now_us: i64, cache_seconds: u32) -> Result<i64> {
    let addresses = pod::require("POD_IPS")?;
    let path = format!("/tmp/dns-expiry-{addresses}");
    let id = pod::server_id()?;

    let stored = pod::read(&path).ok();
    let stored = stored.and_then(|it| it.trim().parse::<i64>().ok());
    let has_reached = |other| beacon::last_reached_by(other).is_some();
    if stored.is_none_or(|it| now_us < it)
        && is_reached_by_all(id, &volume::read()?.lines, has_reached)
    {
        return at(&path, fs::write(&path, "0\n")).map(|()| 0);
    } else if let Some(stored) = stored {
        return Ok(stored);
    }

    let release = pod::release()?;
    let host = release.host(id);
    // The final dot bypasses the line that the kubelet writes to /etc/hosts.
    let words = ["3", "getent", "ahosts", &format!("{host}.")];
    let look_up = || output_of(Command::new("timeout").args(words));
    let expiry_us = match find_delay(release.count, cache_seconds, &addresses, look_up) {
        Some(0) => 0,
        Some(seconds) => now_us + i64::from(seconds) * 1_000_000,
        None => return Err(format!("DNS does not show the address {addresses} for {host}")),
    };

    at(&path, fs::write(&path, format!("{expiry_us}\n")))?;
    Ok(expiry_us)
}

fn ask_server(system: &System<'_>, word: &str) -> ExitCode {
    exec(system.program("rookeeper").args(["4lw", "--server", "127.0.0.1:2181", word]))
}
