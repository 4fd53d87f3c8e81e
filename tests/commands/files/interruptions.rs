//! Commands that write files get SIGINT, SIGTERM and SIGKILL at each of their steps. None may leave
//! a partial result that passes for a whole one, and a second run must finish the work.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use harness::client::Session;
use harness::dir_checksum::dir_checksum;
use harness::standalone::{folder, settings, start};
use harness::{Runner, assert_soon, ports, strace, workspace};
use storage::{Case, Error, Layout, OverlayDisk, RecoveryOptions};
use tempfile::TempDir;
use wire::CreateMode;

/// The system calls that are steps. SIGKILL arrives before such a call, and the others after it.
const STEPS: &str =
    "/^(mkdir|rmdir|rename|link|unlink|flock|ftruncate|p?write|f(data)?sync|exit_g)";

/// The length and checksum of each file, by its relative path.
type Files = BTreeMap<PathBuf, (u64, u32)>;

/// The files, except the locks, whose content is a process id.
fn files(dir: &Path) -> Files {
    let all = dir_checksum(dir).unwrap().into_iter();
    all.filter(|(path, _)| !path.ends_with(storage::LOCK_FILE))
        .filter_map(|(path, sum)| Some((path.strip_prefix(dir).unwrap().to_owned(), sum?)))
        .collect()
}

fn rookeeper(dir: &Path, words: &str) -> Output {
    Runner::rookeeper().current_dir(dir).args(words.split(' ')).output().unwrap()
}

#[track_caller]
fn succeed(dir: &Path, words: &str) {
    let output = rookeeper(dir, words);
    assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
}

/// The digest of the tree that a standalone server would serve from `data` and `logs`.
fn digest(dir: &Path) -> Result<u64, Error> {
    let layout = Layout::new(&dir.join("data"), &dir.join("logs"));
    let options = RecoveryOptions::default();
    storage::recover(&OverlayDisk::default(), &layout, &options, &mut |_| {})
        .map(|recovered| recovered.tree.digest())
}

/// A directory, of which each run of a command gets a fresh copy.
struct Template(TempDir);

