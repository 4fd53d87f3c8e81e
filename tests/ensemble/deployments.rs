//! Ensembles as users deploy them: `rookeeper ensemble`, monitoring output, `leaderServes` and
//! weights.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::{
    Kind, Release, Runner, Status, four_letter_word, load, ours, ports, retry, workspace,
};
use rustix::process::{Pid, Signal, kill_process};
use wire::CreateMode;

/// The offsets of the quorum and election ports from the client port in `rookeeper ensemble`.
const DISTANCES: [u16; 2] = [707, 1707];

/// A foreground command that the test can interrupt with SIGINT.
struct Terminal(Child);

impl Terminal {
    fn press_ctrl_c(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.0), Signal::INT)?)
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The process has exited already, unless the test failed.
        if matches!(self.0.try_wait(), Ok(None)) {
            let _ = self.press_ctrl_c();
            let _ = self.0.wait();
        }
    }
}

fn spawn_ensemble(
    port: u16,
    folder: &std::path::Path,
    with_java: bool,
) -> Result<(Terminal, BufReader<ChildStdout>)> {
    let mut command = Runner::rookeeper();
    command.args(["ensemble", "--observers", "1", "--port", &port.to_string(), "--dir"]);
    command.arg(folder);
    if with_java {
        command.arg("--java").arg(workspace::cache().join("java").join(Release::V3_9.line()));
    }
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    let stdout = child.stdout.take().context("stdout is not piped")?;
    Ok((Terminal(child), BufReader::new(stdout)))
}

#[test]
fn one_command_starts_servers_that_elect_and_ctrl_c_ends_them() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let port = ports::free_with(4, &DISTANCES);
    for is_first in [true, false] {
        // In the second run, an Apache server takes over the files of a Rookeeper server.
        let (mut terminal, mut stdout) = spawn_ensemble(port, folder.path(), !is_first)?;
        let mut line = String::new();
        stdout.read_line(&mut line)?;
        let addresses =
            line.strip_prefix("clients connect to ").and_then(|rest| rest.split_once(';'));
        let (addresses, _) = addresses.with_context(|| line.clone())?;
        let addresses = addresses.split(',').map(str::parse).collect::<Result<Vec<_>, _>>()?;
        ensure!(addresses.len() == 4, "{line}");

        let role = |it: &_| retry("a member serves", TIMEOUT, || Status::srvr(*it)?.get("Mode"));
        let mut roles = addresses.iter().map(role).collect::<Result<Vec<String>>>()?;
        ensure!(roles.pop().as_deref() == Some("observer"), "the last server is not an observer");
        let third = four_letter_word(addresses[2], "srvr")?;
        ensure!(third.contains("rookeeper") == is_first, "{third}");
        roles.sort();
        ensure!(roles == ["follower", "follower", "leader"], "{roles:?}");

        let mut first = Session::open(addresses[0], 30_000)?;
        if is_first {
            first.create("/kept", b"", CreateMode::Persistent)?;
        }
        let mut last = Session::open(addresses[3], 30_000)?;
        last.sync("/")?;
        ensure!(last.exists("/kept", false)?.is_some(), "the existing data was not reused");
        let written =
            last.create("/through-the-observer", b"", CreateMode::PersistentSequential)?;
        first.set_data(&written, b"all have it")?;

        terminal.press_ctrl_c()?;
        let mut rest = String::new();
        stdout.read_to_string(&mut rest)?;
        ensure!(terminal.0.wait()?.success(), "{rest}");
        ensure!(rest.matches("exited: exit status").count() == 4, "{rest}");
    }
    Ok(())
}

#[test]
fn four_letter_words_match_java_in_every_role() -> Result<()> {
    /// Metrics that Rookeeper does not export, or not for observers (C-043).
    const LEFT_OUT: [&str; 2] = ["_learner_handler_qp_", "_zookeeper_write_per_namespace"];
    const EQUAL: [&str; 12] = [
        "zk_observer_master_id",
        "zk_server_state",
        "zk_peer_state",
        "zk_quorum_size",
        "zk_learners",
        "zk_synced_followers",
        "zk_synced_observers",
        "zk_synced_non_voting_followers",
        "zk_pending_syncs",
        "zk_last_proposal_size",
        "zk_min_proposal_size",
        "zk_max_proposal_size",
    ];
    let (ours, java) = (words(Kind::under_test())?, words(Kind::Java(Release::V3_9))?);
    for (ours, java) in ours.iter().zip(&java) {
        assert_eq!(ours.outlines, java.outlines);
    }
    let (ours, java) = (ours.map(|status| status.rows), java.map(|status| status.rows));
    ensure!(EQUAL.iter().all(|name| java.iter().any(|it| it.contains_key(*name))), "{java:?}");
    for (ours, java) in ours.iter().zip(&java) {
        let status =
            |rows: &BTreeMap<String, String>| EQUAL.map(|name| (name, rows.get(name).cloned()));
        assert_eq!(status(ours), status(java));
        let required = java.keys().filter(|name| !LEFT_OUT.iter().any(|part| name.contains(part)));
        let missing: Vec<_> = required.filter(|name| !ours.contains_key(*name)).collect();
        ensure!(missing.is_empty(), "{missing:?}");
    }
    Ok(())
}

