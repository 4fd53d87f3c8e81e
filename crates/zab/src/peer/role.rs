//! The current role of a peer, and the dispatch of inputs to it.
//!
//! # Invariant
//! The role changes only through [`Role::change_to`], which lists the legal transitions.

use base::{Epoch, ServerId};

use crate::context::Context;
use crate::contract::{ElectionCause, LeaderLostReason};
use crate::history::History;
use crate::leader::Leader;
use crate::learner::{Follower, LeaderLink, Learner, Observer, ObserverMaster, Synced};
use crate::packet::Packet;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    Looking,
    /// Waiting, after a failed attempt to lead or learn. Holds the elected leader and the time of
    /// the retry.
    Backoff(ServerId, i64),
    /// The link to the leader is being opened.
    Connecting(LeaderLink),
    /// In discovery or synchronization, to become a follower or an observer.
    Learning(Learner),
    Following(Follower),
    Observing(Observer),
    /// Leading, or still establishing its epoch.
    Leading(Leader),
}

impl Role {
    /// Replaces the role with the next one.
    pub(crate) fn change_to(&mut self, next: Role) {
        let is_legal = matches!(
            (&*self, &next),
            (_, Role::Looking)
                | (Role::Looking, Role::Backoff(..))
                | (Role::Looking | Role::Backoff(..), Role::Leading(_) | Role::Connecting(_))
                | (Role::Connecting(_), Role::Learning(_))
                | (
                    Role::Learning(_),
                    Role::Following(_) | Role::Observing(_) | Role::Connecting(_)
                )
        );
        assert!(is_legal, "a server cannot change from {self:?} to {next:?}");

        *self = next;
    }

    /// The link to the leader, if this server is a learner.
    pub(crate) fn link(&self) -> Option<&LeaderLink> {
        match self {
            Role::Connecting(link)
            | Role::Learning(Learner { link, .. })
            | Role::Following(Follower { link, .. })
            | Role::Observing(Observer { link }) => Some(link),
            Role::Looking | Role::Backoff(..) | Role::Leading(_) => None,
        }
    }

    /// True if `server` is this learner's leader.
    pub(crate) fn is_linked_to(&self, server: ServerId) -> bool {
        self.link().is_some_and(|link| link.leader == server)
    }

    /// The link to the leader, once this server follows or observes.
    pub(crate) fn serving_link(&self) -> Option<&LeaderLink> {
        self.link().filter(|_| matches!(self, Role::Following(_) | Role::Observing(_)))
    }

    /// The link to the leader, once this server has accepted its DIFF, TRUNC or snapshot.
    pub(crate) fn accepted_link(&self) -> Option<&LeaderLink> {
        let Role::Learning(learner) = self else { return self.serving_link() };
        learner.accepts_transactions().then_some(&learner.link)
    }

    pub(crate) fn serving_link_mut(&mut self) -> Option<&mut LeaderLink> {
        let (Role::Following(Follower { link, .. }) | Role::Observing(Observer { link })) = self
        else {
            return None;
        };
        Some(link)
    }

    /// The failover timeout, if this server serves with fast failover.
    pub(crate) fn failover_timeout_ms(&self) -> Option<i64> {
        let of_learner = || self.serving_link()?.failover_timeout_ms();
        self.leader().and_then(Leader::failover_timeout_ms).or_else(of_learner)
    }

    /// True if this server may adopt a configuration from a notification. A learner with a link
    /// gets changes from its leader instead, in order with the transactions.
    pub(crate) fn is_open_to_configs(&self) -> bool {
        self.epoch().is_none() && !matches!(self, Role::Learning(_))
    }

    /// The observers that this server feeds, if it follows.
    pub(crate) fn master(&self) -> Option<&ObserverMaster> {
        if let Role::Following(follower) = self { Some(&follower.master) } else { None }
    }

    /// The leader state, once its epoch is established.
    pub(crate) fn leader(&self) -> Option<&Leader> {
        let Role::Leading(leader) = self else { return None };
        leader.is_leading().then_some(leader)
    }

    /// The mutable leader state, once its epoch is established.
    pub(crate) fn leader_mut(&mut self) -> Option<&mut Leader> {
        let Role::Leading(leader) = self else { return None };
        leader.is_leading().then_some(leader)
    }

