//! Applies committed transactions, triggers watches and sends replies.

use alloc::collections::BTreeMap;

use base::{Capabilities, Zxid};
use tree::{AclCache, Change, ConnId, Outcome, Rules, Tree, TtlChanges, Watches, permits};
use wire::{ErrorCode, EventType, LogEntry, OpCode, Perms, WatcherEvent};

use super::{ApplyContext, Context, ServerCore};
use crate::client::{
    Connections, Sink, SlowRequest, WithheldEvent, error_of, first_path, multi_error_of,
    write_outcome,
};
use crate::replica::Replica;
use crate::replication::{ApplyStep, RestoreOutcome, Role, SyncWaiter};
use crate::sessions::is_move;

/// The watchers' checks of long ACLs in one batch, during which no identities change.
type WatcherAcls = BTreeMap<ConnId, AclCache>;

/// Sends watch events.
struct Notifier<'c> {
    rules: &'c Rules,
    connections: &'c Connections,
}

impl Notifier<'_> {
    /// Appends the event to the outbox of each watcher that has read permission. Returns the
    /// number of watches.
    fn trigger_watches(
        &self,
        watches: &mut Watches,
        change: &Change<'_>,
        zxid: Zxid,
        acls: &mut WatcherAcls,
        sink: &mut dyn Sink,
    ) -> usize {
        if watches.is_empty() {
            return 0;
        }

        let rules = self.rules;
        let mut events = 0;
        watches.fire(change, |watchers, event: EventType, path, acl| {
            if watchers.is_empty() {
                return;
            }

            // Most nodes are world-readable, which saves looking up each watcher's identities.
            let is_open = rules.skip_acl || permits(&rules.schemes, acl, Perms::READ, &[]);
            let mut may_read = |conn| {
                let Some(connection) = self.connections.get(conn) else { return false };
                let ids = &connection.identities;
                if AclCache::is_worthwhile(acl, ids) {
                    acls.entry(conn).or_default().permits(&rules.schemes, acl, Perms::READ, ids)
                } else {
                    permits(&rules.schemes, acl, Perms::READ, ids)
                }
            };

            let notification = WatcherEvent::new(event, path);
            for &conn in watchers {
                if is_open || may_read(conn) {
                    sink.append(conn, &mut |out| notification.write_framed(zxid, out));
                } else {
                    sink.on_event_withheld(conn, WithheldEvent { event, path, acl });
                }
            }

            sink.on_watches_fired(event, watchers.len());
            events += watchers.len();
        });
        events
    }
}

impl ServerCore {
    /// Applies the committed transactions, triggers watches and replies to clients. The caller must
    /// hold the replica's write lock.
    pub fn apply(&mut self, cx: &mut Context<'_, &mut Replica>) {
        self.prepare_for_steps(cx);

        // Consecutive commits are applied as one batch. Any other step must find the commits before
        // it applied: the reply to a `sync`, for example, would otherwise precede their writes.
        let mut committed = None;
        while let Some(step) = self.replication.next_step(&mut self.role) {
            if !matches!(step, ApplyStep::Commit(_)) {
                self.apply_upto(cx, committed.take());
            }

            match step {
                ApplyStep::Commit(zxid) => committed = Some(zxid),
                ApplyStep::Tree(step) => self.run_tree_step(cx, step),
                ApplyStep::Restore(step) => self.run_restore_step(cx, step),
                ApplyStep::Confirmed(ping_seq) => {
                    if let Some(leader) = self.role.leader_mut() {
                        leader.record_confirmed(ping_seq);
                    }
                }
                ApplyStep::Synced => self.handle_sync_reply(&mut cx.shared()),
                ApplyStep::LeaseReply(reply) => {
                    let (lease, reply) = *reply;
                    self.handle_lease_reply(&mut cx.shared(), lease, reply);
                }
                ApplyStep::Established(epoch) => {
                    self.start_serving(cx, epoch);
                    self.end_installed_restore(RestoreOutcome::Restored);
                }
                ApplyStep::Looking(cause) => self.start_looking(&mut cx.shared(), cause),
            }
        }
        self.apply_upto(cx, committed);

        let ttl_changes = cx.replica.tree.take_ttl_changes();
        if ttl_changes != TtlChanges::default() {
            cx.sink.on_ttl_changes(ttl_changes);
        }

        self.complete_syncs(&mut cx.shared());
        self.send_lease_replies(&mut cx.shared());
        self.maintain_lease(&mut cx.shared());
        self.intake.update_window(&self.connections, cx.now.mono_ms);
    }

