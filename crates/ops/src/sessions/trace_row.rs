//! A line of a trace, as commands and the console show it.

use inspect::acl::{letters, names, text};
use rookeeper_client::SessionId;
use serde::Serialize;
use wire::trace::{TraceLine, TraceRefusal, kind};

use super::row::result_name;

/// One line of `rookeeper trace --json`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TraceRow {
    /// On the member's clock, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The member that reports it; `None` for a standalone server.
    pub member: Option<i64>,
    /// `None` for a connection that has no session yet.
    #[serde(serialize_with = "serialize_session")]
    pub session: Option<SessionId>,
    /// The client's address, with its port if that is known.
    pub address: Option<String>,
    /// Each as `scheme:name`.
    pub identities: Vec<String>,
    /// `request`, `watch`, `session` or `limit`.
    pub kind: String,
    /// The name of a request, or what has happened.
    pub operation: String,
    /// The path, without regard to a chroot.
    pub path: Option<String>,
    /// `ok`, or the name of an error.
    pub result: String,
    /// The measures of a request.
    #[serde(flatten)]
    pub measures: Option<Measures>,
    /// The operations of a multi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub multi: Option<Multi>,
    /// The type of a watch or an event, or a cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The ACL that has refused the client.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<AclRefusal>,
    /// The names of the client limits that have applied.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub limits: Vec<String>,
}

/// What a request has cost.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Measures {
    /// From the start of the request to its reply, within the server.
    pub latency_ms: f64,
    /// The size of the request.
    pub bytes_in: i64,
    /// The size of the reply.
    pub bytes_out: i64,
}

/// The operations of a multi or a multiRead.
#[derive(Clone, Debug, Serialize)]
pub struct Multi {
    /// Their number.
    pub count: i64,
    /// The first that the filter selects, each as `OPERATION PATH`.
    pub operations: Vec<String>,
}

/// Why an ACL has refused a client.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AclRefusal {
    /// The permission that is missing, such as `read`.
    pub permission: String,
    /// The znode that has the ACL.
    pub znode: String,
    /// Its first entries, without hashes.
    pub acl: Vec<String>,
    /// The number of all its entries.
    pub entry_count: i32,
    /// True if the ACL grants the permission to the client's user, under another password.
    pub wrong_password: bool,
}

impl AclRefusal {
    fn new(refusal: TraceRefusal<'_>, identities: &[String]) -> AclRefusal {
        let TraceRefusal { perms, znode, acl, entry_count } = refusal;

        // Without the hashes, such an ACL would seem to allow the request.
        let mut users = acl.iter().filter(|it| it.id.scheme() == "digest" && it.perms & perms != 0);
        let wrong_password =
            users.any(|it| identities.contains(&format!("digest:{}", it.id.name())));

        AclRefusal {
            permission: names(&letters(perms)).join(" or "),
            znode: znode.into(),
            acl: acl.iter().map(text).collect(),
            entry_count,
            wrong_password,
        }
    }
}

impl TraceRow {
    pub(super) fn new(member: Option<i64>, line: TraceLine<'_>) -> TraceRow {
        let owned = |texts: Vec<_>| Vec::from_iter(texts.into_iter().map(String::from));
        let identities = owned(line.identities);
        let measures = Measures {
            latency_ms: line.latency_us as f64 / 1000.0,
            bytes_in: line.bytes_in,
            bytes_out: line.bytes_out,
        };
        let multi = Multi { count: line.part_count, operations: owned(line.parts) };

        TraceRow {
            time_ms: line.time_ms,
            member,
            session: Some(line.session).filter(|it| *it != SessionId::NONE),
            address: line.address.map(String::from),
            measures: (line.kind == kind::REQUEST).then_some(measures),
            kind: line.kind.into(),
            operation: line.operation.into(),
            path: line.path.map(String::from),
            result: result_name(line.error),
            multi: (multi.count > 0).then_some(multi),
            detail: line.detail.map(String::from),
            refusal: line.refusals.into_iter().next().map(|it| AclRefusal::new(it, &identities)),
            limits: owned(line.limits),
            identities,
        }
    }

    /// True unless the line has an error.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        self.result == "ok"
    }
}

fn serialize_session<S: serde::Serializer>(
    id: &Option<SessionId>,
    to: S,
) -> Result<S::Ok, S::Error> {
    id.map(|id| id.to_string()).serialize(to)
}
