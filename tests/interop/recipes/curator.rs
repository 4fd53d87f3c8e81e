//! Interoperability of the recipes with a program that uses Curator 5.9.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use harness::ForeignClient;
use harness::library::recipes::{block_on, eventually, expect, sessions_on, test_bed, within};
use rookeeper_recipes::{
    Barrier, ById, ByPriority, Cache, Counter, Delayed, DoubleBarrier, IdAllocator, LeaderLatch,
    LeaderSelector, Member, MultiLock, Mutex, PersistentNode, Plain, Queue, ReadWriteLock,
    Semaphore, ServiceInstance, Services, Sessions, SharedValue, TtlNode,
};

use crate::interop::recipes::sharing::{
    check_mutual_exclusion, check_read_write_lock, check_two_leases, count,
};

/// Runs `test` on a new server, together with a Curator program.
fn run(test: impl AsyncFnOnce(&Sessions, &mut ForeignClient) -> Result<()>) -> Result<()> {
    let bed = test_bed()?;
    let mut java = ForeignClient::on_curator(&bed.endpoint(), bed.credentials.folder())?;
    block_on(async { test(&sessions_on(&bed).await?, &mut java).await })
}

#[test]
fn locks_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let mutex = Mutex::new(sessions, "/locks/mutex");
        check_mutual_exclusion(sessions, java, "mutex", "/locks/mutex", async || {
            mutex.acquire().await
        })
        .await?;
        let single = Semaphore::new(sessions, "/locks/single", 1);
        check_mutual_exclusion(sessions, java, "semaphore", "/locks/single", async || {
            single.acquire().await
        })
        .await?;
        let two = Semaphore::new(sessions, "/locks/two", 2);
        check_two_leases(java, &two).await?;
        let both = ReadWriteLock::new(sessions, "/locks/both");
        check_read_write_lock(sessions, java, &both, "/locks/both").await?;
        multi_lock(sessions, java).await?;
        revocation(sessions, java).await
    })
}

async fn multi_lock(sessions: &Sessions, java: &mut ForeignClient) -> Result<()> {
    let (client, paths) = (sessions.client(), ["/locks/left", "/locks/right"]);
    client.create("/count-multi", b"0").await?;
    java.send(&format!("count-under multi {} /count-multi 20", paths.join("+")))?;
    let locks = paths.map(|path| Mutex::new(sessions, path));
    for _ in 0..20 {
        let held = MultiLock::new(&locks).acquire().await?;
        count(&client, "/count-multi").await?;
        drop(held);
    }
    java.receive()?;
    expect("counted", &client.get("/count-multi").await?.data, b"40")
}

/// Each side revokes a lock that the other holds.
async fn revocation(sessions: &Sessions, java: &mut ForeignClient) -> Result<()> {
    let (client, mutex) = (sessions.client(), Mutex::new(sessions, "/locks/wanted"));
    java.send("give-back /locks/wanted")?;
    eventually("its holder", async || Ok(client.get("/locks/wanted-taken").await.is_ok())).await?;
    mutex.revoke(&mutex.participants().await?[0]).await?;
    expect("lock", &java.receive()?, &"given back")?;
    let held = mutex.acquire().await?;
    java.call("revoke /locks/wanted")?;
    within("the revocation", held.revoked()).await?;
    Ok(held.release().await?)
}

#[test]
fn elections_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let (client, path) = (sessions.client(), "/offices/selector");
        client.create("/terms", b"0").await?;
        java.send(&format!("count-under selector {path} /terms 10"))?;
        let selector = LeaderSelector::new(sessions, path, "rust");
        for _ in 0..10 {
            selector.lead(|_| count(&client, "/terms")).await??;
        }
        java.receive()?;
        java.send("count-under latch /offices/latch /terms 10")?;
        for _ in 0..10 {
            let mut latch = LeaderLatch::new(sessions, "/offices/latch", "rust");
            within("the latch", latch.leading()).await??;
            count(&client, "/terms").await?;
        }
        java.receive()?;
        expect("terms", &client.get("/terms").await?.data, b"40")
    })
}

#[test]
fn queues_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let queue = Queue::new(sessions, "/queues/queue");
        java.call("put queue /queues/queue a b")?;
        for expected in ["a", "b"] {
            let taken = within("an item", queue.take()).await??;
            expect("taken", &taken.items()[0], &expected.as_bytes())?;
            taken.done().await?;
        }
        queue.put(b"c").await?;
        queue.put_batch(&[b"d", b"e"]).await?;
        expect("taken", &java.call("take queue /queues/queue 3")?, &"[c, d, e]")?;

        let simple: Queue<Plain> = Queue::ordered(sessions, "/queues/simple");
        java.call("put simple /queues/simple a b")?;
        expect("popped", &within("an item", simple.pop()).await??[0], b"a")?;
        simple.put(b"c").await?;
        expect("taken", &java.call("take simple /queues/simple 2")?, &"[b, c]")?;

        let priority: Queue<ByPriority> = Queue::ordered(sessions, "/queues/priority");
        java.call("put priority /queues/priority 5:low -5:high")?;
        priority.put(0, b"middle").await?;
        for expected in ["high", "middle"] {
            expect("taken", &within("an item", priority.pop()).await??[0], &expected.as_bytes())?;
        }
        priority.put(-7, b"urgent").await?;
        expect("taken", &java.call("take priority /queues/priority 2")?, &"[urgent, low]")?;

        let delay: Queue<Delayed> = Queue::ordered(sessions, "/queues/delay");
        java.call("put delay /queues/delay 3000:late 1:soon")?;
        for expected in ["soon", "late"] {
            expect("taken", &within("an item", delay.pop()).await??[0], &expected.as_bytes())?;
        }
        delay.put(Duration::from_secs(3), b"late").await?;
        delay.put(Duration::ZERO, b"soon").await?;
        expect("taken", &java.call("take delay /queues/delay 2")?, &"[soon, late]")?;

        let named: Queue<ById> = Queue::ordered(sessions, "/queues/id");
        java.call("put id /queues/id x:a y:b")?;
        expect("removed", &named.remove("x").await?, &1)?;
        named.put("z", b"c").await?;
        expect("taken", &java.call("take id /queues/id 2")?, &"[b, c]")
    })
}