    /// The established epoch in which this server serves.
    pub(crate) fn epoch(&self) -> Option<Epoch> {
        self.leader().map(Leader::epoch).or_else(|| self.serving_link().map(|link| link.epoch))
    }

    /// When the role's next timer is due, in milliseconds.
    pub(crate) fn due_ms(&self) -> Option<i64> {
        match self {
            Role::Backoff(_, due_ms) => Some(*due_ms),
            Role::Leading(leader) => Some(leader.due_ms()),
            Role::Following(Follower { link, master, .. }) => {
                Some(link.next_timer_ms().min(master.due_ms().unwrap_or(i64::MAX)))
            }
            Role::Observing(Observer { link }) => Some(link.next_timer_ms()),
            Role::Looking | Role::Connecting(_) | Role::Learning(_) => {
                self.link().map(|link| link.due_ms)
            }
        }
    }

    pub(crate) fn receive<P: Clone>(
        &mut self,
        from: ServerId,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), ElectionCause> {
        let is_from_leader = self.is_linked_to(from) && !matches!(self, Role::Connecting(_));

        let result = match self {
            Role::Leading(leader) => {
                return leader
                    .receive(from, packet, history, ctx)
                    .map_err(ElectionCause::SteppedDown);
            }
            // The leader tries to follow this server: the two have different election results.
            _ if is_from_leader && matches!(packet, Packet::LearnerInfo { .. }) => {
                Err(LeaderLostReason::Disconnected)
            }
            Role::Learning(learner) if is_from_leader => {
                let synced = learner.receive(packet, history, ctx);
                match synced.map_err(ElectionCause::LeaderLost)? {
                    Some(Synced::Follower(follower)) => self.change_to(Role::Following(follower)),
                    Some(Synced::Observer(observer)) => self.change_to(Role::Observing(observer)),
                    None => {}
                }
                Ok(())
            }
            Role::Following(follower) if is_from_leader => follower.receive(packet, history, ctx),
            Role::Observing(observer) if is_from_leader => observer.receive(packet, history, ctx),
            // The sender acts on an outdated election result.
            Role::Looking
            | Role::Backoff(..)
            | Role::Connecting(_)
            | Role::Learning(_)
            | Role::Following(_)
            | Role::Observing(_) => {
                ctx.disconnect(from, None);
                Ok(())
            }
        };

        result.map_err(ElectionCause::LeaderLost)
    }

    pub(crate) fn handle_disconnected(&mut self, server: ServerId) -> Result<(), ElectionCause> {
        if let Role::Leading(leader) = self {
            leader.remove_learner(server);
        } else if let Role::Following(follower) = self {
            follower.master.remove(server);
        }

        if self.is_linked_to(server) {
            Err(ElectionCause::LeaderLost(LeaderLostReason::Disconnected))
        } else {
            Ok(())
        }
    }

    /// Handles an advance of the durable log position.
    pub(crate) fn handle_persisted<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        match self {
            Role::Leading(leader) => leader.handle_persisted(history, ctx),
            Role::Learning(learner) => learner.handle_persisted(history, ctx),
            Role::Following(follower) => follower.handle_persisted(history, ctx),
            Role::Looking | Role::Backoff(..) | Role::Connecting(_) | Role::Observing(_) => {}
        }
    }

    pub(crate) fn handle_accepted_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if let Role::Leading(leader) = self {
            leader.handle_accepted_epoch_saved(epoch, history, ctx);
        } else if let Role::Learning(learner) = self {
            learner.handle_accepted_epoch_saved(epoch, history, ctx);
        }
    }

    pub(crate) fn handle_current_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if let Role::Leading(leader) = self {
            leader.handle_current_epoch_saved(epoch, history, ctx);
        } else if let Role::Learning(learner) = self {
            learner.handle_current_epoch_saved(epoch, history, ctx);
        }
    }

    pub(crate) fn tick<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), ElectionCause> {
        if let Role::Leading(leader) = self {
            return leader.tick(history, ctx).map_err(ElectionCause::SteppedDown);
        }
        if let Role::Following(follower) = self {
            follower.master.tick(history, ctx);
        }

        let has_timed_out = self.link().is_some_and(|link| link.due_ms <= ctx.now_ms);
        if has_timed_out {
            Err(ElectionCause::LeaderLost(LeaderLostReason::Timeout))
        } else {
            Ok(())
        }
    }
}
