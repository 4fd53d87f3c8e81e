//! A rule of the limits file, and the clients and paths that it selects.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::num::NonZeroU64;

use base::SessionId;
use ipnet::IpNet;
use wire::Id;

/// One line of the limits file. A client must match an entry of each selector that is not empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LimitRule {
    /// The unique name, for logs and metrics.
    pub name: String,
    /// Selects by scheme and user name. The name `*` matches all users of the scheme.
    pub identities: Vec<(String, String)>,
    /// Selects by the address of the connection.
    pub addresses: Vec<IpNet>,
    /// Selects by session id.
    pub session_ids: Vec<SessionId>,
    /// Restricts the rule to operations in these subtrees.
    pub paths: Vec<String>,
    /// The clients that share the rates and the number of sessions.
    pub scope: LimitScope,
    /// The rate of operations.
    pub requests_per_second: Option<NonZeroU64>,
    /// The rate of the bytes of requests, and of the replies to reads.
    pub bytes_per_second: Option<NonZeroU64>,
    /// The watches of one session.
    pub watches: Option<usize>,
    /// The ephemeral znodes of one session.
    pub ephemerals: Option<usize>,
    /// The connected sessions.
    pub sessions: Option<usize>,
    /// True if the selected requests are refused.
    pub denies: bool,
    /// True if no rule applies to the selected clients.
    pub exempts: bool,
    /// True if an excess is only logged and counted.
    pub is_report_only: bool,
}

/// The clients of a rule that share one allowance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LimitScope {
    /// All of them.
    #[default]
    Rule,
    /// Those with the same address.
    Address,
    /// Those with the same selected identity.
    Identity,
    /// The connections of one session.
    Session,
}

/// One of the limits of a [`LimitRule`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields of the rule describe them")]
pub enum LimitKind {
    Requests,
    Bytes,
    Watches,
    Ephemerals,
    Sessions,
    Deny,
}

impl LimitKind {
    pub(super) const COUNT: usize = 6;

    /// The word in the limits file.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            LimitKind::Requests => "requestsPerSecond",
            LimitKind::Bytes => "bytesPerSecond",
            LimitKind::Watches => "watches",
            LimitKind::Ephemerals => "ephemerals",
            LimitKind::Sessions => "sessions",
            LimitKind::Deny => "deny",
        }
    }
}

/// What rules select a connection by.
pub(crate) struct Client<'a> {
    pub(crate) address: IpAddr,
    pub(crate) session: SessionId,
    pub(crate) identities: &'a [Id<'static>],
}

impl Client<'_> {
    pub(super) fn is_superuser(&self) -> bool {
        self.identities.iter().any(|id| id.scheme() == "super" || user(id) == ("sasl", "super"))
    }
}

/// Identifies the clients that share an allowance, within one rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Group {
    All,
    Address(IpAddr),
    Identity(String, String),
    Session(SessionId),
}

/// The scheme and the name, without a password's hash.
fn user<'a>(id: &'a Id<'static>) -> (&'a str, &'a str) {
    match id.scheme() {
        "digest" => ("digest", id.name().split(':').next().unwrap_or_default()),
        scheme => (scheme, id.name()),
    }
}

impl LimitRule {
    /// True if a znode can have this path.
    #[must_use]
    pub fn is_valid_path(path: &str) -> bool {
        wire::path::validate(path).is_ok()
    }

    /// The limits that the rule sets.
    pub fn kinds(&self) -> impl Iterator<Item = LimitKind> {
        let all: [_; LimitKind::COUNT] = [
            self.requests_per_second.map(|_| LimitKind::Requests),
            self.bytes_per_second.map(|_| LimitKind::Bytes),
            self.watches.map(|_| LimitKind::Watches),
            self.ephemerals.map(|_| LimitKind::Ephemerals),
            self.sessions.map(|_| LimitKind::Sessions),
            self.denies.then_some(LimitKind::Deny),
        ];
        all.into_iter().flatten()
    }

    /// True if the rule refuses every request of its clients.
    pub(super) fn denies_all(&self) -> bool {
        self.denies && self.paths.is_empty() && !self.is_report_only
    }

    /// Returns the client's group, if the rule selects the client.
    pub(super) fn select(&self, client: &Client<'_>) -> Option<Group> {
        let identity = client
            .identities
            .iter()
            .map(user)
            .find(|(scheme, name)| self.selects_user(scheme, name));
        let has_address = self.addresses.iter().any(|range| range.contains(&client.address));
        let is_selected = (self.identities.is_empty() || identity.is_some())
            && (self.addresses.is_empty() || has_address)
            && (self.session_ids.is_empty() || self.session_ids.contains(&client.session));
        if !is_selected {
            return None;
        }

        Some(match (self.scope, identity) {
            (LimitScope::Rule, _) | (LimitScope::Identity, None) => Group::All,
            (LimitScope::Identity, Some((scheme, name))) => {
                Group::Identity(scheme.into(), name.into())
            }
            (LimitScope::Address, _) => Group::Address(client.address),
            (LimitScope::Session, _) => Group::Session(client.session),
        })
    }

    fn selects_user(&self, scheme: &str, name: &str) -> bool {
        self.identities.iter().any(|(selected_scheme, selected_name)| {
            selected_scheme == scheme && (selected_name == "*" || selected_name == name)
        })
    }

    /// True if the rule applies to an operation on this path.
    pub(super) fn covers(&self, path: &str) -> bool {
        let is_within = |root: &String| {
            let rest = path.strip_prefix(root.trim_end_matches('/'));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        self.paths.is_empty() || self.paths.iter().any(is_within)
    }

    /// True if the rule covers `path`, or a path up to `depth` levels below it.
    pub(super) fn covers_down_to(&self, path: &str, depth: usize) -> bool {
        let is_reached = |root: &String| {
            let rest = root.trim_end_matches('/').strip_prefix(path.trim_end_matches('/'));
            rest.is_some_and(|rest| rest.starts_with('/') && rest.matches('/').count() <= depth)
        };
        self.covers(path) || depth > 0 && self.paths.iter().any(is_reached)
    }
}
