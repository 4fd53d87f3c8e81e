//! "The tree is too large" of `docs/operations/incidents.md`, on a server whose memory is full.

use std::fs;

use anyhow::{Result, ensure};
use harness::client::{Session, create_body};
use harness::runbook::{documented, scale};
use harness::{Workspace, wait_until};
use wire::{CreateMode, OpCode};

const LIMIT_MIB: usize = 64;

/// Long names fill the memory with fewer znodes, and their list is then most of it.
const NAME_BYTES: usize = 1000;

/// Runs a command, and meanwhile appends its memory plus that of the server to `usage`, in KiB.
const SAMPLED: &str = r#"sampled() {
    "$@" &
    while awk '/RssAnon/ { sum += $2; n++ } END { if (n < 2) exit 1; print sum }' \
        /proc/{$!,$SERVER}/status >> usage 2>/dev/null; do sleep 0.05; done
    wait $!
}"#;

/// Creates lock parents until the server refuses them, and returns their number.
fn leak_until_full(session: &mut Session) -> Result<usize> {
    const PIPELINED: usize = 50;

    let prefix = format!("/locks/{}-", "x".repeat(NAME_BYTES));
    let body = create_body(&prefix, Some(b""), CreateMode::PersistentSequential);
    let mut leaked = 0;
    loop {
        (0..PIPELINED).for_each(|_| _ = session.queue(OpCode::Create, &body));
        session.connection.flush()?;

        let codes: Result<Vec<i32>> =
            (0..PIPELINED).map(|_| Ok(session.reply()?.header.err)).collect();
        let created = codes?.into_iter().filter(|code| *code == 0).count();
        leaked += created;
        if created == 0 {
            return Ok(leaked);
        }
    }
}

#[test]
fn a_directory_that_fills_the_memory_is_emptied_within_the_limit() -> Result<()> {
    let limit_mib = LIMIT_MIB * scale();
    let here = Workspace::with(|settings| {
        settings.line(format!("rookeeper.memoryLimit={limit_mib}m")).line("forceSync=no")
    });
    let server = here.server.as_ref().unwrap();
    here.stdout("rookeeper create -p /locks/in-use host; rookeeper create /app 0");
    let leaked = leak_until_full(&mut Session::open(server.addr(), 40_000)?)?;

    for command in ["du", "find /locks", "ls /locks", "delete -r /locks", "export /locks"] {
        here.expect(&format!("rookeeper {command}"), 1, "too long for the server's memory limit");
    }
    let prune = "rookeeper undo /locks --to 0x3 --prune --config zoo.cfg";
    here.expect(prune, 1, "`rookeeper find PATH --config zoo.cfg`");
    server.wait_for_log("refused a list")?;

    let prelude = format!("unset ROOKEEPER_SERVER; SERVER={}; {SAMPLED}", server.pid());
    let mut outputs = Vec::new();
    for line in documented("rookeeper du").replace("+7d", "+0s").lines() {
        outputs.push(here.stdout(&format!("{prelude}; sampled {line}")));
    }

    let [table, _, plan, applied, table_after] = &outputs[..] else { panic!("{outputs:?}") };
    ensure!(table.contains(&format!("{} in /locks", leaked + 1)), "{table}");
    ensure!(plan.contains(&format!("  {leaked}  /locks/xxx")), "{plan}");
    ensure!(applied.contains(&format!("Deleted {leaked} znodes, and skipped 0")), "{applied}");
    ensure!(table_after.contains("1 in /locks"), "{table_after}");

    let usage = fs::read_to_string(here.folder.path().join("usage"))?;
    let peak_kib = usage.lines().map(|line| line.parse::<usize>().unwrap()).max().unwrap();
    ensure!(peak_kib < limit_mib << 10, "server and command took {peak_kib} KiB");

    let mut session = Session::open(server.addr(), 40_000)?;
    wait_until("a create is accepted", harness::ensemble::TIMEOUT, || {
        Ok(session.create("/app/", b"data", CreateMode::PersistentSequential).is_ok())
    })
}