impl Template {
    /// `data` and `logs` of a stopped server with several snapshots, and a member's `zoo.cfg`.
    fn with_data() -> Template {
        let (template, scratch) = (Template(folder()), folder());
        let settings = settings(&scratch)
            .data_dir(template.path("data"))
            .line(format!("dataLogDir={}", template.path("logs").display()))
            .property("zookeeper.snapCount=2");
        let mut server = start(&settings);
        let mut session = Session::open(server.addr(), 30_000).unwrap();
        assert_soon("there are snapshots to purge", || {
            session.create("/n", b"data", CreateMode::PersistentSequential).unwrap();
            template.names("data/version-2", "snapshot.").len() >= 5
        });
        session.close().unwrap();
        server.terminate().unwrap();
        let config = "dataDir=data\ndataLogDir=logs\nclientPort=1\ninitLimit=5\nsyncLimit=2\n\
                      server.1=127.0.0.1:2:3\nserver.2=127.0.0.1:4:5\nserver.3=127.0.0.1:6:7\n";
        fs::write(template.path("zoo.cfg"), config).unwrap();
        fs::write(template.path("data/myid"), "1").unwrap();
        template
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn names(&self, dir: &str, prefix: &str) -> Vec<String> {
        let names = fs::read_dir(self.path(dir)).unwrap().map(|it| it.unwrap().file_name());
        names.map(|it| it.into_string().unwrap()).filter(|it| it.starts_with(prefix)).collect()
    }

    fn copy(&self) -> TempDir {
        let copy = folder();
        let mut cp = Command::new("cp");
        assert!(cp.arg("-a").arg(self.path(".")).arg(copy.path()).status().unwrap().success());
        copy
    }

    /// Runs the command under strace, on a copy. Returns the copy, the trace and the fatal signal.
    fn trace(&self, words: &str, option: &str) -> (TempDir, String, Option<i32>) {
        let (copy, trace) = (self.copy(), tempfile::NamedTempFile::new().unwrap());
        let mut strace = strace::command();
        strace.args(["-f", "-qq", &format!("--trace={STEPS}"), option, "-o"]).arg(trace.path());
        // A shell starts background jobs with SIGINT ignored.
        strace.args(["env", "--default-signal=INT"]).arg(workspace::binary());
        strace.args(words.split(' ')).current_dir(copy.path());
        let Output { status, stderr, .. } = strace.output().unwrap();
        let stderr = String::from_utf8_lossy(&stderr);
        assert!(status.success() || status.signal().is_some(), "{words} {option}: {stderr}");
        (copy, fs::read_to_string(trace.path()).unwrap(), status.signal())
    }

    /// Interrupts the command at each step with each signal, and passes the directory to `check`.
    fn interrupt(&self, words: &str, check: impl Fn(&Path)) {
        let (mut counts, mut steps) = (BTreeMap::new(), BTreeSet::new());
        let trace = self.trace(words, "--signal=none").1;
        // strace counts the calls of each name in each thread.
        for (thread, rest) in trace.lines().filter_map(|line| line.split_once(' ')) {
            let Some((call, _)) = rest.trim_start().split_once('(') else { continue };
            let count = counts.entry((thread, call)).or_insert(0);
            *count += 1;
            steps.insert((call, *count));
        }
        steps.retain(|(call, _)| !call.starts_with('<'));
        for (signal, number) in [("INT", 2), ("TERM", 15), ("KILL", 9)] {
            let mut interrupted = 0;
            for (call, nth) in &steps {
                println!("{words}: SIG{signal} at {call} number {nth}");
                let option = format!("--inject={call}:signal={signal}:when={nth}");
                let (copy, _, fatal) = self.trace(words, &option);
                interrupted += usize::from(fatal == Some(number));
                check(copy.path());
            }
            // An event loop's wake-ups are writes too, and their number varies.
            assert!(interrupted * 2 > steps.len(), "SIG{signal} ended {interrupted} of {steps:?}");
        }
    }

    /// For a command that always gives the same files. `check` gets the directory and the files
    /// before and after a whole run. Another run must finish the work.
    fn interrupt_and_repeat(&self, words: &str, check: impl Fn(&Path, &Files, &Files)) {
        let whole = self.copy();
        succeed(whole.path(), words);
        let before = files(self.0.path());

        // A new secret is random, so only its difference from the old one counts.
        let files = |dir: &Path| {
            let mut found = files(dir);
            found.retain(|path, sum| {
                !path.ends_with(storage::SECRET_FILE) || before.get(path) == Some(sum)
            });
            found
        };
        let after = files(whole.path());
        assert_ne!(before, after, "{words} has nothing to do");
        self.interrupt(words, |dir| {
            check(dir, &before, &after);
            if files(dir) != after {
                succeed(dir, words);
                assert_eq!(files(dir), after);
            }
        });
    }
}

fn assert_old_or_new(dir: &Path, before: &Files, after: &Files) {
    let found = files(dir);
    assert!(found == *before || found == *after, "{found:?}");
}

fn check_backup(template: &Template, source: &str) {
    let words = format!("backup --no-sync {source} backup.tar");
    let names = |dir: &Path| files(dir).into_keys().collect::<BTreeSet<_>>();
    let before = names(template.0.path());
    let after: BTreeSet<_> = before.iter().cloned().chain(["backup.tar".into()]).collect();
    template.interrupt(&words, |dir| {
        if names(dir) == before {
            succeed(dir, &words);
        }
        assert_eq!(names(dir), after);
        succeed(dir, "restore --check backup.tar");
    });
    succeed(template.0.path(), &words);
    let words = format!("{words} --overwrite");
    template.interrupt(&words, |dir| {
        succeed(dir, "restore --check backup.tar");
        if names(dir) != after {
            succeed(dir, &words);
            assert_eq!(names(dir), after);
        }
    });
}

#[test]
fn an_interrupted_backup_leaves_no_archive_or_a_whole_one() {
    check_backup(&Template::with_data(), "--config zoo.cfg");
}

#[test]
fn an_interrupted_download_leaves_no_archive_or_a_whole_one() {
    let (scratch, port) = (folder(), ports::free(1));
    let settings = settings(&scratch)
        .line("admin.enableServer=true")
        .line("admin.serverAddress=127.0.0.1")
        .line(format!("admin.serverPort={port}"))
        .line("admin.rateLimiterIntervalInMS=0");
    let server = start(&settings);
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    session.create("/kept", b"", CreateMode::Persistent).unwrap();
    check_backup(&Template(folder()), &format!("--url http://127.0.0.1:{port}"));
}

/// C-140
#[test]
fn no_server_starts_on_an_interrupted_restore() {
    let template = Template::with_data();
    let expected = digest(template.0.path()).unwrap();
    succeed(template.0.path(), "backup --no-sync --config zoo.cfg backup.tar");
    for dir in ["data/version-2", "logs"] {
        fs::remove_dir_all(template.path(dir)).unwrap();
    }
    template.interrupt_and_repeat("restore --config zoo.cfg backup.tar", |dir, before, _| {
        match digest(dir) {
            _ if files(dir) == *before => {}
            Err(Error::Refused(finding)) => assert_eq!(finding.case, Case::RestoreUnfinished),
            served => assert_eq!(served.unwrap(), expected),
        }
    });
}

#[test]
fn an_interrupted_resync_keeps_all_data_and_leaves_no_voter_with_a_part_of_it() {
    let is_data = |path: &Path| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.contains("log.") || name.contains("snapshot.")
    };
    let contents = |files: &Files| -> BTreeSet<_> {
        files.iter().filter(|(path, _)| is_data(path)).map(|(_, sum)| *sum).collect()
    };
    Template::with_data().interrupt_and_repeat("recover resync zoo.cfg", |dir, before, after| {
        let mut found = files(dir);
        assert_eq!(contents(&found), contents(before));
        found.retain(|path, _| path.extension().is_none_or(|it| it != "tmp"));
        let is_quarantined = dir.join("data/version-2").join(storage::QUARANTINE_FILE).exists();
        assert!(is_quarantined || found == *before || found == *after, "{found:?}");
    });
}

