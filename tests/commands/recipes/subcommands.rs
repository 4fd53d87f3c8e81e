//! The recipe subcommands of the command line.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::bad_clients::json_with_hidden_nesting;
use harness::client::Session;
use harness::library::recipes::{block_on, eventually, expect, sessions, start};
use harness::{ChildProcess, Runner, Server, retry, wait_until, workspace};
use rookeeper_recipes::{LeaderSelector, Queue, ServiceInstance, ServiceType, Services};
use rustix::process::Signal;
use wire::CreateMode;

/// Starts `rookeeper` with `arguments` against `server`.
pub fn spawn(server: &Server, arguments: &[&str]) -> Result<ChildProcess> {
    server.command(arguments).start()
}

/// Runs the command and returns its output and exit code.
pub fn run(server: &Server, arguments: &[&str]) -> Result<(String, Option<i32>)> {
    let (status, output) = spawn(server, arguments)?.finish()?;
    Ok((output, status.code()))
}

/// Repeats the command until its output satisfies `is_right`.
fn wait_for_output(
    server: &Server,
    arguments: &[&str],
    is_right: impl Fn(&str) -> bool,
) -> Result<String> {
    retry(&format!("`{}` is right", arguments.join(" ")), Duration::from_secs(30), || {
        let (output, _) = run(server, arguments)?;
        ensure!(is_right(&output), "{output}");
        Ok(output)
    })
}

/// Checks that the command prints exactly `expected` and exits with 0.
pub fn expect_output(server: &Server, arguments: &[&str], expected: &str) -> Result<()> {
    expect(&arguments.join(" "), &run(server, arguments)?, &(expected.to_owned(), Some(0)))
}

/// Deletes the znode that holds a lock or a claim, which is the only child of `parent`.
fn delete_holder(server: &Server, parent: &str) -> Result<()> {
    let mut session = Session::open(server.addr(), 30_000)?;
    let name = session.children(parent, false)?.remove(0);
    session.delete(&format!("{parent}/{name}"))
}

/// Checks that `holder` fails, and that its script did not get as far as printing `still here`.
fn expect_terminated(holder: ChildProcess) -> Result<()> {
    let (status, output) = holder.finish()?;
    ensure!(status.code() == Some(125) && !output.contains("still"), "{status}: {output}");
    Ok(())
}

fn config_version(server: &Server, application: &str) -> Result<String> {
    let (output, _) = run(server, &["config", "get", application, "--with-version"])?;
    let version = output.lines().next().and_then(|line| line.strip_prefix("# version "));
    Ok(version.context("no version")?.to_owned())
}

#[test]
fn a_service_is_registered_while_its_command_runs() -> Result<()> {
    let server = start()?;
    let binary = workspace::binary().display().to_string();
    let register = ["service", "register", "orders", "10.0.0.5:80", "--id", "a", "--", &binary];
    let list = ["service", "list", "orders"];
    expect_output(&server, &[&register[..], &list].concat(), "10.0.0.5:80\tUP\ta")?;
    let pick = ["service", "pick", "orders"];
    expect_output(&server, &[&register[..], &pick].concat(), "10.0.0.5:80\tUP\ta")?;
    expect_output(&server, &list, "")
}

#[test]
fn several_locks_are_held_together() -> Result<()> {
    let server = start()?;
    let binary = workspace::binary().display().to_string();
    let both = ["lock", "/locks/left", "--also", "/locks/right", "--wait", "0", "--"];
    let one = ["lock", "/locks/right", "--wait", "0", "--", "echo", "alone"];
    expect_output(&server, &[&both[..], &["echo", "both"]].concat(), "both")?;
    let taken = run(&server, &[&both[..], &[&binary], &one].concat())?;
    expect("the other lock", &taken.1, &Some(124))
}

#[test]
fn a_member_is_listed_while_its_command_runs() -> Result<()> {
    let server = start()?;
    let binary = workspace::binary().display().to_string();
    let join = ["member", "join", "/cluster", "10.0.0.7", "--id", "b", "--", &binary];
    let list = ["member", "list", "/cluster"];
    expect_output(&server, &[&join[..], &list].concat(), "b\t10.0.0.7")?;
    expect_output(&server, &list, "")
}

