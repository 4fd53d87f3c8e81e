//! The leader's handling of `reconfig` requests.

use base::{ServerId, Zxid, mutant};
use wire::{ErrorCode, ReconfigRequest, WriteRequest};
use zab::{ConfigChange, MemberAddress, ReconfigError};

use super::{Context, ServerCore};
use crate::client::RejectedReconfig;
use crate::primary::Caller;
use crate::replication::Role;

impl ServerCore {
    /// The line with which a `reconfig` request has invited a server that is not a member. Only a
    /// leader has invitations.
    #[must_use]
    pub fn invited(&self, server: ServerId) -> Option<&MemberAddress> {
        let Role::Leading(_, leader) = &self.role else { return None };
        leader.invitations.get(server)
    }

    /// Prepares a `reconfig` request and proposes it at once, so that the next request finds the
    /// change in progress. A server that cannot reconfigure rejects it like any other write.
    pub(super) fn start_reconfig(
        &mut self,
        cx: &mut Context<'_>,
        caller: Caller<'_>,
        request: &ReconfigRequest<'_>,
    ) {
        let tree = &cx.replica.tree;
        let now = cx.now;
        if let Some(successor) = request.successor() {
            return self.start_transfer(tree, now, caller, successor);
        }

        // The new version is the next zxid, so the earlier transactions must be proposed.
        self.propose(now);

        let change = config_change(request);
        let may_write = self.may_write_config(tree, caller);
        if may_write {
            self.invite(cx, caller, &change);
        }

        let Caller { session, identities, .. } = caller;
        let mut report = |reason| {
            let rejected = RejectedReconfig { session, identities, request, reason };
            cx.sink.on_reconfig_rejected(&rejected);
        };

        let Role::Leading(preparer, leader) = &mut self.role else { return };
        let member = self.replication.member_mut();
        let Some((rules, member)) = member.and_then(|member| Some((member.reconfig?, member)))
        else {
            report(if self.settings.rules.reconfig_enabled {
                "this server is standalone"
            } else {
                "reconfigEnabled is not set on the leader"
            });
            let request = WriteRequest::Reconfig(request.clone());
            return preparer.prepare_request(tree, now, caller, Some(&request));
        };

        mutant!(ReconfigIgnoresVersion, let change = ConfigChange { expected_version: None, ..change });
        let next = match member.peer.check_reconfig(&change, rules) {
            Ok(next) => next,
            Err(error) => {
                report(error.reason());
                return preparer.prepare_error(now, caller, error_code(error));
            }
        };

        if !preparer.prepare_reconfig(tree, now, caller, &next.to_text()) {
            report(if may_write {
                "the configuration exceeds jute.maxbuffer"
            } else {
                "the client may not write /zookeeper/config"
            });
            return;
        }

        if let Some(batch) = preparer.batch.take(0) {
            debug_assert_eq!(batch.entries.len(), 1, "a reconfig shares its batch");
            leader.proposed_bytes += batch.bytes.len();
            leader.invitations.remove_members(&next);
            member.propose_reconfig(&mut self.role, now, batch.bytes, next);
        }
    }

    /// Invites the servers that an authorized request adds.
    fn invite(&mut self, cx: &mut Context<'_>, caller: Caller<'_>, change: &ConfigChange<'_>) {
        let member = self.replication.member().filter(|member| member.reconfig.is_some());
        let (Some(member), Some(leader)) = (member, self.role.leader_mut()) else { return };

        let membership = member.peer.membership();
        for (server, address) in change.named_servers() {
            let is_listed = membership.committed.contains(server)
                || membership.pending.as_ref().is_some_and(|pending| pending.contains(server));
            if !is_listed && leader.invitations.insert(server, address.clone()) {
                cx.sink.on_invited(caller.session, server, &address);
            }
        }
    }
}

fn config_change<'r>(request: &'r ReconfigRequest<'_>) -> ConfigChange<'r> {
    ConfigChange {
        joining: request.joining_servers.as_deref().unwrap_or_default(),
        leaving: request.leaving_servers.as_deref().unwrap_or_default(),
        members: request.new_members.as_deref(),
        expected_version: (request.config_id != -1).then_some(Zxid(request.config_id)),
    }
}

fn error_code(error: ReconfigError) -> ErrorCode {
    match error {
        ReconfigError::InProgress => ErrorCode::ReconfigInProgress,
        ReconfigError::BadVersion => ErrorCode::BadVersion,
        ReconfigError::Undecodable(_) => ErrorCode::MarshallingError,
        ReconfigError::BadArguments(_) => ErrorCode::BadArguments,
        ReconfigError::NoQuorum => ErrorCode::NewConfigNoQuorum,
    }
}
