//! Client commands as the super user, with the ensemble's addresses and certificates.

use std::io::{self, Write};
use std::process::Command;

use super::pod::{self, at};
use super::volume;
use crate::Result;
use crate::founding::{Members, Release};
use crate::run::system::System;

const TLS_PORT: &str = "2281";

/// Returns `rookeeper`, set up to connect to any pod of the release.
pub(super) fn command(system: &System<'_>, release: &Release) -> Result<Command> {
    command_on(system, release.hosts())
}

pub(super) fn command_on(
    system: &System<'_>,
    hosts: impl IntoIterator<Item = String>,
) -> Result<Command> {
    let port = pod::require("CHART_CLIENT_PORT")?;
    let servers = Vec::from_iter(hosts.into_iter().map(|host| format!("{host}:{port}")));
    let mut command = system.program("rookeeper");
    command.env("ROOKEEPER_SERVER", servers.join(","));
    command.env("ROOKEEPER_AUTH", format!("digest:{}", pod::super_user()?));
    if port == TLS_PORT {
        pod::write_key_stores()?;
        command.env("ROOKEEPER_KEY_STORE", "/tmp/client.pem");
        command.env("ROOKEEPER_TRUST_STORE", "/tls/client/ca.crt");
    }
    Ok(command)
}

/// Reads the committed configuration after a sync. Fails without a quorum.
pub(super) fn read_members(system: &System<'_>, release: &Release) -> Result<Members> {
    read_members_from(system, release, &release.hosts())
}

pub(super) fn read_members_from(
    system: &System<'_>,
    release: &Release,
    hosts: &[String],
) -> Result<Members> {
    let ask = |arguments: [&str; 2], input| {
        at(
            "cannot read the members",
            capture(command_on(system, hosts.to_vec())?.args(arguments), input),
        )
    };

    // Unlike the shell, `stat` fails at once if no server accepts it.
    ask(["stat", "/zookeeper/config"], "")?;
    let reply = ask(["shell", "--stop-on-error"], "sync /\nconfig\n")?;

    let lines = volume::server_lines(&reply);
    match reply.lines().find_map(|line| line.strip_prefix("version=")) {
        // An outdated DNS record can lead to a pod of another release.
        Some(version) if !lines.is_empty() && !release.is_stranger_to(&lines) => {
            Ok(Members { lines, version: version.into() })
        }
        _ => Err("the server that answered belongs to another ensemble".into()),
    }
}

pub(super) fn capture(command: &mut Command, input: &str) -> io::Result<String> {
    let (reader, mut writer) = io::pipe()?;
    writer.write_all(input.as_bytes())?;
    drop(writer);
    let output = command.stdin(reader).output()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(io::Error::other(text.trim())) }
}

pub(super) fn succeed(command: &mut Command) -> Result {
    let status = at("rookeeper", command.status())?;
    let name = command.get_args().next().unwrap_or_default().display();
    if status.success() { Ok(()) } else { Err(format!("rookeeper {name} ended with {status}")) }
}
