//! Runs the commands of one script, and returns the output of each.
//!
//! | command | meaning |
//! |---|---|
//! | `server WORD…` | server settings; if present, it must be the first command |
//! | `NAME connect [session=NAME] [password=wrong] [timeout=MS] [seen=ZXID] [old]` | a new connection |
//! | `NAME disconnect` | the connection is lost |
//! | `NAME auth SCHEME CREDENTIALS` | an auth packet |
//! | `NAME OP …` | a request; see `command` |
//! | `NAME raw OP HEX` | a request with that body |
//! | `NAME throttled OP …` | a request that the server rejects as throttled |
//! | `persist [N]` | the oldest N batches of the log, or all, become durable |
//! | `sleep MS`, `tick MS` | time passes; `tick` also runs the timers |
//! | `memory low`, `memory recovered` | the state of the memory changes |
//! | `deadline`, `watches`, `waiting` | prints the next deadline; the number of watches, or of waiting requests |
//! | `given COMMAND` | runs and persists the command without output |

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::net::IpAddr;

use base::{SessionId, Zxid};
use node::{AppendBatch, ClientInput, Handshake, Settings};
use rookeeper_scripts::command::{self, Words};
use rookeeper_scripts::golden::Runner;
use rookeeper_scripts::reply;
use tree::{ConnId, DigestScheme, ExtendedTypes, Options};
use wire::{ErrorCode, Limits, LogEntry, OpCode, Txn, session_password};

use crate::world::{Harness, Request, THROTTLED_AFTER_MS, printed_time, settings};

/// A named client of a script.
struct ScriptClient {
    conn: ConnId,
    next_xid: i32,
    /// Pending requests, oldest first. The handshake appears as createSession.
    waiting: VecDeque<(i32, OpCode)>,
    /// True once the end of the connection needs no more reporting.
    is_closed: bool,
}

#[derive(Default)]
pub struct ScriptRunner {
    harness: Option<Harness>,
    actors: BTreeMap<String, ScriptClient>,
    sessions: HashMap<SessionId, String>,
    connections: u64,
    output: Vec<String>,
}

impl Runner for ScriptRunner {
    fn run_line(&mut self, line: &str) -> Vec<String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        if words[0] == "given" {
            self.command(&words[1..]);
            self.command(&["persist"]);
            self.output.clear();
        } else {
            self.command(&words);
        }
        std::mem::take(&mut self.output)
    }
}

impl ScriptRunner {
    fn harness(&mut self) -> &mut Harness {
        self.harness.get_or_insert_with(|| Harness::new(settings(), Options::default()))
    }

    fn command(&mut self, words: &[&str]) {
        let args = Words::new(&words[1..]);
        let number = |word: Option<&&str>| word.map(|text| text.parse().unwrap());
        match words[0] {
            "server" => self.set_up(args),
            "persist" => self.persist(number(words.get(1)).unwrap_or(usize::MAX)),
            "sleep" => self.harness().sleep(args.at(0).parse().unwrap()),
            "tick" => {
                self.harness().sleep(args.at(0).parse().unwrap());
                self.harness().tick();
            }
            "memory" => _ = self.harness().backpressure.set_memory_short(args.has("low")),
            "waiting" => {
                let count = self.harness().server_core.waiting();
                self.output.push(format!("{count}"));
            }
            "deadline" => {
                let deadline = self.harness().server_core.poll_timeout();
                self.output.push(format!("{deadline:?}"));
            }
            "watches" => {
                let count = self.harness().replica.watches.with(|watches| watches.count());
                self.output.push(format!("{count}"));
            }
            name => self.act(name, &words[1..]),
        }
        if let Some(append) = self.harness().append().cloned() {
            self.print_log(&append);
        }
        self.print_clients();
    }

