//! `rookeeper history` on a directory, an archive and an admin port.

use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{Workspace, fixtures, ours, ports};
use inspect::history::{Event, Query, ScanOptions, scan_directory};
use serde_json::{Value, json};
use wire::{CreateMode, DeleteRequest, WriteRequest};

/// A server with an admin port, and the options that name that port.
fn with_admin_port(line: &str) -> (Workspace, String) {
    let (port, digest) = (ports::free(1), tree::DigestScheme::default().identity("super:s"));
    let workspace = Workspace::with(|settings| {
        let settings =
            settings.line("admin.enableServer=true").line("admin.serverAddress=127.0.0.1");
        let superuser = format!("zookeeper.DigestAuthenticationProvider.superDigest={digest}");
        settings.line(format!("admin.serverPort={port}")).line(line).property(superuser)
    });
    (workspace, format!("--url http://127.0.0.1:{port}"))
}

fn rows(workspace: &Workspace, arguments: &str, exit_code: i32) -> Vec<Value> {
    let lines = workspace.run(&format!("rookeeper history --json {arguments}"), exit_code).stdout;
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn text<'a>(row: &'a Value, key: &str) -> &'a str {
    row[key].as_str().unwrap()
}

#[test]
fn every_source_shows_who_changed_what_and_what_it_held() {
    let (workspace, url) = with_admin_port("");
    let mut session = Session::open(workspace.address.parse().unwrap(), 30_000).unwrap();
    session.auth_digest("alice:secret").unwrap();
    for path in ["/app", "/app/db", "/apple"] {
        session.create(path, b"host=a\nport=1", CreateMode::Persistent).unwrap();
    }
    session.create("/app/lock", b"", CreateMode::Ephemeral).unwrap();
    let set = session.set_data("/app/db", b"host=\x1b[2J\nport=1").unwrap().mzxid;
    let export = workspace.stdout("rookeeper export /app");
    session.delete("/app").unwrap_err();
    let delete = WriteRequest::Delete(DeleteRequest { path: "/app/db".into(), version: -1 });
    for count in [2, 1] {
        session.write(&WriteRequest::Multi(vec![delete.clone(); count])).unwrap();
    }
    session.close().unwrap();
    workspace.stdout("rookeeper backup --config zoo.cfg --history - | gzip > backup.tgz");
    harness::assert_soon("the writer is recorded", || {
        workspace.stdout("rookeeper history /app --data-dir data").contains("digest:alice")
    });
    let url = format!("{url} --auth digest:super:s");
    for source in ["--config zoo.cfg", "--archive - < backup.tgz", &url] {
        let others = if source.contains("archive") { "--clients-from data" } else { "" };
        let rows = rows(&workspace, &format!("/app -r --since 1h {source} {others}"), 0);
        let brief = |row| ["operation", "path", "cause"].map(|key| text(row, key)).join(" ");
        let expected = [
            "create /app request",
            "create /app/db request",
            "create /app/lock request",
            "setData /app/db request",
            "delete /app/db multi",
            "delete /app/lock sessionEnd",
        ];
        assert_eq!(rows.iter().map(brief).collect::<Vec<_>>(), expected, "{source}");
        assert_eq!(rows[4]["client"]["identities"], json!(["digest:alice"]));
        let history = |arguments: &str| format!("rookeeper history {source} {arguments}");
        let diff = workspace.stdout(&history(&format!("/app/db --diff --since {set}")));
        assert!(diff.contains("\n@@ -1,2 +1,2 @@\n-host=a\n+host=\\u{1b}[2J\n port=1\n"), "{diff}");
        assert!(!diff.contains("create"), "{diff}");
        assert_eq!(workspace.stdout(&history(&format!("/app -r --at {set}"))), export);
        let at_time = history(&format!("/app/db --at {}", text(&rows[3], "time")));
        assert_eq!(workspace.stdout(&at_time), "host=\x1b[2J\nport=1");
        let before = workspace.json(&history(&format!("/app/db --json --at {}", set.0 - 1)), 0);
        assert_eq!(before["text"], "host=a\nport=1");
        workspace.expect(&history("/app/db --at 0x1"), 1, "did not exist");
        for moment in ["1d", "0xfffff"] {
            workspace.expect(&history(&format!("/app --at {moment}")), 1, "earliest moment is 0x0");
        }
    }
    workspace.expect("rookeeper history /app --data-dir data --at 2999-01-01", 1, "in the future");
    workspace.expect("TZ=EST5 rookeeper history /app --data-dir data", 0, "-05:00); time zone EST");
    workspace.expect(
        "zcat backup.tgz | head -c -1200 | rookeeper history /app --at 0x2 --archive -",
        1,
        "damaged",
    );
}

