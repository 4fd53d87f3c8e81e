//! Formats responses as normalized text that is equal when two servers behave alike.
//!
//! Sessions are numbered in order of creation, timestamps are masked, and sets are sorted.

use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use base::{SessionId, Zxid};
use wire::{
    Acl, Buffer, ClientInfo, ConnectResponse, DecodeError, MultiResult, OpCode, Reader, Stat, Text,
    read_results,
};

use crate::processes::client::{self, Frame, reader};

/// Longer data is shown as its length and a hash.
const SHOWN_BYTES: usize = 48;
/// Maximum duration of a run, in milliseconds. Timestamps in this window are masked.
const RUN_MS_MAX: i64 = 24 * 3600 * 1000;
/// How far a server's clock may lag the test's clock, in milliseconds.
const CLOCK_SLACK_MS: i64 = 10_000;

/// A response or disconnect observed on a connection.
#[derive(Clone, Debug)]
pub struct Observation {
    /// The connection's index.
    pub slot: usize,
    /// The normalized text that is compared.
    pub text: String,
    /// The structured form.
    pub kind: ObservationKind,
}

/// The details of an observation that the generator and the coverage counts use.
#[derive(Clone, Debug)]
pub enum ObservationKind {
    /// The reply to a request of the step.
    Reply {
        /// The request's index in the step.
        request: usize,
        /// The zxid in the reply header.
        zxid: Zxid,
        /// The error code.
        err: i32,
        /// The bytes after the header.
        body: Vec<u8>,
    },
    /// A notification, with the zxid of the transaction that triggered it.
    Event(Zxid),
    /// A successful handshake.
    Connected,
    /// The server closed the connection.
    Closed,
    /// Anything else.
    Other,
}

/// Per-server state for normalizing responses.
#[derive(Debug)]
pub struct Context {
    /// The sessions in order of creation.
    pub sessions: Vec<SessionId>,
    started_ms: i64,
}

impl Default for Context {
    fn default() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        Context {
            sessions: Vec::new(),
            started_ms: since
                .map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX)),
        }
    }
}

impl Context {
    /// Returns a session's index, registering the session if it is new.
    pub fn session_index(&mut self, session: SessionId) -> usize {
        if let Some(index) = self.sessions.iter().position(|known| *known == session) {
            return index;
        }
        self.sessions.push(session);
        self.sessions.len() - 1
    }

    /// Formats a handshake response.
    pub fn format_handshake(&mut self, answer: Option<&ConnectResponse>) -> String {
        let Some(answer) = answer else {
            return "disconnected during the handshake".into();
        };
        let ConnectResponse { protocol_version, timeout_ms, session, password, read_only } = answer;
        let end =
            format!("timeout={timeout_ms} readOnly={read_only:?} protocol={protocol_version}");
        if *session == SessionId::NONE {
            return format!("no session, password={password:02x?} {end}");
        }
        // The passwords differ (C-252). A reconnect shows whether one holds.
        let index = self.session_index(*session);
        let server = session.0 >> 56;
        format!("session {index} of server {server}, {end}")
    }

    /// Formats a notification.
    #[must_use]
    pub fn format_event(&self, frame: &Frame) -> String {
        let header = frame.header;
        match client::event(frame) {
            Ok(event) => as_java_writes(&format!(
                "event {} of {:?} zxid={} state={} err={}",
                event_name(event.event_type),
                event.path,
                header.zxid.0,
                event.state,
                header.err
            )),
            Err(_) => format!("event zxid={} {:02x?}", header.zxid.0, frame.body),
        }
    }

    /// Formats the reply to operation `op`.
    #[must_use]
    pub fn format_reply(&self, op: i32, frame: &Frame) -> String {
        let header = frame.header;
        let mut text = format!(
            "reply to {} ({}) zxid={} err={}",
            header.xid,
            OpCode::from_code(op).map_or_else(|| op.to_string(), |op| format!("{op:?}")),
            header.zxid.0,
            header.err
        );
        let mut formatter =
            ReplyFormatter { context: self, input: reader(&frame.body), text: &mut text };
        let decoded = formatter.body(op);
        let rest = formatter.input.rest();
        if decoded.is_err() || !rest.is_empty() {
            // An error reply has no body. Any unexpected bytes are shown raw.
            if !(frame.body.is_empty() && header.err != 0) {
                let _ = write!(text, " and bytes {:02x?}", frame.body);
            }
        }
        as_java_writes(&text)
    }

    /// Formats a znode's data, ACL and stat.
    #[must_use]
    pub fn format_node(&self, node: &super::tree::ObservedNode) -> String {
        format!("data={}{}{}", node.data, node.acl, self.stat(&node.stat))
    }

    fn time(&self, ms: i64) -> String {
        let run = self.started_ms - CLOCK_SLACK_MS..self.started_ms + RUN_MS_MAX;
        if run.contains(&ms) { "now".into() } else { ms.to_string() }
    }

    fn owner(&self, owner: i64) -> String {
        let known = self.sessions.iter().position(|known| known.0 == owner);
        known.map_or_else(|| format!("{owner:#x}"), |index| format!("session {index}"))
    }

    fn stat(&self, stat: &Stat) -> String {
        format!(
            " stat[c={} m={} p={} ctime={} mtime={} v={} cv={} av={} owner={} len={} children={}]",
            stat.czxid.0,
            stat.mzxid.0,
            stat.pzxid.0,
            self.time(stat.ctime),
            self.time(stat.mtime),
            stat.version,
            stat.cversion,
            stat.aversion,
            self.owner(stat.ephemeral_owner),
            stat.data_length,
            stat.num_children
        )
    }
}

