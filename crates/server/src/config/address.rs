//! Determines the client address, from the keys of `zoo.cfg` or from this server's `server.N` line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

use super::ensemble::Ensemble;
use super::error::ConfigError;
use super::host_env::{HostEnv, read_file};
use super::members::{Member, Mode, members, mode, multi_address};
use super::myid::read_myid;
use super::notice::Notice;
use super::quorum_sasl::QuorumSasl;
use super::server_config::{Dirs, Listen, SecureAddress};
use super::settings::{Setting, Settings};
use super::system::SystemProperties;

const PORT: &str = "write a port from 1 to 65535";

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
    let host = host.trim_start_matches('[').trim_end_matches(']');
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
    let entries = membership_entries(settings, env)?;
    let members = members(&entries, multi_address(settings))?;
    let several = members.iter().filter(|member| member.setting.value.contains('|'));
    notices.extend(several.map(|member| member.setting.warning("only its first address is used")));
    let my_id = read_myid(&dirs.data_dir, env, notices)?;
    let ensemble = match mode(&members, settings)? {
        Mode::Ensemble => Some(Ensemble::read(settings, &members, my_id, &entries)?),
        Mode::Standalone => None,
    };
    if let (None, Some(member)) = (&ensemble, members.first()) {
        notices.push(
            member
                .setting
                .warning("a single server line is not an ensemble; this server runs standalone"),
        );
    }
    let mine = members.into_iter().find(|member| Some(member.id) == my_id);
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

fn client_address(
    member: Member,
    env: &impl HostEnv,
) -> Result<Option<(Address, Setting)>, ConfigError> {
    let Some((host, port)) = member.client else {
        return Ok(None);
    };
    let ip = host.map(|host| resolve(&member.setting, &host, env)).transpose()?;
    Ok(Some(((ip.filter(|(ip, _)| !ip.is_unspecified()), port), member.setting)))
}

/// Returns the membership entries of `zoo.cfg`, or of its `dynamicConfigFile`.
fn membership_entries(
    settings: &Settings,
    env: &impl HostEnv,
) -> Result<Vec<Setting>, ConfigError> {
    let mut entries: Vec<Setting> = settings.file_entries().collect();
    entries.retain(|setting| is_membership_key(&setting.key));
    let Some(dynamic) = settings.in_file("dynamicConfigFile") else { return Ok(entries) };
    if let Some(setting) = entries.first() {
        return Err(
            setting.invalid(format!("it belongs in the dynamicConfigFile {}", dynamic.value))
        );
    }
    let path = env.working_dir().join(&dynamic.value);
    let file = Settings::from_file(&path, &read_file(env, &path)?, SystemProperties::default())?;
    let entries: Vec<Setting> = file.file_entries().collect();
    match entries.iter().find(|setting| !is_membership_key(&setting.key)) {
        Some(setting) => {
            Err(setting.invalid("a dynamic file may have only server, group and weight lines"))
        }
        None => Ok(entries),
    }
}

fn is_membership_key(key: &str) -> bool {
    key.starts_with("server.") || key.starts_with("group") || key.starts_with("weight")
}
