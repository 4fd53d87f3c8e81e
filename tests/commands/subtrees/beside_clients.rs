//! Deletes, undoes, copies and moves a subtree in which a lock, a queue and a writer are at work.
//! Each command may be killed, or lose its leader. What it has reported must be what has happened.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::{Output, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base::Prng;
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::{Runner, ours, workspace};
use regex_lite::Regex;
use serde_json::{Value, json};
use wire::CreateMode;

/// The znodes that no client touches. They take several multis.
const VALUES: usize = 3000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    None,
    Kill,
    Failover,
}

#[test]
fn each_outcome_is_the_one_that_was_reported() -> Result<()> {
    let seed = workspace::seed()?;
    let ensemble = Ensemble::of(&ours(3)).default_history().start()?;
    let mut test = Test { ensemble, prng: Prng::new(seed) };

    let operations = [Test::delete_and_undo, Test::copy, Test::rename];
    let cases = [Fault::None, Fault::Kill, Fault::Failover]
        .into_iter()
        .flat_map(|it| operations.map(|run| (run, it)));
    for (round, (run, fault)) in cases.cycle().take(workspace::by_tier(9, 36)).enumerate() {
        let root = format!("/round-{round}");
        test.fill(&root)?;
        run(&mut test, &root, fault).with_context(|| format!("seed {seed}, {root}, {fault:?}"))?;
    }
    Ok(())
}

/// What the clients in a subtree have done.
#[derive(Default)]
struct Clients {
    is_stopped: AtomicBool,
    /// The last number that the writer has set, with a reply.
    acknowledged: AtomicU64,
}

impl Clients {
    /// Repeats `step` until the end. A failure of a request or of a server is expected.
    fn repeat(&self, servers: &[SocketAddr], mut step: impl FnMut(&mut Session) -> Result<()>) {
        for server in servers.iter().cycle().take_while(|_| !self.is_stopped.load(Relaxed)) {
            if let Ok(mut session) = Session::open(*server, 30_000) {
                while step(&mut session).is_ok() && !self.is_stopped.load(Relaxed) {}
                let _ = session.close();
            }
            thread::sleep(Duration::from_millis(10));
        }
    }

    fn run(&self, servers: &[SocketAddr], root: &str) {
        let pass_through = |prefix: &str, mode| {
            self.repeat(servers, |session| {
                let path = session.create(&format!("{root}/{prefix}"), b"", mode)?;
                session.delete(&path)
            });
        };

        thread::scope(|scope| {
            scope.spawn(|| pass_through("lock/lock-", CreateMode::EphemeralSequential));
            scope.spawn(|| pass_through("queue/item-", CreateMode::PersistentSequential));

            let mut number = 0;
            self.repeat(servers, |session| {
                number += 1;
                session.set_data(&format!("{root}/written"), number.to_string().as_bytes())?;
                self.acknowledged.store(number, Relaxed);
                Ok(())
            });
        });
    }
}

/// What a command has reported, and the writer's last number.
struct Report {
    is_success: bool,
    stderr: String,
    acknowledged: u64,
}

impl Report {
    /// Fails unless the reported number of znodes allows that `values` of them were `verb`.
    fn check_count(&self, verb: &str, values: usize) -> Result<()> {
        let Report { is_success, stderr, .. } = self;
        let pattern =
            Regex::new(&format!(r"(\d+) of (\d+) znodes were {verb}(?:, and (\d+) more)?"))?;
        let range = match pattern.captures(stderr) {
            _ if *is_success => VALUES..=VALUES,
            Some(found) => {
                let [done, all, more] =
                    [1, 2, 3].map(|it| found.get(it).map_or(0, |it| it.as_str().parse().unwrap()));
                usize::saturating_sub(done, all - VALUES)..=done + more
            }
            // A move writes all before it deletes any.
            None if verb == "written" && stderr.starts_with("copied ") => VALUES..=VALUES,
            None if verb == "deleted" && stderr.contains("moved, but not exactly") => {
                VALUES..=VALUES
            }
            // The command was killed.
            None if !stderr.contains("rookeeper: ") => 0..=VALUES,
            None => 0..=0,
        };
        ensure!(range.contains(&values), "{values} were {verb}, but it has reported: {stderr}");
        Ok(())
    }
}

/// The paths of a subtree, with their data.
struct Subtree(BTreeMap<String, String>);

impl Subtree {
    /// The untouched znodes, each of which has its own path as its data.
    fn values(&self) -> impl Iterator<Item = &String> {
        self.0
            .iter()
            .filter(|(path, text)| path.starts_with("/values/") && path == text)
            .map(|it| it.0)
    }

    fn written(&self) -> Option<u64> {
        self.0.get("/written")?.parse().ok()
    }
}

struct Test {
    ensemble: Ensemble,
    prng: Prng,
}

impl Test {
    fn command(&self, member: Id, words: &str) -> Runner {
        let mut command = Runner::rookeeper();
        command.args(words.split(' ')).current_dir(self.ensemble.folder(member));
        command.env("ROOKEEPER_SERVER", self.ensemble.addr(member).to_string());
        command
    }

    fn run(&self, words: &str) -> Result<Output> {
        self.command(self.ensemble.leader()?, words).output()
    }

