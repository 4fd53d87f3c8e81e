//! What a server keeps for `rookeeper history`: the record of writers, and old files.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use compat::{Kind, Server, Settings, wait_until};

use crate::Workspace;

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
    let _connected = crate::sessions::owner(server.addr(), "ann", 60_000)?;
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
