//! The checks of a `reconfig` request, their order and their error codes.

use anyhow::{Result, ensure};
use harness::client::{Session, create_body, event, reader};
use harness::ensemble::{CONFIG_NODE, Change, Config, Ensemble};
use harness::{JAVA, Kind, ours};
use rustix::process::Signal;
use wire::ErrorCode::{
    BadArguments, BadVersion, MarshallingError, NewConfigNoQuorum, NoAuth, ReconfigInProgress,
};
use wire::{CreateMode, ErrorCode, EventType, OpCode, Stat};

use crate::ensemble::reconfig::support::{isolated, leave_pending, refusal, signal};

/// A request and its expected error. The request is `+joining`, `-leaving`, `=members` and
/// `@version`, separated by ` & `. `{1}` and `{2}` stand for the lines of the running voters.
type Case = (&'static str, Option<ErrorCode>);

/// Requests of a client without the right. `NoAuth` shows that a request passed all other checks.
const UNAUTHORIZED: &[Case] = &[
    ("+nonsense & @1", Some(BadVersion)),
    ("-3 & @0", Some(BadVersion)),
    ("-3 & @-2", Some(BadVersion)),
    ("+nonsense", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32;33,server.4=127.0.0.1:41:42;43,nonsense", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32;33,server.4=127.0.0.1:41:42;43", Some(NewConfigNoQuorum)),
    ("+server.3=127.0.0.1:31:32;33", Some(NoAuth)),
    ("", Some(NoAuth)),
    // Joiners.
    ("+", Some(NoAuth)),
    ("+,", Some(NoAuth)),
    ("+ server.3 = 127.0.0.1:31:32;33 ", Some(NoAuth)),
    ("+3=127.0.0.1:31:32;33", Some(NoAuth)),
    ("+member.3=127.0.0.1:31:32;33", Some(NoAuth)),
    ("+server.3=127.0.0.1:31:32:OBSERVER;33", Some(NoAuth)),
    ("+server.3=[::1]:31:32;[::1]:33", Some(NoAuth)),
    ("+server.3=nowhere.invalid:31:32;33", Some(NoAuth)),
    ("+server.300=127.0.0.1:31:32;33", Some(NoAuth)),
    ("+server.3=", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32", Some(BadArguments)),
    ("+server.3=127.0.0.1:31;33", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:31;33", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:x;33", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32;x", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32;33;34;35", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32:witness;33", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32;33=4", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:32|127.0.0.2:31:32;33", Some(BadArguments)),
    ("+server.3=127.0.0.1:31:70000;33", Some(MarshallingError)),
    ("+server.x=127.0.0.1:31:32;33", Some(MarshallingError)),
    // Only a joiner's address that is neither loopback nor a wildcard must be unique.
    ("+server.3=127.0.0.1:31:32:observer;33,server.4=127.0.0.1:31:32:observer;33", Some(NoAuth)),
    ("+server.3=10.0.0.3:31:32:observer;33,server.4=10.0.0.3:41:42:observer;33", Some(NoAuth)),
    (
        "+server.3=10.0.0.3:31:32:observer;33,server.4=10.0.0.3:41:31:observer;43",
        Some(BadArguments),
    ),
    ("={1},{2},server.3=10.0.0.3:31:32:observer,server.4=10.0.0.3:31:32:observer", Some(NoAuth)),
    // Leavers.
    ("-", Some(NoAuth)),
    ("- 7 , 8", Some(NoAuth)),
    ("-1", Some(NoAuth)),
    ("-1,2", Some(BadArguments)),
    ("-x", Some(MarshallingError)),
    ("-x & +nonsense", Some(MarshallingError)),
    ("-1,2 & +{1}", Some(NoAuth)),
    ("-1,2 & +server.3=127.0.0.1:31:32;33", Some(NewConfigNoQuorum)),
    // Whole lists.
    ("=", Some(MarshallingError)),
    ("=nonsense", Some(BadArguments)),
    ("={1},{2} & +nonsense & -x", Some(NoAuth)),
    ("={1},{2},server.3=127.0.0.1:31:32", Some(NoAuth)),
    ("={1},{2},server.3=127.0.0.1:31", Some(BadArguments)),
    ("={1},{2},server.x=127.0.0.1:31:32", Some(MarshallingError)),
    ("={1},{2},tickTime=1", Some(BadArguments)),
    ("={1},{2},version=5", Some(NoAuth)),
    ("=server.3=127.0.0.1:31:32:observer;33", Some(MarshallingError)),
    ("=server.3=127.0.0.1:31:32;33", Some(NewConfigNoQuorum)),
    ("={1},{2},group.1=1:2", Some(NoAuth)),
    ("={1},{2},group.1=1:2,weight.1=0,weight.2=0", Some(NewConfigNoQuorum)),
    ("={1},{2},group.1=1", Some(BadArguments)),
    ("={1},{2},group.1=1:2,group.2=2", Some(BadArguments)),
    ("={1},{2},server.3=127.0.0.1:31:32,group.1=1:2:3,weight.3=2", Some(NewConfigNoQuorum)),
];

/// Requests of the super user, in order. Each builds on the changes before it.
const AUTHORIZED: &[Case] = &[
    ("", None),
    ("-7", None),
    ("+server.3=127.0.0.1:31:32;33", None),
    ("+server.4=127.0.0.1:41:42;43", Some(NewConfigNoQuorum)),
    ("+server.4=127.0.0.1:41:42;43 & -3", None),
    ("+server.4=localhost:41:42:observer;localhost:44 & -4", None),
    ("+server.5=[::1]:51:52:observer;[::]:53,6=127.0.0.1:61:62:observer;63", None),
    ("={1},{2},server.3=127.0.0.1:31:32,version=5 & -1", None),
    ("={1},{2},server.3=127.0.0.1:31:32;33,group.1=1:2:3,weight.3=0", None),
    ("-3", Some(BadArguments)),
    ("", Some(BadArguments)),
    ("={1},{2}", None),
];

fn parse_case(request: &str, ensemble: &Ensemble) -> Result<Change> {
    let request = request.replace("{1}", &ensemble.voter(1)).replace("{2}", &ensemble.voter(2));
    let part = |sign| request.split(" & ").find_map(|it| it.strip_prefix(sign)).map(String::from);
    let version = part('@').map(|text| text.parse()).transpose()?;
    Ok(Change { joining: part('+'), leaving: part('-'), members: part('='), version })
}

/// Sends the cases, and describes each outcome without ports, times and absolute zxids.
fn transcript(ensemble: &Ensemble, session: &mut Session, cases: &[Case]) -> Result<String> {
    let mut text = String::new();
    for (request, expected) in cases {
        let before = session.ping()?.header.zxid.0;
        let reply = session.call(OpCode::Reconfig, &parse_case(request, ensemble)?.body())?;
        let (code, zxid) = (ErrorCode::from_code(reply.header.err), reply.header.zxid);
        let is_expected = reply.header.err == expected.map_or(0, ErrorCode::code);
        let verdict = if is_expected { "" } else { " UNEXPECTED" };
        text += &format!("{request:?}: {code:?}{verdict}, {} zxids", zxid.0 - before);
        if reply.header.err == 0 {
            let mut body = reader(&reply.body);
            let data: wire::Buffer<'_> = body.read()?;
            let config = Config::parse(str::from_utf8(data.unwrap_or_default())?)?;
            let stat: Stat = body.read()?;
            ensure!((config.version, stat.mzxid) == (zxid.0, zxid), "{config:?}, {stat:?}");
            ensure!(Config::read(session)? == config, "the znode differs from {config:?}");
            ensure!(session.exists(CONFIG_NODE, false)? == Some(stat), "the znode's stat differs");
            let stat = Stat { mzxid: stat.czxid, mtime: 0, ..stat };
            text += &format!(", {:?}, {stat:?}", config.lines());
        }
        text += "\n";
    }
    Ok(text.replace(&ensemble.voter(1), "{1}").replace(&ensemble.voter(2), "{2}"))
}

/// The requests go to the follower, which forwards them.
fn run_cases(kind: &Kind) -> Result<String> {
    let ensemble = Ensemble::dynamic(&[kind.clone(), kind.clone()]).start()?;
    let follower = 3 - ensemble.leader()?;
    let mut anonymous = Session::open(ensemble.addr(follower), 600_000)?;
    let refused = transcript(&ensemble, &mut anonymous, UNAUTHORIZED)?;
    Ok(refused + &transcript(&ensemble, &mut ensemble.session(follower)?, AUTHORIZED)?)
}

#[test]
fn requests_are_answered_as_java_answers_them() -> Result<()> {
    isolated(|| {
        let (java, ours) = (run_cases(&JAVA)?, run_cases(&Kind::under_test())?);
        let pairs = java.lines().zip(ours.lines());
        let differing = pairs.filter(|(java, ours)| java != ours || java.contains("UNEXPECTED"));
        let report: String =
            differing.map(|(java, ours)| format!("Java: {java}\nours: {ours}\n")).collect();
        ensure!(report.is_empty(), "\n{report}");
        Ok(())
    })
}

/// The second request would also fail every later check.
#[test]
fn a_pending_change_refuses_the_next_one_and_holds_no_write_back() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(2)).start()?;
    let leader = ensemble.leader()?;
    let mut second = Session::open(ensemble.addr(leader), 600_000)?;
    let change = Change::add(&[ensemble.observer(3)]);
    let mut first = leave_pending(&mut ensemble, &change, &[3 - leader], &[leader])?;
    second.queue(OpCode::Reconfig, &Change::add(&["nonsense".into()]).if_version(1).body());
    second.queue(OpCode::Create, &create_body("/meanwhile", None, CreateMode::Persistent));
    second.connection.flush()?;
    ensemble[leader].wait_for_txn("/meanwhile")?;
    signal(&mut ensemble, &[3 - leader], Signal::CONT)?;
    let (accepted, refused) = (first.reply()?.header, second.reply()?.header);
    assert_eq!((accepted.err, refused.err), (0, ReconfigInProgress.code()));
    assert_eq!(refused.zxid, accepted.zxid.next());
    second.reply()?.into_body().map(drop)
}

#[test]
fn a_conditional_change_needs_the_current_version_and_fires_the_watch() -> Result<()> {
    let ensemble = Ensemble::dynamic(&ours(2)).start()?;
    let first = ensemble.config(1)?;
    let mut watchers = [ensemble.session(1)?, ensemble.session(2)?];
    for watcher in &mut watchers {
        watcher.get_data(CONFIG_NODE, true)?;
    }
    let change = Change::add(&[ensemble.observer(3)]).if_version(first.version);
    let second = ensemble.reconfig(1, &change)?;
    assert_eq!(refusal(ensemble.reconfig(1, &change)), Some(BadVersion));
    for watcher in &mut watchers {
        watcher.create("/n", b"", CreateMode::PersistentSequential)?;
        let events: Result<Vec<_>> = watcher.events.iter().map(event).collect();
        let events: Vec<_> = events?.into_iter().map(|it| (it.event_type, it.path)).collect();
        assert_eq!(events, [(EventType::NodeDataChanged as i32, CONFIG_NODE.into())]);
    }
    let third = ensemble.reconfig(2, &Change::remove(&[3]).if_version(second.version))?;
    assert_eq!(third.lines(), first.lines());
    Ok(())
}

#[test]
fn two_voters_must_remain_if_standalone_is_enabled() -> Result<()> {
    let kinds = [Kind::under_test(), Kind::under_test()];
    let ensemble =
        Ensemble::dynamic(&kinds).customize(|_, it| it.line("standaloneEnabled=true")).start()?;
    for change in [Change::remove(&[1]), Change::add(&[ensemble.observer(1)])] {
        assert_eq!(refusal(ensemble.reconfig(2, &change)), Some(BadArguments));
    }
    Ok(())
}
