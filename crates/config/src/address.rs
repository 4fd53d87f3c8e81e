//! Determines the client address, from the keys of `zoo.cfg` or from this server's `server.N` line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

use node::zab::{ClientAddress, Membership};

use super::dynamic::{ConfigFiles, read_committed, read_pending};
use super::ensemble::Ensemble;
use super::error::ConfigError;
use super::host_env::HostEnv;
use super::members::{Member, Mode, members, mode, multi_address, quorum_config};
use super::myid::read_myid;
use super::notice::Notice;
use super::quorum_sasl::QuorumSasl;
use super::server_config::{Dirs, Listen, SecureAddress};
use super::settings::{Setting, Settings};

const PORT: &str = "write a port from 1 to 65535";
const MYID: &str =
    "write N, the number of this server's line server.N, into the file myid in dataDir";
const WILDCARD: &str = "with reconfigEnabled, one server's lines become those of all, and the \
    others cannot connect to this address; write this server's name, and set \
    quorumListenOnAllIPs=true";

/// Returns the client address, and the ensemble if the server lines describe one.
///
/// # Errors
/// Returns an error if an address, a server line or `myid` is invalid.
pub fn listen(
    settings: &Settings,
    dirs: &Dirs,
    env: &impl HostEnv,
    notices: &mut Vec<Notice>,
) -> Result<(Listen, Option<Ensemble>), ConfigError> {
    let by_keys = address_by_keys(settings, "clientPort", "clientPortAddress", env)?;
    let secure = address_by_keys(settings, "secureClientPort", "secureClientPortAddress", env)?;
    let secure = secure.map(|(ip, port)| {
        let (ip, scope_id) = ip.unzip();
        SecureAddress { ip, scope_id: scope_id.unwrap_or(0), port }
    });
    let ServerLines { address: by_line, ensemble } =
        read_server_lines(settings, dirs, env, notices)?;
    let has_plain_port = by_keys.is_some() || by_line.is_some();
    let (ip, port) = match (by_keys, by_line) {
        (Some(keys), Some((line, setting))) if !addresses_match(keys, line) => {
            return Err(
                setting.invalid("the client address differs from clientPort and clientPortAddress")
            );
        }
        (Some(keys), None) => keys,
        (_, Some((line, _))) => line,
        (None, None) if secure.is_some() => (None, 0),
        (None, None) => return Err(missing_port_error(settings)),
    };
    let backlog = settings.number_in_file("clientPortListenBacklog");
    let backlog = backlog.and_then(|(backlog, _)| u32::try_from(backlog).ok());
    let (ip, scope_id) = ip.map_or((None, 0), |(ip, scope_id)| (Some(ip), scope_id));
    Ok((
        Listen { ip, scope_id, port, has_plain_port, secure, backlog, ..Listen::default() },
        ensemble,
    ))
}

/// An IP address and, for a link-local one, the index of its interface.
type ScopedIp = (IpAddr, u32);

type Address = (Option<ScopedIp>, u16);

/// A wildcard address in the keys matches any host in the server line.
fn addresses_match(keys: Address, line: Address) -> bool {
    keys.1 == line.1 && (keys.0.is_none() || keys.0 == line.0)
}

fn missing_port_error(settings: &Settings) -> ConfigError {
    let remedy = match settings.file_entries().any(|setting| setting.value.contains(';')) {
        true => {
            "write clientPort=2181, or put the number of a server line with a client part into myid"
        }
        false => "write clientPort=2181",
    };
    settings.missing("clientPort", remedy)
}

/// Port 0 means not set, as in ZooKeeper.
fn address_by_keys(
    settings: &Settings,
    port_key: &str,
    host_key: &str,
    env: &impl HostEnv,
) -> Result<Option<Address>, ConfigError> {
    let host = settings.in_file(host_key);
    let port = settings.number_in_file(port_key).filter(|(port, _)| *port != 0);
    let Some((port, setting)) = port else {
        return host.map_or(Ok(None), |host| {
            Err(host.invalid(format!("it needs {port_key}, too; {PORT}")))
        });
    };
    let port = u16::try_from(port).map_err(|_| setting.invalid(PORT))?;
    let ip = host.map(|host| resolve(&host, &host.value, env)).transpose()?;
    // As in Java, 0.0.0.0 means all addresses, including IPv6.
    Ok(Some((ip.filter(|(ip, _)| !ip.is_unspecified()), port)))
}

