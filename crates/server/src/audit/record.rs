//! An audit record, and its line: `key=value` fields with a tab between them.

use std::fmt::Write as _;
use std::sync::Arc;

use base::SessionId;
use formats::secrets::{HIDDEN, may_be_password};
use jiff::Timestamp;
use tree::is_bare_secret;
use wire::keeper::KeeperWrite;
use wire::{Acl, CreateMode, Id, Perms, WriteRequest};

/// The `result` field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Success,
    Failure,
    /// The operation was started, and this server does not know its outcome.
    Invoked,
}

impl Verdict {
    pub(super) fn of(has_succeeded: bool) -> Verdict {
        if has_succeeded { Verdict::Success } else { Verdict::Failure }
    }
}

/// Who has caused an event.
#[derive(Clone)]
pub(super) enum Actor {
    /// A client, with the identities of its connection.
    Client(SessionId, Arc<[Id<'static>]>),
    /// The server, for a session or for itself.
    Server(Option<SessionId>),
    /// The server, under the name of one of its JAAS logins.
    Login(Arc<str>),
}

impl Actor {
    /// The length of the identities, which a client chooses.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Actor::Client(_, identities) => identities.iter().map(|it| it.name().len()).sum(),
            Actor::Server(_) | Actor::Login(_) => 0,
        }
    }

    /// True if both hold the same copy of their identities.
    pub(super) fn shares_memory(&self, other: &Actor) -> bool {
        matches!((self, other), (Actor::Client(_, a), Actor::Client(_, b)) if Arc::ptr_eq(a, b))
    }
}

/// What was done, without any znode data.
pub(super) struct Event {
    pub(super) operation: &'static str,
    pub(super) znode: Option<String>,
    pub(super) mode: Option<CreateMode>,
    pub(super) acl: Option<String>,
    /// The session that an operator closes.
    pub(super) target: Option<SessionId>,
}

impl Event {
    pub(super) const MULTI: &str = "multiOperation";
    pub(super) const RECONFIG: &str = "reconfig";

    pub(super) fn new(operation: &'static str, znode: Option<&str>) -> Event {
        Event { operation, znode: znode.map(str::to_owned), mode: None, acl: None, target: None }
    }

    /// The event of a request as it was sent, or `None` if it is not audited.
    pub(super) fn of(request: &WriteRequest<'_>) -> Option<Event> {
        Some(match request {
            WriteRequest::Create(create) => Event {
                mode: CreateMode::from_code(create.flags),
                ..Event::new("create", Some(&create.path))
            },
            WriteRequest::Delete(delete) => Event::new("delete", Some(&delete.path)),
            WriteRequest::DeleteContainer(delete) => Event::new("delete", Some(&delete.path)),
            WriteRequest::SetData(set) => Event::new("setData", Some(&set.path)),
            WriteRequest::SetAcl(set) => Event {
                acl: Some(set.acl.iter().flatten().map(acl_text).collect()),
                ..Event::new("setAcl", Some(&set.path))
            },
            WriteRequest::Keeper(write) => match &**write {
                KeeperWrite::CreateIfNotExists(create) => {
                    Event::of(&WriteRequest::Create(create.clone()))?
                }
                KeeperWrite::RemoveRecursive(_) | KeeperWrite::TryRemove(_) => {
                    Event::new("delete", request.path())
                }
                KeeperWrite::CheckNotExists(_) | KeeperWrite::CheckStat(..) => return None,
            },
            WriteRequest::Multi(_) => Event::new(Event::MULTI, None),
            WriteRequest::Reconfig(_) => Event::new(Event::RECONFIG, None),
            WriteRequest::Check(_) | WriteRequest::CloseSession => return None,
        })
    }

    /// The event of a request that could not be decoded.
    pub(super) fn of_undecodable(op: wire::OpCode) -> Option<Event> {
        use wire::OpCode::*;

        // There is no wildcard, so that a new opcode cannot be logged as another operation.
        let operation = match op {
            Create | Create2 | CreateContainer | CreateTtl | CreateIfNotExists => "create",
            Delete | DeleteContainer | TryRemove | RemoveRecursive => "delete",
            SetData => "setData",
            SetAcl => "setAcl",
            Multi | KeeperMulti => Event::MULTI,
            Reconfig => Event::RECONFIG,
            CloseSession | CreateSession | CheckNotExists | CheckStat | Error | Notification
            | Exists | GetData | GetAcl | GetChildren | Sync | Ping | GetChildren2 | Check
            | CheckWatches | RemoveWatches | MultiRead | Auth | SetWatches | Sasl
            | GetEphemerals | GetAllChildrenNumber | SetWatches2 | AddWatch | WhoAmI
            | FilteredList | ListWithData | ListRecursive | KeeperMultiRead | Admin => return None,
        };
        Some(Event::new(operation, None))
    }

    /// The memory of a record with this event, in bytes.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Record>() + self.znode.iter().chain(&self.acl).map(String::len).sum::<usize>()
    }
}

