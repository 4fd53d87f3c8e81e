//! A member that rejoins a Java leader which is busy, logs wrong digests or has another charset
//! (C-222, C-228). Nothing is lost, so it may raise no alarm, and its copies may not pile up.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use anyhow::{Context, Result, ensure};
use base::Prng;
use harness::client::{Session, create_body, encoded, watch_body};
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::{JAVA, Kind, retry, workspace};
use wire::{CreateMode, OpCode, SetDataRequest};

use crate::ensemble::identity::restores::{create, create_logged};
use crate::ensemble::support::names;
use crate::ensemble::sync::given_up::{check_only_routine_copies, routine_copies};

/// The one member that runs Rookeeper.
const OURS: Id = 1;

/// Java applies no commit while it lists so many children.
const CHILDREN: usize = 30_000;

const LISTERS: usize = 3;

const PIPELINE_DEPTH: usize = 100;

const RESTARTS: usize = 9;

type Request = (OpCode, Vec<u8>);

fn set_request(path: &str) -> Request {
    let request = SetDataRequest { path: path.into(), data: Some(b"data"), version: -1 };
    (OpCode::SetData, encoded(&request))
}

fn create_request(path: &str) -> Request {
    (OpCode::Create, create_body(path, None, CreateMode::PersistentSequential))
}

/// Sends all requests at once, and waits for their replies.
fn pipeline(session: &mut Session, requests: &[Request]) -> Result<()> {
    for (op, body) in requests {
        session.queue(*op, body);
    }
    session.connection.flush()?;
    requests.iter().try_for_each(|_| session.reply()?.into_body().map(drop))
}

/// Starts [`OURS`] beside three Java members with this charset, and returns the leader, which is
/// one of those.
fn start(charset: &str) -> Result<(Ensemble, Id)> {
    let builder = Ensemble::dynamic(&[Kind::rookeeper(), JAVA, JAVA, JAVA]);
    let property = format!("file.encoding={charset}");
    let builder = builder.customize(|id, it| if id == OURS { it } else { it.property(&property) });

    // A tree without a transaction in its epoch would count as restored, and be kept.
    let mut ensemble = builder.start()?;
    create_logged(&mut ensemble, OURS, "/first")?;

    ensemble[OURS].kill9()?;
    ensemble.wait_for_write(2)?;
    ensemble[OURS].restart()?;
    let leader = ensemble.leader()?;
    Ok((ensemble, leader))
}

/// Runs `work` while clients send pipelined sets and long listings to the server at `address`.
fn under_load(address: SocketAddr, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let mut session = Session::open(address, 30_000)?;
    session.create("/busy", b"", CreateMode::Persistent)?;
    let creates = vec![create_request("/busy/child-"); PIPELINE_DEPTH];
    (0..CHILDREN / PIPELINE_DEPTH).try_for_each(|_| pipeline(&mut session, &creates))?;

    let sets = vec![set_request("/busy"); PIPELINE_DEPTH];
    let listing = vec![(OpCode::GetChildren, watch_body("/busy", false))];
    let is_done = AtomicBool::new(false);
    let repeat = |requests: &[Request]| -> Result<()> {
        let mut session = Session::open(address, 30_000)?;
        while !is_done.load(Ordering::Relaxed) {
            pipeline(&mut session, requests)?;
        }
        Ok(())
    };

    thread::scope(|scope| {
        let loads = [&sets].into_iter().chain([&listing; LISTERS]);
        let clients = Vec::from_iter(loads.map(|requests| scope.spawn(|| repeat(requests))));
        let worked = work();

        is_done.store(true, Ordering::Relaxed);
        worked?;
        clients.into_iter().try_for_each(|it| it.join().expect("a client does not panic"))
    })
}

/// Makes [`OURS`] an observer if it votes, and else a voter. It then reconnects at once.
fn change_role(ensemble: &Ensemble, leader: Id) -> Result<()> {
    let (line, mode) = match ensemble.config(leader)?.voters().contains(&OURS) {
        true => (ensemble.observer(OURS), "observer"),
        false => (ensemble.voter(OURS), "follower"),
    };
    ensemble.reconfig(leader, &Change::add(&[line]))?;
    ensemble.wait_for_mode(OURS, mode)
}

/// A seeded walk of changes of role, restarts and absences.
#[test]
fn no_walk_beside_a_busy_java_leader_raises_an_alarm() -> Result<()> {
    let seed = workspace::seed()?;
    let mut prng = Prng::new(seed);
    let (mut ensemble, leader) = start(["UTF-8", "ANSI_X3.4-1968"][prng.pick(2)])?;
    create_logged(&mut ensemble, OURS, "/é")?;

    let walked = under_load(ensemble.addr(leader), || {
        for step in 0..workspace::by_tier(10, 40) {
            let path = format!("/é/步-{step}");
            match prng.pick(5) {
                0 => ensemble[OURS].kill9()?,
                1 => drop(ensemble[OURS].terminate()?),
                _ => change_role(&ensemble, leader)?,
            }

            ensemble.session(leader)?.create(&path, b"", CreateMode::Persistent)?;
            if ensemble.mode(OURS).is_none() {
                ensemble[OURS].restart()?;
            }

            // The member's own write shows that it has caught up.
            let mut session = retry("the member serves", TIMEOUT, || ensemble.session(OURS))?;
            let found = session.children("/é", false)?;
            ensure!(found.len() == step + 1, "after step {step}, it serves {found:?}");
            check_only_routine_copies(&ensemble[OURS])?;
        }
        Ok(())
    });
    walked.with_context(|| format!("seed {seed}\n{}", ensemble[OURS].log()))
}

#[test]
fn restarts_under_a_java_leader_with_another_charset_leave_no_copy() -> Result<()> {
    // JDK 17 has this charset with `LANG=C`.
    let (mut ensemble, leader) = start("ANSI_X3.4-1968")?;
    for round in 0..RESTARTS {
        ensemble[OURS].terminate()?;
        create(&mut ensemble, leader, &format!("/é{round}"))?;
        ensemble[OURS].restart()?;
    }

    ensure!(ensemble.read(OURS)?.contains_key("/é8"));
    let copies = names(&ensemble[OURS].files(), "replaced.")?;
    ensure!(copies.is_empty(), "{copies:?}\n{}", ensemble[OURS].log());
    Ok(())
}

/// Java logs wrong digests while a write to `/` and a create below it are both in flight.
#[test]
fn restarts_after_wrong_digests_leave_two_copies() -> Result<()> {
    let (mut ensemble, leader) = start("UTF-8")?;
    let requests = Vec::from_iter((0..50).flat_map(|_| [set_request("/"), create_request("/n")]));
    for _ in 0..RESTARTS {
        ensemble[OURS].terminate()?;
        let mut session = ensemble.session(leader)?;
        pipeline(&mut session, &requests)?;
        session.close()?;
        ensemble[OURS].restart()?;
        ensemble.wait_for_write(OURS)?;
    }

    check_only_routine_copies(&ensemble[OURS])?;
    ensure!(routine_copies(&ensemble[OURS])?.len() == 2, "{}", ensemble[OURS].log());
    ensemble.assert_same_tree(&[OURS, leader])
}
