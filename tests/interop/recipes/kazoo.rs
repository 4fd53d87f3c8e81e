//! Interoperability of the recipes with a program that uses kazoo 2.11.

use anyhow::Result;
use harness::ForeignClient;
use harness::library::recipes::{block_on, eventually, expect, sessions_on, test_bed, within};
use rookeeper_recipes::{
    Barrier, Counter, DoubleBarrier, Kazoo, Layout, LeaderSelector, Member, Mutex, Queue,
    ReadWriteLock, Semaphore, Sessions,
};

use crate::interop::recipes::sharing::{
    check_mutual_exclusion, check_read_write_lock, check_two_leases, count,
};

/// Runs `test` on a new server, together with a kazoo program.
fn run(test: impl AsyncFnOnce(&Sessions, &mut ForeignClient) -> Result<()>) -> Result<()> {
    let bed = test_bed()?;
    let mut python = ForeignClient::on_kazoo(&bed.endpoint())?;
    block_on(async { test(&sessions_on(&bed).await?, &mut python).await })
}

#[test]
fn locks_are_shared() -> Result<()> {
    run(async |sessions, python| {
        let mutex = Mutex::new(sessions, "/locks/one").layout(Layout::Kazoo);
        check_mutual_exclusion(sessions, python, "lock", "/locks/one", async || {
            mutex.acquire().await
        })
        .await?;
        let single = Semaphore::new(sessions, "/locks/single", 1).layout(Layout::Kazoo);
        check_mutual_exclusion(sessions, python, "semaphore", "/locks/single", async || {
            single.acquire().await
        })
        .await?;
        let two = Semaphore::new(sessions, "/locks/two", 2).layout(Layout::Kazoo);
        check_two_leases(python, &two).await?;
        let both = ReadWriteLock::new(sessions, "/locks/both").layout(Layout::Kazoo);
        check_read_write_lock(sessions, python, &both, "/locks/both").await
    })
}

#[test]
fn elections_are_shared() -> Result<()> {
    run(async |sessions, python| {
        let client = sessions.client();
        client.create("/terms", b"0").await?;
        python.send("count-under election /office /terms 10")?;
        let selector = LeaderSelector::new(sessions, "/office", "rust").layout(Layout::Kazoo);
        for _ in 0..10 {
            selector.lead(|_| count(&client, "/terms")).await??;
        }
        python.receive()?;
        expect("terms", &client.get("/terms").await?.data, b"20")
    })
}

#[test]
fn queues_are_shared() -> Result<()> {
    run(async |sessions, python| {
        let queue: Queue<Kazoo> = Queue::ordered(sessions, "/queues/plain");
        python.call("put queue /queues/plain 100:b 5:a")?;
        expect("popped", &within("an item", queue.pop()).await??[0], b"a")?;
        queue.put(7, b"c").await?;
        expect("taken", &python.call("take queue /queues/plain 2")?, &"['c', 'b']")?;
        // kazoo's `LockingQueue` keeps items in `entries` and claims in `taken`.
        let queue: Queue<Kazoo> = Queue::ordered(sessions, "/queues/locking/entries");
        python.call("put locking /queues/locking 100:b 5:a")?;
        let taken = within("an item", queue.take()).await??;
        expect("taken", &taken.items()[0], b"a")?;
        expect("taken", &python.call("take locking /queues/locking 1")?, &"['b']")?;
        taken.done().await?;
        queue.put(100, b"c").await?;
        expect("taken", &python.call("take locking /queues/locking 1")?, &"['c']")
    })
}

#[test]
fn barriers_are_shared() -> Result<()> {
    run(async |sessions, python| {
        let barrier = Barrier::new(sessions, "/barriers/one");
        python.call("set-barrier /barriers/one")?;
        python.send("remove-barrier /barriers/one")?;
        within("the barrier", barrier.wait()).await??;
        python.receive()?;
        // kazoo's `leave` hangs if a participant that is still entering creates `ready` again.
        python.send("enter /barriers/two 2")?;
        let barrier = DoubleBarrier::new(sessions, "/barriers/two", 2);
        let inside = within("entering the barrier", barrier.enter("rust")).await??;
        expect("barrier", &python.receive()?, &"entered")?;
        python.send("leave /barriers/two")?;
        within("leaving the barrier", inside.leave()).await??;
        expect("barrier", &python.receive()?, &"left")
    })
}

#[test]
fn counters_are_shared() -> Result<()> {
    run(async |sessions, python| {
        for (kind, counter) in [
            ("text", Counter::text(sessions, "/counters/text")),
            ("int", Counter::int(sessions, "/counters/int")),
        ] {
            sessions.client().create("/counters", b"").await.ok();
            python.send(&format!("add {kind} /counters/{kind} 30"))?;
            for _ in 0..30 {
                counter.add(1).await?;
            }
            python.receive()?;
            expect(kind, &counter.get().await?, &60)?;
        }
        Ok(())
    })
}

#[test]
fn groups_are_shared() -> Result<()> {
    run(async |sessions, python| {
        let me = Member::join_with(sessions, "/party", "rust", Layout::Kazoo);
        python.call("join /party python")?;
        eventually("the same party", async || {
            Ok(python.call("members /party")? == "['python', 'rust']" && me.members().len() >= 2)
        })
        .await
    })
}

#[test]
fn caches_are_shared() -> Result<()> {
    run(async |sessions, python| {
        let client = sessions.client();
        client.create("/seen", b"top").await?;
        python.call("follow /seen")?;
        client.create("/seen/a", b"1").await?;
        client.create("/seen/a/b", b"2").await?;
        client.set("/seen", b"changed").await?;
        let expected = "[('/seen', 'changed'), ('/seen/a', '1'), ('/seen/a/b', '2')] changed ['a']";
        eventually("what kazoo sees", async || Ok(python.call("seen /seen")? == expected)).await
    })
}
