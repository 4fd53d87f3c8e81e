//! Where clients connect: by the keys of `zoo.cfg`, or by the client part of this server's line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

use super::ensemble::Ensemble;
use super::error::ConfigError;
use super::members::{Member, Mode, members, mode, multi_address};
use super::myid::read_myid;
use super::notice::Notice;
use super::server_config::{Dirs, Listen};
use super::settings::{Given, Settings};
use super::surroundings::{Surroundings, read_file};
use super::system::SystemProperties;

const PORT: &str = "write a port from 1 to 65535";

/// The client port, of the file's own keys or of this server's line; and the ensemble, if the lines describe one.
///
/// # Errors
/// Whatever is wrong with an address, a server line or `myid`.
pub fn listen(
    settings: &Settings,
    dirs: &Dirs,
    on: &impl Surroundings,
    notices: &mut Vec<Notice>,
) -> Result<(Listen, Option<Ensemble>), ConfigError> {
    let by_keys = address_by_keys(settings, "clientPort", "clientPortAddress", on)?;
    address_by_keys(settings, "secureClientPort", "secureClientPortAddress", on)?;
    let OfLines { address: by_line, ensemble } = by_server_lines(settings, dirs, on, notices)?;
    let (ip, port) = match (by_keys, by_line) {
        (Some(keys), Some((line, given))) if !agree(keys, line) => {
            return Err(
                given.wrong("the client address differs from clientPort and clientPortAddress")
            );
        }
        (Some(keys), None) => keys,
        (_, Some((line, _))) => line,
        (None, None) => return Err(no_port(settings)),
    };
    let backlog = settings.number_in_file("clientPortListenBacklog");
    let backlog = backlog.and_then(|(backlog, _)| u32::try_from(backlog).ok());
    let (ip, scope_id) = ip.map_or((None, 0), |(ip, scope_id)| (Some(ip), scope_id));
    Ok((Listen { ip, scope_id, port, backlog, ..Listen::default() }, ensemble))
}

/// An IP address and, for a link-local one, the index of its interface.
type ScopedIp = (IpAddr, u32);

type Address = (Option<ScopedIp>, u16);

/// A wildcard in the keys leaves the choice of the host to the server line.
fn agree(keys: Address, line: Address) -> bool {
    keys.1 == line.1 && (keys.0.is_none() || keys.0 == line.0)
}

fn no_port(settings: &Settings) -> ConfigError {
    let wanted = match settings.in_file("secureClientPort") {
        Some(_) => "the TLS port alone does not do: this version has no TLS; add clientPort=2181",
        None if settings.file_entries().any(|given| given.value.contains(';')) => {
            "write clientPort=2181, or put the number of a server line with a client part into myid"
        }
        None => "write clientPort=2181",
    };
    settings.missing("clientPort", wanted)
}

/// Port 0 means not set, as in ZooKeeper.
fn address_by_keys(
    settings: &Settings,
    port_key: &str,
    host_key: &str,
    on: &impl Surroundings,
) -> Result<Option<Address>, ConfigError> {
    let host = settings.in_file(host_key);
    let port = settings.number_in_file(port_key).filter(|(port, _)| *port != 0);
    let Some((port, given)) = port else {
        return host
            .map_or(Ok(None), |host| Err(host.wrong(format!("it needs {port_key}, too; {PORT}"))));
    };
    let port = u16::try_from(port).map_err(|_| given.wrong(PORT))?;
    let ip = host.map(|host| resolve(&host, &host.value, on)).transpose()?;
    // For Java 0.0.0.0 is everywhere, IPv6 included.
    Ok(Some((ip.filter(|(ip, _)| !ip.is_unspecified()), port)))
}