#[test]
fn an_interrupted_accept_restored_keep_history_or_new_id_changes_no_data() {
    let template = Template::with_data();
    let expected = digest(template.0.path()).unwrap();
    fs::write(template.path("data/version-2").join(storage::QUARANTINE_FILE), "ahead").unwrap();
    for words in [
        "recover accept-restored zoo.cfg",
        "recover keep-history zoo.cfg",
        "recover new-id a zoo.cfg",
    ] {
        template
            .interrupt_and_repeat(words, |dir, _, _| assert_eq!(digest(dir).unwrap(), expected));
    }
}

#[test]
fn an_interrupted_purge_loses_no_write() {
    let template = Template::with_data();
    let expected = digest(template.0.path()).unwrap();
    template.interrupt_and_repeat("purge logs data -n 3", |dir, _, _| {
        assert_eq!(digest(dir).unwrap(), expected);
    });
}

#[test]
fn an_interrupted_repair_or_chop_leaves_no_partial_log() {
    let template = Template::with_data();
    for words in ["txnlog -r -y logs/version-2/log.1", "txnlog -c -z 1 logs/version-2/log.1"] {
        template.interrupt_and_repeat(words, assert_old_or_new);
    }
}

#[test]
fn interrupted_certs_are_completed_by_the_same_command() {
    let (template, words) = (Template(folder()), "certs --member zk1 --member zk2 --client app");
    let expected = ["ca.key", "ca.pem", "client-app.pem", "client-ca.key", "client-ca.pem"];
    let expected = expected.into_iter().chain(["member-zk1.pem", "member-zk2.pem"]);
    let expected: Vec<PathBuf> = expected.map(|name| Path::new("certs").join(name)).collect();
    template.interrupt(words, |dir| {
        let mut kept = files(dir);
        if !kept.keys().eq(&expected) {
            succeed(dir, words);
        }
        let found = files(dir);
        assert!(found.keys().eq(&expected), "{found:?}");
        kept.retain(|path, _| expected.contains(path));
        assert!(kept.iter().all(|(path, sum)| found[path] == *sum), "a file was overwritten");
        for (ca, leaves) in
            [("ca", "member-zk1.pem member-zk2.pem"), ("client-ca", "client-app.pem")]
        {
            let verify = format!("verify -CAfile {ca}.pem {leaves}");
            let mut openssl = Command::new("openssl");
            let output = openssl.args(verify.split(' ')).current_dir(dir.join("certs")).output();
            assert!(output.as_ref().unwrap().status.success(), "{output:?}");
        }
    });
}