    fn set_up(&mut self, args: Words<'_>) {
        assert!(self.harness.is_none(), "the server is set up first");
        let mut settings: Settings = settings();
        let rules = &mut settings.rules;
        rules.enforce_quota = args.has("enforceQuota");
        rules.skip_acl = args.has("skipACL");
        rules.reconfig_enabled = args.has("reconfigEnabled");
        rules.close_session_without_paths = args.has("closeSessionTxn=false");
        rules.entry_bytes_max = args.number("entryBytesMax").unwrap_or(0);
        rules.schemes.digest = Some(DigestScheme {
            super_digest: args.value("super").map(|user| DigestScheme::default().identity(user)),
            ..DigestScheme::default()
        });
        settings.reap_per_minute = args.number("maxPerMinute").unwrap_or(10_000);
        settings.never_used_ms = args.number("maxNeverUsed").unwrap_or(0);
        let types = ExtendedTypes { enabled: args.has("extendedTypes"), emulate_353: false };
        self.harness = Some(Harness::new(settings, Options { types, ..Options::default() }));
    }

    fn persist(&mut self, groups: usize) {
        let harness = self.harness();
        harness.persist(groups);
        harness.apply();
    }

    fn act(&mut self, name: &str, words: &[&str]) {
        let args = Words::new(&words[1..]);
        match words[0] {
            "connect" => self.connect(name, args),
            "disconnect" => {
                let actor = self.actors.get_mut(name).unwrap();
                actor.is_closed = true;
                let conn = actor.conn;
                self.harness().client(conn).is_open = false;
                self.harness().handle(ClientInput::Disconnected { conn });
            }
            "auth" => self.authenticate(name, args),
            "raw" => {
                let body = hex(words.get(2).copied().unwrap_or_default());
                self.request(name, command::op(args.at(0)), body);
            }
            "throttled" => self.throttled(name, command::op(args.at(0))),
            word => {
                let op = command::op(word);
                self.request(name, op, command::body(op, &words[1..]));
            }
        }
    }

    fn connect(&mut self, name: &str, args: Words<'_>) {
        self.connections += 1;
        let conn = ConnId(self.connections);
        let waiting = VecDeque::from([(0, OpCode::CreateSession)]);
        self.actors
            .insert(name.into(), ScriptClient { conn, next_xid: 1, waiting, is_closed: false });
        let session = args.value("session").map_or(SessionId::NONE, |name| self.session(name));
        let wrong = args.value("password") == Some("wrong");
        let password = if wrong { [7; 16] } else { session_password(session) };
        let handshake = Handshake {
            last_zxid_seen: Zxid(args.number("seen").unwrap_or(0)),
            timeout_ms: args.number("timeout").unwrap_or(4000),
            session,
            password: Some(password),
            read_only: (!args.has("old")).then_some(false),
        };
        let harness = self.harness();
        let input = harness.connect(conn, handshake);
        harness.handle(input);
    }

    fn session(&self, name: &str) -> SessionId {
        let known = self.sessions.iter().find(|(_, known)| *known == name);
        known.map_or(SessionId(0x0dd), |(session, _)| *session)
    }

    fn authenticate(&mut self, name: &str, args: Words<'_>) {
        let conn = self.actors[name].conn;
        let harness = self.harness();
        let schemes = harness.settings.rules.schemes.clone();
        let client = harness.client(conn);
        let mut identities = client.identities.to_vec();
        let peer = IpAddr::from([10, 0, 0, 1]);
        let credentials = Some(args.at(1).as_bytes());
        schemes.authenticate(args.at(0), credentials, peer, &mut identities).unwrap();
        client.identities = identities.into();
        let identities = client.identities.clone();
        client.state.gate.enter();
        harness.handle(ClientInput::Authenticated { conn, identities });
    }

    fn throttled(&mut self, name: &str, op: OpCode) {
        let actor = self.actors.get_mut(name).unwrap();
        let (conn, xid) = (actor.conn, actor.next_request(op));
        let harness = self.harness();
        harness.client(conn).state.gate.enter();
        let received_ms = harness.now.mono_ms - i64::from(THROTTLED_AFTER_MS) - 1;
        harness.handle(ClientInput::Requested {
            conn,
            xid,
            op,
            body: Default::default(),
            offset: u64::MAX,
            reserved_bytes: 0,
            received_ms,
        });
    }

