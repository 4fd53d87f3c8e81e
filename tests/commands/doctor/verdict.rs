//! The verdict of `doctor` is that of a real start, and its warnings have a cause.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base::sample_or;
use harness::{Workspace, ports, release, wait_until, workspace};

/// Scripts that make each kind of directory from a sound one. `$V` is its `version-2`, `$LOG` its
/// newest log, and `damage FILE OFFSET` overwrites four bytes.
const CHANGES: &[&str] = &[
    "rm -r $V",
    "rm $V/*",
    "rm $V/*; echo db.autocreate=false >> zoo.cfg",
    "rm $V/*; echo db.autocreate=false >> zoo.cfg; touch data/initialize",
    "rm -r $V; touch $V",
    "echo dataLogDir=./new >> zoo.cfg",
    "printf 'dataLogDir=./new\\ndatadir.autocreate=false\\n' >> zoo.cfg",
    "rm $V/{log,snapshot,rookeeper}.*",
    "rm $V/snapshot.*",
    "rm $V/snapshot.*; echo snapshot.trust.empty=true >> zoo.cfg",
    "rm $V/log.*",
    "rm $V/log.* $V/rookeeper.*",
    "rm $V/snapshot.1* $V/log.100000001",
    "rm $V/*Epoch",
    "truncate -s 100 $V/snapshot.1*",
    "damage $V/snapshot.1* 200",
    "truncate -s 100 $V/snapshot.*",
    "echo x > $V/snapshot.200000000",
    "truncate -s 5 $LOG",
    "truncate -s 100 $LOG",
    "truncate -s 100 $LOG; rm $V/rookeeper.synced",
    "damage $LOG 0",
    "damage $LOG 4",
    "damage $LOG 24",
    "damage $LOG 40",
    "damage $LOG 7000",
    "cp $V/log.100000001 $V/log.100000099",
    "echo x > $V/currentEpoch",
    "echo x > $V/acceptedEpoch",
    "echo 9 > $V/currentEpoch",
    "echo x > $V/rookeeper.ensemble",
    "echo x > $V/rookeeper.synced",
    "echo x > $V/rookeeper.quarantine",
    "echo x > $V/rookeeper.standalone",
    "chmod 0 $V/snapshot.0",
    "chmod 0 $V/rookeeper.synced",
    "chmod 0 $V/rookeeper.ensemble",
    "umask 777; touch $V/rookeeper.quarantine",
    "umask 777; touch $V/unfinished.snapshot.5",
    "touch $V/rookeeper.restoring",
    "touch $V/{notes,unfinished.snapshot.5,replaced.log.1}",
    "printf 'audit.enable=true\\nrookeeper.audit.file=audit\\n' >> zoo.cfg",
    "printf 'audit.enable=true\\nrookeeper.audit.file=missing/audit\\n' >> zoo.cfg",
];

const RELEASES: &str = "tests/release/fixtures";
const JAVA: &str = "crates/storage/tests/fixtures";

/// The folders in a folder of the repository, which may be missing.
fn folders(parent: impl AsRef<Path>) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(workspace::root().join(parent)).into_iter().flatten();
    entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir())
}

/// The configuration of the first of `members` servers, or with 0 that of a standalone server.
fn config(members: u8) -> String {
    let port = || ports::free(1);
    let mut lines = vec!["dataDir=./data\ninitLimit=5\nsyncLimit=2\n".to_owned()];
    for id in 1..=members {
        lines.push(format!("server.{id}=127.0.0.1:{}:{};127.0.0.1:{}\n", port(), port(), port()));
    }
    if members == 0 {
        lines.push(format!("clientPortAddress=127.0.0.1\nclientPort={}\n", port()));
    }
    lines.concat()
}

fn install(fixture: &Path, config: &str) -> Workspace {
    let here = Workspace::without_server();
    let below = if fixture.join("version-2").exists() { "data" } else { "" };
    release::copy_dir(fixture, &here.folder.path().join(below)).unwrap();

    let logs = if fixture.join("txnlog").exists() { "dataLogDir=./txnlog\n" } else { "" };
    here.write("zoo.cfg", format!("{config}{logs}"));
    here.write("data/myid", "1");
    here
}

fn assert_verdict_is_true(here: &Workspace, case: &str) {
    let list_files =
        || here.stdout("find . -type f -readable -exec sha256sum {} + -o -print | sort");
    let before = list_files();
    let doctor = here.command("rookeeper doctor --config zoo.cfg").output().unwrap();
    let report = String::from_utf8_lossy(&doctor.stdout);
    assert_eq!(list_files(), before, "{case}");

    let ready = here.folder.path().join("ready");
    let start = "exec rookeeper server --ready-file ready zoo.cfg > log 2>&1";
    let mut server = here.command(start).spawn().unwrap();
    let has_outcome = || Ok(ready.exists() || server.try_wait()?.is_some());
    let waited = wait_until("the server starts or exits", Duration::from_secs(60), has_outcome);
    server.kill().unwrap();
    let status = server.wait().unwrap();
    waited.unwrap();

    let context = format!("{case}\n{report}\n{}", here.stdout("cat log"));
    assert_eq!(report.contains("Rookeeper would start"), ready.exists(), "{context}");
    assert!(ready.exists() || doctor.status.code() == status.code(), "{context}");
}