#[test]
fn a_barrier_blocks_until_it_is_removed() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["barrier", "set", "/gate"], "")?;
    let wait = ["barrier", "wait", "/gate", "--wait", "0"];
    expect("a barrier", &run(&server, &wait)?, &(String::new(), Some(124)))?;
    expect_output(&server, &["barrier", "remove", "/gate"], "")?;
    expect_output(&server, &["barrier", "wait", "/gate"], "")?;
    expect_output(&server, &["barrier", "enter", "/race", "1", "--", "echo", "go"], "go")
}

#[test]
fn a_counter_is_incremented_and_read() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["count", "/orders", "2"], "2")?;
    expect_output(&server, &["count", "/orders"], "2")
}

#[test]
fn configuration_is_applied_and_versioned() -> Result<()> {
    let server = start()?;
    let file = server.folder().join("orders.properties");
    std::fs::write(&file, "pool.size=20\ntext=a\\nb\n")?;
    expect_output(&server, &["config", "set", "orders", "pool.size=1", "old=x"], "")?;
    let apply = ["config", "apply", "orders", &file.to_string_lossy(), "--prune"];
    expect_output(&server, &apply, "-\told\n~\tpool.size\n+\ttext")?;
    expect_output(&server, &["config", "get", "orders"], "pool.size=20\ntext=a\\nb")?;

    let version = &config_version(&server, "orders")?;
    expect_output(&server, &["config", "set", "orders", "--if-version", version, "a=1"], "")?;
    let late = run(&server, &["config", "set", "orders", "--if-version", version, "a=2"])?;
    expect("a late change", &late.1, &Some(1))
}

#[test]
fn a_queue_keeps_an_item_until_its_command_succeeds() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["queue", "put", "/letters", "a", "b"], "")?;
    let fails = ["queue", "take", "/letters", "--", "sh", "-c", "cat; exit 3"];
    expect("a command that fails", &run(&server, &fails)?, &("a".to_owned(), Some(3)))?;
    expect_output(&server, &["queue", "take", "/letters"], "a")?;
    expect_output(&server, &["queue", "take", "/letters"], "b")?;
    let nothing = run(&server, &["queue", "take", "/letters", "--wait", "0"])?;
    expect("an empty queue", &nothing, &(String::new(), Some(124)))
}

#[test]
fn an_alias_is_resolved() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["name", "bind", "shop/database", "10.0.0.1:5432"], "")?;
    expect_output(&server, &["name", "bind", "database", "--alias", "shop/database"], "")?;
    expect_output(&server, &["name", "resolve", "database"], "10.0.0.1:5432")
}

#[test]
fn service_watch_prints_changes() -> Result<()> {
    let server = start()?;
    let mut watcher = spawn(&server, &["service", "watch", "orders"])?;
    let program = spawn(&server, &["service", "register", "orders", "10.0.0.5:80", "--id", "a"])?;
    watcher.wait_for_line("+\t10.0.0.5:80\tUP\ta")?;
    expect_output(&server, &["service", "status", "orders", "a", "OUT_OF_SERVICE"], "")?;
    watcher.wait_for_line("~\t10.0.0.5:80\tOUT_OF_SERVICE\ta")?;
    program.signal(Signal::TERM)?;
    program.finish()?;
    watcher.wait_for_line("-\t10.0.0.5:80").map(drop)
}

