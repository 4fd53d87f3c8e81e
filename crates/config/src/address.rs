//! Determines the client address, from the keys of `zoo.cfg` or from this server's `server.N` line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

use node::zab::ClientAddress;

use crate::members::dynamic::{ClientKeys, plan_client_keys};
use crate::members::role::read_server_lines;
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
    let (mine, ensemble) = read_server_lines(settings, dirs, env)?;

    let mut parts = mine.as_ref().map_or([None; 2], |it| it.address.clients());
    let mut keys = [by_keys, secure];

    // With a newer line, the ports are those that the rewrite of zoo.cfg would have left.
    if let Some((old, new)) = mine.as_ref().zip(ensemble.as_ref())
        && old.address != new.address
    {
        for (port, plan) in plan_client_keys(&old.address, &new.address).into_iter().enumerate() {
            match plan {
                ClientKeys::Keep | ClientKeys::Set(_) => {}
                ClientKeys::Remove => {
                    (keys[port], parts[port]) = (None, new.address.clients()[port])
                }
            }
        }
    }

    let [by_keys, secure] = keys;
    let [plain_part, secure_part] = parts;
    let line = mine.as_ref().map(|member| &member.setting);
    let plain = merge(by_keys, plain_part.zip(line), CLIENT_PORT.name, env)?;
    let secure = merge(secure, secure_part.zip(line), SECURE_PORT.name, env)?;
    if plain.is_none() && secure.is_none() {
        return Err(missing_port_error(settings));
    }

    let secure = secure.map(|(ip, port)| {
        let (ip, scope_id) = ip.unzip();
        SecureAddress { ip, scope_id: scope_id.unwrap_or(0), port }
    });
    let has_plain_port = plain.is_some();
    let (ip, port) = plain.unwrap_or((None, 0));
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

/// Returns the address of the port of `key`. If the server line has one too, both must agree.
fn merge(
    by_keys: Option<Address>,
    by_line: Option<(&ClientAddress, &Setting)>,
    key: &str,
    env: &impl HostEnv,
) -> Result<Option<Address>, ConfigError> {
    let Some((ClientAddress { host, port }, line)) = by_line else { return Ok(by_keys) };
    let ip = Some(resolve(line, host, env)?).filter(|(ip, _)| !ip.is_unspecified());
    if by_keys.is_some_and(|keys| !addresses_match(keys, (ip, *port))) {
        return Err(line.invalid(format!("the client address differs from {key} and {key}Address")));
    }
    Ok(Some((ip, *port)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_secure_port_comes_from_the_line_or_the_key() {
        let read = |rest: &str| {
            let head = "dataDir=/d\ninitLimit=1\nsyncLimit=1\nserver.2=b:1:2";
            let stores = "ssl.keyStore.location=/k\nssl.clientAuth=none";
            crate::fixtures::config(1, &format!("{head}\n{stores}\nserver.1=a:1:2{rest}"), "")
        };

        for (rest, has_plain_port) in [(";3;4", true), (";;4", false), (";;4\nclientPort=3", true)]
        {
            let listen = read(rest).unwrap().listen;
            assert_eq!((listen.has_plain_port, listen.secure.unwrap().port), (has_plain_port, 4));
        }
        assert!(read(";;4\nsecureClientPort=5").unwrap_err().contains("from secureClientPort"));

        // Members of 3.9 could not parse a line that had the key's port.
        let ensemble = read(";3\nsecureClientPort=4").unwrap().ensemble.unwrap();
        assert!(!ensemble.membership.committed.to_text().contains(":4"));
    }
}
