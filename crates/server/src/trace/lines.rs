//! Builds the lines of a trace from requests, watch events and the lives of sessions.

use node::{LimitKind, LimitRule, RestoredWatch, WatchType, restored_watches};
use tree::AclList;
use wire::trace::{SESSION_ENDED, TraceLine, TraceRefusal, kind};
use wire::{
    AddWatchMode, ErrorCode, EventType, OpCode, Perms, ReadRequest, Text, WriteRequest, path,
};

use super::client::Client;
use super::operation::{Operation, is_multi_read, name_of, visit_operations};
use super::tracer::Scene;
use crate::net::tap::Reply;

/// The operations of a multi that its line shows.
const PARTS_MAX: usize = 16;

/// A request's length, xid and opcode.
const REQUEST_HEADER_BYTES: usize = 12;

const NO_AUTH: i32 = ErrorCode::NoAuth.code();
const NO_NODE: i32 = ErrorCode::NoNode.code();

/// A request with its reply.
pub(crate) struct Exchange<'a> {
    pub(crate) op: OpCode,
    pub(crate) body: &'a [u8],
    pub(crate) reply: &'a Reply,
    /// The names of the client limits that have refused it.
    pub(crate) limits: &'a [&'a str],
}

impl Exchange<'_> {
    /// True for a failure. That a znode is missing is an ordinary answer to `exists`.
    fn is_failure(&self, error: i32) -> bool {
        error != 0 && (self.op, error) != (OpCode::Exists, NO_NODE)
    }
}

/// Something other than a request that has happened to a client.
pub(crate) enum Notice {
    /// An event is sent.
    Fired(EventType, String),
    /// An event is dropped, because this ACL does not let the client read.
    Withheld(EventType, String, AclList),
    /// The session has taken this step.
    Session { step: &'static str, error: Option<ErrorCode>, detail: Option<String> },
    /// The client exceeds this limit of the rule.
    Exceeded(Box<LimitRule>, LimitKind),
}

/// What the operations of one request contribute to its line.
#[derive(Default)]
struct Summary {
    count: usize,
    /// True if an operation is within the filter's subtree.
    is_selected: bool,
    has_watch: bool,
    error: i32,
    /// The path that says most, with its rank.
    subject: Option<(u8, String)>,
    parts: Vec<(OpCode, String)>,
    refusal: Option<TraceRefusal<'static>>,
}

impl Scene<'_> {
    pub(super) fn record_request(&self, client: &Client, exchange: &Exchange<'_>) {
        let Exchange { op, body, reply, limits } = *exchange;
        let filter = &self.tracer.filter;
        let latency_us = reply.latency.as_micros().try_into().unwrap_or(i64::MAX);
        if latency_us < filter.latency_min_us {
            return;
        }

        let summary = self.summarize(client, exchange);
        let has_watch = summary.has_watch;
        let is_selected = summary.is_selected || self.tracer.selects_path(None);
        if is_selected && (!filter.only_errors || exchange.is_failure(summary.error)) {
            let path = reply.created.as_ref().or(summary.subject.as_ref().map(|it| &it.1));
            let part = |(op, path): &(_, String)| format!("{} {}", name_of(*op), self.show(path));
            let is_multi = op.is_multi() || is_multi_read(op);

            self.push(client, || TraceLine {
                kind: kind::REQUEST.into(),
                operation: name_of(op).into(),
                path: path.map(|path| self.show(path)),
                error: summary.error,
                latency_us,
                bytes_in: signed(REQUEST_HEADER_BYTES + body.len()),
                bytes_out: signed(reply.bytes),
                part_count: if is_multi { signed(summary.count) } else { 0 },
                parts: summary.parts.iter().map(|it| part(it).into()).collect(),
                refusals: Vec::from_iter(summary.refusal),
                limits: limits.iter().copied().map(Text::from).collect(),
                ..TraceLine::default()
            });
        }

        if has_watch {
            visit_operations(op, body, self.settings.limits, |operation| {
                if let Some(watch_type) = self.watch_set_by(client, exchange, operation) {
                    self.record_watch(client, operation.path, watch_type);
                }
            });
        }
        self.visit_restored(exchange, |watch| self.record_restored(client, watch));
    }

