//! Formats the server's frames as text, one line per frame. The simulator's scripts use it too.

use std::fmt::Write;

use base::{SessionId, Zxid};
use wire::{
    Acl, ClientInfo, ConnectResponse, ErrorCode, Limits, MultiHeader, OpCode, Reader, ReplyHeader,
    Stat, Text, WatcherEvent, session_password,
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
        OpCode::Create | OpCode::CreateIfNotExists => show_path(input, line),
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
        OpCode::GetChildren | OpCode::GetEphemerals | OpCode::ListRecursive => {
            show_names(input.read().unwrap(), line)
        }
        OpCode::ListWithData => show_children(input, style, line),
        OpCode::GetChildren2 | OpCode::FilteredList => {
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
        Some(data) if str::from_utf8(data).is_err() => write!(line, " {data:02x?}").unwrap(),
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
    let start = line.len();
    while let MultiHeader { op, done: false, err } = input.read().unwrap() {
        let op = OpCode::from_code(op).unwrap();
        if op == OpCode::Error {
            assert_eq!(input.read(), Ok(err));
            write!(line, "; {}", if err == 0 { "undone" } else { error(err) }).unwrap();
            continue;
        }
        let name = format!("{op:?}");
        write!(line, "; {}{}", name[..1].to_lowercase(), &name[1..]).unwrap();
        match err {
            0 => show_body(input, op, style, line),
            _ => write!(line, " {}", error(err)).unwrap(),
        }
    }
    if line.len() == start {
        line.push_str("; no results");
    }
}

/// Prints the children in the order of their names, each with its stat and data if there are any.
fn show_children(input: &mut Reader<'_>, style: Style<'_>, line: &mut String) {
    let mut children: Vec<Text<'_>> = input.read().unwrap();
    show_stat(input, style, line);
    for (index, stat) in input.read::<Vec<Stat>>().unwrap().iter().enumerate() {
        show_stat_of(stat, style, children[index].to_mut());
    }
    for (index, data) in input.read::<Vec<_>>().unwrap().into_iter().enumerate() {
        show_data(data, children[index].to_mut());
    }
    show_names(children, line);
}