/// At this limit, the names of both directories come from the files, and the matches in slices.
#[test]
fn the_files_give_each_existing_child_once() -> Result<()> {
    let here = Workspace::with(|settings| {
        settings.line("rookeeper.memoryLimit=32m").line("forceSync=no").line("snapCount=6000")
    });
    let mut session = Session::open(here.address.parse()?, 40_000)?;
    let mut create = |path: &str| session.create(path, b"", CreateMode::Persistent).map(drop);

    create("/t")?;
    for parent in ["/t", "/t/7"] {
        (0..9000).try_for_each(|number| create(&format!("{parent}/{number}")))?;
    }
    for path in (0..9000).step_by(50).map(|number| format!("/t/{number}")) {
        session.delete(&path)?;
        if path.ends_with("00") {
            session.create(&path, b"", CreateMode::Persistent)?;
        }
    }

    for command in ["find /t % | sort", "find /t --subtrees % | sort", "du /t --json %"] {
        let run = |source| here.stdout(&format!("rookeeper {}", command.replace('%', source)));
        ensure!(run("") == run("--config zoo.cfg"), "{command}");
    }

    // Only a command that reads the files needs a snapshot. The server would replace a deleted one.
    here.stdout("shred --exact -n 1 data/version-2/snapshot.*");
    here.expect("rookeeper du /t --config zoo.cfg", 1, "children of /t from the files");
    Ok(())
}

/// The server would send this list, but its copies would take a quarter of the limit.
#[test]
fn a_list_of_few_long_names_is_not_requested() -> Result<()> {
    let here = Workspace::with(|it| it.line("rookeeper.memoryLimit=64m").line("forceSync=no"));
    let mut session = Session::open(here.address.parse()?, 40_000)?;
    session.create("/t", b"", CreateMode::Persistent)?;
    for number in 0..4000 {
        session.create(&format!("/t/{number:01000}"), b"", CreateMode::Persistent)?;
    }

    ensure!(here.stdout("rookeeper du --config zoo.cfg").contains("4000 in /t"));
    let log = here.server.as_ref().unwrap().log();
    ensure!(!log.contains("large child list"), "{log}");
    Ok(())
}

/// Only the create of `/t/-witness` dates the last children of the other parents.
#[test]
fn an_interrupted_cleanup_in_slices_keeps_the_proof_of_age() -> Result<()> {
    const PARENTS: usize = 3000;

    let mut here = Workspace::with(|it| it.line("rookeeper.memoryLimit=32m").line("forceSync=no"));
    let mut session = Session::open(here.address.parse()?, 40_000)?;
    let parents = Vec::from_iter((0..PARENTS).map(|number| format!("/t/{number:0200}")));
    for path in std::iter::once("/t").chain(parents.iter().map(String::as_str)) {
        session.create(path, b"", CreateMode::Persistent)?;
    }
    for child in parents.iter().map(|parent| format!("{parent}/lock")) {
        session.create(&child, b"", CreateMode::Persistent)?;
        session.delete(&child)?;
    }

    // The restart writes a snapshot. The log is read before that, so the witness comes first.
    let server = here.server.as_mut().unwrap();
    server.terminate().and_then(|_| server.restart())?;
    here.stdout("rookeeper create /t/-witness ''; sleep 0.01");

    let cleanup =
        "rookeeper find /t --mindepth 1 --maxdepth 1 --mtime +0s --delete --config zoo.cfg";
    let running = here.command(&format!("exec {cleanup} --yes --rate 1000")).start()?;
    let mut observer = Session::open(here.address.parse()?, 40_000)?;
    wait_until("the first slice is deleted", harness::ensemble::TIMEOUT, || {
        Ok(observer.exists("/t", false)?.is_some_and(|stat| stat.num_children < 900))
    })?;
    drop(running);

    let plan = &here.json(&format!("{cleanup} --json"), 0)["plan"];
    ensure!(plan["kept_in_doubt"] == 0, "{plan}");
    Ok(())
}
