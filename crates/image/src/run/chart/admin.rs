//! Client commands as the super user, with the ensemble's addresses and certificates.

use std::io;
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
    // An outdated DNS record can lead to a pod of another release.
    read_committed_members(&mut command_on(system, hosts.to_vec())?)?
        .filter(|members| !release.is_stranger_to(&members.lines))
        .ok_or_else(|| "the server that answered belongs to another ensemble".into())
}

/// Reads `/zookeeper/config` after a sync, with a `rookeeper` that is set up to connect. Returns
/// `None` if the server is standalone.
///
/// # Errors
/// At once if no server accepts the connection, and after the timeout if there is no quorum.
pub fn read_committed_members(rookeeper: &mut Command) -> Result<Option<Members>> {
    let data = capture(rookeeper.arg("read-members"));
    let data = at("cannot read the members", data)?;

    let lines = volume::server_lines(&data);
    let version = data.lines().find_map(|line| line.strip_prefix("version="));
    Ok(version.filter(|_| !lines.is_empty()).map(|it| Members { lines, version: it.into() }))
}

/// Returns the result of a command, which is its stdout. The error has both streams.
pub(super) fn capture(command: &mut Command) -> io::Result<String> {
    let output = command.output()?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }

    let streams = [output.stdout, output.stderr].concat();
    Err(io::Error::other(String::from_utf8_lossy(&streams).trim()))
}

pub(super) fn succeed(command: &mut Command) -> Result {
    let status = at("rookeeper", command.status())?;
    let name = command.get_args().next().unwrap_or_default().display();
    if status.success() { Ok(()) } else { Err(format!("rookeeper {name} ended with {status}")) }
}