/// C-206
#[test]
fn the_admin_port_needs_the_superuser() {
    let (workspace, url) = with_admin_port("admin.restore.enabled=false");
    let history = format!("rookeeper history / {url}");
    workspace.expect(&history, 1, "history needs the credentials (--auth) of the superuser");
    workspace.expect(&format!("{history} --auth digest:super:wrong"), 1, "Not authorized");
    workspace.expect(&format!("{history} --auth digest:super:s"), 1, "admin.restore.enabled");
}

#[test]
fn missing_and_damaged_files_are_errors_and_later_history_stays_readable() {
    let mut workspace = Workspace::with(|settings| settings.line("preAllocSize=64"));
    // Each run logs three transactions, and the next starts with a snapshot.
    for write in ["create /a one", "set /a two", "set /a three"] {
        workspace.stdout(&format!("rookeeper {write}"));
        let server = workspace.server.as_mut().unwrap();
        server.terminate().and_then(|_| server.restart()).unwrap();
    }
    workspace.server.as_mut().unwrap().terminate().unwrap();
    let history = |options: &str| format!("rookeeper history /a --data-dir data {options}");
    workspace.stdout("printf X | dd of=data/version-2/log.4 bs=1 seek=50 conv=notrunc");
    workspace.expect(&history(""), 1, "log.4 is damaged");
    assert_eq!(workspace.stdout(&history("--at 0x2")), "one");
    workspace.stdout("rm data/version-2/log.4");
    workspace.expect(&history(""), 1, "gap between 0x3");
    assert_eq!(rows(&workspace, "/a --data-dir data", 1).len(), 2);
    workspace.expect(&history("--at 0x5"), 1, "does not cover 0x5");
    workspace.stdout("rm data/version-2/{log.1,snapshot.0,snapshot.3}");
    workspace.expect(&history("--at 0x2"), 1, "the earliest moment is 0x6");
    workspace.expect(&history("--since 1h"), 1, "the earliest moment is 0x7");
    assert_eq!(rows(&workspace, "/a --data-dir data --since 0x7", 0).len(), 1);
    assert_eq!(workspace.stdout(&history("--at 0x6")), "two");
    assert_eq!(workspace.stdout(&history("--at now")), "three");
    workspace.expect(&history("--at now"), 0, "if it is a copy");
    workspace.expect(
        &format!("TZ=Europe/Berln {}", history("--at 2026-03-01")),
        2,
        "no known time zone",
    );
    workspace.expect("rookeeper history /a --data-dir data/version-2", 1, "contains version-2");
}

#[test]
fn columns_stay_aligned_in_a_late_epoch() {
    let (workspace, zxid) = (Workspace::without_server(), 0x1234_0000_0001);
    workspace.stdout("mkdir -p data/version-2");
    let snapshot = fixtures::Snapshot::fresh().encode();
    workspace.write(&format!("data/version-2/snapshot.{:x}", zxid - 1), snapshot);
    let log = fixtures::log(&[fixtures::create(zxid, "/a")]);
    workspace.write(&format!("data/version-2/log.{zxid:x}"), log);
    let table = workspace.stdout("rookeeper history /a --data-dir data");
    let (header, row) = table.split_once('\n').unwrap();
    assert_eq!(header.find("OPERATION").unwrap(), row.find("create").unwrap(), "{table}");
}

#[test]
fn a_scan_keeps_its_bounds_and_outlives_a_purge() {
    let mut workspace = Workspace::new();
    workspace.stdout("rookeeper create /a");
    let server = workspace.server.as_mut().unwrap();
    server.terminate().and_then(|_| server.restart()).unwrap();
    let layout = storage::Layout::new(server.data_dir(), server.data_dir());
    workspace.stdout("rookeeper set /a committed; rookeeper set /a logged");
    let query = Query::decode("path=/a&values=true").unwrap();
    let committed = inspect::backup::archive::parse_zxid("0x7").ok();
    let small = ScanOptions { committed, session: None, is_current: true, bytes_max: 200 };
    let error = scan_directory(&layout, &query, small, &mut |_| Ok(())).unwrap_err();
    assert!(error.contains("name a smaller one"), "{error}");
    let (options, mut zxids) = (ScanOptions { bytes_max: usize::MAX, ..small }, Vec::new());
    let scanned = scan_directory(&layout, &query, options, &mut |event| {
        if let Event::Change(change) = event {
            workspace.stdout("rm -f data/version-2/{log,snapshot}.*");
            zxids.push(change.zxid.0);
        }
        Ok(())
    });
    assert_eq!((zxids, scanned.unwrap().to.zxid.0), (vec![2, 5], 7));
}

