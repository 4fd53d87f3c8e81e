//! What the programs of each page do after a fault. It strikes them while they wait, while they
//! work, and while a request is in flight.

use anyhow::{Context, Result, ensure};
use harness::wait_until;

use super::relay::Pattern::{Read, Write};
use super::trial::{Fate, Subject, Trial};
use crate::interop::cookbook::programs::{DEADLINE, Language, path_in};

pub fn barriers_and_counters(trial: &mut Trial, language: Language) -> Result<()> {
    trial.command("barrier set /maintenance")?;
    let mut hare = trial.start(language, "hare")?;
    hare.relay.wait_for_reply(Read("/maintenance"))?;
    trial.strike([&mut hare])?;
    trial.command("barrier remove /maintenance")?;

    // After an expiry, the other runner may have run the round alone.
    hare.relay.wait_for_reply(Write("/load-test/"))?;
    hare.relay.wait_for_reply(Read("/load-test"))?;
    if trial.strike([&mut hare])? == [Fate::Expired] {
        hare.fail_with("expired")?;
        hare = trial.start(language, "hare")?;
    }
    trial.wait_for_children("/load-test", 1)?;

    let mut tortoise = trial.start(language, "tortoise")?;
    hare.0.wait_for_line("hare runs, as number ")?;
    tortoise.0.wait_for_line("tortoise runs, as number ")?;

    // The hare waits at the end of the round, and the tortoise still runs.
    hare.press_enter()?;
    match trial.strike([&mut hare, &mut tortoise])? {
        [Fate::Kept, Fate::Kept] => {
            tortoise.finish_with("all have finished")?;
            hare.finish_with("all have finished")
        }
        [_, Fate::Kept] => tortoise.finish_with("all have finished"),
        [_, Fate::Expired] => {
            tortoise.fail_with("expired")?;
            hare.program.0.finish().map(drop)
        }
    }
}

pub fn caches(trial: &mut Trial, language: Language) -> Result<()> {
    let wait_for_answer = |cache: &mut Subject, product: &str, answer: &str| {
        let line = format!("{product}: {answer}");
        wait_until(&line, DEADLINE, || {
            Ok(cache.0.request(product, &format!("{product}: "))? == line)
        })
    };
    trial.command("create -p /shop/prices/apple 3")?;
    trial.command("create /shop/prices/pear 2")?;
    let mut cache = trial.start(language, "")?;
    wait_for_answer(&mut cache, "pear", "2")?;

    // The events of these changes never arrive.
    cache.relay.mute();
    trial.command("set /shop/prices/apple 4")?;
    trial.command("delete /shop/prices/pear")?;
    trial.strike([&mut cache])?;
    wait_for_answer(&mut cache, "apple", "4")?;
    wait_for_answer(&mut cache, "pear", "unknown")?;

    trial.command("set /shop/prices/apple 5")?;
    wait_for_answer(&mut cache, "apple", "5")
}

pub fn configuration(trial: &mut Trial, language: Language) -> Result<()> {
    trial.command("config set orders pool.size=10")?;
    let mut subscriber = trial.start(language, "subscribe")?;
    subscriber.expect("pool.size=10")?;

    let mut publisher = trial.start_until(language, "publish 20", Write("pool.size"))?;
    trial.strike([&mut publisher, &mut subscriber])?;
    publisher.finish_with("published")?;
    subscriber.expect("pool.size=20")?;

    trial.command("config set orders pool.size=30")?;
    subscriber.expect("pool.size=30")
}

pub fn heartbeats(trial: &mut Trial, language: Language) -> Result<()> {
    let mut worker = trial.start(language, "work")?;
    worker.relay.wait_for_reply(Read("/"))?;
    let mut scheduler = trial.start_until(language, "assign book-7", Write("book-7"))?;
    trial.strike([&mut scheduler, &mut worker])?;
    scheduler.finish()?;
    worker.expect("working on book-7")?;

    let mut lister = trial.start_until(language, "list", Read("book-7"))?;
    trial.strike([&mut lister, &mut worker])?;
    lister.finish_with("book-7: 50%")?;
    worker.finish_with("done")?;

    match language {
        Language::Java => trial.wait_for_data("/curator/jobs/book-7", "100"),
        Language::Python => {
            trial.wait_for_children("/kazoo/jobs/entries", 0)?;
            trial.wait_for_data("/kazoo/progress/book-7", "100")
        }
        Language::Rust => {
            trial.command("job list /jobs")?.expect_stdout("done\t100%\tbook-7");
            Ok(())
        }
    }
}