/// Starts `service watch --json`, and registers an instance `a` with this payload as any client can.
fn watch_payload(server: &Server, payload: &str) -> Result<ChildProcess> {
    let watcher = spawn(server, &["service", "watch", "orders", "--json"])?;
    let record =
        format!(r#"{{"name":"orders","id":"a","serviceType":"STATIC","payload":{payload}}}"#);

    let mut session = Session::open(server.addr(), 30_000)?;
    session.create("/services", b"", CreateMode::Persistent)?;
    session.create("/services/orders", b"", CreateMode::Persistent)?;
    session.create("/services/orders/a", record.as_bytes(), CreateMode::Persistent)?;
    Ok(watcher)
}

#[test]
fn service_watch_survives_a_payload_with_hidden_nesting() -> Result<()> {
    let server = start()?;
    let mut watcher = watch_payload(&server, &json_with_hidden_nesting())?;

    let _other = spawn(&server, &["service", "register", "orders", "10.0.0.5:80", "--id", "b"])?;

    watcher.wait_for_line(r#""id":"b""#).map(drop)
}

#[test]
fn service_watch_prints_an_instance_with_a_deep_payload() -> Result<()> {
    let server = start()?;
    let payload = "[".repeat(200) + &"]".repeat(200);

    let line = watch_payload(&server, &payload)?.wait_for_line("registered")?;

    ensure!(line.contains(r#""id":"a""#) && line.contains(&payload), "{line}");
    Ok(())
}

#[test]
fn config_watch_prints_changes() -> Result<()> {
    let server = start()?;
    let kept = server.folder().join("kept").display().to_string();
    let mut watcher = spawn(&server, &["config", "watch", "orders", "--cache-file", &kept])?;
    expect_output(&server, &["config", "set", "orders", "pool.size=7"], "")?;
    watcher.wait_for_line("pool.size=7").map(drop)
}

#[test]
fn name_watch_prints_changes() -> Result<()> {
    let server = start()?;
    let mut watcher = spawn(&server, &["name", "watch"])?;
    let bind = ["name", "bind", "shop/db", "10.0.0.1:5432", "--metadata", "role=primary"];
    expect_output(&server, &bind, "")?;
    watcher.wait_for_line("+\tshop/db\t10.0.0.1:5432 role=primary")?;
    expect_output(&server, &["name", "resolve", "shop/db", "--metadata"], "role=primary")?;
    expect_output(&server, &["name", "unbind", "shop/db"], "")?;
    watcher.wait_for_line("-\tshop/db").map(drop)
}

#[test]
fn member_watch_prints_changes() -> Result<()> {
    let server = start()?;
    let mut watcher = spawn(&server, &["member", "watch", "/cluster"])?;
    let member = spawn(&server, &["member", "join", "/cluster", "10.0.0.7", "--id", "b"])?;
    watcher.wait_for_line("+\tb\t10.0.0.7")?;
    member.signal(Signal::TERM)?;
    member.finish()?;
    watcher.wait_for_line("-\tb").map(drop)
}

#[test]
fn job_watch_prints_changes() -> Result<()> {
    let server = start()?;
    let mut watcher = spawn(&server, &["job", "watch", "/jobs"])?;
    expect_output(&server, &["job", "assign", "/jobs", "book", "page"], "")?;
    watcher.wait_for_line("book")?;
    expect_output(&server, &["job", "work", "/jobs", "--", "cat"], "page")?;
    watcher.wait_for_line("done\t100%\tbook").map(drop)
}

/// Sequential instances with the same id are listed separately, and a status update applies to all.
#[test]
fn numbered_instances_may_have_one_id() -> Result<()> {
    let server = start()?;
    block_on(async {
        let services = Services::new(&sessions(&server).await?, "/services");
        let mut registrations = Vec::new();
        for port in [1, 2] {
            let mut instance = ServiceInstance::new("shop", "a", "h", port);
            instance.service_type = ServiceType::DynamicSequential;
            instance.registration_time_ms = port.into();
            registrations.push(services.register(instance).await?);
        }
        expect(
            "an instance",
            &services.update("shop", "a", |it| it.with_status("DOWN")).await?,
            &true,
        )?;
        let all = services.instances("shop").await?;
        expect("instances", &all.len(), &2)?;
        ensure!(all.iter().all(|instance| instance.status() == "DOWN"), "{all:?}");
        let mut watcher = spawn(&server, &["service", "watch", "shop"])?;
        for _ in 0..2 {
            watcher.wait_for_line("+\th:")?;
        }
        drop(registrations);
        Ok(())
    })
}

/// A command that prints `here` and then runs until it is killed.
pub const HOLD: [&str; 4] = ["--", "sh", "-c", "echo here; exec sleep 1000"];

#[test]
fn readers_share_a_lock_and_exclude_a_writer() -> Result<()> {
    check_two_holders(&["--read"], &["--write"])
}

#[test]
fn a_semaphore_limits_its_holders() -> Result<()> {
    check_two_holders(&["--permits", "2"], &["--permits", "2"])
}

/// Two commands hold a lock with `options`; a third with `third_options` times out.
fn check_two_holders(options: &[&str], third_options: &[&str]) -> Result<()> {
    let server = start()?;
    let lock = ["lock", "/locks/shared", "--wait", "0"];
    let mut holders = Vec::new();
    for _ in 0..2 {
        let mut holder = spawn(&server, &[&lock[..], options, &HOLD].concat())?;
        holder.wait_for_line("here")?;
        holders.push(holder);
    }
    let late = run(&server, &[&lock[..], third_options, &["--", "true"]].concat())?;
    expect("a third", &late.1, &Some(124))
}

#[test]
fn a_revocable_lock_is_released_on_request() -> Result<()> {
    let server = start()?;
    let mut holder = spawn(&server, &[&["lock", "/locks/a", "--revocable"], &HOLD[..]].concat())?;
    holder.wait_for_line("here")?;
    let (output, code) = run(&server, &["lock", "/locks/a", "--revoke"])?;
    ensure!(code == Some(0) && output.contains("is held by"), "{code:?}: {output}");
    let (status, output) = holder.finish()?;
    ensure!(
        status.code() == Some(125) && output.contains("requested release"),
        "{status}: {output}"
    );
    let (output, code) = run(&server, &["lock", "/locks/a", "--revoke"])?;
    ensure!(code == Some(1) && output.contains("is not held"), "{code:?}: {output}");
    Ok(())
}

/// Three concurrent scripts increment a number in a file.
#[test]
fn a_lock_serializes_scripts() -> Result<()> {
    let server = start()?;
    let file = server.folder().join("number");
    std::fs::write(&file, "0")?;
    let count = format!("n=$(cat {0}); echo $((n + 1)) > {0}", file.display());
    let once = format!("{} lock /locks/file -- sh -c '{count}'", workspace::binary().display());
    let mut script = Runner::new("sh");
    script.args(["-c", &format!("for i in 1 2 3 4 5; do {once} || exit 1; done")]);
    script.env("ROOKEEPER_SERVER", server.addr().to_string());
    let scripts = [(); 3].map(|()| ChildProcess::start(&mut script));
    for script in scripts {
        let (status, output) = script?.finish()?;
        ensure!(status.success(), "a command failed: {output}");
    }
    expect("number", &std::fs::read_to_string(file)?.trim(), &"15")
}

/// The command is terminated when the lock znode is deleted or `rookeeper lock` is killed.
#[test]
fn losing_a_lock_ends_the_command() -> Result<()> {
    let server = start()?;
    let sleep = |script| spawn(&server, &["lock", "/locks/a", "--", "sh", "-c", script]);
    let mut holder = sleep("echo here; sleep 1000; echo still here")?;
    holder.wait_for_line("here")?;
    delete_holder(&server, "/locks/a")?;
    expect_terminated(holder)?;

    let mut holder = sleep("echo here; exec sleep 1000")?;
    holder.wait_for_line("here")?;
    holder.signal(Signal::KILL)?;
    holder.finish()?;
    Ok(())
}

/// If the server dies during a wait, the exit code is 125 (failure), not 124 (timeout).
#[test]
fn server_loss_is_not_reported_as_a_wait_timeout() -> Result<()> {
    let mut server = start()?;
    expect_output(&server, &["barrier", "set", "/closed"], "")?;
    let mut waiting = spawn(&server, &["barrier", "wait", "--wait", "4", "/closed"])?;
    // The server lists a session before the client knows of it, so wait for the client's watch.
    let is_watching = || Ok(server.four_letter("wchs")?.contains("Total watches:1"));
    harness::wait_until("the command waits", Duration::from_secs(30), is_watching)?;
    server.kill9()?;
    waiting.wait_for_line("no server is reachable")?;
    let (status, output) = waiting.finish()?;
    ensure!(status.code() == Some(125), "{status}: {output}");
    Ok(())
}

/// Processes that a script started get the same grace period as the script.
#[test]
fn child_processes_get_the_grace_period() -> Result<()> {
    let server = start()?;
    let saved = server.folder().join("saved");
    let work = format!(
        "sh -c 'trap \"sleep 0.5; echo > {}; exit\" TERM; echo here; while :; do sleep 0.1; done'; true",
        saved.display()
    );
    let mut holder = spawn(&server, &["lock", "/locks/a", "--", "sh", "-c", &work])?;
    holder.wait_for_line("here")?;
    delete_holder(&server, "/locks/a")?;
    holder.finish()?;
    ensure!(saved.exists(), "the child was killed within its grace period");
    Ok(())
}

/// On a terminal, the command's child processes are terminated with it.
#[test]
fn losing_a_lock_ends_child_processes_on_a_terminal() -> Result<()> {
    let server = start()?;
    // A surviving process would keep the pipe open, and `finish` would wait for it.
    let lock = format!(
        "{} lock /locks/a -- sh -c 'echo here; sh -c \"sleep 1000; true\"; echo still here'",
        workspace::binary().display()
    );
    let mut terminal = Runner::new("script");
    terminal.args(["-qec", &lock, "/dev/null"]);
    let mut holder =
        ChildProcess::start(terminal.env("ROOKEEPER_SERVER", server.addr().to_string()))?;
    holder.wait_for_line("here")?;
    delete_holder(&server, "/locks/a")?;
    expect_terminated(holder)
}

/// Another worker may take the item once the claim is lost.
#[test]
fn losing_a_queue_item_ends_the_command() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["queue", "put", "/parcels", "a"], "")?;
    let script = "echo fence $ROOKEEPER_FENCE; sleep 1000; echo still here";
    let mut worker = spawn(&server, &["queue", "take", "/parcels", "--", "sh", "-c", script])?;
    worker.wait_for_line("fence ")?;
    delete_holder(&server, "/parcels-claims")?;
    expect_terminated(worker)?;
    expect_output(&server, &["queue", "take", "/parcels"], "a")
}

/// A new instance takes over the id, and keeps it when the old instance exits.
#[test]
fn a_new_instance_replaces_one_with_the_same_id() -> Result<()> {
    let server = start()?;
    let register = |address| spawn(&server, &["service", "register", "shop", address, "--id", "a"]);
    let list = ["service", "list", "shop"];
    let old = register("10.0.0.1:1")?;
    wait_for_output(&server, &list, |output| output.starts_with("10.0.0.1:1"))?;
    let _new = register("10.0.0.1:2")?;
    wait_for_output(&server, &list, |output| output.starts_with("10.0.0.1:2"))?;
    old.signal(Signal::TERM)?;
    old.finish()?;
    expect_output(&server, &["service", "list", "shop"], "10.0.0.1:2\tUP\ta")
}

/// A `--forever` worker exits on a signal even while the queue is empty.
#[test]
fn a_queue_worker_exits_on_sigterm() -> Result<()> {
    let server = start()?;
    let take = ["queue", "take", "/work", "--forever", "--", "sh", "-c", "cat; echo"];
    let mut worker = spawn(&server, &take)?;
    expect_output(&server, &["queue", "put", "/work", "a page"], "")?;
    worker.wait_for_line("a page")?;
    block_on(async {
        let queue = Queue::new(&sessions(&server).await?, "/work");
        eventually("a processed item", async || Ok(queue.count().await? == 0)).await
    })?;
    worker.signal(Signal::TERM)?;
    expect("the exit code", &worker.finish()?.0.code(), &Some(128 + 15))
}

/// A failed job is retried, and the command's output appears in the job's status.
#[test]
fn failed_jobs_are_retried_and_reported() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["job", "assign", "/jobs", "book", "page"], "")?;
    let fails = ["job", "work", "/jobs", "--", "false"];
    expect("a job that fails", &run(&server, &fails)?, &(String::new(), Some(1)))?;
    let script = "cat; echo; echo 50% half; echo 3 sheets of $ROOKEEPER_JOB";
    let work = ["job", "work", "/jobs", "--", "sh", "-c", script];
    expect_output(&server, &work, "page\n50% half\n3 sheets of book")?;
    let (list, _) = run(&server, &["job", "list", "/jobs"])?;
    let is_reported = list.starts_with("done\t100%\tbook") && list.ends_with("3 sheets of book");
    ensure!(is_reported, "{list}");

    // A job that always fails does not block the others.
    expect_output(&server, &["job", "assign", "/tasks", "bad", "bad"], "")?;
    expect_output(&server, &["job", "assign", "/tasks", "good", "good"], "")?;
    let script =
        "w=$(cat); echo \"$w\"; echo 40% first; echo 60% last; [ $w = good ] && sleep 1000";
    let work = ["job", "work", "/tasks", "--forever", "--", "sh", "-c", script];
    let mut worker = spawn(&server, &work)?;
    worker.wait_for_line("good")?;
    let list = ["job", "list", "/tasks"];
    let output = wait_for_output(&server, &list, |output| output.contains("running\t60%\tgood"))?;
    ensure!(output.contains("waiting") && output.contains("exited with code 1: last"), "{output}");
    worker.signal(Signal::TERM)?;
    worker.finish()?;
    // The worker was stopped, so the job keeps its position and is not marked as failed.
    let (output, _) = run(&server, &list)?;
    ensure!(output.contains("waiting\t60%\tgood") && !output.contains("143"), "{output}");
    Ok(())
}

