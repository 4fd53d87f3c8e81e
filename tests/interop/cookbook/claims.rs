//! What each page says about its programs. A client in the language `first` crashes, and one in the
//! language `second` sees the effect. A command looks too, where the shell may share the path.

use anyhow::{Context, Result, ensure};
use harness::wait_until;
use rustix::process::{Pid, Signal, kill_process};

use super::programs::{DEADLINE, Language, Program, Stage, path_in};

pub fn barriers_and_counters(stage: &Stage, first: Language, second: Language) -> Result<()> {
    stage.command("barrier set /maintenance");
    let mut hare = stage.start(first, "hare")?;
    let mut tortoise = stage.start(second, "tortoise")?;
    wait_until("both wait at the barrier", DEADLINE, || {
        // Each watched path is followed by an indented line for each session.
        let watches = stage.server.four_letter("wchp")?;
        let lines = watches.lines().skip_while(|line| *line != "/maintenance").skip(1);
        Ok(lines.take_while(|line| line.starts_with('\t')).count() == 2)
    })?;
    stage.server.run(["stat", "/load-test"]).expect_exit(1);

    stage.command("barrier remove /maintenance");
    hare.0.wait_for_line("hare runs, as number ")?;
    tortoise.0.wait_for_line("tortoise runs, as number ")?;

    tortoise.press_enter()?;
    hare.crash_and_wait(|| tortoise.expect("all have finished"))?;
    tortoise.finish()?;

    let in_python = [first, second].iter().filter(|it| **it == Language::Python).count();
    stage.command("count /counters/runs").expect_stdout(&format!("{}\n", 2 - in_python));
    stage.command("count --kazoo /kazoo/counters/runs").expect_stdout(&format!("{in_python}\n"));
    Ok(())
}

pub fn caches(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let look_up = |cache: &mut Program| cache.0.request("apple", "apple: ");
    stage.command("create -p /shop/prices/apple 3");
    let mut cache = stage.start(first, "")?;
    assert_eq!(look_up(&mut cache)?, "apple: 3");

    stage.command("set /shop/prices/apple 4");
    wait_until("the cache has the change", DEADLINE, || Ok(look_up(&mut cache)? == "apple: 4"))?;

    stage.crash(cache)?;
    stage.command("set /shop/prices/apple 5");
    let mut cache = stage.start(second, "")?;
    assert_eq!(look_up(&mut cache)?, "apple: 5");
    cache.0.request("pear", "pear: unknown")?;

    // A paused server answers nothing, so this answer comes from memory.
    let server = Pid::from_raw(stage.server.pid().try_into()?).context("the server has no pid")?;
    kill_process(server, Signal::STOP)?;
    assert_eq!(look_up(&mut cache)?, "apple: 5");
    Ok(())
}

pub fn configuration(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let mut subscriber = stage.start(second, "subscribe")?;
    let mut publisher = stage.start(first, "publish 20")?;
    publisher.expect("published")?;
    subscriber.expect("pool.size=20")?;

    stage.crash(publisher)?;
    stage.command("config get orders pool.size").expect_stdout("20");
    stage.command("config set orders pool.size=30");
    subscriber.expect("pool.size=30")?;

    subscriber.0.signal(Signal::KILL)?;
    stage.start(first, "publish 40")?.finish()?;
    stage.start(second, "subscribe")?.expect("pool.size=40")
}

pub fn heartbeats(stage: &Stage, first: Language, second: Language) -> Result<()> {
    stage.run(first, "assign book-7", "")?;
    stage.run(first, "list", "book-7: 0%")?;
    let mut worker = stage.start(first, "work")?;
    worker.expect("working on book-7")?;
    stage.run(first, "list", "book-7: 50%")?;

    let mut spare = stage.start(second, "work")?;
    stage.wait_for_sessions(2)?;
    worker.crash_and_wait(|| spare.expect("working on book-7"))?;

    spare.press_enter()?;
    spare.expect("done")?;
    spare.finish()?;
    stage.run(second, "list", "book-7: 100%")?;
    if second == Language::Rust {
        stage.command("job list /jobs").expect_stdout("done\t100%\tbook-7");
    }
    Ok(())
}

pub fn locks(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let path = path_in(first, "/locks/report");
    let mut holder = stage.start(first, "")?;
    holder.expect("holding the lock")?;
    let mut waiter = stage.start(second, "")?;
    stage.wait_for_children(&path, 2)?;

    let layout = if first == Language::Python { "--kazoo" } else { "" };
    let attempt = format!("lock {path} {layout} --wait 0 -- true");
    stage.server.run(attempt.split_whitespace()).expect_exit(124);

    holder.crash_and_wait(|| waiter.expect("holding the lock"))?;
    waiter.press_enter()?;
    waiter.expect("released the lock")?;
    waiter.finish()?;
    stage.command(&attempt);
    Ok(())
}

