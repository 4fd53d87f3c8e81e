//! Finds the server on this machine, and makes a command reach it as a local operator.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ArgMatches;
use command::{CommandError, CommandResult, eprint_line};
use config::{CommandLine, ConfigError, HostEnv, LimitsPlace, ServerConfig, SystemEnv, Unlisted};
use formats::connect_string::split_chroot;
use formats::member_report::{Directories, Question};
use ops::LocalMember;
use platform::file;
use platform::host::effective_uid;
use rookeeper_client::{Client, Server};
use storage::{DataDirectory, DirectoryOptions};

use crate::common::connection::{ConnectionOptions, TIMEOUT, jvm_variable};
use crate::common::runtime;

/// The id of the `--config` in [`ConnectionOptions`].
pub const MEMBER_ID: &str = "member_config";

/// How long the check whether a member is running may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The server that `--config` names.
#[derive(Clone, Debug)]
pub struct MemberConfig {
    /// The path of its configuration, as it was given.
    pub file: PathBuf,
    /// Its directories.
    pub dirs: DirectoryOptions,
    /// Its id and its list of members, unless it is standalone.
    pub membership: Option<(i64, String)>,
    plain_address: SocketAddr,
    tls_address: SocketAddr,
    memory_limit_bytes: Option<usize>,
}

impl MemberConfig {
    pub(crate) fn read(file: PathBuf) -> Result<MemberConfig, String> {
        let line = CommandLine::read(&[], jvm_variable).map_err(|error| error.to_string())?;
        let config = match read_member_config(&file, &line) {
            Ok(config) => config,
            Err(ConfigError::NotAMember { id, running, .. })
                if DataDirectory::is_in_use(&running.dirs) =>
            {
                return Ok(MemberConfig::of_unlisted(file, id, *running));
            }
            Err(error) => {
                let text = error.to_string();
                let is_denied = text.contains("Permission denied");
                return Err(if is_denied {
                    text + "; use the server's user or root"
                } else {
                    text
                });
            }
        };

        let ensemble = config.ensemble.as_ref();
        Ok(MemberConfig {
            file,
            dirs: config.dirs.options(),
            membership: ensemble.map(|it| (it.my_id, it.membership.committed.to_text())),
            plain_address: listen_address(&config, false),
            tls_address: listen_address(&config, true),
            memory_limit_bytes: config.memory_limit_bytes,
        })
    }

    /// A server that follows without a vote. Its address is only a name for its local socket.
    fn of_unlisted(file: PathBuf, id: i64, unlisted: Unlisted) -> MemberConfig {
        let Unlisted { dirs, members, client_port } = unlisted;
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), client_port.unwrap_or(0));
        let membership = Some((id, members));
        MemberConfig {
            file,
            dirs,
            membership,
            plain_address: address,
            tls_address: address,
            memory_limit_bytes: None,
        }
    }

    /// The value of `--config` in a client command, if it has one.
    #[must_use]
    pub fn from_matches(matches: &ArgMatches) -> Option<&MemberConfig> {
        matches.try_get_one(MEMBER_ID).ok().flatten()
    }

    pub(crate) fn local_member(&self, has_tls: bool) -> LocalMember {
        let address = if has_tls { self.tls_address } else { self.plain_address };
        let address = Server { host: address.ip().to_string(), port: address.port() };
        LocalMember { address, data_dir: self.dirs.data_dir.clone() }
    }

    /// What `du` and `find` may use of this server's machine.
    pub(crate) fn for_walks(&self) -> ops::subtree::Member {
        ops::subtree::Member::new(self.dirs.clone(), self.memory_limit_bytes)
    }

    /// Checks that the server accepts this user as its operator. A client would only keep retrying.
    ///
    /// # Errors
    /// Returns the reason if it does not.
    pub fn check_access(&self) -> CommandResult {
        runtime::block_on(check_access(&self.local_member(false)))
    }
}