/// A member's replies to four-letter words.
struct MemberStatus {
    /// The rows of `mntr`.
    rows: BTreeMap<String, String>,
    /// The outlines of `stat`, `cons` and `dump`.
    outlines: Vec<BTreeSet<String>>,
}

/// Returns the kinds of lines in `text`, without values and without lines that depend on timing or
/// on the requesting connection.
fn outline(text: &str) -> BTreeSet<String> {
    let is_volatile = |line: &str| {
        let is_own_connection = line.contains("queued=") && !line.contains("sid=");
        is_own_connection
            || ["version:", " expire at ", "ip: "].iter().any(|part| line.contains(part))
    };
    let is_value = |word: &str| {
        word.starts_with(|first: char| first.is_ascii_digit()) || word == word.to_uppercase()
    };
    let kind = |line: &str| {
        let words = line.split(|it: char| !it.is_ascii_alphanumeric());
        words.filter(|word| !is_value(word)).collect::<Vec<_>>().join(" ")
    };
    text.lines()
        .filter(|line| !is_volatile(line))
        .map(kind)
        .filter(|kind| !kind.is_empty())
        .collect()
}

/// Returns the status of a leader, a follower and an observer after one write.
fn words(kind: Kind) -> Result<[MemberStatus; 3]> {
    let all = Ensemble::of(&vec![kind; 3]).observers(1).start()?;
    let leader = all.leader()?;
    let mut session = Session::open(all.addr(all.next(leader)), 30_000)?;
    session.create("/written", b"once", CreateMode::Persistent)?;
    let status = |member: Id| {
        let server = &all[member];
        let mntr = Status::mntr(server.addr())?;
        let rows = mntr.rows().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let outlines = ["stat", "cons", "dump"].map(|word| Ok(outline(&server.four_letter(word)?)));
        anyhow::Ok(MemberStatus { rows, outlines: outlines.into_iter().collect::<Result<_>>()? })
    };
    Ok([status(leader)?, status(all.next(leader))?, status(3)?])
}

#[test]
fn leader_serves_no_refuses_clients() -> Result<()> {
    check_leader_serves("no", false)
}

#[test]
fn leader_serves_false_accepts_clients() -> Result<()> {
    check_leader_serves("false", true)
}

/// As in Java, only `leaderServes=no` stops the leader from serving clients.
fn check_leader_serves(word: &str, serves: bool) -> Result<()> {
    let settings = |folder: &std::path::Path| {
        load::settings(folder).property(format!("zookeeper.leaderServes={word}"))
    };
    let ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let leader = ensemble.leader()?;
    let mut session = Session::open(ensemble.addr(ensemble.next(leader)), 30_000)?;
    session.create("/through-another", b"", CreateMode::Persistent)?;
    let served = Session::open(ensemble.addr(leader), 30_000);
    ensure!(served.is_ok() == serves, "leaderServes={word}: {served:?}");
    Ok(())
}

#[test]
fn weights_decide_the_quorum() -> Result<()> {
    check_weighted_quorum(Kind::under_test())
}

#[test]
fn weights_decide_the_quorum_with_an_apache_member() -> Result<()> {
    check_weighted_quorum(Kind::Java(Release::V3_9))
}

/// The first server has more than half of the group's weight, so it is a quorum alone and is part
/// of every quorum.
fn check_weighted_quorum(first: Kind) -> Result<()> {
    let settings = |folder: &std::path::Path| {
        let settings = load::settings(folder).line("tickTime=500").line("group.1=1:2:3");
        settings.line("weight.1=3").line("weight.2=1").line("weight.3=1")
    };
    let kinds = [&[first][..], &ours(2)].concat();
    let mut ensemble = Ensemble::of(&kinds).settings(settings).start()?;
    ensemble.kill(&[2, 3])?;
    ensemble.read(1)?;
    Session::open(ensemble.addr(1), 30_000)?.create("/alone", b"", CreateMode::Persistent)?;
    ensemble.respawn(&[2, 3])?;
    ensemble.wait_until_ready()?;
    for other in [2, 3] {
        let there = ensemble.read(other)?.contains_key("/alone");
        ensure!(there, "server {other} lacks the first server's commit");
    }
    ensemble[1].kill9()?;
    ensemble.wait_until_not_serving(&[2, 3])?;
    // Long enough for five elections.
    let end = Instant::now() + Duration::from_secs(1);
    while Instant::now() < end {
        ensure!(Session::open(ensemble.addr(3), 30_000).is_err(), "a minority by weight serves");
    }
    Ok(())
}