#[test]
fn a_member_counts_only_what_is_committed_and_guesses_no_member() {
    let (mut ensemble, workspace) =
        (Ensemble::of(&ours(3)).start().unwrap(), Workspace::without_server());
    workspace.stdout(&format!("rookeeper create /a --server {}", ensemble.addr(2)));
    let config = ensemble.folder(1).join("zoo.cfg");
    let history = format!("rookeeper history /a --config {}", config.display());
    let unknown = workspace.run(&format!("{history} --since 1h"), 0);
    assert!(unknown.stdout.ends_with("  unknown\n"), "{}", unknown.stdout);
    assert!(unknown.stderr.contains("run this on each other member"), "{}", unknown.stderr);
    let joined = format!("{history} --clients-from {}", ensemble[2].data_dir().display());
    harness::assert_soon("the client is named", || {
        workspace.stdout(&joined).contains("127.0.0.1:")
    });
    let unnamed = format!(
        "unset ROOKEEPER_SERVER; rookeeper history /a --data-dir {}",
        ensemble[1].data_dir().display()
    );
    workspace.expect(&unnamed, 1, "do not tell what is committed");
    let named = workspace.run(&format!("{unnamed} --at now --server {}", ensemble.addr(3)), 0);
    assert!(!named.stderr.contains("warning"), "{}", named.stderr);

    // An archive of the other member would not know the client either.
    let backup = format!("rookeeper backup --config {} backup.tar", config.display());
    workspace.stdout(&format!("unset ROOKEEPER_SERVER; {backup}"));
    let archived = "rookeeper history /a --archive backup.tar";
    workspace.expect(archived, 0, "note: an archive does not record clients");
    let joined = format!("{archived} --clients-from {}", ensemble[2].data_dir().display());
    assert!(workspace.stdout(&joined).contains("127.0.0.1:"));

    ensemble.kill(&[2, 3]).unwrap();
    workspace.expect(&format!("{history} --timeout 1"), 1, "pass --no-sync");
    workspace.expect(&format!("{history} --no-sync"), 0, "never committed");
    ensemble.kill(&[1]).unwrap();
    workspace.expect(&format!("{history} --at now"), 1, "does not cover");
}

#[test]
fn the_history_of_a_restored_server_starts_at_the_restore() {
    let mut workspace = Workspace::new();
    workspace.stdout("rookeeper create /a old; rookeeper backup --config zoo.cfg backup.tar");
    workspace.server.as_mut().unwrap().terminate().unwrap();
    workspace.stdout("mv data old; rookeeper restore --config zoo.cfg backup.tar");
    workspace.server.as_mut().unwrap().restart().unwrap();
    workspace.stdout("rookeeper set /a new");
    let history = "unset ROOKEEPER_SERVER; rookeeper history /a --data-dir data";
    assert!(workspace.stdout(&format!("{history} --diff")).ends_with("\n-old\n+new\n"));
    workspace.expect(&format!("{history} --at 0x2"), 1, "the earliest moment is 0x271");
}

#[test]
fn the_end_of_a_log_that_a_snapshot_of_a_later_epoch_has_replaced_is_not_trusted() {
    let mut workspace = Workspace::new();
    workspace.server.as_mut().unwrap().terminate().unwrap();
    // A restore starts an epoch, as a leader does.
    workspace.stdout(
        "rookeeper backup --no-sync --config zoo.cfg 0.tar; mv data old
         rookeeper restore --config zoo.cfg --epoch 5 0.tar",
    );
    workspace.server.as_mut().unwrap().restart().unwrap();
    workspace.stdout(
        "rookeeper create /a kept; rookeeper backup --no-sync --config zoo.cfg 1.tar
         rookeeper set /a lost; rookeeper restore --data-dir new --epoch 9 1.tar",
    );
    workspace.server.as_mut().unwrap().kill9().unwrap();
    workspace.stdout("cp new/version-2/snapshot.* data/version-2");
    let history = "rookeeper history /a --data-dir data";
    assert_eq!(workspace.stdout(&format!("{history} --at 0x500000002")), "kept");
    for options in ["", "--at 0x500000005"] {
        workspace.expect(&format!("{history} {options}"), 1, "may never have been committed");
    }
}

#[test]
fn the_first_log_needs_no_snapshot() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper create /a one; rookeeper set /a two; rm data/version-2/snapshot.0");
    assert_eq!(rows(&workspace, "/a --data-dir data --since 1h", 0).len(), 2);
    let export = workspace.json("rookeeper history / -r --at 0x2 --data-dir data", 0);
    assert_eq!(export[1]["text"], "one");
}

#[test]
fn a_member_with_local_sessions_answers_before_the_first_write_of_an_epoch() -> anyhow::Result<()> {
    let builder = Ensemble::of(&ours(3)).customize(|_, it| it.line("localSessionsEnabled=true"));
    let (workspace, mut ensemble) = (Workspace::without_server(), builder.start()?);
    workspace.stdout(&format!("rookeeper create /a one --server {}", ensemble.addr(1)));
    ensemble.kill_all()?;
    ensemble.respawn_all()?;
    ensemble.wait_until_ready()?;
    for id in ensemble.ids() {
        let config = ensemble.folder(id).join("zoo.cfg");
        let history = format!("rookeeper history /a --at now --config {}", config.display());
        assert_eq!(workspace.stdout(&history), "one");
    }
    Ok(())
}
