//! ZooKeeper's scripts with this container's configuration.

use std::ffi::OsString;
use std::process::{Command, ExitCode};

use super::server::{Server, add_login};
use super::system::System;
use super::{confluent, exec, lossy, variable};
use crate::Result;
use crate::host::Host;
use crate::zoo_cfg::ZooCfg;

/// The first word is the name under which the script was called.
pub(super) fn run(system: &System<'_>, words: &[OsString]) -> Result<ExitCode> {
    let (name, arguments) = words.split_first().ok_or("the name of a script is missing")?;
    match name.to_string_lossy().as_ref() {
        "cub" => confluent::run_cub(&lossy(arguments)),
        "dub" => confluent::run_dub(&lossy(arguments)),
        "zookeeper-server-start" => confluent::start_server(system, &lossy(arguments)),
        "zookeeper-shell" => confluent::run_shell(system, arguments),
        name => run_script(system, name, arguments),
    }
}

fn run_script(system: &System<'_>, name: &str, arguments: &[OsString]) -> Result<ExitCode> {
    let root = system.root;
    let server = Server::find(system);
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
    }

    Ok(exec(command.arg(format!("{root}/opt/rookeeper/libexec/{name}")).args(arguments)))
}
