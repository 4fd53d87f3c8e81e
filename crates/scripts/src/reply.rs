//! Formats the server's frames as text, one line per frame. The simulator's scripts use it too.

use std::fmt::Write;

use base::{SessionId, Zxid};
use wire::{
    Acl, ClientInfo, ConnectResponse, ErrorCode, Limits, MultiResult, OpCode, Reader, ReplyHeader,
    Stat, Text, WatcherEvent, read_results, session_password,
};

/// Maps a session id to its name in a script.
pub type SessionName<'n> = &'n dyn Fn(i64) -> String;

/// How the values that differ between runs are printed.
#[derive(Clone, Copy)]
pub struct Style<'n> {
    pub name: SessionName<'n>,
    /// Maps a wall-clock time to the printed one. 0 is not printed.
    pub time: fn(i64) -> i64,
}

/// Formats a connect response.
pub fn handshake(payload: &[u8], name: SessionName<'_>) -> String {
    let response = ConnectResponse::decode(payload, Limits::default()).unwrap();
    let ConnectResponse { timeout_ms, session, read_only, .. } = response;
    if session == SessionId::NONE {
        assert_eq!((timeout_ms, response.password), (0, [0; 16]));
        return "connected: no such session".into();
    }
    assert_eq!(response.password, session_password(session));
    let old = if read_only.is_none() { ", as an old client" } else { "" };
    let mode = if read_only == Some(true) { ", read-only" } else { "" };
    format!("connected: {} for {timeout_ms} ms{old}{mode}", name(session.0))
}

/// Formats a watch event; `None` for any other frame.
pub fn event(payload: &[u8]) -> Option<String> {
    let mut input = Reader::new(payload, Limits::default());
    let header: ReplyHeader = input.read().unwrap();
    if header.xid != ReplyHeader::NOTIFICATION_XID {
        return None;
    }
    let event: WatcherEvent<'_> = input.read().unwrap();
    assert_eq!((event.state, header.err, input.rest()), (3, 0, &[][..]));
    let kind = ["", "NodeCreated", "NodeDeleted", "NodeDataChanged", "NodeChildrenChanged"]
        [usize::try_from(event.event_type).unwrap()];
    Some(format!("event {kind} {} @{}", event.path, zxid(header.zxid)))
}

/// Formats the reply to `op` as `#xid @zxid` followed by the result.
pub fn reply(payload: &[u8], op: OpCode, style: Style<'_>) -> String {
    let mut input = Reader::new(payload, Limits::default());
    let header: ReplyHeader = input.read().unwrap();
    let mut line = format!("#{} @{} ", header.xid, zxid(header.zxid));
    if header.err == 0 {
        line += "ok";
        show_body(&mut input, op, style, &mut line);
    } else {
        line += error(header.err);
        if op == OpCode::MultiRead && !input.rest().is_empty() {
            show_results(&mut input, style, &mut line);
        }
    }
    assert!(input.rest().is_empty(), "bytes are left behind {line}");
    line
}

/// Formats a zxid as `EPOCH.COUNTER`, or in epoch 0 as its counter.
pub fn zxid(zxid: Zxid) -> String {
    match zxid.0 >> 32 {
        ..=0 => zxid.0.to_string(),
        epoch => format!("{epoch}.{}", zxid.counter()),
    }
}

pub fn error(code: i32) -> &'static str {
    match ErrorCode::from_code(code) {
        Some(code) => code.name(),
        None => "unknown error",
    }
}

