//! Links between servers that a script has closed until further notice.

use std::collections::{BTreeMap, VecDeque};

use node::PeerMessage;

use super::peers::{Ends, PeerEvent};

/// How a script blocks one direction between two hosts. As in TCP, nothing that was sent is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Block {
    /// Messages are held, and no quorum link can be opened.
    Partition,
    /// Messages are held.
    Hold,
    /// Messages are held from the first one of this kind on, such as `NewLeader`.
    HoldFrom(String),
}

/// The blocked directions by sender and receiver, each with the events that it holds.
#[derive(Default)]
pub(super) struct Gates(BTreeMap<Ends, (Block, VecDeque<PeerEvent>)>);

impl Gates {
    pub(super) fn are_open(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_partitioned(&self, one: usize, other: usize) -> bool {
        let is_cut = |ends| matches!(self.0.get(&ends), Some((Block::Partition, _)));
        is_cut((one, other)) || is_cut((other, one))
    }

    pub(super) fn close(&mut self, ends: Ends, block: Block) {
        let held = self.open(ends);
        let block = match block {
            // A later message must not overtake those that are held.
            Block::HoldFrom(_) if !held.is_empty() => Block::Hold,
            block => block,
        };
        self.0.insert(ends, (block, held));
    }

    /// Opens a gate, and returns what it has held.
    pub(super) fn open(&mut self, ends: Ends) -> VecDeque<PeerEvent> {
        self.0.remove(&ends).map(|(_, held)| held).unwrap_or_default()
    }

    /// Loses what is held on the quorum links of a host, as a reset does.
    pub(super) fn lose_messages(&mut self, host: usize) {
        let own = self.0.iter_mut().filter(|((from, to), _)| *from == host || *to == host);
        for (_, (_, held)) in own {
            held.retain(|it| !matches!(it, PeerEvent::Message(..) | PeerEvent::Snapshot(..)));
        }
    }

    /// Holds an event for the host `to`, or returns it if it may pass.
    pub(super) fn admit(&mut self, to: usize, event: PeerEvent) -> Option<PeerEvent> {
        // The connecting host's own timeout reports a failed attempt.
        let is_local = matches!(event, PeerEvent::ConnectResult { .. });
        let gate = self.0.get_mut(&(event.peer(), to)).filter(|_| !is_local);
        let Some((block, held)) = gate else { return Some(event) };
        if let Block::HoldFrom(first) = block {
            if *first != kind(&event) {
                return Some(event);
            }
            *block = Block::Hold;
        }
        held.push_back(event);
        None
    }

    /// Takes the held events up to the first one of the kind `last`, or all. Empty if there is none
    /// of that kind.
    pub(super) fn take(&mut self, ends: Ends, last: Option<&str>) -> Vec<PeerEvent> {
        let Some((_, held)) = self.0.get_mut(&ends) else { return Vec::new() };
        let count = last.map_or(held.len(), |last| {
            held.iter().position(|event| kind(event) == last).map_or(0, |index| index + 1)
        });
        held.drain(..count).collect()
    }
}

/// The name of the variant of `Packet` or `PeerMessage`.
fn kind(event: &PeerEvent) -> String {
    let text = match event {
        PeerEvent::Message(_, _, PeerMessage::Zab(packet)) => format!("{packet:?}"),
        PeerEvent::Message(_, _, message) => format!("{message:?}"),
        PeerEvent::Vote(..) => "Vote".into(),
        PeerEvent::Snapshot(..) => "Snapshot".into(),
        PeerEvent::TransferEnd(..) => "TransferEnd".into(),
        PeerEvent::Closed(..) => "Closed".into(),
        PeerEvent::Part(..) | PeerEvent::Unreachable(_) | PeerEvent::ConnectResult { .. } => {
            String::new()
        }
    };
    text.chars().take_while(char::is_ascii_alphanumeric).collect()
}
