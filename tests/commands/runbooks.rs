//! The steps of `docs/operations/incidents.md`.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::mpsc::{self, TryRecvError};
use std::time::Duration;

use anyhow::Result;
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::runbook::{documented, scale};
use harness::{ChildProcess, Settings, Workspace, ours};
use rustix::net;
use wire::CreateMode;

use crate::commands::ensemble::sessions_and_top::owner;

/// Three members without any setting of ours, and the script that goes to a follower's folder.
fn unprepared() -> Result<(Workspace, Ensemble, String)> {
    let plain = |folder: &Path| Settings::new(folder).line("4lw.commands.whitelist=srvr");
    let (mut workspace, ensemble) =
        (Workspace::without_server(), Ensemble::of(&ours(3)).settings(plain).start()?);
    let follower = ensemble.leader_first()?[1];
    workspace.address = ensemble.addr(follower).to_string();
    let on_member = format!("unset ROOKEEPER_SERVER; cd {}", ensemble.folder(follower).display());
    Ok((workspace, ensemble, on_member))
}

/// Repeats `step` on another thread while `work` runs.
pub(crate) fn beside<T>(mut step: impl FnMut() + Send, work: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.try_recv() == Err(TryRecvError::Empty) {
                step();
            }
        });
        work()
    })
}

#[test]
fn deleted_znodes_return_while_a_sibling_is_written() -> Result<()> {
    let (workspace, _ensemble, on_member) = unprepared()?;
    workspace.stdout(&format!(
        "export ROOKEEPER_AUTH=digest:app:secret; rookeeper create -p /app/live 0
         for job in b/c 'd e' $(seq {}); do rookeeper create -p --acl auth::cdrwa \"/app/jobs/$job\" x; done
         rookeeper create /app/db x; rookeeper export /app/jobs before.json
         printf 'deleteall /app/jobs\ndelete /app/db\n' | rookeeper shell",
        3 * scale()
    ));
    let (mut writer, mut count) = (Session::open(workspace.address.parse()?, 30_000)?, 0);
    let write = || {
        count += 1;
        assert_eq!(
            writer.set_data("/app/live", count.to_string().as_bytes()).unwrap().version,
            count
        );
        std::thread::sleep(Duration::from_millis(10));
    };
    beside(write, || {
        let listing =
            workspace.run(&format!("{on_member}; {}", documented("rookeeper history")), 0);
        let undo = listing.stderr.lines().find(|it| it.contains("--missing-only")).unwrap();
        workspace.stdout(&format!("{on_member}; {undo}; {undo} --yes"));
    });
    workspace.stdout("rookeeper export /app/jobs --auth digest:app:secret | cmp - before.json");
    Ok(())
}

/// Opens a session from another loopback address, waits for the reply to one request, and closes it.
fn open_session_from(ip: [u8; 4], server: SocketAddr) -> std::io::Result<()> {
    let socket = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None)?;
    net::bind(&socket, &SocketAddr::from((ip, 0)))?;
    net::connect(&socket, &server)?;
    let mut stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    let (handshake, who_am_i, close) = ([28, 0, 0, 0, 4000, 0, 0, 0], [8, 1, 107], [8, 2, -11]);
    for frame in [&handshake[..], &who_am_i, &close] {
        stream.write_all(&Vec::from_iter(frame.iter().copied().flat_map(i32::to_be_bytes)))?;
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        stream.read_exact(&mut vec![0; u32::from_be_bytes(length) as usize])?;
    }
    stream.read_to_end(&mut Vec::new()).map(drop)
}

#[test]
fn a_host_with_a_session_per_request_is_found_and_limited() -> Result<()> {
    let (workspace, _ensemble, on_member) = unprepared()?;
    let address = workspace.address.parse()?;
    let _innocent = owner(address, "innocent", 30_000)?;
    // The limit may refuse a session.
    let flood = || {
        std::thread::scope(|scope| {
            for _ in 0..scale() {
                scope.spawn(|| drop(open_session_from([127, 0, 0, 7], address)));
            }
        });
    };
    let rate = format!("={}", 2 * scale());
    let script =
        documented("rookeeper top").replace("10.0.0.7", "127.0.0.7").replace("=100", &rate);
    let observed_max = 8.0 * scale() as f64;
    let steps: Vec<_> = script.lines().map(|line| format!("{on_member}; {line}")).collect();
    beside(flood, || {
        let top = workspace.run(&steps[0], 1);
        assert!(top.stdout.lines().nth(3).unwrap().starts_with("127.0.0.7 "), "{}", top.stdout);
        let advice = "run this on that member too; its clients are missing";
        assert_eq!(top.stderr.matches(advice).count(), 2, "{}", top.stderr);
        workspace.expect(&steps[1], 0, "repeat this on servers");
        // The rates cover up to four seconds, so a shorter view would include the flood. They are
        // sampled, so one view of so few requests may be off.
        assert!(steps[2].contains("--interval 5"), "{}", steps[2]);
        harness::wait_until("the host is slow", Duration::from_secs(60), || {
            let view = workspace.json(&format!("{} --json", steps[2]), 1);
            let host = view["hosts"].as_array().unwrap().iter().find(|it| it["ip"] == "127.0.0.7");
            Ok(host.is_some_and(|it| it["requestsPerSecond"].as_f64().unwrap() <= observed_max))
        })
    })
}

