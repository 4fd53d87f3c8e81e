//! What the shell version of each page does after a fault. A command that waits or watches
//! continues, and so does `elect`. Another that has lost what it held exits with 125.

use std::process::Command;

use anyhow::{Result, ensure};
use harness::{Runner, wait_until, workspace};

use super::recovery::{add_rival, remove_rival};
use super::relay::Pattern::{Read, Write};
use super::trial::{Fate, Fault, Subject, Trial};
use crate::interop::cookbook::programs::DEADLINE;

/// The exit code after a loss, and after a write whose outcome is unknown.
const FAILED: i32 = 125;

pub fn barriers_and_counters(trial: &mut Trial) -> Result<()> {
    trial.command("barrier set /maintenance")?;
    let mut waiter = start(trial, "barrier wait /maintenance")?;
    waiter.relay.wait_for_reply(Read("/maintenance"))?;
    let mut runner = start_job(trial, "barrier enter /load-test 1 --id hare")?;
    runner.expect("working")?;

    let [_, fate] = trial.strike([&mut waiter, &mut runner])?;
    trial.command("barrier remove /maintenance")?;
    waiter.finish()?;
    match fate {
        Fate::Kept => runner.finish().map(drop),
        Fate::Expired => runner.fail_with("expired"),
    }
}

pub fn caches(trial: &mut Trial) -> Result<()> {
    trial.command("create -p /shop/prices/apple 3")?;
    let mut cache = start(trial, "config watch --root /shop prices -- cat")?;
    cache.expect("apple=3")?;

    cache.relay.mute();
    trial.command("set /shop/prices/apple 4")?;
    trial.strike([&mut cache])?;
    cache.expect("apple=4")
}

pub fn configuration(trial: &mut Trial) -> Result<()> {
    trial.command("config set orders pool.size=20")?;
    let mut subscriber = start(trial, "config watch orders")?;
    subscriber.expect("pool.size=20")?;

    trial.strike([&mut subscriber])?;
    trial.command("config set orders pool.size=30")?;
    subscriber.expect("pool.size=30")
}

pub fn heartbeats(trial: &mut Trial) -> Result<()> {
    let mut worker = start_job(trial, "job work /jobs")?;
    worker.relay.wait_for_reply(Read("/"))?;
    trial.strike([&mut worker])?;

    trial.command("job assign /jobs book-7 book-7.pdf")?;
    worker.expect("working")?;
    let [fate] = trial.strike([&mut worker])?;
    finish_job(trial, worker, fate)
}

pub fn locks(trial: &mut Trial) -> Result<()> {
    let mut holder = acquire(trial, "lock /locks/report", "/locks/report", "-lock-")?;
    let [fate] = trial.strike([&mut holder])?;
    finish_job(trial, holder, fate)
}

pub fn machine_monitoring(trial: &mut Trial) -> Result<()> {
    let mut monitor = start(trial, "member watch /machines")?;
    let mut agent = start(trial, "member join /machines started --id web1")?;
    monitor.expect("+\tweb1\tstarted")?;

    trial.strike([&mut monitor, &mut agent])?;
    trial.wait_for_data("/machines/web1", "started")?;
    trial.command("set /machines/web1 load=0.4")?;
    monitor.0.wait_for_line("\tweb1\tload=0.4").map(drop)
}

pub fn master_election(trial: &mut Trial) -> Result<()> {
    let mut master = acquire(trial, "elect /master --latch --id web1", "/master", "-latch-")?;
    if trial.strike([&mut master])? == [Fate::Expired] {
        master.expect("working")?;
    }
    master.finish().map(drop)
}

pub fn naming(trial: &mut Trial) -> Result<()> {
    trial.command("name number invoices")?.expect_stdout("1\n");
    let mut clerk = trial.spawn(rookeeper("name number invoices"), Some(Write("invoices")))?;
    trial.strike([&mut clerk])?;

    // The command does not guess whether its write was applied.
    let (status, output) = clerk.program.0.finish()?;
    ensure!(status.code() == Some(FAILED) || output == "2", "{status}:\n{output}");
    trial.command("name number invoices")?.expect_stdout("3\n");
    Ok(())
}

