//! The programs of Confluent's image that commands and health checks use.

use std::ffi::OsString;
use std::net::{TcpStream, ToSocketAddrs};
use std::process::{Command, ExitCode};
use std::time::Duration;

use formats::connect_string::{SRV_PREFIX, split_chroot};
use platform::dns;
use rustix::fs::{Access, access};

use super::health::{Level, judge, request};
use super::system::System;
use super::{entrypoint, environment, exec, log, parse_number, poll, variable};
use crate::Result;
use crate::host::Host;
use crate::kafka_tls::{Setting, translate};
use crate::plan::{Action, plan_kafka_start};

/// How long `cub` and `dub` wait for one server, and between rounds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF: Duration = Duration::from_millis(200);

const DUB_USAGE: &str = "this image has only these commands of dub: wait HOST PORT SECONDS, \
    ensure NAME, ensure-atleast-one NAME..., and path PATH exists|readable|writable|executable";

pub(super) fn start_server(system: &System<'_>, arguments: &[String]) -> Result<ExitCode> {
    let [path] = arguments else {
        return Err("usage: zookeeper-server-start FILE; in place of -daemon, append &".into());
    };

    let plan = plan_kafka_start(system, system.root, &environment(), path);
    for message in &plan.messages {
        log(message);
    }

    let actions = plan.actions?;
    let mut command = match actions.last() {
        Some(&Action::Restart(user, switch)) => system.as_user(user, switch),
        _ => Command::new("env"),
    };
    for action in &actions {
        entrypoint::apply(system, action, &mut command)?;
    }

    command.arg("env").arg(system.program("rookeeper").get_program());
    // The health check reads the file from another working directory.
    let path = std::path::absolute(path).map_err(|error| format!("{path}: {error}"))?;
    Ok(exec(command.arg("server").arg(path)))
}

pub(super) fn run_shell(system: &System<'_>, arguments: &[OsString]) -> Result<ExitCode> {
    let usage = "usage: zookeeper-shell HOST:PORT[/PATH] [-zk-tls-config-file FILE] [COMMAND]";
    let flags = ["KAFKA_OPTS", "CLIENT_JVMFLAGS"].map(|it| variable(it).unwrap_or_default());
    let mut shell = system.program("rookeeper");
    let mut arguments = arguments.to_vec();
    shell.env("CLIENT_JVMFLAGS", flags.join(" ")).arg("shell");

    let is_option = |it: &OsString| it == "-zk-tls-config-file" || it == "--zk-tls-config-file";
    if let Some(index) = arguments.iter().position(is_option) {
        add_tls(system, &mut shell, &arguments.get(index + 1).ok_or(usage)?.to_string_lossy())?;
        arguments.drain(index..index + 2);
    }

    if arguments.is_empty() {
        return Err(usage.into());
    }
    Ok(exec(shell.arg("-server").args(arguments)))
}

fn add_tls(system: &System<'_>, shell: &mut Command, path: &str) -> Result {
    let bytes = system.read(path).ok_or_else(|| format!("cannot read {path}"))?;
    let settings = translate(&bytes).map_err(|error| format!("{path}: {error}"))?;
    if settings.is_empty() {
        log(&format!("warning: {path} has no effect: it has no key zookeeper.ssl.*"));
    }

    for setting in settings {
        match setting {
            Setting::Argument(word) => _ = shell.arg(word),
            Setting::Variable(name, value) => _ = shell.env(name, value),
            Setting::Unknown(key) => log(&format!("warning: {path}: {key:?} has no effect")),
        }
    }
    Ok(())
}

/// Waits until a server of a connect string serves clients.
pub(super) fn run_cub(arguments: &[String]) -> Result<ExitCode> {
    let usage = "usage: cub zk-ready HOST:PORT[,HOST:PORT]... SECONDS";
    let [command, servers, seconds] = arguments else { return Err(usage.into()) };
    let seconds: u32 = seconds.parse().ok().filter(|_| command == "zk-ready").ok_or(usage)?;
    let (servers, _chroot) = split_chroot(servers);

    let is_serving = |server: &String| {
        let port = if server.contains(':') && !server.ends_with(']') { "" } else { ":2181" };
        let reply =
            request("srvr", &format!("{server}{port}"), REQUEST_TIMEOUT).unwrap_or_default();
        matches!(judge(&reply, Level::Ready), Some(Ok(_)))
    };
    let is_ready = poll(seconds, BACKOFF, || list_servers(servers).iter().any(is_serving));
    Ok(report(is_ready, &format!("no server of {servers} serves clients after {seconds} seconds")))
}

/// The servers of a connect string. A name with `dns-srv://` has none until its records appear.
fn list_servers(servers: &str) -> Vec<String> {
    let Some(name) = servers.trim().strip_prefix(SRV_PREFIX) else {
        return servers.split(',').map(|server| server.trim().to_owned()).collect();
    };
    let targets = dns::services(name, dns::Scope::SearchDomains).unwrap_or_default();
    targets.iter().map(|(host, port)| format!("{host}:{port}")).collect()
}

pub(super) fn run_dub(arguments: &[String]) -> Result<ExitCode> {
    let (command, operands) = arguments.split_first().ok_or(DUB_USAGE)?;
    Ok(match (command.as_str(), operands) {
        ("ensure", [_]) | ("ensure-atleast-one", [_, ..]) => {
            let is_set = operands.iter().any(|name| variable(name).is_some());
            report(is_set, &format!("{} is required", operands.join(" or ")))
        }
        ("wait", [host, port, seconds]) => {
            let address = (host.as_str(), parse_number::<u16>(port)?);
            let accepts = |it| TcpStream::connect_timeout(&it, REQUEST_TIMEOUT).is_ok();
            let is_open = || address.to_socket_addrs().is_ok_and(|mut all| all.any(accepts));
            let failure = format!("{host}:{port} accepts no connection after {seconds} seconds");
            report(poll(parse_number(seconds)?, BACKOFF, is_open), &failure)
        }
        ("path", [path, test]) => {
            let mode = match test.as_str() {
                "exists" => Access::EXISTS,
                "readable" => Access::READ_OK,
                "writable" => Access::WRITE_OK,
                "executable" => Access::EXEC_OK,
                _ => return Err(DUB_USAGE.into()),
            };
            report(access(path, mode).is_ok(), &format!("{path} fails the test `{test}`"))
        }
        _ => return Err(DUB_USAGE.into()),
    })
}

fn report(has_passed: bool, failure: &str) -> ExitCode {
    if has_passed {
        return ExitCode::SUCCESS;
    }
    log(&format!("error: {failure}"));
    ExitCode::FAILURE
}