/// An operator's OUT_OF_SERVICE status survives the loss of the instance's session.
#[test]
fn out_of_service_status_survives_session_loss() -> Result<()> {
    let server = start()?;
    let register = ["service", "register", "bank", "10.0.0.1:1", "--id", "a", "--timeout", "4"];
    let program = spawn(&server, &register)?;
    let list = ["service", "list", "bank"];
    let out = "10.0.0.1:1\tOUT_OF_SERVICE\ta";
    wait_for_output(&server, &list, |output| output == "10.0.0.1:1\tUP\ta")?;
    // The instance sets its watch again after each event. After the second time, it has processed
    // the first event.
    for _ in 0..2 {
        expect_output(&server, &["service", "status", "bank", "a", "OUT_OF_SERVICE"], "")?;
        let is_watched = || Ok(server.four_letter("wchp")?.contains("/services/bank/a\n"));
        wait_until("the instance sets a watch", Duration::from_secs(30), is_watched)?;
    }
    program.signal(Signal::STOP)?;
    wait_for_output(&server, &list, str::is_empty)?;
    program.signal(Signal::CONT)?;
    expect("the instance", &wait_for_output(&server, &list, |output| !output.is_empty())?, &out)?;
    program.signal(Signal::TERM)?;
    program.finish()?;
    Ok(())
}

