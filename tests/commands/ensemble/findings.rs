//! The log, `status`, `doctor` and the gauge show the same findings.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::library::recipes::block_on;
use harness::{Kind, Settings, Workspace, http, ours, ports};
use rookeeper_client::Client;
use rustix::process::Signal;

const TIMEOUT: Duration = Duration::from_secs(30);

fn set_counter(here: &Workspace, counter: i32) -> Result<()> {
    block_on(async {
        let client = Client::connect(&here.address).await?;
        let data = format!("counter={counter}");
        client.create("/lock/rookeeper-interim", data.as_bytes()).acl(&[]).await?;
        Ok(client.delete("/lock/rookeeper-interim").await?)
    })
}

/// C-223
#[test]
fn a_high_sequence_counter_is_a_note_and_then_an_error() -> Result<()> {
    let port = ports::free(1);
    let provider = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
    let mut here = Workspace::with(|it| {
        it.line(format!("metricsProvider.className={provider}\nmetricsProvider.httpPort={port}"))
            .line("metricsProvider.httpHost=127.0.0.1\nsnapCount=2")
    });
    here.stdout("rookeeper create /lock");

    for (counter, id, severity, exit_code) in
        [(1 << 30, "counter-high", "note", 0), (i32::MAX - 1000, "counter-exhausted", "error", 1)]
    {
        set_counter(&here, counter)?;

        let status = here.json("rookeeper status --json", exit_code);
        let mut findings = status["members"][0]["findings"].as_array().unwrap().iter();
        let finding = findings.find(|it| it["id"] == id).with_context(|| status.to_string())?;
        ensure!(finding["severity"] == severity, "{finding}");
        let report = here.run("rookeeper doctor zoo.cfg", exit_code).stdout;
        ensure!(report.matches(finding["problem"].as_str().unwrap()).count() == 1, "{report}");

        here.server.as_ref().unwrap().wait_for_log(&format!("finding={id}"))?;
        let address = ([127, 0, 0, 1], port).into();
        let metrics = http::send(address, "GET /metrics", "", &[], TIMEOUT)?.text();
        let series = format!("rookeeper_finding{{id=\"{id}\",severity=\"{severity}\"");
        let line = metrics.lines().find(|line| line.starts_with(&series));
        ensure!(line.is_some_and(|it| it.ends_with(" 1")), "{line:?}");
    }

    // After this snapshot, no replayed create names the counter.
    let server = here.server.as_mut().unwrap();
    for _ in 0..20 {
        server.run(["set", "/lock", "x"]).expect_exit(0);
    }
    server.restart()?;
    here.run("rookeeper status", 1).expect_stdout("sequence counter of /lock");

    here.stdout("rookeeper delete /lock; rookeeper create /lock");
    ensure!(!here.stdout("rookeeper status").contains("counter"));
    Ok(())
}

#[test]
fn ok_to_stop_needs_no_password_and_refuses_a_second_stop() -> Result<()> {
    let lines =
        "enforce.auth.enabled=true\nenforce.auth.schemes=digest\n4lw.commands.whitelist=srvr";
    let settings = |folder: &_| Settings::new(folder).line(lines);
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let mut here = Workspace::without_server();
    here.address = ensemble.connect_string();
    let [_, first, second] = ensemble.leader_first()?[..] else { unreachable!() };

    let answer = here.json(&format!("rookeeper cluster ok-to-stop {first} --json --timeout 30"), 0);
    ensure!(answer["answer"] == "yes" && answer["returnChecked"] == true, "{answer}");
    here.run("rookeeper cluster ok-to-stop 7", 1).expect_stdout("no server 7");

    ensemble[first].kill9()?;
    here.run(&format!("rookeeper cluster ok-to-stop {second}"), 1).expect_stdout("are no quorum");

    ensemble.kill_all()?;
    here.run("rookeeper cluster ok-to-stop 1", 125);
    Workspace::new().run("rookeeper cluster ok-to-stop 1", 1).expect_stdout("standalone");
    Ok(())
}

#[test]
fn ok_to_stop_counts_a_leader_that_serves_no_clients() -> Result<()> {
    let settings = |folder: &_| Settings::new(folder).line("leaderServes=no");
    let ensemble = Ensemble::of(&ours(3)).settings(settings).start()?;
    let follower = ensemble.leader_first()?[1];

    let script =
        format!("rookeeper cluster ok-to-stop {follower} --server {}", ensemble.addr(follower));

    Workspace::without_server().run(&script, 0);
    Ok(())
}

