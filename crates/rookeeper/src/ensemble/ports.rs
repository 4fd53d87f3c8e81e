//! The ports of the members.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use platform::socket::ReservedPorts;

use super::Arguments;
use crate::listen;

/// Offsets from the client port. They turn 2181 into ZooKeeper's usual 2888 and 3888.
const QUORUM_PORT_OFFSET: u16 = 707;
const ELECTION_PORT_OFFSET: u16 = 1707;

/// The ports of one member.
#[derive(Clone, Copy)]
pub(super) struct MemberPorts {
    pub(super) client: u16,
    pub(super) quorum: u16,
    pub(super) election: u16,
}

/// The ports of all members. Keep it while they run: a stopped member could lose a free port.
pub(super) struct Ports {
    members: Vec<MemberPorts>,
    _reserved: Option<ReservedPorts>,
}

impl Ports {
    /// Fails if a port that the arguments ask for is taken.
    pub(super) fn choose(arguments: &Arguments) -> io::Result<Ports> {
        let count = arguments.servers + arguments.observers;
        let first = arguments.first_port();
        if first == 0 {
            let reserved = ReservedPorts::choose(3 * usize::from(count))
                .map_err(|error| io::Error::other(format!("cannot find free ports: {error}")))?;
            let (triples, _) = reserved.numbers.as_chunks();
            let members = triples.iter().map(|&[client, quorum, election]| MemberPorts {
                client,
                quorum,
                election,
            });
            return Ok(Ports { members: members.collect(), _reserved: Some(reserved) });
        }

        let members = Vec::from_iter((first..first + count).map(|client| MemberPorts {
            client,
            quorum: client + QUORUM_PORT_OFFSET,
            election: client + ELECTION_PORT_OFFSET,
        }));
        (1..).zip(&members).try_for_each(|(id, ports)| check_free(arguments, id, *ports))?;
        Ok(Ports { members, _reserved: None })
    }

    /// The ports of the member `id`, which counts from 1.
    pub(super) fn of(&self, id: u16) -> MemberPorts {
        self.members[usize::from(id) - 1]
    }

    /// The client addresses, in the order of the ids.
    pub(super) fn connect_string(&self) -> String {
        Vec::from_iter(self.members.iter().map(|it| it.client_address().to_string())).join(",")
    }
}

impl MemberPorts {
    pub(super) fn client_address(self) -> SocketAddr {
        (listen::LOOPBACK, self.client).into()
    }
}

fn check_free(arguments: &Arguments, id: u16, ports: MemberPorts) -> io::Result<()> {
    let mut client_ips = listen::addresses(arguments.listen_ip());
    if client_ips.is_empty() {
        client_ips.push(Ipv4Addr::UNSPECIFIED.into());
    }

    let peers = [
        ("quorum", listen::LOOPBACK, ports.quorum),
        ("election", listen::LOOPBACK, ports.election),
    ];
    for (role, ip, port) in
        client_ips.into_iter().map(|ip| ("client", ip, ports.client)).chain(peers)
    {
        TcpListener::bind((ip, port)).map_err(|error| {
            io::Error::other(format!(
                "cannot use port {port} as the {role} port of server {id}: {error}; \
                 choose other ports with --port, or free ones with --port 0"
            ))
        })?;
    }
    Ok(())
}
