//! What a server is at the moment, and which of its parts hears what.

use base::ServerId;

use crate::follower::Follower;
use crate::history::History;
use crate::leader::Leader;
use crate::learner::Learner;
use crate::observer::Observer;
use crate::packet::Packet;
use crate::peer::{Ending, Orders};
use crate::tie::{Departure, Tie};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    Looking,
    /// It has tried in vain to lead or to learn, and tries again then.
    Resting(ServerId, i64),
    /// The link to the leader is being opened.
    Connecting(Tie),
    /// It gets the leader's history, to follow or to observe.
    Learning(Learner),
    Following(Follower),
    Observing(Observer),
    /// It leads, or is on its way to.
    Leading(Leader),
}

impl Role {
    /// What it has of a leader that is another server.
    pub(crate) fn tie(&self) -> Option<&Tie> {
        match self {
            Role::Connecting(tie)
            | Role::Learning(Learner { tie, .. })
            | Role::Following(Follower { tie, .. })
            | Role::Observing(Observer { tie }) => Some(tie),
            Role::Looking | Role::Resting(..) | Role::Leading(_) => None,
        }
    }

    /// Whether this server is the other end of that.
    pub(crate) fn is_tied_to(&self, server: ServerId) -> bool {
        self.tie().is_some_and(|tie| tie.leader == server)
    }

    /// The same, once it serves.
    pub(crate) fn served_tie(&self) -> Option<&Tie> {
        self.tie().filter(|_| matches!(self, Role::Following(_) | Role::Observing(_)))
    }

    /// The leader that it is, once its epoch is established.
    pub(crate) fn leader(&self) -> Option<&Leader> {
        let Role::Leading(leader) = self else { return None };
        leader.is_leading().then_some(leader)
    }

    /// The same.
    pub(crate) fn leader_mut(&mut self) -> Option<&mut Leader> {
        let Role::Leading(leader) = self else { return None };
        leader.is_leading().then_some(leader)
    }

    /// The epoch in which it serves.
    pub(crate) fn epoch(&self) -> Option<i64> {
        self.leader().map(Leader::epoch).or_else(|| self.served_tie().map(|tie| tie.epoch))
    }

    /// When time alone has something to say to it, in milliseconds.
    pub(crate) fn due_ms(&self) -> Option<i64> {
        match self {
            Role::Resting(_, due_ms) => Some(*due_ms),
            Role::Leading(leader) => Some(leader.due_ms()),
            Role::Looking
            | Role::Connecting(_)
            | Role::Learning(_)
            | Role::Following(_)
            | Role::Observing(_) => self.tie().map(|tie| tie.due_ms),
        }
    }

    pub(crate) fn receive<P: Clone>(
        &mut self,
        from: ServerId,
        packet: Packet<P>,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Ending> {
        let is_leader = self.is_tied_to(from) && !matches!(self, Role::Connecting(_));
        let learned = match self {
            Role::Leading(leader) => {
                return leader.receive(from, packet, history, orders).map_err(Ending::Led);
            }
            // It follows this server in turn: they have heard of different elections.
            _ if is_leader && matches!(packet, Packet::Info { .. }) => Err(Departure::Lost),
            Role::Learning(learner) if is_leader => learner
                .receive(packet, history, orders)
                .map(|next| next.into_iter().for_each(|next| *self = next)),
            Role::Following(follower) if is_leader => follower.receive(packet, history, orders),
            Role::Observing(observer) if is_leader => observer.receive(packet, history, orders),
            // Whoever wants to learn here has heard of an election that is over.
            Role::Looking
            | Role::Resting(..)
            | Role::Connecting(_)
            | Role::Learning(_)
            | Role::Following(_)
            | Role::Observing(_) => {
                orders.hang_up(from, None);
                Ok(())
            }
        };
        learned.map_err(Ending::Learned)
    }

    pub(crate) fn disconnected(&mut self, server: ServerId) -> Result<(), Ending> {
        if let Role::Leading(leader) = self {
            leader.lose(server);
        }
        if self.is_tied_to(server) { Err(Ending::Learned(Departure::Lost)) } else { Ok(()) }
    }

    /// More of the log is durable.
    pub(crate) fn persisted<P: Clone>(
        &mut self,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        match self {
            Role::Leading(leader) => leader.count(history, orders),
            Role::Learning(learner) => learner.persisted(history, orders),
            Role::Following(follower) => follower.persisted(history, orders),
            Role::Looking | Role::Resting(..) | Role::Connecting(_) | Role::Observing(_) => {}
        }
    }

    pub(crate) fn accepted_saved<P: Clone>(
        &mut self,
        epoch: i64,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        if let Role::Leading(leader) = self {
            leader.accepted_saved(epoch, orders);
        } else if let Role::Learning(learner) = self {
            learner.accepted_saved(epoch, history, orders);
        }
    }

    pub(crate) fn current_saved<P: Clone>(
        &mut self,
        epoch: i64,
        history: &mut History<P>,
        orders: &mut Orders<'_, P>,
    ) {
        if let Role::Leading(leader) = self {
            leader.current_saved(epoch, history, orders);
        } else if let Role::Learning(learner) = self {
            learner.current_saved(epoch, orders);
        }
    }

    pub(crate) fn tick<P: Clone>(
        &mut self,
        history: &History<P>,
        orders: &mut Orders<'_, P>,
    ) -> Result<(), Ending> {
        if let Role::Leading(leader) = self {
            return leader.tick(history, orders).map_err(Ending::Led);
        }
        let is_silent = self.tie().is_some_and(|tie| tie.due_ms <= orders.now_ms);
        if is_silent { Err(Ending::Learned(Departure::Silence)) } else { Ok(()) }
    }
}
