//! A voter that holds the history of an established epoch: quorums are made of its acknowledgements.
//!
//! # Invariants
//! - It acknowledges each proposal once, in order, and only when that is durable.

use base::{Mutant, Zxid, is_planted};

use crate::history::History;
use crate::packet::Packet;
use crate::peer::Orders;
use crate::tie::{Departure, Owed, Tie, deliver, log};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Follower {
    pub(crate) tie: Tie,
    owed: Owed,
}

impl Follower {
    /// It begins with acknowledging what was proposed while it joined.
    pub(crate) fn new<P: Clone>(
        tie: Tie,
        owed: Owed,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Follower {
        let mut follower = Follower { tie, owed };
        follower.persisted(history, orders);
        follower
    }

    pub(crate) fn receive<P: Clone>(
        &mut self,
        packet: Packet<P>,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Departure> {
        self.tie.due_ms = orders.now_ms + orders.timing.sync_ms;
        match packet {
            Packet::Proposal(zxid, txn) => {
                self.owe(zxid, orders);
                log(zxid, txn, history, orders)
            }
            Packet::Commit(zxid) => deliver(zxid, history, orders),
            // The leader's list of members has it as an observer, while the lists are changed one by one.
            Packet::Inform(zxid, txn) => {
                log(zxid, txn, history, orders)?;
                deliver(zxid, history, orders)
            }
            Packet::Ping(question) => {
                orders.send(self.tie.leader, Packet::Pong(question));
                Ok(())
            }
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

    fn owe<P>(&mut self, proposal: Zxid, orders: &mut Orders<'_, P>) {
        self.owed.add(proposal);
        if is_planted(Mutant::AckedBeforeLogged) {
            orders.send(self.tie.leader, Packet::Ack(proposal));
        }
    }

    /// More of the log is durable.
    pub(crate) fn persisted<P: Clone>(&mut self, history: &History<P>, orders: &mut Orders<'_, P>) {
        self.owed.settle(history.persisted(), self.tie.leader, orders);
    }
}