    fn request(&mut self, name: &str, op: OpCode, body: Vec<u8>) {
        let actor = self.actors.get_mut(name).unwrap();
        let (conn, xid) = (actor.conn, actor.next_request(op));
        let harness = self.harness();
        if let Some(input) = harness.take(conn, &Request { xid, op, body }) {
            harness.handle(input);
        }
    }

    fn print_log(&mut self, append: &AppendBatch) {
        let mut start = 0;
        for (zxid, end) in &append.entries {
            let entry = LogEntry::decode(&append.bytes[start..*end], Limits::default()).unwrap();
            assert_eq!(entry.header.zxid, *zxid);
            start = *end;
            let op = entry.txn.op();
            let what = match entry.txn {
                Txn::Error(code) => ErrorCode::from_code(code).unwrap().name().into(),
                Txn::CloseSession(Some(closing)) => {
                    format!("closeSession [{}]", closing.paths.join(" "))
                }
                Txn::Delete(delete) => format!("delete {}", delete.path),
                Txn::DeleteContainer(delete) => format!("deleteContainer {}", delete.path),
                _ => operation(op),
            };
            self.output.push(format!("log @{} {what}", zxid.0));
        }
    }

    fn print_clients(&mut self) {
        let ScriptRunner { harness: Some(harness), actors, sessions, output, .. } = self else {
            return;
        };
        for (name, actor) in actors {
            for payload in harness.client(actor.conn).sent() {
                output.push(format!("{name} < {}", actor.read(&payload, name, sessions)));
            }
            if !harness.is_open(actor.conn) && !std::mem::replace(&mut actor.is_closed, true) {
                output.push(format!("{name} is disconnected"));
            }
        }
    }
}

impl ScriptClient {
    /// Records a pending request, and returns its xid.
    fn next_request(&mut self, op: OpCode) -> i32 {
        let xid = match op {
            OpCode::Ping => -2,
            OpCode::SetWatches | OpCode::SetWatches2 => -8,
            _ => self.next_xid,
        };
        self.next_xid += i32::from(xid > 0);
        self.waiting.push_back((xid, op));
        xid
    }

    fn read(
        &mut self,
        payload: &[u8],
        name: &str,
        sessions: &mut HashMap<SessionId, String>,
    ) -> String {
        if self.waiting.front() == Some(&(0, OpCode::CreateSession)) {
            self.waiting.pop_front();
            if let Some(session) = session_of(payload) {
                sessions.entry(session).or_insert_with(|| name.into());
            }
            return reply::handshake(payload, &|id| named(sessions, id));
        }
        if let Some(event) = reply::event(payload) {
            return event;
        }
        let (xid, op) = self.waiting.pop_front().unwrap();
        let style = reply::Style { name: &|id| named(sessions, id), time: printed_time };
        let line = reply::reply(payload, op, style);
        assert!(line.starts_with(&format!("#{xid} ")), "{line} answers out of order: {xid} is due");
        line
    }
}

fn named(sessions: &HashMap<SessionId, String>, id: i64) -> String {
    sessions.get(&SessionId(id)).cloned().unwrap_or_else(|| format!("{id:#x}"))
}

fn session_of(payload: &[u8]) -> Option<SessionId> {
    let response = wire::ConnectResponse::decode(payload, Limits::default()).unwrap();
    (response.session != SessionId::NONE).then_some(response.session)
}

fn operation(op: OpCode) -> String {
    let name = format!("{op:?}");
    let (head, tail) = name.split_at(1);
    head.to_lowercase() + tail
}

fn hex(text: &str) -> Vec<u8> {
    let pair = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
    (0..text.len()).step_by(2).map(pair).collect()
}