    fn finish(&self, words: &str) -> Result<()> {
        let output = self.run(words)?;
        ensure!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    fn fill(&self, root: &str) -> Result<()> {
        let parents = ["", "/lock", "/queue", "/values", "/written"]
            .map(|it| json!({"path": it, "text": "0"}));
        let values =
            (0..VALUES).map(|it| format!("/values/{it}")).map(|it| json!({"path": it, "text": it}));
        let file = self.ensemble.folder(self.ensemble.leader()?).join("tree.json");
        std::fs::write(file, Value::from_iter(parents.into_iter().chain(values)).to_string())?;
        self.finish(&format!("import tree.json {root}"))
    }

    fn read(&self, root: &str) -> Result<Subtree> {
        let output = self.run(&format!("export {root}"))?;
        if String::from_utf8_lossy(&output.stderr).contains("Node does not exist") {
            return Ok(Subtree(BTreeMap::new()));
        }

        let text = |entry: &Value, key: &str| entry[key].as_str().unwrap_or_default().to_owned();
        let entries: Vec<Value> = serde_json::from_slice(&output.stdout)?;
        Ok(Subtree(entries.iter().map(|it| (text(it, "path"), text(it, "text"))).collect()))
    }

    /// Runs a command beside the clients of `root`. The fault comes a random time after the command
    /// has begun to change the children of `watched`.
    fn disturb(&mut self, words: &str, root: &str, watched: &str, fault: Fault) -> Result<Report> {
        let members = self.ensemble.leader_first()?;
        let servers = self.ensemble.socket_addrs(&members);
        let mut observer = Session::open(servers[0], 30_000)?;
        let before = observer.exists(watched, false)?;
        let member = members[self.prng.pick(2)];
        let mut command = self.command(member, words);
        let delay = Duration::from_millis(self.prng.below(30));

        let clients = Clients::default();
        let output = thread::scope(|scope| {
            scope.spawn(|| clients.run(&servers, root));
            let output = (|| {
                let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
                while child.try_wait()?.is_none() && observer.exists(watched, false)? == before {}
                thread::sleep(delay);
                match fault {
                    Fault::None => {}
                    Fault::Kill => child.kill()?,
                    Fault::Failover => self.ensemble.kill(&members[..1])?,
                }
                anyhow::Ok(child.wait_with_output()?)
            })();
            clients.is_stopped.store(true, Relaxed);
            output
        })?;

        if fault == Fault::Failover {
            self.ensemble.respawn(&members[..1])?;
            self.ensemble.wait_until_ready()?;
        }

        // A lock of a lost connection would stay until its session ends.
        let mut cleaner = Session::open(self.ensemble.addr(self.ensemble.leader()?), 30_000)?;
        cleaner.create("/flush-", b"", CreateMode::EphemeralSequential)?;
        for name in cleaner.children(&format!("{root}/lock"), false).unwrap_or_default() {
            cleaner.delete(&format!("{root}/lock/{name}"))?;
        }

        Ok(Report {
            is_success: output.status.success(),
            stderr: String::from_utf8(output.stderr)?,
            acknowledged: clients.acknowledged.into_inner(),
        })
    }

    fn delete_and_undo(&mut self, root: &str, fault: Fault) -> Result<()> {
        let values = format!("{root}/values");
        let deletion = self.disturb(&format!("delete -r {root}"), root, &values, fault)?;
        let left = self.read(root)?;
        deletion.check_count("deleted", VALUES - left.values().count())?;
        ensure!(!deletion.is_success || left.0.is_empty(), "a success has left {:?}", left.0);
        if left.values().count() == VALUES {
            return Ok(());
        }

        // A command that has succeeded or was killed prints no undo, so the history gives that.
        let history = self.run(&format!("history {values} --recursive --config zoo.cfg"))?;
        let hints = deletion.stderr + &String::from_utf8(history.stderr)?;
        let undo = hints
            .lines()
            .find_map(|line| line.trim().strip_prefix("rookeeper undo "))
            .context(hints.clone())?;
        let undo = format!("undo {root} {} --yes", undo.split_once(' ').context("no options")?.1);

        let restore = self.disturb(&undo, "/elsewhere", &values, fault)?;
        ensure!(restore.is_success || fault != Fault::None, "{}", restore.stderr);
        if !restore.is_success {
            self.finish(&undo)?;
        }

        let restored = self.read(root)?;
        ensure!(restored.values().count() == VALUES, "the undo is incomplete: {}", restore.stderr);
        ensure!(restored.written() >= Some(deletion.acknowledged), "the undo has lost a write");
        Ok(())
    }

    fn copy(&mut self, root: &str, fault: Fault) -> Result<()> {
        let target = format!("{root}-copy");
        let copy =
            self.disturb(&format!("cp {root} {target}"), root, &format!("{target}/values"), fault)?;
        copy.check_count("written", self.read(&target)?.values().count())?;
        ensure!(copy.is_success || fault != Fault::None, "{}", copy.stderr);

        self.finish(&format!("cp -f {root} {target}"))?;
        let (source, copied) = (self.read(root)?, self.read(&target)?);
        ensure!(source.0.iter().all(|(path, text)| copied.0.get(path) == Some(text)));
        Ok(())
    }

    fn rename(&mut self, root: &str, fault: Fault) -> Result<()> {
        let target = format!("{root}-moved");
        let watched = format!("{}/values", [root, &target][self.prng.pick(2)]);
        let report = self.disturb(&format!("mv {root} {target}"), root, &watched, fault)?;

        let (left, moved) = (self.read(root)?, self.read(&target)?);
        report.check_count("written", moved.values().count())?;
        report.check_count("deleted", VALUES - left.values().count())?;
        ensure!(!report.is_success || left.0.is_empty(), "a success has left {:?}", left.0);

        if !left.0.is_empty() {
            self.finish(&format!("mv -f {root} {target}"))?;
        }
        let moved = self.read(&target)?;
        ensure!(moved.values().count() == VALUES, "the move has lost znodes: {}", report.stderr);
        ensure!(
            moved.written() >= Some(report.acknowledged),
            "it has lost a write: {}",
            report.stderr
        );
        Ok(())
    }
}