/// Reads the configuration of an existing server, for a command other than `rookeeper server`.
///
/// Relative paths in it start at the server's working directory, which no file records. So this
/// takes the first place from which `dataDir` exists: the current directory, that of the file,
/// or the one above its `conf` or `config`. Otherwise it takes the current one.
///
/// # Errors
/// Returns an error if the configuration is invalid from the current directory, and leads to no
/// `dataDir` from the others.
pub fn read_member_config(file: &Path, line: &CommandLine) -> Result<ServerConfig, ConfigError> {
    let here = SystemEnv::current().map_err(|error| {
        ConfigError::Usage(format!("the working directory cannot be used: {error}"))
    })?;

    // A directory that this user may not see must not give way to that of another installation.
    let has_data_dir = |it: &ServerConfig| it.dirs.data_dir.try_exists().unwrap_or(true);
    let from_here = ServerConfig::from_file(file, line, &here);
    if from_here.as_ref().is_ok_and(has_data_dir) {
        return from_here;
    }

    let file = here.working_dir().join(file);
    let read_from = |dir: &Path| {
        ServerConfig::from_file(&file, line, &SystemEnv::in_directory(dir.to_owned())).ok()
    };
    let beside = file.parent();
    let above = beside.filter(|it| it.ends_with("conf") || it.ends_with("config"));
    let places = beside.into_iter().chain(above.and_then(Path::parent));
    places.filter_map(read_from).find(has_data_dir).map_or(from_here, Ok)
}

/// The client address of the server with this configuration, on its own machine.
#[must_use]
pub fn client_address(config: &ServerConfig, connection: &ConnectionOptions) -> SocketAddr {
    listen_address(config, connection.settings.security.tls().is_some())
}

/// False if the server refuses connections, and so is stopped.
pub(crate) fn is_listening(address: SocketAddr) -> bool {
    !TcpStream::connect_timeout(&address, PROBE_TIMEOUT)
        .is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
}

/// The address on this machine of the server's secure port, or else of its plain one if it has
/// that.
#[must_use]
pub fn listen_address(config: &ServerConfig, has_tls: bool) -> SocketAddr {
    let listen = &config.listen;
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
    check_access(&member).await?;

    connection.settings.local = Some(member);
    Ok(())
}

async fn check_access(member: &LocalMember) -> CommandResult {
    let data_dir = &member.data_dir;
    let dir = data_dir.display();
    member.connect().await.map(drop).map_err(|error| match error.kind() {
        ErrorKind::PermissionDenied => CommandError::new(format!("{dir}: {error}")),
        _ if !data_dir.exists() => CommandError::unavailable(format!(
            "{dir} does not exist; if dataDir is relative, go to the server's working directory"
        )),
        _ => CommandError::unavailable(format!(
            "no server accepts local operators on {dir} ({error}); it may be stopped, be Java, \
             or have rookeeper.localOperators=false; --server reaches any server"
        )),
    })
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
    let _ = runtime::block_on(attach(&mut own, &config.dirs.data_dir));
    own
}

/// Returns `member`, with the chroot of `named`, if it is an operator's connection and
/// `ROOKEEPER_SERVER` lists that member. Otherwise returns `named`.
#[must_use]
pub fn prefer_member(
    named: ConnectionOptions,
    member: Option<ConnectionOptions>,
) -> ConnectionOptions {
    let member = member.filter(|_| equals_variable(&named.server) || !named.is_server_named());
    let Some((local, member)) = member.and_then(|it| Some((it.settings.local.clone()?, it))) else {
        return named;
    };

    if !lists_member(&named.server, &local) {
        eprint_line("note: ROOKEEPER_SERVER names other servers; unset it to be a local operator");
        return named;
    }

    ConnectionOptions { server: format!("{}{}", member.server, chroot(&named)), ..member }
}

