//! Offers ClickHouse Keeper's extensions as far as the tree and the leader allow (C-220).
//!
//! # Invariant
//! One of Keeper's writes reaches only a leader that has announced that it can prepare it.

use base::Capabilities;
use tree::{ConnId, Tree};
use wire::{CreateMode, WriteRequest};

use super::{Context, ServerCore};
use crate::client::KeeperOffer;
use crate::replication::Role;

const CHANGED: &str = "the new leader changes the Keeper extensions";

impl ServerCore {
    fn can_prepare_keeper_writes(&self) -> bool {
        self.leader_capabilities().contains(Capabilities::KEEPER_WRITES)
    }

    /// What a new connection gets; `None` if the extensions are disabled or no client is accepted.
    pub(super) fn keeper_offer(&self, tree: &Tree) -> Option<KeeperOffer> {
        if !self.settings.keeper_extensions || matches!(self.role, Role::Looking { .. }) {
            None
        } else if tree.node(wire::keeper::ROOT).is_some() {
            Some(KeeperOffer::Shadowed)
        } else if self.can_prepare_keeper_writes() {
            Some(KeeperOffer::All)
        } else {
            Some(KeeperOffer::Reads)
        }
    }

    /// True if the write would turn the extensions off, or uses ClickHouse's longer frames to store
    /// a value above `jute.maxbuffer`.
    #[inline(never)]
    pub(super) fn breaks_keeper_rules(&self, cx: &Context<'_>, write: &WriteRequest<'_>) -> bool {
        let bytes_max = self.settings.limits.frame_bytes_max as usize;
        let is_too_long = |data: Option<&[u8]>| data.is_some_and(|it| it.len() > bytes_max);

        write.parts().iter().any(|part| match part.as_create() {
            Some(create) if create.path == wire::keeper::ROOT => {
                !CreateMode::from_code(create.flags).is_some_and(CreateMode::is_sequential)
                    && cx.replica.tree.node(&create.path).is_none()
            }
            Some(create) => is_too_long(create.data),
            None => matches!(part, WriteRequest::SetData(set) if is_too_long(set.data)),
        })
    }

    /// Reports the offer if it has changed.
    pub(super) fn report_keeper_offer(&mut self, cx: &mut Context<'_>) {
        if let Some(offer) = self.keeper_offer(&cx.replica.tree)
            && self.reported_keeper_offer.replace(offer) != Some(offer)
        {
            cx.sink.on_keeper_offer(offer);
        }
    }

    /// Closes the held connections whose flags the new leader outdates. A client reads them only
    /// once, so it learns of neither a loss nor a gain in any other way.
    pub(super) fn renew_keeper_offers(&mut self, cx: &mut Context<'_>) {
        self.report_keeper_offer(cx);

        let can_prepare = self.can_prepare_keeper_writes();
        for conn in self.connections.ids() {
            let Some(connection) = self.connections.get(conn) else { continue };
            let is_outdated = connection.state.keeper.update_writes(can_prepare);
            if is_outdated {
                self.abandon_connection(cx, conn, CHANGED);
            }
        }
    }

    /// Closes a connection that starts one of Keeper's writes under a leader without them. Its
    /// client may have sent that before the leader changed, without reading the flags.
    #[cold]
    pub(super) fn check_keeper_write(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        // A held write is checked when it is started again, under the next leader.
        if !self.can_prepare_keeper_writes()
            && self.connections.get(conn).is_some_and(|it| !it.is_held())
        {
            self.abandon_connection(cx, conn, CHANGED);
        }
    }
}
