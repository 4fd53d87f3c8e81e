//! One tree with a program on Curator 5.9.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use compat::Partner;
use rookeeper_recipes::{
    Barrier, ByDue, ById, ByPriority, Cache, Counter, DoubleBarrier, LeaderLatch, LeaderSelector,
    Member, Mutex, Numbers, PersistentNode, Plain, Queue, ReadWriteLock, Semaphore,
    ServiceInstance, Services, Sessions, SharedValue, TtlNode, acquire_all,
};

use crate::sharing::{count, count_in_turns, lend_two, write_beside_readers};
use crate::{block_on, expect, sessions, start, within};

/// Runs `test` on a new server, together with a Curator program.
fn run(test: impl AsyncFnOnce(&Sessions, &mut Partner) -> Result<()>) -> Result<()> {
    let (folder, server) = start()?;
    let mut java = Partner::on_curator(&server.addr().to_string(), folder.path())?;
    block_on(async { test(&sessions(&server).await?, &mut java).await })
}

#[test]
fn locks_are_shared() -> Result<()> {
    run(locks)
}

#[test]
fn elections_are_shared() -> Result<()> {
    run(elections)
}

#[test]
fn queues_are_shared() -> Result<()> {
    run(queues)
}

#[test]
fn barriers_are_shared() -> Result<()> {
    run(barriers)
}

#[test]
fn counters_are_shared() -> Result<()> {
    run(counters)
}

#[test]
fn persistent_and_ttl_nodes_are_shared() -> Result<()> {
    run(kept)
}

#[test]
fn caches_and_groups_are_shared() -> Result<()> {
    run(views)
}

#[test]
fn services_are_shared() -> Result<()> {
    run(services)
}

async fn locks(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let mutex = Mutex::new(sessions, "/locks/mutex");
    count_in_turns(sessions, java, "mutex", "/locks/mutex", async || mutex.acquire().await).await?;
    let single = Semaphore::new(sessions, "/locks/single", 1);
    count_in_turns(sessions, java, "semaphore", "/locks/single", async || single.acquire().await)
        .await?;
    let two = Semaphore::new(sessions, "/locks/two", 2);
    lend_two(java, &two).await?;
    let both = ReadWriteLock::new(sessions, "/locks/both");
    write_beside_readers(sessions, java, &both, "/locks/both").await?;
    several_at_once(sessions, java).await?;
    asked_back(sessions, java).await
}

async fn several_at_once(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let (client, paths) = (sessions.client(), ["/locks/left", "/locks/right"]);
    client.create("/count-multi", b"0").await?;
    java.begin(&format!("count-under multi {} /count-multi 20", paths.join("+")))?;
    let locks = paths.map(|path| Mutex::new(sessions, path));
    for _ in 0..20 {
        let held = acquire_all(&locks).await?;
        count(&client, "/count-multi").await?;
        drop(held);
    }
    java.end()?;
    expect("counted", &client.get("/count-multi").await?.data, b"40")
}

/// Whoever has a lock is asked for it, and gives it back.
async fn asked_back(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let (client, mutex) = (sessions.client(), Mutex::new(sessions, "/locks/wanted"));
    java.begin("give-back /locks/wanted")?;
    let taken = async { while client.get("/locks/wanted-taken").await.is_err() {} };
    within("its holder", taken).await?;
    mutex.revoke(&mutex.participants().await?[0]).await?;
    expect("lock", &java.end()?, &"given back")?;
    let held = mutex.acquire().await?;
    java.ask("revoke /locks/wanted")?;
    within("the wish", held.revoked()).await?;
    Ok(held.release().await?)
}

async fn elections(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let (client, path) = (sessions.client(), "/offices/selector");
    client.create("/terms", b"0").await?;
    java.begin(&format!("count-under selector {path} /terms 10"))?;
    let selector = LeaderSelector::new(sessions, path, "rust");
    for _ in 0..10 {
        selector.lead(|_| count(&client, "/terms")).await??;
    }
    java.end()?;
    java.begin("count-under latch /offices/latch /terms 10")?;
    for _ in 0..10 {
        let mut latch = LeaderLatch::new(sessions, "/offices/latch", "rust");
        within("the latch", latch.wait_until_leading()).await?;
        count(&client, "/terms").await?;
    }
    java.end()?;
    expect("terms", &client.get("/terms").await?.data, b"40")
}