/// Mangles characters outside the Basic Multilingual Plane as Java's writer does. Rookeeper
/// preserves them (C-038).
fn as_java_writes(text: &str) -> String {
    let mangle = |c: char| if c > '\u{ffff}' { "\u{fffd}\u{fffd}".into() } else { c.to_string() };
    text.chars().map(mangle).collect()
}

fn event_name(kind: i32) -> String {
    match kind {
        1 => "NodeCreated".into(),
        2 => "NodeDeleted".into(),
        3 => "NodeDataChanged".into(),
        4 => "NodeChildrenChanged".into(),
        other => format!("type {other}"),
    }
}

/// Formats znode data on one line.
#[must_use]
pub fn data(data: Buffer<'_>) -> String {
    match data {
        None => "null".into(),
        Some(bytes) if bytes.len() <= SHOWN_BYTES => format!("\"{}\"", bytes.escape_ascii()),
        Some(bytes) => {
            let sum = bytes.iter().fold(0xcbf2_9ce4_8422_2325_u64, |sum, byte| {
                (sum ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
            });
            format!("{} bytes of sum {sum:016x}", bytes.len())
        }
    }
}

fn sorted(names: Vec<Text<'_>>) -> String {
    let mut names = names;
    names.sort_unstable();
    format!(" {names:?}")
}

/// Formats an ACL in order. Adjacent entries with equal scheme and permissions are sorted, because
/// `auth` expands in unspecified order.
#[must_use]
pub fn acl(list: &[Acl<'_>]) -> String {
    let mut list: Vec<&Acl<'_>> = list.iter().collect();
    for run in list.chunk_by_mut(|a, b| a.perms == b.perms && a.id.scheme() == b.id.scheme()) {
        run.sort_by(|a, b| a.id.name().cmp(b.id.name()));
    }
    let entries = list
        .iter()
        .map(|entry| format!("{}:{}:{}", entry.id.scheme(), entry.id.name(), entry.perms));
    format!(" acl={:?}", entries.collect::<Vec<_>>())
}

/// Decodes a reply body and appends it as text.
struct ReplyFormatter<'a> {
    context: &'a Context,
    input: Reader<'a>,
    text: &'a mut String,
}

impl ReplyFormatter<'_> {
    fn body(&mut self, op: i32) -> Result<(), DecodeError> {
        match OpCode::from_code(op) {
            Some(OpCode::Create | OpCode::Sync) => self.path(),
            Some(OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl) => {
                self.path()?;
                self.stat()
            }
            Some(OpCode::Exists | OpCode::SetData | OpCode::SetAcl) => self.stat(),
            Some(OpCode::GetData | OpCode::Reconfig) => {
                self.data()?;
                self.stat()
            }
            Some(OpCode::GetAcl) => self.acl(),
            Some(OpCode::GetChildren | OpCode::GetEphemerals) => self.names(),
            Some(OpCode::GetChildren2) => {
                self.names()?;
                self.stat()
            }
            Some(OpCode::GetAllChildrenNumber | OpCode::AddWatch) => self.number(),
            Some(OpCode::Sasl) => self.data(),
            Some(OpCode::WhoAmI) => self.identities(),
            Some(OpCode::Multi | OpCode::MultiRead) => self.results(),
            _ => Ok(()),
        }
    }

    fn path(&mut self) -> Result<(), DecodeError> {
        let path: Text<'_> = self.input.read()?;
        let _ = write!(self.text, " {path:?}");
        Ok(())
    }

    fn stat(&mut self) -> Result<(), DecodeError> {
        let stat = self.input.read()?;
        self.text.push_str(&self.context.stat(&stat));
        Ok(())
    }

    fn data(&mut self) -> Result<(), DecodeError> {
        let bytes: Buffer<'_> = self.input.read()?;
        let _ = write!(self.text, " data={}", data(bytes));
        Ok(())
    }

    fn number(&mut self) -> Result<(), DecodeError> {
        let number: i32 = self.input.read()?;
        let _ = write!(self.text, " {number}");
        Ok(())
    }

    fn names(&mut self) -> Result<(), DecodeError> {
        let names = self.input.read()?;
        self.text.push_str(&sorted(names));
        Ok(())
    }

    fn acl(&mut self) -> Result<(), DecodeError> {
        let list: Vec<Acl<'_>> = self.input.read()?;
        self.text.push_str(&acl(&list));
        self.stat()
    }

    fn identities(&mut self) -> Result<(), DecodeError> {
        let identities: Vec<ClientInfo<'_>> = self.input.read()?;
        let mut names: Vec<String> =
            identities.iter().map(|info| format!("{}:{}", info.auth_scheme, info.user)).collect();
        names.sort_unstable();
        let _ = write!(self.text, " {names:?}");
        Ok(())
    }

    fn results(&mut self) -> Result<(), DecodeError> {
        for result in read_results(&mut self.input)? {
            let words = match result {
                MultiResult::Create(path) => format!("create {path:?}"),
                MultiResult::Create2(path, stat) => {
                    format!("create2 {path:?}{}", self.context.stat(&stat))
                }
                MultiResult::Delete => "delete".into(),
                MultiResult::SetData(stat) => format!("setData{}", self.context.stat(&stat)),
                MultiResult::Check => "check".into(),
                MultiResult::Children(names) => format!("children{}", sorted(names)),
                MultiResult::Data(bytes, stat) => {
                    format!("data={}{}", data(bytes), self.context.stat(&stat))
                }
                MultiResult::Error(code) => format!("error {code}"),
            };
            let _ = write!(self.text, " ({words})");
        }
        Ok(())
    }
}