/// An empty host means loopback, as in Java.
fn resolve(setting: &Setting, host: &str, env: &impl HostEnv) -> Result<ScopedIp, ConfigError> {
    let host = base::resolvable_host(host);
    if host.is_empty() {
        return Ok((Ipv4Addr::LOCALHOST.into(), 0));
    }
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok((ip.to_canonical(), 0));
    }
    if host.contains('%') {
        // Not a DNS query: the C library only converts the interface name to its index.
        return match (host, 0).to_socket_addrs().ok().and_then(|mut found| found.next()) {
            Some(SocketAddr::V6(address)) => Ok(((*address.ip()).into(), address.scope_id())),
            _ => {
                Err(setting
                    .invalid("write an IPv6 address, and after % an interface of this machine"))
            }
        };
    }
    env.resolve(host).map(|ip| (ip, 0)).map_err(|error| {
        setting.invalid(format!(
            "cannot resolve this host ({error}); write an address of this machine"
        ))
    })
}

/// The configuration derived from the `server.N` lines.
struct ServerLines {
    /// The client address in this server's line, which `myid` selects.
    address: Option<(Address, Setting)>,
    ensemble: Option<Ensemble>,
}

fn read_server_lines(
    settings: &Settings,
    dirs: &Dirs,
    env: &impl HostEnv,
    notices: &mut Vec<Notice>,
) -> Result<ServerLines, ConfigError> {
    QuorumSasl::check_switches(settings)?;
    let lines = read_committed(settings, env)?;
    let listed = members(&lines.entries, multi_address(settings))?;
    let my_id = read_myid(&dirs.data_dir, env, notices)?;
    let find_mine = |all: &[Member]| all.iter().find(|it| Some(it.id) == my_id).cloned();
    let (mut mine, mut ensemble) = (find_mine(&listed), None);
    if mode(&listed, settings)? == Mode::Ensemble {
        let my_id = my_id.ok_or_else(|| settings.missing("myid", MYID))?;
        let files = ConfigFiles::locate(settings, env);
        let next = files.as_ref().map(|files| read_pending(files, lines.version, env));
        let mut pending = None;
        if let Some(next) = next.transpose()?.flatten() {
            let listed = members(&next.entries, multi_address(settings))?;
            // The pending change may need this server's vote, so a joiner starts too (C-097).
            mine = mine.or_else(|| find_mine(&listed));
            pending = Some(quorum_config(&listed, &next)?.into());
        }
        let own = mine.as_ref().ok_or_else(|| unlisted_error(settings, my_id, files.as_ref()))?;
        if files.is_some() && own.has_wildcard_host() {
            notices.push(own.setting.warning(WILDCARD));
        }
        let membership = Membership { committed: quorum_config(&listed, &lines)?.into(), pending };
        ensemble = Some(Ensemble::read(settings, my_id, own.address.clone(), membership, files)?);
    } else if let Some(member) = listed.first() {
        let text = "a single server line is not an ensemble; this server runs standalone";
        notices.push(member.setting.warning(text));
    }
    if let Some((setting, member)) = settings.in_file("peerType").zip(mine.as_ref())
        && setting.value.eq_ignore_ascii_case("observer") == member.votes
    {
        notices.push(
            setting.warning(format!("the line server.{} differs and takes precedence", member.id)),
        );
    }
    let address = mine.and_then(|member| client_address(member, env).transpose()).transpose()?;
    Ok(ServerLines { address, ensemble })
}

fn unlisted_error(settings: &Settings, id: i64, files: Option<&ConfigFiles>) -> ConfigError {
    match files.and(settings.in_file("dynamicConfigFile")) {
        Some(setting) => ConfigError::NotAMember { id, path: setting.value.into() },
        None => settings.missing(
            &format!("server.{id}"),
            &format!("myid says {id}, and there is no such line; add it, or change myid"),
        ),
    }
}

fn client_address(
    member: Member,
    env: &impl HostEnv,
) -> Result<Option<(Address, Setting)>, ConfigError> {
    let Some(ClientAddress { host, port }) = member.address.client else {
        return Ok(None);
    };
    let ip = Some(resolve(&member.setting, &host, env)?).filter(|(ip, _)| !ip.is_unspecified());
    Ok(Some(((ip, port), member.setting)))
}