fn acl_text(acl: &Acl<'_>) -> String {
    let letters = [
        (Perms::CREATE, 'c'),
        (Perms::DELETE, 'd'),
        (Perms::READ, 'r'),
        (Perms::WRITE, 'w'),
        (Perms::ADMIN, 'a'),
    ];
    let perms: String = letters.iter().filter(|it| acl.perms & it.0 != 0).map(|it| it.1).collect();

    // Java's clients send an empty id as null, and Java prints that.
    let [scheme, id] = [&acl.id.scheme, &acl.id.id].map(|text| text.as_deref().unwrap_or("null"));
    match id.split_once(':') {
        _ if is_bare_secret(id) => format!("{scheme}:{HIDDEN}:{perms}"),
        Some((user, rest)) if may_be_password(scheme, rest) => {
            format!("{scheme}:{user}:{HIDDEN}:{perms}")
        }
        _ => format!("{scheme}:{id}:{perms}"),
    }
}

fn mode_name(mode: CreateMode) -> &'static str {
    match mode {
        CreateMode::Persistent => "persistent",
        CreateMode::PersistentSequential => "persistent_sequential",
        CreateMode::Ephemeral => "ephemeral",
        CreateMode::EphemeralSequential => "ephemeral_sequential",
        CreateMode::Container => "container",
        CreateMode::PersistentWithTtl => "persistent_with_ttl",
        CreateMode::PersistentSequentialWithTtl => "persistent_sequential_with_ttl",
    }
}

/// One line of the audit log.
pub(super) struct Record {
    pub(super) time: Timestamp,
    pub(super) actor: Actor,
    pub(super) event: Event,
    pub(super) verdict: Verdict,
}

impl Record {
    pub(super) fn new(actor: Actor, event: Event, verdict: Verdict) -> Record {
        Record { time: Timestamp::now(), actor, event, verdict }
    }

    /// The fields in Java's order. Absent ones are left out.
    pub(super) fn fields(&self, server_user: &str) -> String {
        let (session, user, ip) = match &self.actor {
            Actor::Server(session) => (*session, escape(server_user), None),
            Actor::Login(user) => (None, escape(user), None),
            Actor::Client(session, identities) => {
                let users: Vec<String> = identities.iter().filter_map(user_name).collect();
                let address = identities.iter().find(|identity| identity.scheme() == "ip");
                (Some(*session), users.join(","), address.and_then(|it| it.id.as_deref()))
            }
        };

        let Event { operation, znode, mode, acl, target } = &self.event;
        let result = match self.verdict {
            Verdict::Success => "success",
            Verdict::Failure => "failure",
            Verdict::Invoked => "invoked",
        };
        let fields = [
            ("session", session.map(|session| session.to_string())),
            ("user", Some(user)),
            ("ip", ip.map(escape)),
            ("operation", Some((*operation).to_owned())),
            ("znode", znode.as_deref().map(escape)),
            ("znode_type", mode.map(|mode| mode_name(mode).to_owned())),
            ("acl", acl.as_deref().map(escape)),
            ("target", target.map(|session| session.to_string())),
        ];

        let mut line = String::new();
        for (key, value) in fields.into_iter().filter_map(|(key, value)| Some((key, value?))) {
            // Writing to a string cannot fail.
            let _ = write!(line, "{key}={value}\t");
        }
        line + "result=" + result
    }
}

/// The escaped name of an identity. A digest's hash is left out.
fn user_name(identity: &Id<'_>) -> Option<String> {
    let id = identity.id.as_deref()?;
    match identity.scheme() {
        "super" => None,
        node::LOCAL_SCHEME => Some(format!("local:{}", escape(id))),
        "digest" if is_bare_secret(id) => Some(HIDDEN.into()),
        // Any client can choose this name, which must not read as two users.
        "digest" => id.split(':').next().map(|name| escape(name).replace(',', "\\u{2c}")),
        _ => Some(escape(id)),
    }
}

/// Escapes all that could end a field or a line, or control a terminal (C-114).
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        let is_layout = matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match character.is_control() || is_layout || character == '\\' {
            true => escaped.extend(character.escape_default()),
            false => escaped.push(character),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_without_a_colon_are_hidden() {
        let id = Id::new("digest", tree::DigestScheme::default().identity("hunter2"));
        assert_eq!(user_name(&id).unwrap(), HIDDEN);
        assert_eq!(acl_text(&Acl { perms: Perms::READ, id }), "digest:(hidden):r");
    }

    /// C-114
    #[test]
    fn names_and_paths_cannot_forge_a_field_or_a_line() {
        let identities = [
            Id::new("ip", "10.0.0.1"),
            Id::new("digest", "a\tb\nc,root:hash"),
            Id::new("super", ""),
        ];
        let actor = Actor::Client(SessionId(0x1f), identities.into());
        let event = Event::new("delete", Some("/é\r\n\\n\u{1b}\u{85}\u{2028}"));
        let expected = [
            "session=0x1f",
            r"user=10.0.0.1,a\tb\nc\u{2c}root",
            "ip=10.0.0.1",
            "operation=delete",
            r"znode=/é\r\n\\n\u{1b}\u{85}\u{2028}",
            "result=failure",
        ];
        assert_eq!(Record::new(actor, event, Verdict::Failure).fields("zk"), expected.join("\t"));
    }
}