/// An empty host is the loopback, as for Java.
fn resolve(given: &Given, host: &str, on: &impl Surroundings) -> Result<ScopedIp, ConfigError> {
    let host = host.trim_start_matches('[').trim_end_matches(']');
    if host.is_empty() {
        return Ok((Ipv4Addr::LOCALHOST.into(), 0));
    }
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok((ip.to_canonical(), 0));
    }
    if host.contains('%') {
        // This is no DNS query: the C library only turns the interface's name into its index.
        return match (host, 0).to_socket_addrs().ok().and_then(|mut found| found.next()) {
            Some(SocketAddr::V6(address)) => Ok(((*address.ip()).into(), address.scope_id())),
            _ => {
                Err(given.wrong("write an IPv6 address, and after % an interface of this machine"))
            }
        };
    }
    on.resolve(host).map(|ip| (ip, 0)).map_err(|error| {
        given.wrong(format!(
            "no address is known for this host ({error}); write one of this machine"
        ))
    })
}

/// What the server lines say.
struct OfLines {
    /// The client part of the line that `myid` says is this server's.
    address: Option<(Address, Given)>,
    ensemble: Option<Ensemble>,
}

fn by_server_lines(
    settings: &Settings,
    dirs: &Dirs,
    on: &impl Surroundings,
    notices: &mut Vec<Notice>,
) -> Result<OfLines, ConfigError> {
    let entries = entries_of_members(settings, on)?;
    let members = members(&entries, multi_address(settings))?;
    let several = members.iter().filter(|member| member.given.value.contains('|'));
    notices.extend(several.map(|member| member.given.warning("only its first address is used")));
    let my_id = read_myid(&dirs.data_dir, on, notices)?;
    let ensemble = match mode(&members, settings)? {
        Mode::Ensemble => Some(Ensemble::read(settings, &members, my_id, &entries)?),
        Mode::Standalone => None,
    };
    if let (None, Some(member)) = (&ensemble, members.first()) {
        notices.push(
            member
                .given
                .warning("one server line alone makes no ensemble; this server runs standalone"),
        );
    }
    let mine = members.into_iter().find(|member| Some(member.id) == my_id);
    if let Some((given, member)) = settings.in_file("peerType").zip(mine.as_ref())
        && given.value.eq_ignore_ascii_case("observer") == member.votes
    {
        notices.push(
            given.warning(format!("the line server.{} says otherwise, and counts", member.id)),
        );
    }
    let address = mine.and_then(|member| client_address(member, on).transpose()).transpose()?;
    Ok(OfLines { address, ensemble })
}

fn client_address(
    member: Member,
    on: &impl Surroundings,
) -> Result<Option<(Address, Given)>, ConfigError> {
    let Some((host, port)) = member.client else {
        return Ok(None);
    };
    let ip = host.map(|host| resolve(&member.given, &host, on)).transpose()?;
    Ok(Some(((ip.filter(|(ip, _)| !ip.is_unspecified()), port), member.given)))
}

/// The keys of the file that are about members, or those of the dynamic file that it names.
fn entries_of_members(
    settings: &Settings,
    on: &impl Surroundings,
) -> Result<Vec<Given>, ConfigError> {
    let mut entries: Vec<Given> = settings.file_entries().collect();
    entries.retain(|given| is_of_members(&given.key));
    let Some(dynamic) = settings.in_file("dynamicConfigFile") else { return Ok(entries) };
    if let Some(given) = entries.first() {
        return Err(given.wrong(format!("it belongs into the dynamicConfigFile {}", dynamic.value)));
    }
    let path = on.working_dir().join(&dynamic.value);
    let file = Settings::of_file(&path, &read_file(on, &path)?, SystemProperties::default())?;
    let entries: Vec<Given> = file.file_entries().collect();
    match entries.iter().find(|given| !is_of_members(&given.key)) {
        Some(given) => {
            Err(given.wrong("a dynamic file holds nothing but server, group and weight lines"))
        }
        None => Ok(entries),
    }
}

fn is_of_members(key: &str) -> bool {
    key.starts_with("server.") || key.starts_with("group") || key.starts_with("weight")
}