pub fn machine_monitoring(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let mut monitor = stage.start(second, "watch")?;
    let mut machine = stage.start(first, "report web1")?;
    monitor.expect("web1: started")?;

    machine.0.send_line("load=0.9")?;
    monitor.expect("web1: load=0.9")?;
    stage.command("member list /machines").expect_stdout("web1\tload=0.9");

    machine.crash_and_wait(|| monitor.expect("web1 is down"))
}

pub fn master_election(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let path = path_in(first, "/master");
    let mut master = stage.start(first, "web1")?;
    master.expect("web1 leads")?;
    let mut standby = stage.start(second, "web2")?;
    stage.wait_for_children(&path, 2)?;
    stage.command(&format!("elect {path}")).expect_stdout("leads\tweb1");

    master.crash_and_wait(|| standby.expect("web2 leads"))?;
    standby.finish()?;
    stage.wait_for_children(&path, 0)
}

pub fn naming(stage: &Stage, first: Language, second: Language) -> Result<()> {
    stage.command("name bind shop/db 10.0.0.1:5432");
    stage.run(second, "resolve", "10.0.0.1:5432")?;

    let mut binder = stage.start(first, "bind 10.0.0.2:5432")?;
    binder.expect("bound")?;
    stage.crash(binder)?;
    stage.run(second, "resolve", "10.0.0.2:5432")?;
    stage.command("name resolve shop/db").expect_stdout("10.0.0.2:5432");

    stage.run(first, "number", "invoice 1")?;
    stage.run(first, "number", "invoice 2")?;
    let is_shared = first != Language::Python;
    stage.command("name number invoices").expect_stdout(if is_shared { "3\n" } else { "1\n" });
    Ok(())
}

pub fn queues(stage: &Stage, first: Language, second: Language) -> Result<()> {
    stage.run(first, "put first", "")?;
    let mut consumer = stage.start(first, "take")?;
    consumer.expect("sending first")?;

    // The second consumer passes over the claimed mail.
    stage.run(second, "put second", "")?;
    let mut spare = stage.start(second, "take")?;
    assert_eq!(spare.0.wait_for_line("sending ")?, "sending second");
    spare.press_enter()?;
    let entries = if first == Language::Python { "/kazoo/mails/entries" } else { "/mails" };
    stage.wait_for_children(entries, 1)?;

    if second == Language::Java {
        // Curator does not watch the claims, and looks again only when the queue changes.
        stage.crash(consumer)?;
        stage.command("queue put /mails third");
        assert_eq!(spare.0.wait_for_line("sending ")?, "sending first");
        spare.press_enter()?;
        spare.expect("sending third")?;
    } else {
        consumer.crash_and_wait(|| spare.expect("sending first"))?;
    }
    spare.press_enter()?;
    stage.wait_for_children(entries, 0)
}

pub fn servers_online(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let mut follower = stage.start(second, "follow")?;
    let web1 = stage.start(first, "register web1")?;
    follower.expect("online: [web1]")?;

    // The pages say that a crash is noticed after about 10 seconds.
    let connections = stage.server.four_letter("cons")?;
    ensure!(connections.matches(",to=10000,").count() == 2, "{connections}");

    let web2 = stage.start(first, "register web2")?;
    follower.expect("online: [web1, web2]")?;
    stage.command("member list /servers").expect_stdout("web2");
    web2.finish()?;
    follower.expect("online: [web1]")?;

    // A server that was only paused registers again in a new session.
    web1.0.signal(Signal::STOP)?;
    follower.expect("online: []")?;
    web1.0.signal(Signal::CONT)?;
    follower.expect("online: [web1]")?;

    web1.crash_and_wait(|| follower.expect("online: []"))
}

pub fn service_discovery(stage: &Stage, first: Language, second: Language) -> Result<()> {
    let mut leaving = stage.start(first, "register 10.0.0.5")?;
    leaving.expect("up")?;
    stage.run(second, "pick", "calling http://10.0.0.5:8080")?;

    leaving.press_enter()?;
    leaving.expect("out of service")?;
    stage.run(second, "pick", "no instance is up")?;

    let mut crashing = stage.start(first, "register 10.0.0.6")?;
    crashing.expect("up")?;
    stage.run(second, "pick", "calling http://10.0.0.6:8080")?;
    if first != Language::Python {
        let listing = stage.command("service list orders").stdout;
        ensure!(listing.contains("10.0.0.5:8080\tOUT_OF_SERVICE"), "{listing}");
        ensure!(listing.contains("10.0.0.6:8080\tUP"), "{listing}");
    }

    let instances = path_in(first, "/services/orders");
    crashing.crash_and_wait(|| stage.wait_for_children(&instances, 1))?;
    stage.run(second, "pick", "no instance is up")?;
    leaving.finish()?;
    stage.wait_for_children(&instances, 0)
}
