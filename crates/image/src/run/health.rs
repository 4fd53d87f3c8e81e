//! The health check. It sends `srvr`, which no whitelist disables.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use formats::srvr::Mode;
use formats::text::decode_lossy;

use super::server::Server;
use super::system::System;
use super::{exec, variable};
use crate::Result;
use crate::host::Host;
use crate::zoo_cfg::ZooCfg;

const DEFAULT_TIMEOUT_SECONDS: u32 = 5;
const REPLY_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd)]
pub(super) enum Level {
    /// The server responds, even without a quorum.
    Alive,
    /// It has also loaded its data, as Java has when it answers the `ruok` of Bitnami's check.
    Loaded,
    /// It serves clients.
    Ready,
}

pub(super) fn run(system: &System<'_>, words: &[String]) -> ExitCode {
    if let Some(mut again) = Server::find(system).and_then(|it| it.restart_as_owner(system)) {
        return exec(&mut again);
    }

    let result = match words.join(" ").as_str() {
        "" => check(system, Level::Alive),
        "--loaded" => check(system, Level::Loaded),
        "--ready" => check(system, Level::Ready),
        _ => Err("usage: healthcheck.sh [--loaded | --ready]".into()),
    };

    let code = if result.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    // The exit code is the result, also if the output is closed.
    let _ = writeln!(io::stdout(), "{}", result.unwrap_or_else(|it| format!("unhealthy: {it}")));
    code
}

fn check(system: &System<'_>, level: Level) -> Result<String> {
    let file = variable("ZOO_HC_TIMEOUT_FILE").and_then(|path| system.read(&path));
    let limit = file.map(|bytes| decode_lossy(&bytes)).or(variable("ZOO_HC_TIMEOUT"));
    let seconds = match limit.and_then(|it| it.trim().parse().ok()) {
        // As for `timeout`, which Bitnami's check uses, 0 leaves the limit to the engine.
        Some(0) => 24 * 3600,
        seconds => seconds.unwrap_or(DEFAULT_TIMEOUT_SECONDS),
    };

    let server = Server::find(system).ok_or("no server is running")?;
    let config = match server.operand().unwrap_or("2181") {
        port if port.parse::<u16>().is_ok() => {
            ZooCfg::parse(format!("clientPort={port}").as_bytes())
        }
        path => ZooCfg::read(system, path).ok_or_else(|| format!("cannot read {path}"))?,
    };

    let (reply, address) = if let Some(address) = config.client_address(system) {
        let ask =
            |word| request(word, &address, Duration::from_secs(seconds.into())).unwrap_or_default();
        if level == Level::Loaded {
            judge_ruok(&ask("ruok"), &address)?;
        }
        (ask("srvr"), address)
    } else {
        let address = config.secure_address(system).ok_or("no client port is configured")?;
        if level <= Level::Loaded {
            return check_handshake(&address, seconds);
        }
        let words =
            ["4lw", "srvr", "--tls", "--server", &address, "--timeout", &seconds.to_string()];
        (output_of(system.program("rookeeper").args(words).stderr(io::stderr())), address)
    };

    let verdict = judge(&reply, level);
    verdict.unwrap_or_else(|| Err(format!("no reply from {address} within {seconds} seconds")))
}

/// Any other reply will do, also that the word is not in the whitelist.
fn judge_ruok(reply: &str, address: &str) -> Result<()> {
    if reply.is_empty() {
        Err(format!("no reply from {address}; the server may be loading its data"))
    } else if reply.contains("not currently serving") {
        Err("the server is empty, and waits for its leader to admit it".into())
    } else {
        Ok(())
    }
}

/// The server sends its certificate before it asks for one, so this needs no identity.
fn check_handshake(address: &str, seconds: u32) -> Result<String> {
    let words = [&seconds.to_string(), "openssl", "s_client", "-connect", address];
    match output_of(Command::new("timeout").args(words)).contains("BEGIN CERTIFICATE") {
        true => Ok("running".into()),
        false => Err(format!("no TLS handshake with {address}")),
    }
}

pub(super) fn output_of(command: &mut Command) -> String {
    command.output().map(|it| decode_lossy(&it.stdout)).unwrap_or_default()
}

/// Returns `None` if the text is not a server's reply.
pub(super) fn judge(reply: &str, level: Level) -> Option<Result<String>> {
    Some(match Mode::of_reply(reply) {
        Some(mode) => Ok(format!("Mode: {}", mode.name())),
        None if !reply.contains("not currently serving") => return None,
        None if level <= Level::Loaded => Ok("running, but not serving".into()),
        None => Err("the server has no quorum, or is loading or syncing".into()),
    })
}

/// Sends a word in plaintext. `rookeeper 4lw` would take TLS settings from the server's variables.
pub(super) fn request(word: &str, address: &str, timeout: Duration) -> Option<String> {
    let deadline = Instant::now() + timeout;
    let left = || deadline.saturating_duration_since(Instant::now());
    let mut addresses = address.to_socket_addrs().ok()?;
    let mut stream = addresses.find_map(|it| TcpStream::connect_timeout(&it, left()).ok())?;
    stream.write_all(word.as_bytes()).ok()?;

    let mut reply = Vec::new();
    let mut buffer = [0; 4096];
    while reply.len() < REPLY_BYTES_MAX
        && stream.set_read_timeout(Some(left())).is_ok()
        && let Ok(count @ 1..) = stream.read(&mut buffer)
    {
        reply.extend(&buffer[..count]);
    }
    Some(decode_lossy(&reply))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_level_accepts_its_states() {
        let serving = "Zxid: 0x1\nMode: leader\n";
        let looking = "This ZooKeeper instance is not currently serving requests\n";
        for (reply, expected) in
            [(serving, [true, true, true]), (looking, [true, true, false]), ("", [false; 3])]
        {
            let passes = |level| matches!(judge(reply, level), Some(Ok(_)));
            assert_eq!(
                [Level::Alive, Level::Loaded, Level::Ready].map(passes),
                expected,
                "{reply}"
            );
        }
    }
}