#[test]
fn a_local_operator_on_a_follower_repairs_an_acl() -> Result<()> {
    let (workspace, _ensemble, on_member) = unprepared()?;
    workspace.stdout("rookeeper create /app; rookeeper create /app/db kept");
    let mut application = Session::open(workspace.address.parse()?, 30_000)?;
    let mut last = String::new();
    for _ in 0..20 * scale() {
        last = application.create("/app/n-", b"", CreateMode::PersistentSequential)?;
    }

    workspace.stdout(
        "for path in $(rookeeper ls -R /app | sort -r) /; do echo setAcl $path ip:192.0.2.1:r; done |
         rookeeper shell --stop-on-error",
    );
    workspace.expect("rookeeper get /app/db", 1, "permission denied");

    let retry = || drop(application.set_data(&last, b"retried"));
    beside(retry, || workspace.stdout(&format!("{on_member}; {}", documented("rookeeper shell"))));
    application.set_data(&last, b"accepted")?;
    assert_eq!(workspace.stdout("rookeeper set /app 1 >&2; rookeeper get /app/db"), "kept");
    Ok(())
}

#[test]
fn a_stuck_lock_passes_to_its_waiters() -> Result<()> {
    let (workspace, _ensemble, on_member) = unprepared()?;
    let start = |job: &str| {
        let script = format!("exec rookeeper lock /locks/nightly -- sh -c '{job}'");
        ChildProcess::start(&mut workspace.command(&script))
    };
    let mut holder = start("echo holding; exec sleep 600")?;
    holder.wait_for_line("holding")?;

    let count = 2 * scale();
    let mut waiters = (0..count).map(|_| start("echo done")).collect::<Result<Vec<_>>>()?;
    harness::assert_soon("all wait", || {
        workspace.stdout("rookeeper ls /locks/nightly").lines().count() == 1 + count
    });

    let script = documented("rookeeper sessions");
    let (find, close) = script.split_once('\n').unwrap();
    let listing = workspace.run(&format!("{on_member}; {find}"), 1).stdout;
    let session = listing.split_whitespace().find(|word| word.starts_with("0x")).unwrap();
    workspace.stdout(&format!("{on_member}; {}", close.replace("0x200004f2a3c0001", session)));

    waiters.iter_mut().try_for_each(|waiter| waiter.wait_for_line("done").map(drop))
}

/// C-214
#[test]
fn the_last_member_founds_an_ensemble_that_keeps_the_old_ones_out() -> Result<()> {
    let (workspace, mut ensemble) = (Workspace::without_server(), Ensemble::of(&ours(3)).start()?);
    let create = |ensemble: &Ensemble, id: Id, path: &str| {
        workspace.stdout(&format!("rookeeper create {path} --server {}", ensemble.addr(id)));
    };
    let recover = format!("rookeeper recover lost-quorum {}/zoo.cfg", ensemble.folder(1).display());
    let apply = format!("{recover} --yes");
    let _holder = owner(ensemble.addr(1), "lock", 40_000)?;
    create(&ensemble, 1, "/kept");
    workspace.expect(&apply, 1, "is in use");
    ensemble[1].wait_for_txn("/kept")?;
    ensemble.kill(&[1])?;
    ensemble.wait_for_write(2)?;
    create(&ensemble, 2, "/lost");
    let list = format!(
        "cd {}; ls -l --full-time -I rookeeper.lock | tail -n +2",
        ensemble[1].files().display()
    );
    let before = workspace.stdout(&list);
    workspace.expect(&apply, 1, "still running: server 2 at ");
    ensemble.kill(&[2, 3])?;
    let plan = workspace.stdout(&recover);
    for part in ["every write after 0x", ", of ", "their 1 ephemeral", "Nothing was changed"] {
        assert!(plan.contains(part), "{plan}");
    }
    assert_eq!(workspace.stdout(&list), before);
    let advice = workspace.stdout(&format!("{apply}; {apply}"));
    assert!(advice.contains("Keep the old members off") && advice.contains("`initialize`"));

    // The old member 2 returns with newer data, before the replacement of member 3 starts.
    fs::remove_dir_all(ensemble[3].files())?;
    fs::write(ensemble[3].files().with_file_name("initialize"), "")?;
    ensemble.respawn(&[1, 2])?;
    ensemble[1].wait_for_log("another ensemble")?;
    ensemble.kill(&[2])?;
    ensemble[3].respawn_with(|it| it.line("db.autocreate=false"))?;
    ensemble.wait_for_write(3)?;
    ensemble.respawn(&[2])?;
    ensemble[2].wait_for_log("belongs to another ensemble, so it stays out")?;
    ensemble.wait_until_not_serving(&[2])?;
    let tree = ensemble.read(3)?;
    assert_eq!(["/kept", "/lost", "/lock"].map(|it| tree.contains_key(it)), [true, false, false]);

    ensemble[2].terminate()?;
    workspace.stdout(&format!("rookeeper recover resync {}/zoo.cfg", ensemble.folder(2).display()));
    ensemble.respawn(&[2])?;
    ensemble.assert_same_tree(&[1, 2, 3])
}