fn show_body(input: &mut Reader<'_>, op: OpCode, style: Style<'_>, line: &mut String) {
    match op {
        OpCode::Create => show_path(input, line),
        OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
            show_path(input, line);
            show_stat(input, style, line);
        }
        OpCode::Sync => show_path(input, line),
        OpCode::Exists | OpCode::SetData | OpCode::SetAcl => show_stat(input, style, line),
        OpCode::GetData => {
            show_data(input.buffer().unwrap(), line);
            show_stat(input, style, line);
        }
        OpCode::GetAcl => {
            show_acl(&input.read::<Vec<Acl<'_>>>().unwrap(), line);
            show_stat(input, style, line);
        }
        OpCode::GetChildren | OpCode::GetEphemerals => show_names(input.read().unwrap(), line),
        OpCode::GetChildren2 => {
            show_names(input.read().unwrap(), line);
            show_stat(input, style, line);
        }
        OpCode::GetAllChildrenNumber => write!(line, " {}", input.read::<i32>().unwrap()).unwrap(),
        OpCode::AddWatch => assert_eq!(input.read::<i32>().unwrap(), 0),
        OpCode::WhoAmI => {
            for who in input.read::<Vec<ClientInfo<'_>>>().unwrap() {
                write!(line, " {}:{}", who.auth_scheme, who.user).unwrap();
            }
        }
        OpCode::Multi | OpCode::MultiRead => show_results(input, style, line),
        _ => {}
    }
}

fn show_path(input: &mut Reader<'_>, line: &mut String) {
    write!(line, " {}", input.read::<Text<'_>>().unwrap()).unwrap();
}

fn show_data(data: Option<&[u8]>, line: &mut String) {
    match data {
        None => line.push_str(" null"),
        Some(data) => write!(line, " \"{}\"", String::from_utf8_lossy(data)).unwrap(),
    }
}

/// Sorts the names, because the server returns them in no particular order.
fn show_names(mut names: Vec<Text<'_>>, line: &mut String) {
    names.sort();
    write!(line, " [{}]", names.join(" ")).unwrap();
}

fn show_acl(list: &[Acl<'_>], line: &mut String) {
    for Acl { perms, id } in list {
        let letters = "rwcda".chars().enumerate();
        let letters: String =
            letters.filter(|(bit, _)| perms & 1 << bit != 0).map(|(_, letter)| letter).collect();
        write!(line, " {}:{}={letters}", id.scheme(), id.name()).unwrap();
    }
}

fn show_stat(input: &mut Reader<'_>, style: Style<'_>, line: &mut String) {
    let stat: Stat = input.read().unwrap();
    show_stat_of(&stat, style, line);
}

/// Prints only nonzero fields.
pub fn show_stat_of(stat: &Stat, style: Style<'_>, line: &mut String) {
    let fields = [
        ("czxid", zxid(stat.czxid)),
        ("mzxid", zxid(stat.mzxid)),
        ("pzxid", zxid(stat.pzxid)),
        ("ctime", (style.time)(stat.ctime).to_string()),
        ("mtime", (style.time)(stat.mtime).to_string()),
        ("version", stat.version.to_string()),
        ("cversion", stat.cversion.to_string()),
        ("aversion", stat.aversion.to_string()),
        ("length", stat.data_length.to_string()),
        ("children", stat.num_children.to_string()),
    ];
    let shown = fields.iter().filter(|(_, value)| value != "0");
    let mut shown: Vec<String> = shown.map(|(key, value)| format!("{key}={value}")).collect();
    if stat.ephemeral_owner != 0 {
        shown.push(format!("owner={}", (style.name)(stat.ephemeral_owner)));
    }
    write!(line, " {{{}}}", shown.join(" ")).unwrap();
}

fn show_results(input: &mut Reader<'_>, style: Style<'_>, line: &mut String) {
    let results = read_results(input).unwrap();
    if results.is_empty() {
        line.push_str("; no results");
    }
    for result in results {
        line.push_str("; ");
        match result {
            MultiResult::Create(path) => write!(line, "create {path}").unwrap(),
            MultiResult::Create2(path, stat) => {
                write!(line, "create2 {path}").unwrap();
                show_stat_of(&stat, style, line);
            }
            MultiResult::Delete => line.push_str("delete"),
            MultiResult::SetData(stat) => {
                line.push_str("setData");
                show_stat_of(&stat, style, line);
            }
            MultiResult::Check => line.push_str("check"),
            MultiResult::Children(names) => {
                line.push_str("getChildren");
                show_names(names, line);
            }
            MultiResult::Data(data, stat) => {
                line.push_str("getData");
                show_data(data, line);
                show_stat_of(&stat, style, line);
            }
            MultiResult::Error(0) => line.push_str("undone"),
            MultiResult::Error(code) => line.push_str(error(code)),
        }
    }
}
