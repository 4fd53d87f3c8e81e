//! Finds the server on this machine, and makes a command reach it as a local operator.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};

use config::{CommandLine, ServerConfig, SystemEnv};
use ops::LocalMember;
use rookeeper_client::Server;
use tools::backup::DirectoryOptions;
use tools::{CommandError, CommandResult, eprint_line};

use crate::connection::{ConnectionOptions, TIMEOUT, jvm_variable};

// A doc comment would replace the help of the subcommands.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct MemberOption {
    /// Use the member on this machine that has this zoo.cfg. Its user and root need no credentials.
    #[arg(long, value_name = "ZOO.CFG", help_heading = "Connection")]
    pub(crate) config: Option<PathBuf>,
}

impl MemberOption {
    /// Points `connection` at the member, if one is named.
    pub(crate) async fn apply(&self, connection: &mut ConnectionOptions) -> CommandResult {
        let Some(path) = &self.config else { return Ok(()) };
        if connection.has_server_option() {
            return Err(CommandError::usage("--config and --server exclude each other"));
        }
        let line = CommandLine::read(&[], jvm_variable).map_err(CommandError::usage)?;
        let machine = SystemEnv::current().map_err(CommandError::new)?;
        let config = ServerConfig::from_file(path, &line, &machine).map_err(CommandError::usage)?;
        connection.server = client_address(&config, connection).to_string();
        attach(connection, &config.dirs.data_dir).await
    }
}

/// The client address of the server with this configuration, on its own machine.
#[must_use]
pub fn client_address(config: &ServerConfig, connection: &ConnectionOptions) -> SocketAddr {
    let (listen, has_tls) = (&config.listen, connection.settings.security.tls().is_some());
    let (ip, port) = match listen.secure {
        Some(secure) if has_tls || !listen.has_plain_port => (secure.ip, secure.port),
        _ => (listen.ip, listen.port),
    };
    let ip = ip.filter(|ip| !ip.is_unspecified()).unwrap_or(Ipv4Addr::LOCALHOST.into());
    SocketAddr::new(ip, port)
}

/// Replaces the connection's only server with the local socket of `data_dir`, if that accepts it.
async fn attach(connection: &mut ConnectionOptions, data_dir: &Path) -> CommandResult {
    let member =
        LocalMember { address: connection.servers()?.remove(0), data_dir: data_dir.to_owned() };
    let dir = data_dir.display();
    member.connect().await.map_err(|error| match error.kind() {
        ErrorKind::PermissionDenied => CommandError::new(format!("{dir}: {error}")),
        _ if !data_dir.exists() => CommandError::unavailable(format!(
            "{dir} does not exist; if dataDir is relative, go to the server's working directory"
        )),
        _ => CommandError::unavailable(format!(
            "no server accepts local operators on {dir} ({error}); it may be stopped, be Java or \
             an older release, or have rookeeper.localOperators=false"
        )),
    })?;
    connection.settings.local = Some(member);
    Ok(())
}

/// The connection to the member with this configuration: as an operator, or else to its client
/// port.
#[must_use]
pub fn connect_to_member(
    config: &ServerConfig,
    connection: &ConnectionOptions,
) -> ConnectionOptions {
    let server = client_address(config, connection).to_string();
    let mut own = ConnectionOptions { server, ..connection.clone() };
    // A Java member has no local socket, and another user may have credentials.
    let _ = crate::block_on(attach(&mut own, &config.dirs.data_dir));
    own
}

/// Returns `member`, with the chroot of `named`, if it is an operator's connection and
/// `ROOKEEPER_SERVER` lists that member. Otherwise returns `named`.
#[must_use]
pub fn prefer_member(
    named: ConnectionOptions,
    member: Option<ConnectionOptions>,
) -> ConnectionOptions {
    let member = member.filter(|_| !named.has_server_option());
    let Some((local, member)) = member.and_then(|it| Some((it.settings.local.clone()?, it))) else {
        return named;
    };
    let is_member = |it: &Server| {
        // Only an address of this machine can be bound.
        let is_here = || UdpSocket::bind((base::resolvable_host(&it.host), 0)).is_ok();
        *it == local.address
            || it.port == local.address.port && local.address.host == "127.0.0.1" && is_here()
    };
    if !named.servers().is_ok_and(|servers| servers.iter().any(is_member)) {
        eprint_line("note: ROOKEEPER_SERVER names other servers; unset it to be a local operator");
        return named;
    }
    ConnectionOptions { server: format!("{}{}", member.server, chroot(&named)), ..member }
}

fn chroot(connection: &ConnectionOptions) -> &str {
    connection.server.find('/').map_or("", |at| &connection.server[at..])
}

/// The user of the process that has the local socket of `data_dir`, and the lock on its data.
#[must_use]
pub fn server_uid(data_dir: &Path) -> Option<u32> {
    crate::block_on(async { Ok(LocalMember::find_user(data_dir).await) }).ok()?
}

/// A server of `rookeeper server` without a file, or of `rookeeper ensemble`.
pub struct DevelopmentServer {
    /// Its directories.
    pub dirs: DirectoryOptions,
    /// False if it is standalone.
    pub is_member: bool,
    /// Reaches it as an operator, with the chroot of `--server`.
    pub connection: ConnectionOptions,
}

/// Asks the servers of `--server` on this machine for their directories.
///
/// # Errors
/// Returns an error if this user is no operator of the server that answers.
pub fn find_development_server(
    connection: &ConnectionOptions,
) -> CommandResult<Option<DevelopmentServer>> {
    let is_local = |it: &Server| {
        it.host == "localhost" || it.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
    let ask = async |connection: &ConnectionOptions, server: &Server| {
        let reply = connection.inspector(TIMEOUT).send(server, b"srvrdirs").await.ok()?;
        let json = reply.lines().find_map(|line| line.strip_prefix("Directories: "))?;
        serde_json::from_str::<(PathBuf, PathBuf, u16, bool)>(json)
            .ok()
            .filter(|it| it.2 == server.port)
    };
    let chroot = chroot(connection);
    crate::block_on(async {
        for server in connection.servers()?.into_iter().filter(is_local) {
            let Some((data_dir, ..)) = ask(connection, &server).await else { continue };
            let mut connection =
                ConnectionOptions { server: format!("{server}{chroot}"), ..connection.clone() };
            if !platform::IS_WINDOWS {
                attach(&mut connection, &data_dir).await?;
            }
            // The port may be a tunnel, so only the answer on the local socket counts.
            if let Some((data_dir, data_log_dir, _, is_member)) = ask(&connection, &server).await {
                let dirs = DirectoryOptions { data_dir, data_log_dir, autocreate: false };
                return Ok(Some(DevelopmentServer { dirs, is_member, connection }));
            }
        }
        Ok(None)
    })
}