    /// Applies committed transactions. A local `sync` is answered before any transaction that was
    /// prepared after it is applied.
    fn apply_upto(&mut self, cx: &mut ApplyContext<'_, '_>, committed: Option<Zxid>) {
        let Some(upto) = committed else { return };

        let is_local = |waiter: &SyncWaiter| !matches!(waiter, SyncWaiter::Learner(_));
        while let Some(leader) = self.role.leader_mut()
            && let Some((waiter, after)) = leader.pop_before(upto, is_local)
        {
            self.apply_entries(cx, after);
            self.complete_sync(&mut cx.shared(), waiter);
        }

        self.apply_entries(cx, upto);
    }

    fn apply_entries(&mut self, cx: &mut ApplyContext<'_, '_>, upto: Zxid) {
        let entries = self.replication.take_entries(cx.replica.tree.last_zxid(), upto);
        let mut acls = WatcherAcls::new();
        for chunk in entries.chunks(Tree::PREFETCH_MAX) {
            // A leader prefetches by its hints, which need no lookups.
            if self.role.preparer().is_none() {
                let paths = chunk.iter().filter_map(|entry| LogEntry::leading_path(entry));
                cx.replica.tree.prefetch(paths);
            }
            for entry in chunk {
                self.apply_entry(cx, entry, &mut acls);
            }
        }

        if let Role::Leading(preparer, leader) = &mut self.role {
            preparer.handle_applied(upto);
            let bytes = entries.iter().map(|entry| entry.len()).sum();
            leader.proposed_bytes = leader.proposed_bytes.saturating_sub(bytes);
        }
    }

    fn apply_entry(&mut self, cx: &mut ApplyContext<'_, '_>, entry: &[u8], acls: &mut WatcherAcls) {
        let entry = LogEntry::decode(entry, cx.replica.tree.options().limits);
        let entry = entry.expect("a transaction is decoded before it is logged");
        let header = &entry.header;

        // A transaction matches only the front of a queue. The lost leader answers no `sync`, so
        // one that stayed there would hide this write, which would then be executed again.
        if self.is_holding_clients() {
            self.complete_syncs_before(&mut cx.shared(), header);
        }

        // Events are queued here, before the reply, so no client sees a change before its event.
        let (mut outcome, events) = self.apply_and_notify(cx, &entry, acls);
        self.check_digest(cx, &entry);

        // A member with a static configuration ignores the change, so its znode must not show it.
        if header.op == OpCode::Reconfig.code()
            && let Some(member) = self.replication.member()
            && member.reconfig.is_none()
        {
            member.publish_config(&mut cx.replica.tree, cx.now);
        }

        let cx = &mut cx.shared();
        let waiter = self.connections.find_waiter(header);
        if header.op == OpCode::CloseSession.code() {
            self.intake.remove_session(header.session);
            self.handle_session_closed(cx, header.session, waiter);
        }

        if let Some(conn) = waiter {
            self.reply_to_write(cx, conn, &entry, &mut outcome, events);
        } else if is_move(header) {
            self.handle_move(cx, header);
        }
    }