#[test]
fn status_and_cluster_list_agree_on_a_dead_member() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    let [leader, _, dead] = ensemble.leader_first()?[..] else { unreachable!() };
    ensemble[dead].kill9()?;
    let here = Workspace::without_server();
    let config = ensemble.folder(leader).join("zoo.cfg");
    let row = usize::from(dead) - 1;

    let list =
        here.json(&format!("rookeeper cluster list --json --config {}", config.display()), 0);
    let status =
        here.json(&format!("rookeeper status --json --server {}", ensemble.addr(leader)), 1);

    ensure!(list["members"][row]["state"] == "down", "{list}");
    ensure!(status["members"][row]["role"] == "down", "{status}");
    Ok(())
}

#[test]
fn status_says_what_to_do_about_absent_members_and_how_many_a_quorum_lacks() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(5)).start()?;
    ensemble.kill(&[3, 4, 5])?;
    ensemble[2].signal(Signal::STOP)?;
    ensemble.wait_until_not_serving(&[1])?;
    let mut here = Workspace::without_server();
    here.address = ensemble.connect_string();

    let status = here.run("rookeeper status --timeout 2", 3);

    status
        .expect_stdout("the server is down or cannot be reached; start it")
        .expect_stdout("is paused or overloaded")
        .expect_stdout("a quorum needs at least 2 more voters\nunavailable");
    Ok(())
}

#[test]
fn doctor_tells_an_empty_member_to_start_only_if_the_others_have_a_quorum() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(3)).start()?;
    ensemble.kill(&[1])?;
    ensemble.wait_for_write(2)?;
    std::fs::remove_dir_all(ensemble[1].files())?;
    let script = format!(
        "cd {}; echo db.autocreate=false >> zoo.cfg; rookeeper doctor zoo.cfg",
        ensemble.folder(1).display()
    );
    let here = Workspace::without_server();

    let report = here.stdout(&script);
    ensure!(report.contains("start this member") && !report.contains("`initialize`"), "{report}");

    ensemble.kill(&[2, 3])?;
    ensure!(here.stdout(&script).contains("`initialize`"));
    Ok(())
}

#[test]
fn doctor_takes_no_write_in_progress_for_damage() -> Result<()> {
    let here = Workspace::with(|it| it.line("snapCount=2000"));
    let address = here.server.as_ref().unwrap().addr();
    let is_done = AtomicBool::new(false);

    let reports = std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut session = Session::open(address, 30_000).unwrap();
            while !is_done.load(Ordering::Relaxed) {
                session.set_data("/", &[7; 1000]).unwrap();
            }
        });
        let doctor = |_| here.command("rookeeper doctor zoo.cfg").output();
        let reports: Vec<_> = (0..20).map(doctor).collect();
        is_done.store(true, Ordering::Relaxed);
        reports
    });

    for report in reports {
        let report = report?;
        let text = String::from_utf8(report.stdout)?;
        ensure!(report.status.success() && !text.contains("[data-"), "{text}");
    }
    Ok(())
}

#[test]
fn a_member_that_is_slow_to_answer_is_not_called_down() -> Result<()> {
    let slow = std::net::TcpListener::bind("127.0.0.1:0")?;
    let script = format!("rookeeper status --json --timeout 1 --server {}", slow.local_addr()?);

    let status = Workspace::without_server().json(&script, 125);

    ensure!(status["members"][0]["role"] == "unknown", "{status}");
    Ok(())
}

#[test]
fn commands_reach_a_member_that_is_not_added_yet() -> Result<()> {
    let mut ensemble = Ensemble::dynamic(&ours(3)).start()?;
    ensemble.join(&[4], &Kind::rookeeper())?;
    let here = Workspace::without_server();
    let config = ensemble.folder(4).join("zoo.cfg");
    let has_stored = || Ok(!ensemble.stored_config(4).is_ok_and(|it| it.ids().contains(&4)));
    harness::wait_until("its line is gone", TIMEOUT, has_stored)?;

    let status = here.run(&format!("rookeeper status --config {}", config.display()), 1);

    status.expect_stdout("add it if it is new").expect_stdout("4 of 4 serving");
    here.run(&format!("rookeeper status --config {}", config.display()), 1)
        .expect_stdout("4   local socket");
    here.run(&format!("rookeeper sessions --config {}", config.display()), 1)
        .expect_stdout(" local:");
    Ok(())
}