/// True if `ROOKEEPER_SERVER` has this connect string.
fn equals_variable(servers: &str) -> bool {
    std::env::var("ROOKEEPER_SERVER").is_ok_and(|it| it == servers)
}

/// True if the connect string has an address of the member.
fn lists_member(servers: &str, local: &LocalMember) -> bool {
    let is_member = |it: &Server| {
        // Only an address of this machine can be bound.
        let is_here = || UdpSocket::bind((base::resolvable_host(&it.host), 0)).is_ok();
        *it == local.address
            || it.port == local.address.port && local.address.host == "127.0.0.1" && is_here()
    };
    Client::connect(servers).find_servers().is_ok_and(|servers| servers.iter().any(is_member))
}

fn chroot(connection: &ConnectionOptions) -> &str {
    split_chroot(&connection.server).1
}

/// The place of the limits, as the server judges it. A stopped server's user is assumed to own its
/// data files.
#[must_use]
pub fn limits_place(config: &ServerConfig) -> LimitsPlace {
    let data_dir = &config.dirs.data_dir;
    let owner = || data_dir.join("version-2").metadata().ok().map(|it| file::owner(&it));
    LimitsPlace::new(config, server_uid(data_dir).or_else(owner).unwrap_or_else(effective_uid))
}

/// The user of the process that has the local socket of `data_dir`, and the lock on its data.
fn server_uid(data_dir: &Path) -> Option<u32> {
    runtime::block_on(async { Ok(LocalMember::find_user(data_dir).await) }).ok()?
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

/// Given the `dataDir` of a member of `rookeeper ensemble`, returns those of the other members, also
/// of the stopped ones.
pub(crate) fn find_other_members(data_dir: &Path) -> Vec<PathBuf> {
    let is_member_folder = |folder: &Path| {
        let name = folder.file_name().and_then(|name| name.to_str());
        name.and_then(|name| name.strip_prefix("server-")?.parse::<u16>().ok()).is_some()
    };

    // Each member has `server-ID/data`.
    let own = data_dir.parent().filter(|it| is_member_folder(it));
    let siblings = own.and_then(|own| own.parent()?.read_dir().ok()).into_iter().flatten();
    let folders = siblings.flatten().map(|entry| entry.path());
    let others = folders.filter(|it| is_member_folder(it) && Some(it.as_path()) != own);
    others.map(|it| it.join("data")).filter(|it| it.join("version-2").is_dir()).collect()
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
        let report =
            connection.inspector(TIMEOUT).find_report(server, Question::Directories).await?;
        report.directories.filter(|it| it.port == i32::from(server.port))
    };

    let chroot = chroot(connection);
    runtime::block_on(async {
        for server in connection.servers()?.into_iter().filter(is_local) {
            let Some(Directories { data_dir, .. }) = ask(connection, &server).await else {
                continue;
            };
            let mut connection =
                ConnectionOptions { server: format!("{server}{chroot}"), ..connection.clone() };
            if !platform::IS_WINDOWS {
                attach(&mut connection, data_dir.as_ref()).await?;
            }

            // The port may be a tunnel, so only the answer on the local socket counts.
            if let Some(Directories { data_dir, data_log_dir, is_member, .. }) =
                ask(&connection, &server).await
            {
                let dirs = DirectoryOptions {
                    data_dir: data_dir.into(),
                    data_log_dir: data_log_dir.into(),
                    autocreate: false,
                };
                return Ok(Some(DevelopmentServer { dirs, is_member, connection }));
            }
        }
        Ok(None)
    })
}

/// The options with which `undo` finds the history, and is a local operator. This blocks.
pub(crate) fn undo_options(connection: &ConnectionOptions) -> [String; 2] {
    if connection.member.is_some() {
        return connection.to_words();
    }

    match find_development_server(connection) {
        Ok(None) => ["--config", "zoo.cfg"].map(str::to_owned),
        _ => ["--server", split_chroot(&connection.server).0].map(str::to_owned),
    }
}
