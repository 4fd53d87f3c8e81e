//! Each refusal that Java does not make, against real clients (C-042, C-198, C-199). When the
//! condition ends, the same process must work again.
//!
//! The programs of the plain libraries have a session timeout of six seconds, and answer these
//! commands with an error code: `lock` creates an ephemeral, `watch` sets a watch, `multi` sets
//! 8,000 bytes in a multi, and `set COUNT BYTES` pipelines writes. `session` prints the session id.
//! The programs of recipes begin on `start`, and answer `state`.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::admin::DEADLINE;
use harness::client::{Session, create_body};
use harness::process::run_quiet;
use harness::{Endpoint, ForeignClient, retry, wait_until, workspace};
use wire::CreateMode::{Ephemeral, Persistent, PersistentSequential};
use wire::ErrorCode::{self, ConnectionLoss, NoAuth, OperationTimeout};
use wire::OpCode;

use self::Library::{C, ClickHouse, Curator, Hadoop, Java, Kazoo, Node};
use crate::server::limits::client_limits::Limited;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Library {
    Java(&'static str),
    Kazoo,
    C,
    Node,
    Curator,
    Hadoop,
    ClickHouse,
}

const LIBRARIES: &[Library] =
    &[Java("3.4"), Java("3.9"), Kazoo, C, Node, Curator, Hadoop, ClickHouse];

/// How long a recipe is refused. It is disconnected at least once in this time.
const REFUSED_FOR: Duration = Duration::from_secs(5);

struct Refusal {
    /// The limits file. Without rules, the memory is filled.
    rules: &'static str,
    /// The commands of a plain library, with their errors.
    commands: &'static [(&'static str, Option<ErrorCode>)],
    /// The libraries that run without `--full`.
    sample: &'static [Library],
}

macro_rules! refusals {
    ($($name:ident: $rules:literal, $commands:expr, $sample:expr;)*) => {$(
        #[test]
        fn $name() -> Result<()> {
            Refusal { rules: $rules, commands: &$commands, sample: &$sample }.check_all()
        }
    )*};
}

const BUSY: Option<ErrorCode> = Some(OperationTimeout);

refusals! {
    low_memory: "", [("set 1 8000", BUSY), ("multi", BUSY), ("lock", None), ("watch", None)],
        [Java("3.4"), Hadoop, ClickHouse];
    a_rate: "r requestsPerSecond=100", [("set 1100 1", None)], [C];
    a_full_queue: "r bytesPerSecond=500k", [("set 80 100000", BUSY)], [Java("3.9")];
    too_many_sessions: "r sessions=0", [("lock", Some(ConnectionLoss))], [Curator];
    too_many_watches: "r watches=0", [("watch", Some(ConnectionLoss))], [Curator];
    too_many_ephemerals: "r ephemerals=0", [("lock", Some(ConnectionLoss))], [Node];
    a_denial: "r path=/app path=/maps deny", [("lock", Some(NoAuth)), ("multi", Some(NoAuth))],
        [Kazoo];
}

impl Library {
    pub fn start(self, server: &str, folder: &Path) -> Result<ForeignClient> {
        let (cache, sources) = (workspace::cache(), workspace::root().join("dev/clients"));
        let libraries = cache.join("deb/usr/lib/x86_64-linux-gnu");
        let endpoint = &Endpoint::plain(server);
        let run = |program: &Path, source: Option<&str>| {
            let mut command = Command::new(program);
            command.env("PYTHONPATH", cache.join("kazoo")).env("LD_LIBRARY_PATH", &libraries);
            command.env("NODE_PATH", cache.join("node/node_modules"));
            ForeignClient::start(command.args(source.map(|it| sources.join(it))), endpoint)
        };
        match self {
            Java(release) => ForeignClient::in_java(release, "Refused", endpoint, folder),
            Curator => ForeignClient::in_java("curator", "RefusedCurator", endpoint, folder),
            Hadoop => ForeignClient::in_java("hadoop", "RefusedHadoop", endpoint, folder),
            ClickHouse => ForeignClient::on_clickhouse(server, folder, ""),
            Kazoo => run(&cache.join("venv/bin/python"), Some("kazoo/refused.py")),
            Node => run(Path::new("node"), Some("node/refused.js")),
            C => {
                let (mut cc, program) = (Command::new("cc"), folder.join("refused"));
                cc.args(["-Wall", "-Werror", "-DTHREADED", "-o"]).arg(&program);
                cc.arg(sources.join("c/refused.c")).arg("-I").arg(cache.join("deb/usr/include"));
                run_quiet(cc.arg("-L").arg(&libraries).arg("-lzookeeper_mt"), DEADLINE)?;
                run(&program, None)
            }
        }
    }
}

impl Refusal {
    fn check_all(&self) -> Result<()> {
        let libraries = workspace::by_tier(self.sample, LIBRARIES).iter();
        // NoAuth is fatal to Hadoop's elector, also from an ACL on Java.
        let libraries = libraries.filter(|it| **it != Hadoop || !self.rules.contains("deny"));
        let errors = libraries.filter_map(|it| self.check(*it).context(format!("{it:?}")).err());
        let errors = Vec::from_iter(errors);
        ensure!(errors.is_empty(), "{errors:?}");
        Ok(())
    }

