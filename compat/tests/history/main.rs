//! Real servers killed, stopped and cut off under the simulator's clients, and judged by its checkers: every answer and every event is
//! held against the log that the servers leave.

mod members;
mod visitor;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Result, anyhow, ensure};
use base::{Prng, Zxid};
use compat::client::Session;
use compat::load::{self, seen};
use compat::workspace;
use compat::{Kind, Server};
use sim::history::{History, Life};
use storage::{FileName, LogReader, LogStep, RealDisk};
use visitor::{Visit, Visitor};

const CLIENTS: usize = 12;

/// Answers between two blows; half of them are to writes.
pub(crate) const ANSWERS: usize = 2500;

/// What a kill must leave unanswered to count as one under load.
const CUT_OFF_MIN: usize = 256;

const PATIENCE: Duration = Duration::from_secs(60);

/// `ROOKEEPER_KILLS` asks for more than ten.
#[test]
fn all_is_true_that_a_server_says_between_its_kills() -> Result<()> {
    let kills = std::env::var("ROOKEEPER_KILLS").map_or(Ok(10), |text| text.parse())?;
    let folder = tempfile::tempdir()?;
    let mut server = Server::start(Kind::under_test(), &load::settings(folder.path()))?;
    let lives = visited(vec![server.addr()], |visit| {
        let mut counted = 0;
        for _ in 0..10 * kills {
            server.kill9()?;
            server.restart()?;
            await_answers(visit)?;
            counted += usize::from(visit.cut_off.swap(0, Ordering::Relaxed) >= CUT_OFF_MIN);
            if counted == kills {
                return Ok(());
            }
        }
        Err(anyhow!("only {counted} kills were under load"))
    })?;
    let mut history = History { lives, is_alone: true, ..left_by(&server)? };
    println!("{kills} kills under load: {} answers are true", judge(&history)?);
    history.log.truncate(history.log.len() / 2);
    ensure!(judge(&history).is_err(), "a loss would not be noticed");
    Ok(())
}

/// What clients have seen while something was done to their servers.
fn visited(
    servers: Vec<SocketAddr>,
    blows: impl FnOnce(&Visit) -> Result<()>,
) -> Result<Vec<Life>> {
    let mut prng = Prng::new(workspace::seed()?);
    let (answered, cut_off, served, is_over) = Default::default();
    let visit = Visit { servers, begun: Instant::now(), answered, cut_off, served, is_over };
    thread::scope(|scope| {
        let visitors = (0..CLIENTS).map(|number| Visitor::new(&visit, number, prng.bits()));
        let threads: Vec<_> = visitors.map(|visitor| scope.spawn(|| visitor.live())).collect();
        let done = await_answers(&visit).and_then(|()| blows(&visit));
        visit.is_over.store(true, Ordering::Relaxed);
        let lives = threads.into_iter().flat_map(|it| it.join().expect("it has said why"));
        done.map(|()| lives.collect())
    })
}

/// Until everybody is served, and enough is answered.
fn await_answers(visit: &Visit) -> Result<()> {
    visit.served.store(0, Ordering::Relaxed);
    await_that("all are served", || visit.served.load(Ordering::Relaxed) == (1 << CLIENTS) - 1)?;
    await_rush(visit)
}

/// Until enough is answered, to whoever it may be.
fn await_rush(visit: &Visit) -> Result<()> {
    visit.answered.store(0, Ordering::Relaxed);
    await_that("requests are answered", || visit.answered.load(Ordering::Relaxed) >= ANSWERS)
}

fn await_that(what: &str, mut seen: impl FnMut() -> bool) -> Result<()> {
    let end = Instant::now() + PATIENCE;
    while !seen() {
        ensure!(Instant::now() < end, "never: {what}");
        thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

fn judge(history: &History) -> Result<usize> {
    sim::checkers::check(history).map_err(|violation| anyhow!("{violation}"))
}

/// A server's tree and its log, of one moment: sessions that end meanwhile change both.
fn left_by(server: &Server) -> Result<History> {
    let mut session = Session::open(server.addr(), 60_000)?;
    let end = Instant::now() + PATIENCE;
    loop {
        let before = session.ping()?.header.zxid;
        let tree = seen::read(server.addr());
        // The reader's session has begun and ended, and nothing else has happened.
        if session.ping()?.header.zxid == before.next().next()
            && let Ok(tree) = tree
        {
            let tree =
                tree.into_iter().map(|(path, it)| (path, (it.data.unwrap_or_default(), it.stat)));
            let log = logged(&server.data_dir().join("version-2"), before)?;
            if log.last().is_some_and(|(zxid, _)| *zxid == before) {
                let log = log.into_iter().map(|(_, payload)| payload).collect();
                return Ok(History { tree: tree.collect(), log, ..History::default() });
            }
        }
        ensure!(Instant::now() < end, "the server does not come to rest");
    }
}

/// What the files have so far: a leader may have decided more, by the disks of others.
fn logged(dir: &Path, upto: Zxid) -> Result<Vec<(Zxid, Vec<u8>)>> {
    let names = fs::read_dir(dir)?.filter_map(|it| FileName::parse(it.ok()?.file_name().to_str()?));
    let mut logs: Vec<FileName> = names.filter(|name| matches!(name, FileName::Log(_))).collect();
    logs.sort_by_key(|name| name.zxid());
    let mut entries = Vec::new();
    for name in logs {
        let mut reader = LogReader::open(&RealDisk, &dir.join(name.to_string()))?;
        while let LogStep::Entry(entry) = reader.step()? {
            let zxid = entry.zxid().filter(|zxid| *zxid <= upto);
            entries.extend(zxid.map(|zxid| (zxid, entry.payload.to_vec())));
        }
    }
    Ok(entries)
}
