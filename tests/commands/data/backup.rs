//! `rookeeper backup` and `rookeeper restore` beside a standalone server.

use std::fs::File;
use std::time::Duration;

use harness::{Kind, Server, Settings, Workspace, wait_until};

const TIMEOUT: Duration = Duration::from_secs(30);

/// A server with `/kept`, and its archive `backup.tar`.
fn backed_up() -> Workspace {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create /kept data; rookeeper backup --config zoo.cfg backup.tar");
    workspace
}

#[test]
fn a_backup_without_the_data_log_dir_fails_and_names_the_option() {
    for force_sync in ["yes", "no"] {
        let workspace = Workspace::with(|settings| {
            let logs = format!("dataLogDir={}", settings.folder.join("logs").display());
            settings.line(logs).line(format!("forceSync={force_sync}"))
        });
        workspace.stdout("rookeeper create /kept");
        for options in ["--no-sync", "--no-sync --data-log-dir data"] {
            let backup = format!("rookeeper backup --data-dir data {options} backup.tar");
            workspace.expect(&backup, 1, "--data-log-dir");
        }
        workspace.stdout("rookeeper backup --data-dir data --data-log-dir logs backup.tar");
        workspace.expect("rookeeper restore --check backup.tar", 0, ": 5 znodes");
    }
}

#[test]
fn a_server_that_has_logged_nothing_and_a_restored_directory_are_backed_up() {
    Workspace::new().stdout(
        "rookeeper backup --no-sync --data-dir data a.tar; rookeeper restore --data-dir new a.tar
         rookeeper backup --no-sync --data-dir new b.tar",
    );
}

#[test]
fn a_gzip_archive_is_restored_to_a_time_after_its_last_write() {
    let script = "rookeeper create /kept; before=$(date -u +%FT%T.%3NZ)
        rookeeper backup --no-sync --data-dir data - | gzip > backup.tar.gz
        rookeeper restore --data-dir new --time $before backup.tar.gz
        rookeeper restore --check - < backup.tar.gz";
    let report = Workspace::new().run(script, 0).stderr;
    assert_eq!(report.matches(": 5 znodes").count(), 2, "{report}");
}

/// C-140
#[test]
fn no_server_starts_on_a_restore_that_was_killed_while_it_read() {
    let workspace = backed_up();
    let settings = Settings::new(workspace.folder.path().join("new"));
    workspace.stdout("mkfifo pipe");
    let pipe = File::options().read(true).write(true).open(workspace.folder.path().join("pipe"));
    let mut restore = workspace.command("exec rookeeper restore --data-dir new/data pipe");
    let mut restore = restore.spawn().unwrap();
    let marker = settings.data_dir.join("version-2/rookeeper.restoring");
    let marked = wait_until("the restore begins", TIMEOUT, || Ok(marker.exists()));
    restore.kill().and_then(|()| restore.wait()).unwrap();
    marked.unwrap();
    drop(pipe);
    let failure = Server::start_expecting_failure(&Kind::rookeeper(), &settings).unwrap();
    assert!(failure.log.contains("[restore-unfinished]"), "{}", failure.log);
    workspace.stdout("rookeeper restore --data-dir new/data backup.tar");
    let server = Server::start(Kind::rookeeper(), &settings).unwrap();
    let get = format!("rookeeper get /kept --server {}", server.addr());
    assert_eq!(workspace.stdout(&get).trim_end(), "data");
}

/// C-141
#[test]
fn a_server_acknowledges_nothing_after_its_files_were_moved() {
    for then in ["true", "rookeeper restore --config zoo.cfg backup.tar"] {
        let mut workspace = backed_up();
        workspace.stdout(&format!("mv data/version-2 old; {then}"));
        workspace.run("rookeeper create /lost --timeout 2", 125);
        let server = workspace.server.as_mut().unwrap();
        assert_eq!(server.wait(TIMEOUT).unwrap().code(), Some(10));
        assert!(server.log().contains("data/version-2: it was moved"), "{}", server.log());
        workspace.stdout("[ -d data/version-2 ] || mv old data/version-2");
        workspace.server.as_mut().unwrap().restart().unwrap();
        assert_eq!(workspace.stdout("rookeeper ls /"), "kept\nzookeeper\n");
    }
}

