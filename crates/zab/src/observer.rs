//! A server without a vote that holds the history of an established epoch. It is told what is decided, and nobody waits for its disk.

use crate::history::History;
use crate::packet::Packet;
use crate::peer::Orders;
use crate::tie::{Departure, Tie, deliver, log};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Observer {
    pub(crate) tie: Tie,
}

impl Observer {
    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        self.tie.due_ms = orders.now_ms + orders.timing.sync_ms;
        match packet {
            Packet::Inform(zxid, txn) => {
                log(zxid, txn, history, orders)?;
                deliver(zxid, history, orders)
            }
            Packet::Ping(question) => {
                orders.send(self.tie.leader, Packet::Pong(question));
                Ok(())
            }
            // For those who vote: Java's observers pass them over, too.
            Packet::Proposal(..) | Packet::Commit(_) => Ok(()),
            Packet::Info { .. }
            | Packet::Promise { .. }
            | Packet::Ack(_)
            | Packet::Pong(_)
            | Packet::NewEpoch(_)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::NewLeader(_)
            | Packet::Rejected(_)
            | Packet::UpToDate => Err(Departure::Nonsense),
        }
    }
}