    fn summarize(&self, client: &Client, exchange: &Exchange<'_>) -> Summary {
        let Exchange { op, body, reply, limits } = *exchange;
        let mut summary = Summary { error: reply.error, ..Summary::default() };

        visit_operations(op, body, self.settings.limits, |operation| {
            let is_cause = if is_multi_read(op) {
                // Its parts fail one by one, and a missing znode is an ordinary answer.
                summary.error == 0 && self.find_refusal(client, operation).is_some()
            } else {
                reply.error != 0 && (!op.is_multi() || reply.failed_part == Some(summary.count))
            };
            if is_cause && summary.error == 0 {
                summary.error = NO_AUTH;
            }
            if is_cause && summary.error == NO_AUTH && limits.is_empty() {
                summary.refusal = self
                    .find_refusal(client, operation)
                    .or_else(|| self.find_own_refusal(exchange, operation));
            }

            let is_selected = self.tracer.selects_path(Some(operation.path));
            summary.count += 1;
            summary.is_selected |= is_selected;
            summary.has_watch |= operation.watch.is_some();

            // Kafka begins each multi with the same check, which says nothing about it.
            let rank = 4 * u8::from(is_cause)
                + 2 * u8::from(is_selected)
                + u8::from(operation.op != OpCode::Check);
            if summary.subject.as_ref().is_none_or(|(best, _)| rank > *best) {
                summary.subject = Some((rank, operation.path.into()));
            }

            let is_part = op.is_multi() || is_multi_read(op);
            if is_part && (is_selected || is_cause) && summary.parts.len() < PARTS_MAX {
                summary.parts.push((operation.op, operation.path.into()));
            }
        });
        summary
    }

