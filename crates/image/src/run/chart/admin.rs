//! Sessions and client commands as the super user, with the ensemble's addresses and certificates.

use std::process::Command;

use clap::Parser;
use cli::common::connection::ConnectionOptions;
use cli::common::session::with_session;
use ops::PathContext;

use super::pod::{self, at};
use super::volume;
use crate::Result;
use crate::founding::{Members, Release};
use crate::run::system::System;

const TLS_PORT: &str = "2281";

const CONFIG: &str = "/zookeeper/config";

/// Returns the options that lead to these pods, each with its variable and its value.
fn list_options(hosts: &[String]) -> Result<Vec<(&'static str, &'static str, String)>> {
    let port = pod::require("CHART_CLIENT_PORT")?;
    let servers = Vec::from_iter(hosts.iter().map(|host| format!("{host}:{port}")));
    let mut options = vec![
        ("--server", "ROOKEEPER_SERVER", servers.join(",")),
        ("--auth", "ROOKEEPER_AUTH", format!("digest:{}", pod::super_user()?)),
    ];

    if port == TLS_PORT {
        pod::write_key_stores()?;
        options.push(("--key-store", "ROOKEEPER_KEY_STORE", "/tmp/client.pem".into()));
        options.push(("--trust-store", "ROOKEEPER_TRUST_STORE", "/tls/client/ca.crt".into()));
    }
    Ok(options)
}

/// Returns `rookeeper`, set up to connect to any of these pods. It gets variables, because other
/// processes could read the password in an argument.
pub(super) fn command(system: &System<'_>, hosts: &[String]) -> Result<Command> {
    let mut command = system.program("rookeeper");
    command.envs(list_options(hosts)?.into_iter().map(|(_, variable, value)| (variable, value)));
    Ok(command)
}

/// Returns the settings of a session with any of these pods. They are loaded as a command's are,
/// because `JVMFLAGS` can name the JAAS file of a required login.
pub(super) fn connection(hosts: &[String]) -> Result<ConnectionOptions> {
    #[derive(Parser)]
    #[command(no_binary_name = true)]
    struct Options {
        #[command(flatten)]
        connection: ConnectionOptions,
    }

    let words = list_options(hosts)?.into_iter().map(|(name, _, value)| format!("{name}={value}"));
    let options = Options::try_parse_from(words).map_err(|error| error.to_string())?;
    Ok(options.connection)
}

/// Reads the committed configuration after a sync. Fails without a quorum.
pub(super) fn read_members(release: &Release) -> Result<Members> {
    read_members_from(release, &release.hosts())
}

pub(super) fn read_members_from(release: &Release, hosts: &[String]) -> Result<Members> {
    // An outdated DNS record can lead to a pod of another release.
    read_committed_members(&connection(hosts)?)?
        .filter(|members| !release.is_stranger_to(&members.lines))
        .ok_or_else(|| "the server that answered belongs to another ensemble".into())
}

/// Reads `/zookeeper/config` after a sync, since the server may lag. Returns `None` if the server
/// is standalone.
///
/// # Errors
/// At once if no server accepts the connection, and after the timeout if there is no quorum.
pub fn read_committed_members(connection: &ConnectionOptions) -> Result<Option<Members>> {
    let node = with_session(connection, async |client| {
        client.sync("/").await.for_path("/")?;
        client.config().await.for_path(CONFIG)
    });
    let node = node.map_err(|error| format!("cannot read the members: {}", error.text))?;

    let data = String::from_utf8_lossy(&node.data);
    let lines = volume::server_lines(&data);
    let version = data.lines().find_map(|line| line.strip_prefix("version="));
    Ok(version.filter(|_| !lines.is_empty()).map(|it| Members { lines, version: it.into() }))
}

/// Lets the pod's server sync before it is a member. Fails without a quorum.
pub(super) fn invite(release: &Release, id: u8) -> Result {
    let line = release.line(id);
    let invited = with_session(&connection(&release.hosts())?, async |client| {
        ops::cluster::invite(client, line.trim_end()).await.for_path(CONFIG)
    });
    invited.map_err(|error| format!("cannot invite server {id}: {}", error.text))
}

pub(super) fn succeed(command: &mut Command) -> Result {
    let status = at("rookeeper", command.status())?;
    let name = command.get_args().next().unwrap_or_default().display();
    if status.success() { Ok(()) } else { Err(format!("rookeeper {name} ended with {status}")) }
}