pub fn locks(trial: &mut Trial, language: Language) -> Result<()> {
    let path = path_in(language, "/locks/report");
    let kind = if language == Language::Python { "__lock__" } else { "-lock-" };

    let rival = add_rival(trial, &path, kind)?;
    let mut program = trial.start_until(language, "", Write(kind))?;
    trial.strike([&mut program])?;
    program.relay.wait_for_reply(Read("rival"))?;
    trial.strike([&mut program])?;
    remove_rival(trial, &path, &rival)?;
    program.expect("holding the lock")?;

    // After an expiry the rival has the lock, so the work must stop, and start again later.
    let rival = add_rival(trial, &path, kind)?;
    if trial.strike([&mut program])? == [Fate::Expired] {
        program.0.wait_for_line("stopped: ")?;
        remove_rival(trial, &path, &rival)?;
        program.expect("holding the lock")?;
    } else {
        trial.command(&format!("delete {rival}"))?;
    }
    program.finish_with("released the lock")
}

/// Queues a znode that stands for another contender, and returns its path.
pub fn add_rival(trial: &Trial, path: &str, kind: &str) -> Result<String> {
    Ok(trial.command(&format!("create -p -s {path}/rival{kind}"))?.stdout.trim().to_owned())
}

/// Removes the rival once exactly one znode waits behind it.
pub fn remove_rival(trial: &Trial, path: &str, rival: &str) -> Result<()> {
    trial.wait_for_children(path, 2)?;
    trial.command(&format!("delete {rival}")).map(drop)
}

pub fn machine_monitoring(trial: &mut Trial, language: Language) -> Result<()> {
    let mut monitor = trial.start(language, "watch")?;
    let mut machine = trial.start(language, "report web1")?;
    monitor.expect("web1: started")?;

    machine.relay.mute_at(Write("load=0.9"));
    machine.0.send_line("load=0.9")?;
    machine.relay.wait_until_muted()?;
    trial.strike([&mut machine, &mut monitor])?;
    trial.wait_for_data("/machines/web1", "load=0.9")?;

    // This status is typed during the outage.
    machine.relay.mute();
    trial.command("delete /machines/web1")?;
    monitor.expect("web1 is down")?;
    machine.0.send_line("load=0.4")?;
    trial.strike([&mut machine, &mut monitor])?;
    monitor.expect("web1: load=0.4")
}

pub fn master_election(trial: &mut Trial, language: Language) -> Result<()> {
    let path = path_in(language, "/master");
    let kind = if language == Language::Python { "__lock__" } else { "-latch-" };

    let rival = add_rival(trial, &path, kind)?;
    let mut candidate = trial.start(language, "web1")?;
    candidate.relay.wait_for_reply(Read("rival"))?;
    trial.strike([&mut candidate])?;
    remove_rival(trial, &path, &rival)?;
    candidate.expect("web1 leads")?;

    // A master cannot know what happens while it has no connection, so it steps down.
    let rival = add_rival(trial, &path, kind)?;
    trial.strike([&mut candidate])?;
    candidate.expect("web1 does not lead")?;
    remove_rival(trial, &path, &rival)?;
    candidate.expect("web1 leads")?;

    trial.command(&format!("elect {path}"))?.expect_stdout("leads\tweb1");
    candidate.finish().map(drop)
}