/// Deleting all settings after a version was read counts as a change, however long ago it happened.
#[test]
fn deleted_settings_count_as_a_change() -> Result<()> {
    let server = start()?;
    expect_output(&server, &["config", "set", "bank", "a=1"], "")?;
    let version = &config_version(&server, "bank")?;
    expect_output(&server, &["config", "set", "bank", "--remove", "a"], "")?;
    // Long enough for the reaper to delete an empty container.
    std::thread::sleep(Duration::from_millis(1200));
    let late = run(&server, &["config", "set", "bank", "--if-version", version, "a=2"])?;
    expect("a late change", &late.1, &Some(1))
}

/// The second candidate leads once the first has exited.
#[test]
fn leadership_passes_to_the_next_candidate() -> Result<()> {
    let server = start()?;
    let start_candidate = |id| {
        let script = ["--", "sh", "-c", "echo leads; sleep 1000"];
        spawn(&server, &[&["elect", "/office", "--id", id], &script[..]].concat())
    };
    let mut first = start_candidate("first")?;
    first.wait_for_line("leads")?;
    let mut second = start_candidate("second")?;
    block_on(async {
        let sessions = sessions(&server).await?;
        let selector = LeaderSelector::new(&sessions, "/office", "");
        eventually("the second candidate", async || Ok(selector.candidates().await?.len() >= 2))
            .await
    })?;
    expect_output(&server, &["elect", "/office"], "leads\tfirst\nwaits\tsecond")?;
    first.signal(Signal::TERM)?;
    // The signal terminated the command, whose status becomes the exit code.
    expect("end", &first.finish()?.0.code(), &Some(128 + 15))?;
    second.wait_for_line("leads")?;
    second.signal(Signal::TERM)?;
    second.finish()?;
    Ok(())
}
