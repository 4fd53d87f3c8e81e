//! Determines the client address, from the keys of `zoo.cfg` or from this server's `server.N` line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

use node::zab::ClientAddress;

use crate::members::{Member, role::read_server_lines};
use crate::settings::{Setting, Settings};
use crate::topics::connections::{CLIENT_PORT, CLIENT_PORT_ADDRESS};
use crate::topics::tls::{SECURE_PORT, SECURE_PORT_ADDRESS};
use crate::typed::{Int, Raw};
use crate::{ConfigError, Dirs, Ensemble, HostEnv, Listen, SecureAddress};

const PORT: &str = "write a port from 1 to 65535";

/// Returns the client address, and the ensemble if the server lines describe one.
///
/// # Errors
/// Returns an error if an address, a server line or `myid` is invalid.
pub fn listen(
    settings: &Settings,
    dirs: &Dirs,
    env: &impl HostEnv,
) -> Result<(Listen, Option<Ensemble>), ConfigError> {
    let by_keys = address_by_keys(settings, &CLIENT_PORT, &CLIENT_PORT_ADDRESS, env)?;
    let secure = address_by_keys(settings, &SECURE_PORT, &SECURE_PORT_ADDRESS, env)?;
    let secure = secure.map(|(ip, port)| {
        let (ip, scope_id) = ip.unzip();
        SecureAddress { ip, scope_id: scope_id.unwrap_or(0), port }
    });
    let (mine, ensemble) = read_server_lines(settings, dirs, env)?;
    let by_line = mine.and_then(|member| client_address(member, env).transpose()).transpose()?;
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
    let (ip, scope_id) = ip.map_or((None, 0), |(ip, scope_id)| (Some(ip), scope_id));
    Ok((Listen { scope_id, has_plain_port, secure, ..Listen::read(settings, ip, port) }, ensemble))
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
    settings.missing(CLIENT_PORT.name, remedy)
}

/// Port 0 means not set, as in ZooKeeper.
fn address_by_keys(
    settings: &Settings,
    port_key: &Int,
    host_key: &Raw,
    env: &impl HostEnv,
) -> Result<Option<Address>, ConfigError> {
    let host = settings.get(host_key);
    let port = settings.get(port_key).filter(|(port, _)| *port != 0);
    let Some((port, setting)) = port else {
        return host.map_or(Ok(None), |host| {
            Err(host.invalid(format!("it needs {}, too; {PORT}", port_key.name)))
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