/// C-142
#[test]
fn another_installation_is_named() {
    let (ours, other) = (backed_up(), Workspace::new());
    let data = ours.folder.path().canonicalize().unwrap().join("data").display().to_string();
    let host = ours.stdout("uname -n");
    let source = format!("host {}; directory {data}; members none (standalone)", host.trim_end());
    // The other server is first behind this one, and then ahead of it.
    for _ in 0..2 {
        let backup = format!("rookeeper backup --data-dir data --server {} x.tar", other.address);
        ours.expect(&backup, 1, &format!("another installation than the source ({source})"));
        other.stdout("for n in 1 2 3 4; do rookeeper ls /; done");
    }
    ours.expect("rookeeper backup --data-dir data x.tar", 0, &format!("source: {source}\n"));
    ours.expect("rookeeper restore --check backup.tar", 0, &format!("source: {source}\n"));
    let moved = format!("another installation: its directory is {data}, not ");
    ours.expect("rookeeper restore --data-dir new backup.tar", 0, &moved);
    let member = "mkdir member; echo 1 > member/myid
        printf '%s\n' dataDir=member clientPort=1 initLimit=5 syncLimit=2 \
            server.1=127.0.0.1:2:3 server.2=127.0.0.1:4:5 > member.cfg
        rookeeper restore --config member.cfg backup.tar";
    ours.expect(member, 0, "its members are none (standalone), not server.1=127.0.0.1:2:3, ");
    let same = ours.run("mv data old; rookeeper restore --config zoo.cfg backup.tar", 0).stderr;
    assert!(!same.contains("warning"), "{same}");
}

/// A stopped server with five snapshots, which its retention keeps.
fn stopped_with_history() -> Workspace {
    let mut here = Workspace::with(|it| it.line("rookeeper.historyRetention=1h"));
    for round in 0..5 {
        here.stdout(&format!("rookeeper create /{round} ''"));
        let server = here.server.as_mut().unwrap();
        server.terminate().and_then(|_| server.restart()).unwrap();
    }
    here.server.as_mut().unwrap().terminate().unwrap();
    here
}

#[test]
fn file_commands_take_config_anywhere_and_find_a_relative_data_dir() {
    let here = stopped_with_history();
    here.stdout("mkdir away; sed 's/^dataDir=.*/dataDir=data/' zoo.cfg > relative.cfg");

    for (words, code, message) in [
        ("backup --config ../relative.cfg a.tar", 0, "wrote a.tar"),
        ("restore --config ../relative.cfg a.tar", 1, "is not empty"),
        ("recover keep-history --config ../relative.cfg", 1, "not quarantined"),
        ("recover resync -Da=b --config ../relative.cfg", 1, "cannot resync"),
        ("recover new-id a --config ../relative.cfg", 1, "standalone"),
        ("recover lost-quorum --config ../relative.cfg --yes", 1, "standalone"),
        ("recover accept-restored --config ../relative.cfg b.cfg", 2, "no other zoo.cfg"),
        ("purge --config ../relative.cfg -n 3", 0, "nothing was removed"),
        ("purge -n 3 --config=../relative.cfg", 0, "nothing was removed"),
        ("purge --config ../relative.cfg data -n 3", 2, "no directory"),
        ("purge -n 3 --config", 2, "--config"),
    ] {
        here.expect(&format!("cd away; unset ROOKEEPER_SERVER; rookeeper {words}"), code, message);
    }

    // The server records a new retention only when it starts.
    let unrecorded = "rm data/rookeeper.retention; rookeeper purge --config zoo.cfg -n 3";
    here.expect(unrecorded, 0, "nothing was removed");

    // Here the count keeps everything, so the retention is not the reason.
    assert_eq!(here.stdout("rookeeper purge --config zoo.cfg -n 99 2>&1"), "");

    here.stdout("mv data/version-2 old; cd away; rookeeper restore --config ../relative.cfg a.tar");
    assert!(here.folder.path().join("data/version-2").exists());
}