async fn queues(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let queue = Queue::new(sessions, "/queues/queue");
    java.ask("put queue /queues/queue a b")?;
    for expected in ["a", "b"] {
        let taken = within("an item", queue.take()).await??;
        expect("taken", &taken.items()[0], &expected.as_bytes())?;
        taken.done().await?;
    }
    queue.put(b"c").await?;
    queue.put_together(&[b"d", b"e"]).await?;
    expect("taken", &java.ask("take queue /queues/queue 3")?, &"[c, d, e]")?;

    let simple: Queue<Plain> = Queue::ordered(sessions, "/queues/simple");
    java.ask("put simple /queues/simple a b")?;
    expect("popped", &within("an item", simple.pop()).await??[0], b"a")?;
    simple.put(b"c").await?;
    expect("taken", &java.ask("take simple /queues/simple 2")?, &"[b, c]")?;

    let priority: Queue<ByPriority> = Queue::ordered(sessions, "/queues/priority");
    java.ask("put priority /queues/priority 5:low -5:high")?;
    priority.put(0, b"middle").await?;
    for expected in ["high", "middle"] {
        expect("taken", &within("an item", priority.pop()).await??[0], &expected.as_bytes())?;
    }
    priority.put(-7, b"urgent").await?;
    expect("taken", &java.ask("take priority /queues/priority 2")?, &"[urgent, low]")?;

    let delay: Queue<ByDue> = Queue::ordered(sessions, "/queues/delay");
    java.ask("put delay /queues/delay 3000:late 1:soon")?;
    for expected in ["soon", "late"] {
        expect("taken", &within("an item", delay.pop()).await??[0], &expected.as_bytes())?;
    }
    delay.put(Duration::from_secs(3), b"late").await?;
    delay.put(Duration::ZERO, b"soon").await?;
    expect("taken", &java.ask("take delay /queues/delay 2")?, &"[soon, late]")?;

    let named: Queue<ById> = Queue::ordered(sessions, "/queues/id");
    java.ask("put id /queues/id x:a y:b")?;
    expect("removed", &named.remove("x").await?, &1)?;
    named.put("z", b"c").await?;
    expect("taken", &java.ask("take id /queues/id 2")?, &"[b, c]")
}

async fn barriers(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let barrier = Barrier::new(sessions, "/barriers/one");
    barrier.set().await?;
    java.begin("wait-on-barrier /barriers/one")?;
    barrier.remove().await?;
    expect("barrier", &java.end()?, &"free")?;
    java.ask("set-barrier /barriers/one")?;
    java.begin("remove-barrier /barriers/one")?;
    within("the barrier", barrier.wait()).await??;
    java.end()?;
    java.begin("meet /barriers/two 2")?;
    let inside = DoubleBarrier::new(sessions, "/barriers/two", 2).enter("rust").await?;
    inside.leave().await?;
    expect("barrier", &java.end()?, &"met")
}

async fn counters(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    for (kind, counter) in [
        ("long", Counter::long(sessions, "/counters/long")),
        ("int", Counter::int(sessions, "/counters/int")),
        ("shared", Counter::int(sessions, "/counters/shared")),
    ] {
        java.begin(&format!("add {kind} /counters/{kind} 30"))?;
        for _ in 0..30 {
            counter.add(1).await?;
        }
        java.end()?;
        expect(kind, &counter.get().await?, &60)?;
    }
    java.begin("append /counters/letters 30")?;
    let letters = SharedValue::new(sessions, "/counters/letters");
    for _ in 0..30 {
        letters.update(|now| Some([now.unwrap_or_default(), b"r"].concat())).await?;
    }
    java.end()?;
    let letters = letters.get().await?.unwrap_or_default();
    let count = |letter| letters.iter().filter(|it| **it == letter).count();
    expect("letters", &(count(b'j'), count(b'r')), &(30, 30))?;

    java.begin("numbers /counters/numbers 30")?;
    let numbers = Numbers::new(Counter::long(sessions, "/counters/numbers"), 10);
    let mut all = BTreeSet::new();
    for _ in 0..30 {
        all.insert(numbers.next().await?);
    }
    let theirs = java.end()?;
    all.extend(theirs.split(' ').map(str::parse).collect::<Result<Vec<i64>, _>>()?);
    expect("different numbers", &all.len(), &60)
}