    fn check(&self, library: Library) -> Result<()> {
        let (limited, folder) = (Limited::start(self.rules)?, tempfile::tempdir()?);

        // The operator's watches keep the memory full, and must outlast ClickHouse's retries.
        let mut operator = limited.open("super:secret", 120_000)?;
        for path in ["/filler", "/app", "/app/tree", "/app/tree/a", "/app/tree/b"] {
            operator.create(path, b"", Persistent)?;
        }
        if self.rules.is_empty() {
            fill_memory(&mut operator);
            let output = limited.fail(&["create", "/more", "data"])?;
            ensure!(output.contains("low on memory"), "{output}");
        }
        let client = &mut library.start(&limited.server.addr().to_string(), folder.path())?;
        match library {
            Java(_) | Kazoo | C | Node => self.check_commands(client, &limited),
            Curator | Hadoop => self.check_recipe(client, &limited),
            ClickHouse => self.check_queries(client, &limited),
        }
    }

    fn check_commands(&self, client: &mut ForeignClient, limited: &Limited) -> Result<()> {
        let session = client.call("session")?;
        for (command, error) in self.commands {
            let code: i32 = client.call(command)?.parse()?;
            ensure!(code == error.map_or(0, ErrorCode::code), "{command} gets {code}");
        }
        end_refusals(limited)?;
        for (command, _) in self.commands {
            wait_until(command, DEADLINE, || Ok(client.call(command)? == "0"))?;
        }
        ensure!(client.call("session")? == session, "the session has changed");
        Ok(())
    }

    fn check_recipe(&self, client: &mut ForeignClient, limited: &Limited) -> Result<()> {
        client.call("start")?;
        let started = Instant::now();
        let may_wait = self.commands.iter().any(|it| ![None, BUSY].contains(&it.1));
        wait_until("the recipe works, or waits", DEADLINE, || {
            let state = client.call("state")?;
            // A denial hides znodes, as an ACL does.
            ensure!(state != "silently incomplete" || self.rules.contains("deny"), "{state}");
            Ok(state == "active" || may_wait && started.elapsed() > REFUSED_FOR)
        })?;
        end_refusals(limited)?;
        wait_until("the recipe works", DEADLINE, || Ok(client.call("state")? == "active"))
    }

    fn check_queries(&self, client: &mut ForeignClient, limited: &Limited) -> Result<()> {
        client
            .call("SET async_insert = 0, insert_keeper_max_retries = 1, keeper_max_retries = 1")?;
        client.call("CREATE DATABASE db ENGINE Atomic")?;
        let mut insert = || {
            client.call(
                "CREATE TABLE IF NOT EXISTS db.map (k UInt64, v String) ENGINE KeeperMap('/map') \
                 PRIMARY KEY k",
            )?;
            client.call("INSERT INTO db.map SELECT number, repeat('v', 30000) FROM numbers(30)")
        };
        match insert() {
            Ok(_) => ensure!(!self.rules.is_empty(), "a full memory takes more data"),
            Err(error) => ensure!(error.to_string().contains("-> failed: Code: "), "{error}"),
        }
        end_refusals(limited)?;
        retry("ClickHouse inserts", DEADLINE, insert)?;
        ensure!(client.call("SELECT count() FROM db.map")? == "30");
        Ok(())
    }
}

fn end_refusals(limited: &Limited) -> Result<()> {
    let mut operator = limited.open("super:secret", 30_000)?;
    for name in operator.children("/filler", false)? {
        operator.delete(&format!("/filler/{name}"))?;
    }
    limited.swap("# none")
}

pub fn fill_memory(operator: &mut Session) {
    /// Longer than the server waits before it compacts again, which can make room.
    const SETTLED: Duration = Duration::from_secs(4);

    let data = vec![7; 100_000];
    let mut accepted = Instant::now();
    loop {
        match operator.create("/filler/", &data, PersistentSequential) {
            Ok(_) => accepted = Instant::now(),
            Err(_) if accepted.elapsed() > SETTLED => break,
            Err(_) => std::thread::sleep(Duration::from_millis(100)),
        }
    }

    // These watches take memory too, so that no compaction gets the server back below its limit.
    for number in 0..10 {
        let path = format!("/{number}{}", "x".repeat(100_000));
        assert!(matches!(operator.exists(&path, true), Ok(None)));
    }
}

#[test]
fn a_filler_with_many_sessions_leaves_room_for_an_election() -> Result<()> {
    let limited = Limited::start("")?;
    let mut operator = limited.open("super:secret", 30_000)?;
    operator.create("/filler", b"", Persistent)?;
    fill_memory(&mut operator);
    for number in 0..300 {
        let mut filler = limited.open("filler:f", 30_000)?;
        filler.create(&format!("/member-{number}"), b"", Ephemeral)?;
        // The first is too large to wait, and after a failure the others do not.
        for bytes in [900_000].into_iter().chain([2000; 20]).chain([10; 10]) {
            filler.queue(
                OpCode::Create,
                &create_body("/filler/", Some(&vec![7; bytes]), PersistentSequential),
            );
        }
        filler.queue(OpCode::CloseSession, &[]);
        filler.connection.flush()?;
        while filler.reply().is_ok() {}
    }
    let mut candidate = limited.open("yarn:y", 30_000)?;
    candidate.create("/election", b"", Persistent)?;
    candidate.create("/election/lock", b"rm1", Ephemeral)?;
    candidate.create("/election/active", b"rm1", Persistent).map(drop)
}
