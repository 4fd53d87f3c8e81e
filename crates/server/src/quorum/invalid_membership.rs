//! Names the line of another server's membership that this server cannot parse. The core only
//! ignores such a membership, or disconnects the leader that proposes it.

use base::ServerId;
use node::PeerMessage;
use node::zab::{Packet, QuorumConfig};
use wire::{Limits, LogEntry, OpCode, QuorumPacket, Reader, Txn, TxnHeader};

/// Checks the membership in a packet, if there is one. `message` is the decoded packet.
pub(super) fn check_packet(from: ServerId, packet: &QuorumPacket<'_>, message: &PeerMessage) {
    let text = match message {
        PeerMessage::Zab(Packet::NewLeader(_, None)) => packet.data,
        PeerMessage::Zab(
            Packet::Proposal(_, entry)
            | Packet::Inform(_, entry)
            | Packet::InformAndActivate(_, _, entry),
        ) => find_membership(entry),
        _ => None,
    };
    if let Some(text) = text {
        check_text(from, &String::from_utf8_lossy(text));
    }
}

/// Logs why a membership is invalid, if it is.
pub(super) fn check_text(from: ServerId, text: &str) {
    if let Some(cause) = describe_error(text) {
        tracing::warn!(
            server = from.0,
            cause,
            "cannot parse a peer's membership; correct it there, or upgrade this server"
        );
    }
}

fn find_membership(entry: &[u8]) -> Option<&[u8]> {
    // Every proposal passes here, so only the header of the others is decoded.
    let header: TxnHeader = Reader::new(entry, Limits::default()).read().ok()?;
    if header.op != OpCode::Reconfig.code() {
        return None;
    }

    let Txn::Reconfig(set) = LogEntry::decode(entry, Limits::default()).ok()?.txn else {
        return None;
    };
    set.data
}

fn describe_error(text: &str) -> Option<String> {
    // Old servers send no membership.
    let error = QuorumConfig::parse(text).err().filter(|_| !text.is_empty())?;
    let line = QuorumConfig::find_invalid_line(text);
    Some(line.map_or_else(|| error.to_string(), |line| format!("{line:.500}: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_invalid_line_is_named() {
        let valid = "version=1\ngroup.1=1\nserver.1=a:1:2;;3\nserver.2=b:1:2:observer";
        assert_eq!([valid, ""].map(describe_error), [None, None]);

        let cause = describe_error(&format!("{valid}\nserver.3=c:1:2:witness")).unwrap();
        assert_eq!(cause, "server.3=c:1:2:witness: the role must be participant or observer");
    }
}
