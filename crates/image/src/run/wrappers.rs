//! ZooKeeper's scripts with this container's configuration, and Confluent's two client programs.

use std::ffi::OsString;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use super::health::{Level, judge, request};
use super::server::{Server, add_login};
use super::system::System;
use super::{exec, initial_acls, log, lossy, variable};
use crate::host::Host;
use crate::zoo_cfg::ZooCfg;
use crate::{ACLS_PENDING, Result};

/// How long `cub` waits for one server, and between rounds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF: Duration = Duration::from_millis(200);

/// The first word is the name under which the script was called.
pub(super) fn run(system: &System<'_>, words: &[OsString]) -> Result<ExitCode> {
    let (name, arguments) = words.split_first().ok_or("the name of a script is missing")?;
    match name.to_string_lossy().as_ref() {
        "cub" => run_cub(&lossy(arguments)),
        "zookeeper-shell" => run_kafka_shell(system, arguments),
        name => run_script(system, name, arguments),
    }
}

fn run_script(system: &System<'_>, name: &str, arguments: &[OsString]) -> Result<ExitCode> {
    let (root, server) = (system.root, Server::find(system));
    if let Some(mut again) = server.as_ref().and_then(|it| it.restart_as_owner(system)) {
        return Ok(exec(&mut again));
    }
    let mut command = Command::new("env");
    command.env("ZOO_LOG_DIR", variable("ZOO_LOG_DIR").unwrap_or_else(|| format!("{root}/logs")));
    let mut dir = variable("ZOOCFGDIR").unwrap_or_default();
    let is_chosen = dir != format!("{root}/conf") && system.exists(&format!("{dir}/zoo.cfg"));
    let running = server.as_ref().and_then(|it| it.operand()?.strip_suffix("/zoo.cfg"));
    if let Some(running) = running.filter(|_| !is_chosen) {
        command.env("ZOOCFGDIR", running);
        dir = running.into();
    }
    let path = format!("{dir}/zoo.cfg");
    if let Some(config) = ZooCfg::read(system, &path) {
        add_login(system, &mut command, &dir, &config);
        let starts = arguments.first().is_some_and(|it| it == "start" || it == "start-foreground");
        if name == "zkServer.sh" && starts {
            if system.exists(&config.in_data_dir(ACLS_PENDING)) {
                initial_acls::spawn(system, &path)?;
            }
            // As PID 1 the server adopts orphans. With SIGCHLD ignored, the kernel reaps them.
            command.arg("--ignore-signal=CHLD");
        }
    }
    Ok(exec(command.arg(format!("{root}/opt/rookeeper/libexec/{name}")).args(arguments)))
}

fn run_kafka_shell(system: &System<'_>, arguments: &[OsString]) -> Result<ExitCode> {
    if arguments.is_empty() {
        return Err("usage: zookeeper-shell HOST:PORT[/PATH] [COMMAND]".into());
    } else if arguments.iter().take(2).any(|word| word == "-zk-tls-config-file") {
        return Err(
            "-zk-tls-config-file is not supported; use --trust-store and --key-store".into()
        );
    }
    let flags = ["KAFKA_OPTS", "CLIENT_JVMFLAGS"].map(|it| variable(it).unwrap_or_default());
    let mut shell = system.program("rookeeper");
    Ok(exec(
        shell.env("CLIENT_JVMFLAGS", flags.join(" ")).args(["shell", "-server"]).args(arguments),
    ))
}

/// Waits until a server of a connect string serves clients.
fn run_cub(arguments: &[String]) -> Result<ExitCode> {
    let usage = "usage: cub zk-ready HOST:PORT[,HOST:PORT]... SECONDS";
    let [command, servers, seconds] = arguments else { return Err(usage.into()) };
    let seconds: u32 = seconds.parse().ok().filter(|_| command == "zk-ready").ok_or(usage)?;
    let deadline = Instant::now() + Duration::from_secs(seconds.into());
    let servers = servers.split_once('/').map_or(servers.as_str(), |(servers, _chroot)| servers);
    let is_serving = |server: &str| {
        let port = if server.contains(':') && !server.ends_with(']') { "" } else { ":2181" };
        let reply =
            request("srvr", &format!("{server}{port}"), REQUEST_TIMEOUT).unwrap_or_default();
        matches!(judge(&reply, Level::Serving, false), Some(Ok(_)))
    };
    while !servers.split(',').map(str::trim).any(is_serving) {
        if Instant::now() >= deadline {
            log(&format!("error: no server of {servers} serves clients after {seconds} seconds"));
            return Ok(ExitCode::FAILURE);
        }
        std::thread::sleep(BACKOFF);
    }
    Ok(ExitCode::SUCCESS)
}