#[test]
fn the_verdict_is_true_for_every_fixture() {
    let groups = folders(RELEASES).flat_map(|it| [it.join("data"), it.join("dynamic")]);
    let fixtures: Vec<_> = groups.flat_map(folders).chain(folders(JAVA)).collect();
    assert!(fixtures.len() > 40, "{fixtures:?}");

    for config in [0, 3].map(config) {
        for fixture in fixtures.iter().step_by(sample_or(5, 1)) {
            assert_verdict_is_true(&install(fixture, &config), &fixture.to_string_lossy());
        }
    }
}

#[test]
fn the_verdict_is_true_for_every_kind_of_directory() {
    let fixture = workspace::root().join(RELEASES).join("a1484c5b/data/member_killed");
    let prelude = "V=data/version-2; LOG=$V/log.100000020
        damage() { printf XXXX | dd of=$1 bs=1 seek=$2 conv=notrunc; }";

    // One of three members may start without its data, and one of two may not.
    for (index, config) in [0, 2, 3].map(config).into_iter().enumerate() {
        for change in CHANGES.iter().skip(sample_or(index, 0)).step_by(sample_or(3, 1)) {
            let here = install(&fixture, &config);
            here.stdout(&format!("{prelude}\n{change}"));
            assert_verdict_is_true(&here, change);
        }
    }
}

#[test]
fn a_usage_error_gets_no_verdict() {
    let here = Workspace::without_server();
    here.write("zoo.cfg", config(0));

    for words in [
        "--jsno zoo.cfg",
        "zoo.cfg zoo.cfg",
        "--config zoo.cfg x",
        "-Da=b --config",
        "gone.cfg",
        ".",
    ] {
        let output = here.run(&format!("rookeeper doctor {words}"), 2);
        assert_eq!(output.stdout, "", "{words}");
        assert!(output.stderr.contains("Usage: rookeeper doctor"), "{}", output.stderr);
    }
    for words in ["--config zoo.cfg -Da=b", "-Da=b --config zoo.cfg", "-Da=b --config=zoo.cfg"] {
        here.stdout(&format!("rookeeper doctor {words}"));
    }
}

#[test]
fn java_is_mentioned_on_evidence_or_request() {
    let config = config(0) + "txnLogSizeLimitInKb=1024\n";
    let mentions = |here: &Workspace, option: &str| {
        let report = here.stdout(&format!("rookeeper doctor zoo.cfg {option}"));
        report.contains("differences from Apache")
    };

    let current = Workspace::with(|it| it.line("txnLogSizeLimitInKb=1024"));
    assert!(!mentions(&current, ""));
    assert!(mentions(&current, "--all"));

    let java = install(&workspace::root().join(JAVA).join("java-3.9"), &config);
    assert!(mentions(&java, "|| true"));
    for release in folders(RELEASES) {
        let old = install(&release.join("data/standalone_killed"), &config);
        assert!(!mentions(&old, ""));
    }
}

#[test]
fn the_deployment_page_gets_a_warning_only_for_its_placeholders() {
    let page = fs::read_to_string(workspace::root().join("docs/operations/deployment.md")).unwrap();
    let (_, rest) = page.split_once("server.3=zoo3:2888:3888\n").unwrap();
    let config = config(3) + rest.split_once("```").unwrap().0;
    let here = Workspace::without_server();
    here.stdout("mkdir data; echo 1 > data/myid");

    for (digest, count) in
        [("DIGEST", 1), ("UOetC+p+nL8/irik5TzqjyWjAig=", 1), ("D/InIHSb7yEEbrWz8b9l71RjZJU=", 0)]
    {
        here.write("zoo.cfg", config.replace("DIGEST", digest));
        // Free space depends on the machine.
        let report = here.stdout("rookeeper doctor zoo.cfg | grep -v free");
        assert_eq!(report.matches("  ! ").count(), count, "{report}");
        assert_eq!(report.matches("placeholder").count(), count, "{report}");
    }
}

#[test]
fn data_that_is_found_from_another_directory_is_pointed_out() {
    let here = Workspace::without_server();
    here.write("zoo.cfg", config(0));
    here.stdout("mkdir -p data/version-2 other");

    let note = "was found from the place of zoo.cfg";
    assert!(!here.stdout("rookeeper doctor --config zoo.cfg").contains(note));
    assert!(here.stdout("cd other; rookeeper doctor --config ../zoo.cfg").contains(note));
}

#[test]
fn an_unfinished_snapshot_is_a_leftover_only_once_the_server_has_stopped() {
    let mut here = Workspace::new();
    here.write("data/version-2/unfinished.snapshot.5", "");
    assert!(!here.stdout("rookeeper doctor zoo.cfg").contains("unfinished"));

    here.server.as_mut().unwrap().terminate().unwrap();
    assert!(here.stdout("rookeeper doctor zoo.cfg").contains("unfinished"));
}
