//! The leader's handling of an operator's request to hand over to another voter.
//!
//! The client protocol has no such operation, so it is a `reconfig` request that other servers
//! reject ([`ReconfigRequest::successor`](wire::ReconfigRequest::successor)). It needs the same
//! permission. Its result is always an error transaction: RECONFIGINPROGRESS if the hand-over has
//! begun (C-126).

use base::{Now, ServerId};
use tree::{Tree, permits};
use wire::{ErrorCode, Perms};
use zab::{Input, TransferError};

use super::ServerCore;
use crate::primary::Caller;

const CONFIG: &str = "/zookeeper/config";

impl ServerCore {
    pub(super) fn may_write_config(&self, tree: &Tree, caller: Caller<'_>) -> bool {
        let rules = &self.settings.rules;
        tree.node(CONFIG).is_some_and(|config| {
            rules.skip_acl || permits(&rules.schemes, config.acl(), Perms::WRITE, caller.identities)
        })
    }

    pub(super) fn start_transfer(
        &mut self,
        tree: &Tree,
        now: Now,
        caller: Caller<'_>,
        successor: ServerId,
    ) {
        let may_write = self.may_write_config(tree, caller);
        let code = match self.replication.member_mut() {
            None => ErrorCode::Unimplemented,
            Some(_) if !may_write => ErrorCode::NoAuth,
            Some(member) if member.peer.id() == successor => ErrorCode::ReconfigInProgress,
            Some(member) => match member.peer.check_transfer(now.mono_ms, successor) {
                Ok(()) => ErrorCode::ReconfigInProgress,
                Err(TransferError::Unsupported) => ErrorCode::Unimplemented,
                Err(TransferError::NotEligible) => ErrorCode::BadArguments,
                Err(TransferError::NotReady) => ErrorCode::NewConfigNoQuorum,
            },
        };

        let Some(preparer) = self.role.preparer_mut() else { return };
        preparer.prepare_error(now, caller, code);

        // Nothing is proposed once the hand-over has begun, so the request's result goes first.
        self.propose(now);

        if code == ErrorCode::ReconfigInProgress
            && let Some(member) = self.replication.member_mut()
        {
            member.handle_zab_input(&mut self.role, now, Input::TransferLeadership(successor));
        }
    }
}