pub fn naming(trial: &mut Trial, language: Language) -> Result<()> {
    let mut binder = trial.start_until(language, "bind 10.0.0.1:5432", Write("10.0.0.1"))?;
    trial.strike([&mut binder])?;
    binder.finish_with("bound")?;

    let mut resolver = trial.start_until(language, "resolve", Read("shop/db"))?;
    trial.strike([&mut resolver])?;
    resolver.finish_with("10.0.0.1:5432")?;

    // The number of the interrupted write may be skipped, but no number is given out twice.
    let counter = match language {
        Language::Python => "--kazoo /kazoo/numbers/invoices",
        Language::Java | Language::Rust => "/names-numbers/invoices",
    };
    trial.command(&format!("count {counter} 100"))?;
    let mut clerk = trial.start_until(language, "number", Write("invoices"))?;
    trial.strike([&mut clerk])?;
    let output = clerk.finish()?;

    let number = output.lines().find_map(|line| line.strip_prefix("invoice "));
    let number = number.with_context(|| output.clone())?;
    ensure!(["101", "102"].contains(&number), "{output}");
    trial.command(&format!("count {counter}"))?.expect_stdout(&format!("{number}\n"));
    Ok(())
}

pub fn queues(trial: &mut Trial, language: Language) -> Result<()> {
    let (entries, claims, layout) = match language {
        Language::Python => ("/kazoo/mails/entries", "/kazoo/mails/taken", "--kind kazoo"),
        Language::Java | Language::Rust => ("/mails", "/mails-claims", ""),
    };
    let claim = if language == Language::Python { "/taken/entry" } else { "-claims/queue" };

    let mut consumer = trial.start(language, "take")?;
    trial.command(&format!("queue put {layout} {entries} first"))?;
    consumer.expect("sending first")?;
    consumer.press_enter()?;
    trial.wait_for_children(entries, 0)?;

    // The first fault finds the consumer idle, and the second hides from it that it has a claim.
    consumer.relay.wait_until_idle()?;
    trial.strike([&mut consumer])?;
    consumer.relay.mute_at(Write(claim));
    trial.command(&format!("queue put {layout} {entries} second"))?;
    consumer.relay.wait_until_muted()?;
    trial.strike([&mut consumer])?;
    consumer.expect("sending second")?;

    let mut producer = trial.start_until(language, "put third", Write("third"))?;
    trial.strike([&mut producer, &mut consumer])?;
    producer.finish()?;

    // Each of the two mails may be sent twice, but not more often.
    for _ in 0..4 {
        consumer.press_enter()?;
    }
    consumer.expect("sending third")?;
    trial.wait_for_children(entries, 0)?;
    trial.wait_for_children(claims, 0)
}

pub fn servers_online(trial: &mut Trial, language: Language) -> Result<()> {
    trial.command("create -p /servers/db1")?;
    let mut follower = trial.start(language, "follow")?;
    follower.expect("online: [db1]")?;

    let mut web1 = trial.start_until(language, "register web1", Write("/servers/web1"))?;
    trial.strike([&mut web1, &mut follower])?;
    trial.wait_for_children("/servers", 2)?;

    // The znode disappears before the program has learned that it is there.
    web1.relay.mute_at(Write("/servers/web1"));
    trial.command("delete /servers/web1")?;
    web1.relay.wait_until_muted()?;
    follower.relay.mute();
    trial.command("delete /servers/db1")?;
    trial.strike([&mut web1, &mut follower])?;

    trial.command("create /servers/web2")?;
    follower.expect("online: [web1, web2]")?;
    web1.finish()?;
    follower.expect("online: [web2]")
}

pub fn service_discovery(trial: &mut Trial, language: Language) -> Result<()> {
    let znode = match language {
        Language::Python => "/kazoo/services/orders/10.0.0.5:8080",
        Language::Java | Language::Rust => "/services/orders/10.0.0.5",
    };
    let mut instance = trial.start(language, "register 10.0.0.5")?;
    instance.expect("up")?;

    let mut caller = trial.start_until(language, "pick", Read("10.0.0.5"))?;
    match trial.strike([&mut caller, &mut instance])? {
        [_, Fate::Kept] => caller.finish_with("calling http://10.0.0.5:8080")?,
        // The instance is missing for a moment, so either answer is right.
        [_, Fate::Expired] => drop(caller.finish()?),
    }
    trial.wait_for_data(znode, "UP")?;

    instance.relay.mute_at(Write("OUT_OF_SERVICE"));
    instance.press_enter()?;
    instance.relay.wait_until_muted()?;
    trial.strike([&mut instance])?;
    instance.expect("out of service")?;
    trial.wait_for_data(znode, "OUT_OF_SERVICE")?;
    instance.finish().map(drop)
}