    /// Changes the tree and queues the watch events. Also returns the number of watches that fired.
    #[inline]
    fn apply_and_notify<'e>(
        &mut self,
        cx: &mut ApplyContext<'_, '_>,
        entry: &LogEntry<'e>,
        acls: &mut WatcherAcls,
    ) -> (Outcome<'e>, usize) {
        let Replica { tree, watches } = &mut *cx.replica;
        let header = &entry.header;
        let zxid = header.zxid;
        assert!(zxid > tree.last_zxid(), "{zxid} is applied after {}", tree.last_zxid());

        let sink = &mut *cx.sink;
        sink.on_commit(header);
        sink.on_applying(entry, tree);

        let watches = watches.0.get_mut();
        let notifier = Notifier { rules: &self.settings.rules, connections: &self.connections };
        let overlay = self.role.preparer_mut().map(|preparer| &mut preparer.overlay);
        let mut events = 0;
        let outcome = tree.apply_prepared(header, &entry.txn, overlay, &mut |change| {
            sink.on_change(&change);
            self.intake.record_change(header.session, &change);
            events += notifier.trigger_watches(watches, &change, zxid, acls, sink);
        });

        sink.on_applied(header, &outcome);
        (outcome, events)
    }

    /// Compares the tree with the digest of the transaction that has just been applied.
    #[inline]
    fn check_digest(&mut self, cx: &mut ApplyContext<'_, '_>, entry: &LogEntry<'_>) {
        let Some(digest) = entry.digest else { return };
        let zxid = entry.header.zxid;
        let tree = &mut cx.replica.tree;
        let offset = tree.compare_digest(digest.tree_digest.cast_unsigned());

        // The primary has computed its own digests from this very tree. A mismatch there is a bug:
        // preparing and applying disagree.
        let is_own = || self.role.preparer().is_some() && self.replication.has_prepared(zxid);
        assert!(offset == 0 || !is_own(), "digest mismatch after applying transaction {zxid}");

        // Only a Rookeeper leader is known to hash paths in UTF-8.
        let is_comparable = offset == 0
            || tree.has_portable_digest()
            || self.leader_capabilities() != Capabilities::NONE;
        if is_comparable
            && let Some(member) = self.replication.member_mut()
            && !tree.options().digest_disabled
            && let Some(is_first) = member.digests.record(zxid, offset)
        {
            cx.sink.on_digest_mismatch(zxid, is_first);
            member.leave_if_diverged(&mut self.role, cx.now);
        }
    }

    /// Answers the write at the front of the connection's queue, and the reads that waited for it.
    fn reply_to_write(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        entry: &LogEntry<'_>,
        outcome: &mut Outcome<'_>,
        events: usize,
    ) {
        let zxid = entry.header.zxid;
        let err = error_of(outcome);
        if err == ErrorCode::SessionMoved.code() {
            // The session has moved since. The xid alone does not tell which of its connections
            // sent this request, so close the connection instead of replying.
            return self.close_connection(cx, conn);
        }

        let Some((connection, totals)) = self.connections.get_mut(conn) else { return };
        let meta = *connection.requests.next_write().expect("the waiter's next request is a write");
        let write = connection.requests.pop(totals);
        if let (Some(write), OpCode::Create2 | OpCode::Multi) = (&write, meta.op) {
            write.restore_stats(outcome);
        }
        connection.output.record_events(events);

        if meta.op.is_keeper() {
            connection.reply_as_keeper(cx.sink, meta, write, zxid, outcome);
        } else if connection.is_unrequested(meta) {
            connection.complete(cx.sink, meta, zxid, err);
        } else if meta.op != OpCode::CreateSession {
            connection
                .append_reply(cx.sink, &mut |out| write_outcome(out, meta.xid, zxid, outcome));
            connection.complete(cx.sink, meta, zxid, err);
        } else if !connection.state.is_established() {
            // Only a handshake is answered. On an established connection, createSession upgrades a
            // local session, which the client has not asked for.
            connection.complete(cx.sink, meta, zxid, err);
            return self.establish(cx, conn);
        }

        // The reply to one of Keeper's single writes has its error in the header.
        if let Some(code) = multi_error_of(outcome).filter(|_| meta.op.is_multi()) {
            cx.sink.on_multi_failed(conn, code);
        }
        if let Some(slow) = SlowRequest::check(&meta, 0, &self.settings, cx.now) {
            let path = first_path(&entry.txn);
            cx.sink.on_slow_request(conn, &SlowRequest { path, zxid: Some(zxid), ..slow });
        }

        if meta.op == OpCode::CloseSession {
            // The client no longer relies on its session, so this reply needs no lease.
            connection.end_lease(cx.sink);
            self.close_connection(cx, conn);
        } else if connection.requests.has_ready() {
            self.drain_requests(cx, conn);
        }
    }
}