pub fn queues(trial: &mut Trial) -> Result<()> {
    let mut consumer = start(trial, "queue take /mails --forever -- xargs echo sending")?;
    trial.command("queue put /mails first")?;
    consumer.expect("sending first")?;
    trial.wait_for_children("/mails", 0)?;

    consumer.relay.wait_until_idle()?;
    trial.strike([&mut consumer])?;
    consumer.relay.mute_at(Write("-claims/queue"));
    trial.command("queue put /mails second")?;
    consumer.relay.wait_until_muted()?;
    trial.strike([&mut consumer])?;
    consumer.expect("sending second")?;
    trial.wait_for_children("/mails", 0)
}

pub fn servers_online(trial: &mut Trial) -> Result<()> {
    let mut follower = start(trial, "member watch /servers")?;
    let mut web1 = start(trial, "member join /servers --id web1")?;
    follower.0.wait_for_line("+\tweb1")?;

    trial.strike([&mut follower, &mut web1])?;
    trial.wait_for_children("/servers", 1)?;
    let _web2 = start(trial, "member join /servers --id web2")?;
    follower.0.wait_for_line("+\tweb2").map(drop)
}

pub fn service_discovery(trial: &mut Trial) -> Result<()> {
    let mut watcher = start(trial, "service watch orders")?;
    let mut instance = start(trial, "service register orders 10.0.0.5:8080 --id web1")?;
    watcher.expect("+\t10.0.0.5:8080\tUP\tweb1")?;

    trial.strike([&mut watcher, &mut instance])?;
    trial.wait_for_data("/services/orders/web1", "UP")?;
    trial.command("service status orders web1 OUT_OF_SERVICE")?;
    watcher.0.wait_for_line("\t10.0.0.5:8080\tOUT_OF_SERVICE\tweb1").map(drop)
}

/// Strikes a command while it waits for `path`, and returns it once it holds that.
fn acquire(trial: &mut Trial, arguments: &str, path: &str, kind: &str) -> Result<Subject> {
    let rival = add_rival(trial, path, kind)?;
    let mut contender = start_job(trial, arguments)?;
    contender.relay.wait_for_reply(Read("rival"))?;
    trial.strike([&mut contender])?;
    remove_rival(trial, path, &rival)?;
    contender.expect("working")?;
    Ok(contender)
}

fn rookeeper(arguments: &str) -> Command {
    let mut command = Runner::rookeeper();
    command.args(arguments.split_whitespace());
    command.into()
}

fn start(trial: &Trial, arguments: &str) -> Result<Subject> {
    trial.spawn(rookeeper(arguments), None)
}

/// Starts a command whose job works until the test ends the input. The job takes that input from
/// its supervisor, because its own may be an item.
fn start_job(trial: &Trial, arguments: &str) -> Result<Subject> {
    let script = format!("exec 3<&0; exec \"$0\" {arguments} -- sh -c 'echo working; cat <&3'");
    let mut shell = Runner::new("sh");
    shell.args(["-c", &script]).arg(workspace::binary());
    trial.spawn(shell.into(), None)
}

fn finish_job(trial: &Trial, mut command: Subject, fate: Fate) -> Result<()> {
    // The job would work on, so only its supervisor can have stopped it.
    if fate == Fate::Expired {
        wait_until("the job is stopped", DEADLINE, || command.0.has_exited())?;
    }
    let (status, output) = command.program.0.finish()?;

    // A job is stopped shortly before its session can expire, which a slow election may reach.
    let codes: &[i32] = match (fate, trial.fault) {
        (Fate::Expired, _) => &[FAILED],
        (Fate::Kept, Fault::HungLeader) => &[0, FAILED],
        (Fate::Kept, _) => &[0],
    };
    ensure!(status.code().is_some_and(|it| codes.contains(&it)), "{status}:\n{output}");
    Ok(())
}