#[test]
fn barriers_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let barrier = Barrier::new(sessions, "/barriers/one");
        barrier.set().await?;
        java.send("wait-on-barrier /barriers/one")?;
        barrier.remove().await?;
        expect("barrier", &java.receive()?, &"free")?;
        java.call("set-barrier /barriers/one")?;
        java.send("remove-barrier /barriers/one")?;
        within("the barrier", barrier.wait()).await??;
        java.receive()?;
        java.send("meet /barriers/two 2")?;
        let inside = DoubleBarrier::new(sessions, "/barriers/two", 2).enter("rust").await?;
        inside.leave().await?;
        expect("barrier", &java.receive()?, &"met")
    })
}

#[test]
fn counters_are_shared() -> Result<()> {
    run(async |sessions, java| {
        for (kind, counter) in [
            ("long", Counter::long(sessions, "/counters/long")),
            ("int", Counter::int(sessions, "/counters/int")),
            ("shared", Counter::int(sessions, "/counters/shared")),
        ] {
            java.send(&format!("add {kind} /counters/{kind} 30"))?;
            for _ in 0..30 {
                counter.add(1).await?;
            }
            java.receive()?;
            expect(kind, &counter.get().await?, &60)?;
        }
        java.send("append /counters/letters 30")?;
        let letters = SharedValue::new(sessions, "/counters/letters");
        for _ in 0..30 {
            letters.update(|now| Some([now.unwrap_or_default(), b"r"].concat())).await?;
        }
        java.receive()?;
        let letters = letters.get().await?.unwrap_or_default();
        let count = |letter| letters.iter().filter(|it| **it == letter).count();
        expect("letters", &(count(b'j'), count(b'r')), &(30, 30))?;

        java.send("numbers /counters/numbers 30")?;
        let numbers = IdAllocator::new(Counter::long(sessions, "/counters/numbers"), 10);
        let mut all = BTreeSet::new();
        for _ in 0..30 {
            all.insert(numbers.next().await?);
        }
        let theirs = java.receive()?;
        all.extend(theirs.split(' ').map(str::parse).collect::<Result<Vec<i64>, _>>()?);
        expect("different numbers", &all.len(), &60)
    })
}

/// A persistent or TTL node exists as long as at least one side maintains it.
#[test]
fn persistent_and_ttl_nodes_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let client = sessions.client();
        let wait_for_data = async |path: &str, data: &[u8]| {
            eventually(path, async || {
                Ok(client.get(path).await.is_ok_and(|node| node.data == data))
            })
            .await
        };
        java.call("keep /kept java")?;
        client.delete("/kept").await?;
        wait_for_data("/kept", b"java").await?;
        java.call("let-go /kept")?;
        let ours = PersistentNode::new(sessions, "/kept", b"rust");
        wait_for_data("/kept", b"rust").await?;
        drop(ours);

        java.call("keep-for /touched 1500")?;
        let ours = TtlNode::new(sessions, "/touched", b"rust", Duration::from_millis(1500));
        wait_for_data("/touched", b"rust").await?;
        java.call("let-go /touched")?;
        // The `touch` child may not exist yet.
        let touches =
            async || client.get("/touched/touch").await.map_or(0, |node| node.stat.version);
        // A touch happens every half TTL.
        let last = touches().await + 4;
        eventually("touches", async || Ok(touches().await >= last)).await?;
        drop(ours);
        eventually("the deletion", async || Ok(client.get("/touched").await.is_err())).await
    })
}

#[test]
fn caches_and_groups_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let client = sessions.client();
        client.create("/seen", b"top").await?;
        java.call("follow /seen")?;
        let ours = Cache::tree(sessions, "/seen");
        client.create("/seen/a", b"1").await?;
        client.create("/seen/a/b", b"2").await?;
        client.set("/seen/a", b"3").await?;
        // Both caches are updated asynchronously.
        let expected = "{/seen=top, /seen/a=3, /seen/a/b=2}";
        eventually("the same view", async || {
            Ok(java.call("seen /seen")? == expected && ours.entries().len() >= 3)
        })
        .await?;

        let me = Member::join(sessions, "/group", "rust", b"");
        java.call("join /group java")?;
        eventually("the same group", async || {
            Ok(java.call("members /group")? == "[java, rust]" && me.members().len() >= 2)
        })
        .await
    })
}

#[test]
fn services_are_shared() -> Result<()> {
    run(async |sessions, java| {
        let services = Services::new(sessions, "/services");
        java.call("register /services orders java-1 80")?;
        let theirs = services.instances("orders").await?;
        expect("uri", &theirs[0].uri(), &"http://10.0.0.1:80")?;
        expect("payload", &theirs[0].payload.as_ref().map(|it| it.get()), &Some("\"text\""))?;
        let mine =
            ServiceInstance::new("orders", "rust-1", "10.0.0.2", 81).with_payload(&"mine")?;
        let registration = services.register(mine).await?;
        let both = "[java-1@10.0.0.1:80/text, rust-1@10.0.0.2:81/mine]";
        expect("instances", &java.call("instances /services orders")?, &both)?;
        registration.unregister().await?;
        expect("instances", &java.call("instances /services orders")?, &"[java-1@10.0.0.1:80/text]")
    })
}
