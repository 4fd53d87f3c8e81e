//! Finds the members that still run, for the starts and the commands that need a stopped ensemble.
//! A member runs if its election port accepts a connection.

use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{iter, thread};

use base::ServerId;
use node::zab::{PeerAddress, QuorumConfig};

use super::record::{MemberRecord, real_path};
use crate::{ConfigError, Ensemble, SystemEnv};

const TIMEOUT: Duration = Duration::from_secs(3);

type Port = (ServerId, PeerAddress);

/// Describes each other member that runs.
#[must_use]
pub fn find_members(ensemble: &Ensemble) -> Vec<String> {
    let membership = &ensemble.membership;
    let ports =
        iter::once(&membership.committed).chain(&membership.pending).flat_map(|it| ports(it));
    probe(ports.filter(|(id, _)| *id != ensemble.me()))
}

/// Describes each running member, other than `me`, that the member in `data_dir` has recorded.
/// Returns `None` if there is no record. A copy of the directory probes no member.
///
/// # Errors
/// Returns an error if the record is unreadable.
pub fn find_recorded(
    data_dir: &Path,
    me: Option<ServerId>,
) -> Result<Option<Vec<String>>, ConfigError> {
    if !has_myid(data_dir) {
        return Ok(Some(Vec::new()));
    }

    let record = MemberRecord::read(data_dir, &SystemEnv::in_directory(".".into()))?;
    Ok(record.map(|record| {
        let members = &record.membership.committed;
        let is_own = record.data_dir == real_path(data_dir)
            && (record.host == Some(platform::host::name()) || is_members_host(members));
        probe(ports(members).filter(|(id, _)| is_own && Some(*id) != me))
    }))
}

/// Like [`find_recorded`], for a directory without a record. `lines` are those of its data.
#[must_use]
pub fn find_listed(data_dir: &Path, me: Option<ServerId>, lines: &str) -> Vec<String> {
    match QuorumConfig::parse(lines) {
        Ok(members) if has_myid(data_dir) && is_members_host(&members) => {
            probe(ports(&members).filter(|(id, _)| Some(*id) != me))
        }
        _ => Vec::new(),
    }
}

fn has_myid(data_dir: &Path) -> bool {
    data_dir.join("myid").exists()
}

fn ports(config: &QuorumConfig) -> impl Iterator<Item = Port> {
    let all = config.addresses.iter();
    all.flat_map(|(id, address)| address.peers.iter().map(|peer| (*id, peer.clone())))
}

fn is_members_host(members: &QuorumConfig) -> bool {
    let is_local = |peer: &PeerAddress| {
        let mut ips =
            (base::resolvable_host(&peer.host), 0).to_socket_addrs().into_iter().flatten();
        ips.any(|it| !it.ip().is_unspecified() && platform::host::has_address(it.ip()))
    };
    select(ports(members), is_local).next().is_some()
}

fn probe(ports: impl Iterator<Item = Port>) -> Vec<String> {
    let accepts = |peer: &PeerAddress| {
        TcpStream::connect((base::resolvable_host(&peer.host), peer.election_port)).is_ok()
    };
    let describe =
        |(id, peer): Port| format!("server {} at {}:{}", id.0, peer.host, peer.election_port);

    let mut running: Vec<String> = select(ports, accepts).map(describe).collect();
    running.sort_unstable();
    running.dedup();
    running
}

/// The ports that pass a test in time. A name lookup has no timeout, so each test gets a thread
/// that may outlast this call.
fn select(
    ports: impl Iterator<Item = Port>,
    test: fn(&PeerAddress) -> bool,
) -> impl Iterator<Item = Port> {
    let ports: Vec<Port> = ports.collect();
    let (sender, passed) = mpsc::sync_channel(ports.len());
    for port in ports {
        let sender = sender.clone();
        thread::spawn(move || test(&port.1).then(|| sender.send(port)));
    }

    let deadline = Instant::now() + TIMEOUT;
    iter::from_fn(move || {
        passed.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
    })
}
