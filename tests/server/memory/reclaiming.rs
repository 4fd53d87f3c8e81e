//! How a server gets out of low memory, and what it shows and refuses meanwhile (C-042).

use anyhow::{Result, ensure};
use harness::admin::{DEADLINE, call_all, start};
use harness::client::{Session, create_body, encoded};
use harness::{Kind, Runner, Server, wait_until};
use wire::CreateMode::{Persistent, PersistentSequential};
use wire::{DeleteRequest, ErrorCode, OpCode, SetDataRequest};

use crate::server::limits::client_limits::Limited;
use crate::server::limits::refusals::fill_memory;

const REFUSED: i32 = ErrorCode::OperationTimeout.code();

fn set_body(path: &str, bytes: usize) -> Vec<u8> {
    encoded(&SetDataRequest { path: path.into(), data: Some(&vec![7; bytes]), version: -1 })
}

/// Every tenth value keeps its size, and so keeps the pages of the others resident.
#[test]
fn values_that_grow_leave_no_lasting_holes() -> Result<()> {
    let server = start(Kind::rookeeper(), "rookeeper.memoryLimit=128m forceSync=no")?;
    let mut session = Session::open(server.addr(), 40_000)?;
    let paths: Vec<String> = (0..88_000).map(|number| format!("/{number}")).collect();
    let creates = paths.iter().map(|path| create_body(path, Some(&[7; 516]), Persistent));
    call_all(&mut session, OpCode::Create, creates)?;

    for bytes in [688, 860] {
        for batch in paths.chunks(100) {
            let growing = batch.iter().filter(|path| !path.ends_with('0'));
            let sets = growing.map(|path| set_body(path, bytes));
            // A compaction may take longer than a write waits for it.
            let is_done = || Ok(call_all_or_refused(&mut session, sets.clone())? == 0);
            wait_until("the values have grown", DEADLINE, is_done)?;
        }
    }
    let is_accepted = || Ok(session.create("/more", b"data", PersistentSequential).is_ok());
    wait_until("a create is accepted", DEADLINE, is_accepted)
}

/// Pipelines the sets, and returns how many were refused.
fn call_all_or_refused(
    session: &mut Session,
    bodies: impl Iterator<Item = Vec<u8>>,
) -> Result<usize> {
    let codes = pipeline(session, bodies.map(|body| (OpCode::SetData, body)))?;
    ensure!(codes.iter().all(|code| [0, REFUSED].contains(code)), "{codes:?}");
    Ok(codes.into_iter().filter(|code| *code == REFUSED).count())
}

fn pipeline(
    session: &mut Session,
    requests: impl IntoIterator<Item = (OpCode, Vec<u8>)>,
) -> Result<Vec<i32>> {
    let count = requests.into_iter().map(|(op, body)| session.queue(op, &body)).count();
    session.connection.flush()?;
    (0..count).map(|_| Ok(session.reply()?.header.err)).collect()
}

/// With the rule, the later requests reach the core long after the refusal.
#[test]
fn ready_is_not_created_beside_a_refused_configuration() -> Result<()> {
    for rules in ["", "slow identity=digest:app requestsPerSecond=1"] {
        let limited = Limited::start(rules)?;
        let mut operator = limited.open("super:secret", 30_000)?;
        for path in ["/filler", "/ready", "/config"] {
            operator.create(path, b"", Persistent)?;
        }
        fill_memory(&mut operator);

        let mut app = limited.open("app:a", 30_000)?;
        let requests = [
            (OpCode::Delete, encoded(&DeleteRequest { path: "/ready".into(), version: -1 })),
            (OpCode::SetData, set_body("/config", 100)),
            (OpCode::Create, create_body("/ready", None, Persistent)),
        ];
        let codes = pipeline(&mut app, requests)?;
        ensure!(codes == [0, REFUSED, REFUSED], "{rules}: {codes:?}");
        app.create("/locks", b"", Persistent)?;
    }
    Ok(())
}

/// The first write is too large to wait, so it fails while the others are still being read.
#[test]
fn a_refusal_also_takes_the_writes_in_the_socket_along() -> Result<()> {
    let limited = Limited::start("")?;
    let mut operator = limited.open("super:secret", 30_000)?;
    operator.create("/filler", b"", Persistent)?;
    operator.create("/big", &vec![7; 100_000], Persistent)?;
    fill_memory(&mut operator);

    let requests = [
        (OpCode::SetData, set_body("/filler", 900_000)),
        (OpCode::SetData, set_body("/big", 100_000)),
        (OpCode::Create, create_body("/ready", None, Persistent)),
    ];
    let codes = pipeline(&mut limited.open("app:a", 30_000)?, requests)?;
    ensure!(codes == [REFUSED; 3], "{codes:?}");
    Ok(())
}

fn run_doctor(server: &Server) -> Result<(Option<i32>, String)> {
    let config = server.settings().folder.join("zoo.cfg");
    let output = Runner::rookeeper().arg("doctor").arg(config).output()?;
    Ok((output.status.code(), String::from_utf8(output.stdout)?))
}

#[test]
fn status_and_doctor_fail_while_writes_are_refused() -> Result<()> {
    let limited = Limited::start("")?;
    let mut operator = limited.open("super:secret", 30_000)?;
    operator.create("/filler", b"", Persistent)?;
    let (code, output) = run_doctor(&limited.server)?;
    ensure!(code == Some(0), "{output}");

    fill_memory(&mut operator);
    let output = limited.fail(&["status"])?;
    ensure!(output.contains("degraded") && output.contains("low on memory"), "{output}");
    let (code, output) = run_doctor(&limited.server)?;
    ensure!(code == Some(1) && output.contains("low on memory"), "{output}");
    Ok(())
}
