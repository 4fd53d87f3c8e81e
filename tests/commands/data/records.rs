//! What a server keeps for `rookeeper history`: the record of writers, and old files.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use harness::ensemble::Ensemble;
use harness::{Kind, Server, Settings, Workspace, ours, wait_until};

/// C-212
#[test]
fn writers_are_recorded_without_secrets_also_after_the_file_is_removed() -> Result<()> {
    let workspace = Workspace::new();
    let server = workspace.server.as_ref().unwrap();
    let path = server.files().join("rookeeper.writers");
    let read = || fs::read_to_string(&path).unwrap_or_default();
    let wait = |name: &str| {
        wait_until(name, Duration::from_secs(30), || Ok(read().matches(name).count() == 2))
    };
    let _connected =
        crate::commands::ensemble::sessions_and_top::owner(server.addr(), "ann", 60_000)?;
    workspace.stdout(
        "rookeeper ls / --auth digest:reader:p
         printf 'create /a\\naddauth digest secret\\nset /a 0\\n' | rookeeper shell --auth digest:bob:secret",
    );
    wait(" digest:bob digest:(hidden)\n")?;
    assert!(read().contains(" 127.0.0.1:") && read().contains(" digest:bob\n"), "{}", read());
    assert!(!read().contains("reader") && !read().contains("secret"), "{}", read());

    fs::remove_file(&path)?;
    workspace.stdout("rookeeper set /a 1 --auth digest:eve:p");
    wait("digest:eve")?;
    assert!(read().contains("digest:ann") && !read().contains("digest:bob"), "{}", read());

    fs::remove_file(&path)?;
    fs::create_dir(&path)?;
    workspace.stdout("rookeeper set /a 2 --auth digest:joe:p");
    server.wait_for_log("writers not recorded")?;
    fs::remove_dir(&path)?;
    wait("digest:joe")
}

/// C-213
#[test]
fn a_start_purges_only_the_files_before_the_retention() -> Result<()> {
    let workspace = Workspace::without_server();
    let start = |hours: u8, retention: &str| {
        let settings = Settings::new(workspace.folder.path())
            .line("snapCount=2\nrookeeper.recordWriters=false")
            .line(format!("autopurge.purgeInterval={hours}"))
            .line(format!("rookeeper.historyRetention={retention}"));
        Server::start(Kind::rookeeper(), &settings)
    };
    let server = start(0, "0")?;
    let files = server.files();
    workspace.stdout(&format!(
        "for i in $(seq 500); do
           rookeeper set / $i --server {}
           if [ $(ls {}/snapshot.* | wc -l) -gt 5 ]; then exit; fi
         done; false",
        server.addr(),
        files.display()
    ));
    let history = |server: &Server| {
        let status = format!("rookeeper status --json --timeout 60 --server {}", server.addr());
        workspace.json(&status, 0)["members"][0]["history"].take()
    };
    let first = history(&server);
    assert!(first["zxid"] == "0x0" && first["timeMs"].is_i64(), "{first}");
    drop(server);
    let server = start(1, "7d")?;
    // The disk under this test may itself be short of space.
    if history(&server) != first {
        server.wait_for_log("limit=\"free disk space\"")?;
    }
    drop(server);
    let server = start(1, "1ms")?;
    assert!(history(&server)["timeMs"].as_i64() > first["timeMs"].as_i64());
    assert!(!files.join("snapshot.0").exists() && !files.join("rookeeper.writers").exists());
    Ok(())
}

/// C-213
#[test]
fn retention_keeps_the_history_before_a_snapshot_from_the_leader() -> Result<()> {
    let lines = "rookeeper.historyRetention=7d\ncommitLogCount=500\nsnapshotSizeFactor=-1";
    let mut ensemble = Ensemble::of(&ours(3)).customize(|_, it| it.line(lines)).start()?;
    let (mut workspace, order) = (Workspace::without_server(), ensemble.leader_first()?);
    let (leader, id) = (order[0], order[1]);
    workspace.address = ensemble.addr(id).to_string();
    workspace.stdout("rookeeper create /a old --auth digest:ann:p; rookeeper create /marker");
    ensemble[id].wait_for_txn("/marker")?;
    ensemble[id].terminate()?;
    workspace.address = ensemble.addr(leader).to_string();
    workspace.stdout("seq -f 'set /a %g' 600 | rookeeper shell");
    ensemble.respawn(&[id])?;
    ensemble.wait_for_write(id)?;

    let history =
        format!("rookeeper history /a --config {}/zoo.cfg", ensemble.folder(id).display());
    workspace.expect(&history, 1, "has a gap");
    let created = workspace.json(&format!("{history} --json"), 1);
    assert_eq!(created["client"]["identities"][0], "digest:ann");
    assert_eq!(workspace.stdout(&format!("{history} --at {}", created["zxid"])), "old");
    assert_eq!(workspace.stdout(&format!("{history} --at now")), "600");
    Ok(())
}

#[test]
fn a_restore_accepts_the_copies_of_a_configuration() {
    let workspace = Workspace::new();
    workspace.stdout(&format!(
        "rookeeper create /a; rookeeper backup --data-dir {}/.. b.tar
         mkdir new; touch new/zoo.cfg.bak new/zoo.cfg~; rookeeper restore --data-dir new b.tar
         ls new/zoo.cfg.bak new/version-2/snapshot.*",
        workspace.server.as_ref().unwrap().files().display()
    ));
}
