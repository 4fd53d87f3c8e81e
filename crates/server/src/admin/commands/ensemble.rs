//! The JSON of the commands about the ensemble: `leader`, `observers`, `voting_view` and
//! `zabstate`. Hosts are shown as the `server.N` lines write them, without a lookup (C-110).

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use node::zab::{MemberAddress, PeerAddress};
use serde_json::{Value, json};

use super::reply::Refusal;
use crate::admin::four_letter::JavaAddress;
use crate::admin::status::StatusCollector;
use crate::admin::views::Mode;

type PortOf = fn(&PeerAddress) -> u16;

const QUORUM_PORT: PortOf = |peer| peer.quorum_port;
const ELECTION_PORT: PortOf = |peer| peer.election_port;

pub(super) fn leader(status: &StatusCollector, mode: Mode) -> Result<Value, Refusal> {
    let member = status.member(mode).ok_or_else(|| Refusal::ok("server is not initialized"))?;
    let addresses = &member.view.membership.committed.addresses;
    let peer = member.leader.and_then(|leader| addresses.get(&leader)?.peers.first());
    Ok(json!({
        "is_leader": mode == Mode::Leader,
        "leader_id": member.leader.map_or(-1, |leader| leader.0),
        "leader_ip": peer.map_or("", |peer| &peer.host),
    }))
}

/// A link counts its backlog in bytes only, and does not tell requests from other packets.
pub(super) fn observers(status: &StatusCollector) -> Value {
    let last_zxid = status.driver.shared.replica.read().tree.last_zxid();
    let links = status.observers();
    let observers = links.iter().map(|link| {
        let address = link.transport.socket().peer_addr().ok();
        json!({
            "remote_socket_address": address.map(|it| JavaAddress(it).to_string()),
            "sid": link.peer.0,
            "established": link.stats.established_ms,
            "queued_packets": 0,
            "queued_packets_size": link.unsent_bytes(),
            "packets_received": link.stats.received.load(Ordering::Relaxed),
            "packets_sent": link.stats.sent.load(Ordering::Relaxed),
            "requests": 0,
            "last_zxid": last_zxid.0,
        })
    });

    json!({"synced_observers": links.len(), "observers": observers.collect::<Value>()})
}

pub(super) fn voting_view(status: &StatusCollector, mode: Mode) -> Value {
    let member = status.member(mode);
    let voters = member.iter().flat_map(|member| {
        let config = &member.view.membership.committed;
        config.addresses.iter().filter(|(id, _)| config.is_voter(**id))
    });

    let voters = voters.map(|(id, member)| {
        let own_port = status.client_address().filter(|_| id.0 == status.conf.server_id);
        let voter = json!({
            "server_addresses": addresses(member, QUORUM_PORT),
            "election_addresses": addresses(member, ELECTION_PORT),
            "client_address": client_address(member).or(own_port).unwrap_or_default(),
            "learner_type": "participant",
        });
        (id.0, voter)
    });

    json!({"current_config": voters.collect::<BTreeMap<_, _>>()})
}

/// A member serves only in the broadcast phase.
pub(super) fn zab_state(status: &StatusCollector, mode: Option<Mode>) -> Value {
    let Some((mode, member)) = mode.and_then(|mode| Some((mode, status.member(mode)?))) else {
        return json!({"voting": false, "zabstate": ""});
    };

    let own = &member.view.own;
    let zxid = status.server(mode).zxid;
    json!({
        "myid": member.id.0,
        "is_leader": mode == Mode::Leader,
        "quorum_address": address_bean(own, QUORUM_PORT),
        "election_address": address_bean(own, ELECTION_PORT),
        "client_address": client_address(own).or_else(|| status.client_address()),
        "voting": member.view.membership.committed.is_voter(member.id),
        "last_zxid": zxid.to_string(),
        "zab_epoch": zxid.0 >> 32,
        "zab_counter": zxid.0 & 0xffff_ffff,
        "zabstate": "broadcast",
    })
}

fn addresses(member: &MemberAddress, port: PortOf) -> Vec<String> {
    member.peers.iter().map(|peer| format!("{}:{}", peer.host, port(peer))).collect()
}

fn client_address(member: &MemberAddress) -> Option<String> {
    member.client.as_ref().map(|client| format!("{}:{}", client.host, client.port))
}

/// The properties of Java's `MultipleAddresses`. A server can reach all of its own addresses.
fn address_bean(member: &MemberAddress, port: PortOf) -> Value {
    let all = addresses(member, port);
    let ports: Vec<u16> = member.peers.iter().map(port).collect();

    json!({
        "empty": all.is_empty(),
        "all_addresses": all,
        "wildcard_addresses": ports.iter().map(|it| format!("0.0.0.0:{it}")).collect::<Value>(),
        "all_ports": ports,
        "all_host_strings": member.peers.iter().map(|peer| peer.host.as_str()).collect::<Value>(),
        "reachable_address": all.first(),
        "all_reachable_addresses": all,
        "all_reachable_addresses_or_all": all,
        "reachable_or_one": all.first(),
        "one": all.first(),
    })
}
