//! "The tree is too large" of `docs/operations/incidents.md`, beside Curator, kazoo and Dubbo.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use harness::ensemble::TIMEOUT;
use harness::library::recipes::{block_on, eventually, expect};
use harness::network::Network;
use harness::runbook::documented;
use harness::{
    Conditions, ForeignClient, JAVA, Kind, Settings, TestBed, Workspace, ports, wait_until,
    workspace,
};
use rookeeper_client::{Client, Create, Delete, ReadError, Zxid};

const LOCKS: &str = "/locks";
const BUSY_LOCK: &str = "/locks/busy";

/// Each holder of the busy lock reads this number and writes the next, so two holders lose one.
const COUNTER: &str = "/counter";

/// The age that replaces the page's seven days.
const AGE_S: u64 = 2;

const PARENTS_PER_MULTI: usize = 500;
const ACQUISITIONS_PER_ROUND: usize = 5;

#[test]
fn leaked_lock_parents_are_cleaned_up() -> Result<()> {
    run(&Kind::under_test())
}

#[test]
fn leaked_lock_parents_are_cleaned_up_on_java() -> Result<()> {
    run(&JAVA)
}

/// Dubbo listens on all addresses, so the test has a network of its own.
fn run(kind: &Kind) -> Result<()> {
    Network::run_isolated(1, |_| {
        ensure!(Command::new("ip").args(["link", "set", "lo", "up"]).status()?.success());
        let bed = TestBed::single(kind, Conditions::current(), settings)?;
        block_on(clean_up_beside_applications(&bed))
    })
}

/// A pause on a loaded machine must end neither a session nor the quorum.
fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line("minSessionTimeout=120000")
        .line("maxSessionTimeout=120000")
        .line("syncLimit=30")
}

async fn clean_up_beside_applications(bed: &TestBed) -> Result<()> {
    let client = bed.client().await?;
    let mut dubbo = ForeignClient::on_dubbo(&bed.endpoint(), bed.credentials.folder())?;
    dubbo.call(&format!("provide 1 {}", ports::free(1)))?;
    eventually("the provider", async || Ok(!read_providers(&client).await?.is_empty())).await?;
    let providers = read_providers(&client).await?;

    let leaked = workspace::sampled(20_000, 50_000, 200_000);
    leak_parents(&client, leaked).await?;

    // These creates come after the leak's last child, so they prove its age.
    client.create(COUNTER, b"0").await?;
    client.create(BUSY_LOCK, b"").await?;
    let busy = client.get(BUSY_LOCK).await?.stat;
    let created = UNIX_EPOCH + Duration::from_millis(u64::try_from(busy.ctime)?);
    let old = created + Duration::from_secs(AGE_S + 1);

    let mut contenders = Contenders::start(bed)?;
    wait_until("the leak is old", TIMEOUT, || {
        contenders.run_round()?;
        Ok(SystemTime::now() > old)
    })?;

    follow_runbook(&client, &Operator::new(bed), &mut contenders, leaked).await?;

    let counted: usize = String::from_utf8(client.get(COUNTER).await?.data)?.parse()?;
    expect("the increments under the lock", &counted, &contenders.acquisitions)?;

    // A znode that has vanished and returned has another czxid.
    expect("the busy lock's czxid", &client.get(BUSY_LOCK).await?.stat.czxid, &busy.czxid)?;
    expect("the providers", &read_providers(&client).await?, &providers)
}

async fn follow_runbook(
    client: &Client,
    operator: &Operator,
    contenders: &mut Contenders,
    leaked: usize,
) -> Result<()> {
    let steps: Vec<&str> = operator.script.lines().collect();
    let [measure, find_writers, plan, apply, measure_again] = steps[..] else {
        bail!("expected five commands: {steps:?}");
    };
    let mut execute = |line: &str| contenders.run_beside(|| operator.execute(line));
    let mut before = client.children(LOCKS).await?;

    let table = execute(measure)?;
    let in_first_row = table.lines().nth(1).and_then(parse_locks_row);
    ensure!(in_first_row.is_some_and(|znodes| znodes > leaked), "{table}");

    // A member that has joined by a snapshot lists the changes, and then reports that gap.
    let changes = execute(&format!("set +o pipefail; {find_writers}"))?;
    ensure!(changes.contains(BUSY_LOCK), "{changes}");

    let planned = execute(plan)?;
    ensure!(planned.starts_with(&format!("Delete {leaked} of ")), "{planned}");
    expect("the directory after the plan", &client.get(LOCKS).await?.stat, &before.stat)?;

    let applied = execute(apply)?;
    ensure!(applied.contains(&format!("Deleted {leaked} znodes")), "{applied}");
    expect("the remaining locks", &client.children(LOCKS).await?.names, &["busy"])?;

    // The directory and the busy lock remain, with up to two contenders.
    let table = execute(measure_again)?;
    ensure!(matches!(table.lines().find_map(parse_locks_row), Some(2..=4)), "{table}");

    let undo = applied.lines().find(|it| it.contains("--missing-only"));
    execute(&format!("{} --yes >/dev/null", undo.context("no undo command was printed")?))?;

    let mut restored = client.children(LOCKS).await?.names;
    restored.sort_unstable();
    before.names.sort_unstable();
    ensure!(restored == before.names, "the undo has left {} locks", restored.len());
    Ok(())
}