    /// The first ACL in the tree that refuses the operation. Descendants are not searched.
    fn find_refusal(
        &self,
        client: &Client,
        operation: Operation<'_>,
    ) -> Option<TraceRefusal<'static>> {
        operation.needs.iter().flatten().find_map(|need| {
            let acl = self.tree.node(need.znode)?.acl();
            let is_refused = !self.permits(acl, need.perms, client);
            is_refused.then(|| self.refusal(need.perms, need.znode, acl))
        })
    }

    /// The ACL of a znode that the failed multi itself would have created.
    fn find_own_refusal(
        &self,
        exchange: &Exchange<'_>,
        operation: Operation<'_>,
    ) -> Option<TraceRefusal<'static>> {
        let need = operation.needs[0]?;
        let multi = WriteRequest::decode(exchange.op, exchange.body, self.settings.limits).ok()?;

        let earlier = multi.parts().iter().take(exchange.reply.failed_part?);
        let create =
            earlier.filter_map(WriteRequest::as_create).rfind(|it| it.path == need.znode)?;
        Some(self.refusal(need.perms, need.znode, create.acl.as_deref()?))
    }

    /// The watch that an operation has set. A read sets none if it fails, except `exists`.
    fn watch_set_by(
        &self,
        client: &Client,
        exchange: &Exchange<'_>,
        operation: Operation<'_>,
    ) -> Option<WatchType> {
        let is_set = || match self.tree.node(operation.path) {
            _ if exchange.is_failure(exchange.reply.error) => false,
            _ if !is_multi_read(exchange.op) => true,
            Some(_) => self.find_refusal(client, operation).is_none(),
            None => operation.op == OpCode::Exists,
        };
        operation.watch.filter(|_| is_set())
    }

    /// Calls `visit` for each watch of a setWatches request.
    pub(super) fn visit_restored(
        &self,
        exchange: &Exchange<'_>,
        visit: impl Fn(RestoredWatch<'_>),
    ) {
        let Exchange { op, body, reply, .. } = *exchange;
        if matches!(op, OpCode::SetWatches | OpCode::SetWatches2)
            && reply.error == 0
            && let Ok(ReadRequest::SetWatches(set)) =
                ReadRequest::decode(op, body, self.settings.limits)
        {
            restored_watches(self.tree, &set).for_each(visit);
        }
    }

    fn record_restored(&self, client: &Client, watch: RestoredWatch<'_>) {
        let RestoredWatch { watch_type, path, node, missed } = watch;
        let Some(event) = missed else { return self.record_watch(client, path, watch_type) };

        let refusing =
            node.map(|it| it.acl()).filter(|acl| !self.permits(acl, Perms::READ, client));
        self.record_event(client, event, path, refusing);
    }

    fn record_watch(&self, client: &Client, path: &str, watch_type: WatchType) {
        let detail = match watch_type {
            WatchType::Data => "data",
            WatchType::Children => "children",
            WatchType::Persistent(AddWatchMode::Persistent) => "persistent",
            WatchType::Persistent(AddWatchMode::PersistentRecursive) => "recursive",
        };

        if self.selects_notice(Some(path), false) {
            self.push(client, || self.watch_line("set", path, detail));
        }
    }

    /// Records an event, which is withheld if there is a `refusing` ACL.
    fn record_event(
        &self,
        client: &Client,
        event: EventType,
        path: &str,
        refusing: Option<&AclList>,
    ) {
        if !self.selects_notice(Some(path), refusing.is_some()) {
            return;
        }

        let detail = match event {
            EventType::NodeCreated => "NodeCreated",
            EventType::NodeDeleted => "NodeDeleted",
            EventType::NodeDataChanged => "NodeDataChanged",
            EventType::NodeChildrenChanged => "NodeChildrenChanged",
        };
        self.push(client, || match refusing {
            None => self.watch_line("fired", path, detail),
            Some(acl) => TraceLine {
                error: NO_AUTH,
                refusals: vec![self.refusal(Perms::READ, path, acl)],
                ..self.watch_line("withheld", path, detail)
            },
        });
    }

    fn watch_line(
        &self,
        step: &'static str,
        path: &str,
        detail: &'static str,
    ) -> TraceLine<'static> {
        TraceLine {
            kind: kind::WATCH.into(),
            operation: step.into(),
            path: Some(self.show(path)),
            detail: Some(detail.into()),
            ..TraceLine::default()
        }
    }

    pub(super) fn record_notice(&self, client: &Client, notice: &Notice) {
        match notice {
            Notice::Fired(event, path) => self.record_event(client, *event, path, None),
            Notice::Withheld(event, path, acl) => {
                self.record_event(client, *event, path, Some(acl))
            }
            Notice::Session { step, error, detail } => {
                let ephemeral =
                    (*step == SESSION_ENDED).then(|| self.find_ephemeral(client)).flatten();
                if self.selects_notice(ephemeral.as_deref(), error.is_some()) {
                    self.push(client, || TraceLine {
                        kind: kind::SESSION.into(),
                        operation: (*step).into(),
                        path: ephemeral.map(|path| self.show(&path)),
                        error: error.map_or(0, ErrorCode::code),
                        detail: detail.as_deref().map(Text::from),
                        ..TraceLine::default()
                    });
                }
            }
            Notice::Exceeded(rule, limit) => self.record_excess(client, rule, *limit),
        }
    }

    /// An ephemeral znode of the client in the filter's subtree. No request shows its deletion.
    fn find_ephemeral(&self, client: &Client) -> Option<String> {
        let root = Some(self.tracer.filter.path.trim_end_matches('/'))
            .filter(|_| !self.tracer.selects_path(None))?;
        let mut owned = self.tree.ephemerals_with_prefix(client.session, root);
        owned.find(|path| self.tracer.selects_path(Some(path)))
    }

    fn record_excess(&self, client: &Client, rule: &LimitRule, limit: LimitKind) {
        // A rule can delay requests in the filter's subtree unless its own subtrees are elsewhere.
        let root = &*self.tracer.filter.path;
        let overlaps = |it: &String| path::is_within(it, root) || path::is_within(root, it);
        let is_related =
            root.is_empty() || rule.paths.is_empty() || rule.paths.iter().any(overlaps);

        if is_related && self.selects_notice(Some(root), true) {
            self.push(client, || TraceLine {
                kind: kind::LIMIT.into(),
                operation: "exceeded".into(),
                detail: Some(limit.name().into()),
                limits: vec![rule.name.as_str().into()],
                ..TraceLine::default()
            });
        }
    }

    /// True if the filter selects a line that is no request, and so has no latency.
    fn selects_notice(&self, path: Option<&str>, is_failure: bool) -> bool {
        let filter = &self.tracer.filter;
        filter.latency_min_us == 0
            && (is_failure || !filter.only_errors)
            && self.tracer.selects_path(path)
    }
}

fn signed(count: usize) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}