/// What each keeps is there as long as one of them lives who wants it.
async fn kept(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let client = sessions.client();
    let comes = async |path: &str, data: &[u8]| {
        while !client.get(path).await.is_ok_and(|node| node.data == data) {
            tokio::task::yield_now().await;
        }
    };
    java.ask("keep /kept java")?;
    client.delete("/kept").await?;
    within("a node that is kept", comes("/kept", b"java")).await?;
    java.ask("let-go /kept")?;
    let ours = PersistentNode::new(sessions, "/kept", b"rust");
    within("a node that is kept", comes("/kept", b"rust")).await?;
    drop(ours);

    java.ask("keep-for /touched 1500")?;
    let ours = TtlNode::new(sessions, "/touched", b"rust", Duration::from_millis(1500));
    within("a node that two keep", comes("/touched", b"rust")).await?;
    java.ask("let-go /touched")?;
    // Nobody may have touched it yet.
    let touches = async || client.get("/touched/touch").await.map_or(0, |node| node.stat.version);
    // Each comes in half the time that the node has.
    let last = touches().await + 4;
    let touched = async {
        while touches().await < last {
            tokio::task::yield_now().await;
        }
        Ok::<(), anyhow::Error>(())
    };
    within("touches", touched).await??;
    drop(ours);
    let gone = async {
        while client.get("/touched").await.is_ok() {
            tokio::task::yield_now().await;
        }
    };
    within("its end", gone).await
}

async fn views(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let client = sessions.client();
    client.create("/seen", b"top").await?;
    java.ask("follow /seen")?;
    let ours = Cache::tree(sessions, "/seen");
    client.create("/seen/a", b"1").await?;
    client.create("/seen/a/b", b"2").await?;
    client.set("/seen/a", b"3").await?;
    // Each of them hears of it a moment later.
    let expected = "{/seen=top, /seen/a=3, /seen/a/b=2}";
    let both = async {
        while java.ask("seen /seen")? != expected || ours.entries().len() < 3 {
            tokio::task::yield_now().await;
        }
        Ok::<(), anyhow::Error>(())
    };
    within("the same view", both).await??;

    let me = Member::join(sessions, "/group", "rust", b"");
    java.ask("join /group java")?;
    let all = async {
        while java.ask("members /group")? != "[java, rust]" || me.members().len() < 2 {
            tokio::task::yield_now().await;
        }
        Ok::<(), anyhow::Error>(())
    };
    within("the same group", all).await?
}

async fn services(sessions: &Sessions, java: &mut Partner) -> Result<()> {
    let services = Services::new(sessions, "/services");
    java.ask("register /services orders java-1 80")?;
    let theirs = services.instances("orders").await?;
    expect("uri", &theirs[0].uri(), &"http://10.0.0.1:80")?;
    expect("payload", &theirs[0].payload.as_ref().map(|it| it.get()), &Some("\"text\""))?;
    let mine = ServiceInstance::new("orders", "rust-1", "10.0.0.2", 81).with_payload(&"mine")?;
    let registration = services.register(mine).await?;
    let both = "[java-1@10.0.0.1:80/text, rust-1@10.0.0.2:81/mine]";
    expect("instances", &java.ask("instances /services orders")?, &both)?;
    registration.unregister().await?;
    expect("instances", &java.ask("instances /services orders")?, &"[java-1@10.0.0.1:80/text]")
}