/// Returns the ZNODES column of a row of `du`, if its path is [`LOCKS`].
fn parse_locks_row(row: &str) -> Option<usize> {
    let mut words = row.split_whitespace().skip(1);
    let znodes = words.find_map(|it| it.parse().ok())?;
    (words.find(|it| it.starts_with('/'))? == LOCKS).then_some(znodes)
}

/// Creates lock parents that have each had one child.
async fn leak_parents(client: &Client, count: usize) -> Result<()> {
    client.create(LOCKS, b"").await?;

    let parents = Vec::from_iter((0..count).map(|it| format!("{LOCKS}/order-{it:06}")));
    for batch in parents.chunks(PARENTS_PER_MULTI) {
        let creates = batch.iter().map(|it| Create::new(it, b""));
        creates.fold(client.multi(), |multi, create| multi.create(create)).await?;

        // In the same transaction, a parent's own time would also date its child.
        let children = Vec::from_iter(batch.iter().map(|it| format!("{it}/lock-0000000000")));
        let mut multi = client.multi();
        for child in &children {
            multi = multi.create(Create::new(child, b"")).delete(Delete::new(child));
        }
        multi.await?;
    }
    Ok(())
}

/// The czxids of the providers that Dubbo has registered.
async fn read_providers(client: &Client) -> Result<Vec<Zxid>> {
    let mut czxids = Vec::new();
    for service in list_paths(client, "/dubbo").await? {
        for provider in list_paths(client, &format!("{service}/providers")).await? {
            czxids.push(client.get(&provider).await?.stat.czxid);
        }
    }

    czxids.sort_unstable();
    Ok(czxids)
}

/// The paths of the children of `parent`, which may be missing.
async fn list_paths(client: &Client, parent: &str) -> Result<Vec<String>> {
    match client.children(parent).await {
        Err(ReadError::NoNode) => Ok(Vec::new()),
        children => Ok(children?.names.iter().map(|name| format!("{parent}/{name}")).collect()),
    }
}

/// A shell in the directory of the member that serves the clients.
struct Operator {
    workspace: Workspace,
    /// The commands that set the directory and the environment.
    prelude: String,
    /// The page's commands, with the test's age and server.
    script: String,
}

impl Operator {
    fn new(bed: &TestBed) -> Operator {
        let member = bed.client_members[0];
        let folder = bed.ensemble.folder(member);
        let mut prelude = format!("unset ROOKEEPER_SERVER; cd '{}'", folder.display());
        let mut script = documented("rookeeper du").replace("+7d", &format!("+{AGE_S}s"));

        // Java has no local operators, so the commands need a client's address and credentials.
        if matches!(bed.ensemble[member].kind(), Kind::Java(_)) {
            let endpoint = bed.endpoint();
            let server = format!("--server {}", endpoint.servers);
            script = script.replace("--config zoo.cfg", &server);
            script = script.replace("--recursive", "--recursive --config zoo.cfg");

            let options = endpoint.variables.iter().find(|(name, _)| *name == "JDK_JAVA_OPTIONS");
            if let Some((_, flags)) = options {
                prelude += &format!("; export CLIENT_JVMFLAGS='{flags}'");
            }
        }
        Operator { workspace: Workspace::without_server(), prelude, script }
    }

    /// Runs a command that must succeed, and returns its stdout.
    fn execute(&self, line: &str) -> String {
        self.workspace.stdout(&format!("{}; {line}", self.prelude))
    }
}

/// Two Curator programs and two kazoo programs. The pairs take turns, because the libraries name
/// their waiters differently.
///
/// All use one parent, and write only while they hold its lock. So whenever the parent is
/// childless, no later write dates its last child, and no pause can make it look old. A second
/// lock's writes would date it.
struct Contenders {
    /// Each pair has its programs' word for a lock.
    pairs: [(&'static str, [ForeignClient; 2]); 2],
    acquisitions: usize,
}

impl Contenders {
    fn start(bed: &TestBed) -> Result<Contenders> {
        let endpoint = bed.endpoint();
        let curator = || ForeignClient::on_curator(&endpoint, bed.credentials.folder());
        let kazoo = || ForeignClient::on_kazoo(&endpoint);

        let pairs = [("mutex", [curator()?, curator()?]), ("lock", [kazoo()?, kazoo()?])];
        Ok(Contenders { pairs, acquisitions: 0 })
    }

    /// Lets each pair compete for the lock. Fails if a program gets an error or is stuck.
    fn run_round(&mut self) -> Result<()> {
        for (kind, pair) in &mut self.pairs {
            let command =
                format!("count-under {kind} {BUSY_LOCK} {COUNTER} {ACQUISITIONS_PER_ROUND}");
            for program in pair.iter_mut() {
                program.send(&command)?;
            }

            for program in pair {
                program.receive()?;
                self.acquisitions += ACQUISITIONS_PER_ROUND;
            }
        }
        Ok(())
    }

    /// Runs rounds until `work` has ended, and at least one.
    fn run_beside(&mut self, work: impl FnOnce() -> String + Send) -> Result<String> {
        thread::scope(|scope| {
            let worker = scope.spawn(work);

            self.run_round()?;
            while !worker.is_finished() {
                self.run_round()?;
            }
            worker.join().ok().context("the command has failed")
        })
    }
}
