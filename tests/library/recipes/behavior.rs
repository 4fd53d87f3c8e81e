//! Each recipe behaves as documented.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::library::recipes::{block_on, eventually, expect, sessions_on, test_bed, within};
use rookeeper_client::{Acl, Client, Create, Delete, ErrorCode, Perms};
use rookeeper_recipes::{
    Cache, Change, Configuration, Counter, DoubleBarrier, Error, IdAllocator, InstanceChange,
    JobState, Jobs, LeaderSelector, Member, MemberChange, Monitor, MultiLock, Mutex, Names,
    OUT_OF_SERVICE, PersistentNode, Queue, ServiceInstance, Services, Sessions, Shards, Strategy,
    Target, TtlNode,
};

/// Runs `test` with two independent sessions on a new server.
fn run(test: impl AsyncFnOnce(&Sessions, &Sessions) -> Result<()>) -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let (mine, other) = (sessions_on(&bed).await?, sessions_on(&bed).await?);
        within("the end of the test", test(&mine, &other)).await?
    })
}

#[test]
fn locks_exclude_and_report_loss() -> Result<()> {
    run(locks)
}

#[test]
fn a_shard_whose_session_has_ended_is_not_delivered() -> Result<()> {
    run(async |mine, _| {
        let mut shards = Shards::join(mine, "/partitions", "one", &["a", "b"]);
        drop(shards.next().await);
        // The other shard is acquired within a few requests of the first.
        for _ in 0..20 {
            mine.client().sync("/").await?;
        }
        mine.close().await;
        let shard = shards.next().await;
        ensure!(shard.is_none(), "{shard:?}");
        Ok(())
    })
}

/// kazoo's last participant creates `ready`, and deletes it as soon as it starts to leave.
#[test]
fn a_double_barrier_opens_although_ready_is_deleted_at_once() -> Result<()> {
    run(async |mine, other| {
        let (barrier, client) = (DoubleBarrier::new(mine, "/round", 2), other.client());
        let kazoo = async {
            let (stat, mut change) = client.exists_and_watch("/round/rust").await?;
            if stat.is_none() {
                change.next().await;
            }
            let ready = "/round/ready";
            client.multi().create(Create::new(ready, b"")).delete(Delete::new(ready)).await?;
            anyhow::Ok(())
        };
        let (inside, kazoo) = tokio::join!(barrier.enter("rust"), kazoo);
        kazoo?;
        Ok(inside?.leave().await?)
    })
}

#[test]
fn a_new_name_is_written_once() -> Result<()> {
    run(async |mine, _| {
        Names::new(mine, "/names").bind("db", &Target::default()).await?;
        expect("version", &mine.client().get("/names/db").await?.stat.version, &0)
    })
}

#[test]
fn a_heartbeat_does_not_undo_the_write_of_another_client() -> Result<()> {
    run(async |mine, other| {
        let member = Member::create(mine, "/workers", "a", b"").await?;
        let _member = member.heartbeat(Duration::from_millis(1));
        let client = other.client();

        for status in (0..100).map(|number| number.to_string()) {
            let written = client.set("/workers/a", status.as_bytes()).await?;

            // The next version is that of a heartbeat.
            let mut node = client.get("/workers/a").await?;
            while node.stat.version == written.version {
                node = client.get("/workers/a").await?;
            }
            expect("status", &node.data, &status.into_bytes())?;
        }
        Ok(())
    })
}

#[test]
fn elections_follow_priority() -> Result<()> {
    run(async |mine, _| elections(mine).await)
}

#[test]
fn queues_limit_attempts_and_length() -> Result<()> {
    run(queues)
}

#[test]
fn persistent_and_ttl_nodes_are_maintained() -> Result<()> {
    run(async |mine, _| znodes(mine).await)
}

#[test]
fn names_resolve_and_numbers_increase() -> Result<()> {
    run(async |mine, _| names(mine).await)
}

#[test]
fn membership_changes_are_reported() -> Result<()> {
    run(async |mine, other| members(mine, other.clone()).await)
}

#[test]
fn jobs_report_progress_and_are_retried() -> Result<()> {
    run(async |mine, _| jobs(mine).await)
}

#[test]
fn shards_are_rebalanced() -> Result<()> {
    run(async |mine, _| shards(mine).await)
}

#[test]
fn a_cache_recovers_from_denied_access() -> Result<()> {
    run(async |mine, _| cache(mine).await)
}

#[test]
fn services_are_discovered() -> Result<()> {
    run(async |mine, _| services(mine).await)
}

#[test]
fn configuration_is_layered_and_cached() -> Result<()> {
    let folder = tempfile::tempdir()?;
    run(async |mine, _| configuration(mine, &folder.path().join("settings.json")).await)
}

async fn locks(sessions: &Sessions, other: &Sessions) -> Result<()> {
    let (mine, theirs) = (Mutex::new(sessions, "/locks/a"), Mutex::new(other, "/locks/a"));
    let held = mine.acquire().await?;
    let again = held.clone();
    held.release().await?;
    ensure!(theirs.try_acquire().await?.is_none(), "the lock was released too early");
    expect("participants", &mine.participants().await?, &vec![again.path().to_owned()])?;
    theirs.revoke(again.path()).await?;
    within("the release request", again.revoked()).await?;
    let first = again.fencing_token();
    again.release().await?;
    let held = theirs.try_acquire().await?;
    let held = held.ok_or_else(|| anyhow::anyhow!("the lock was not released"))?;
    ensure!(held.fencing_token() > first, "token {} does not exceed {first}", held.fencing_token());
    // An operator deletes the lock znode.
    let deletion = async {
        sessions.client().delete(held.path()).await?;
        std::future::pending::<Result<()>>().await
    };
    let ended = within("the loss of the lock", held.run(deletion)).await?;
    expect("work", &ended.err(), &Some(Error::Lost { path: held.path().to_owned() }))?;

    let both = ["/locks/b", "/locks/c"].map(|path| Mutex::new(sessions, path));
    let all = MultiLock::new(&both).acquire().await?;
    ensure!(Mutex::new(other, "/locks/c").try_acquire().await?.is_none(), "the lock is not held");
    drop(all);
    within("the lock", Mutex::new(other, "/locks/c").acquire()).await??.release().await?;
    Ok(())
}

async fn elections(sessions: &Sessions) -> Result<()> {
    let candidate =
        |id, priority| LeaderSelector::new(sessions, "/offices/a", id).priority(priority);
    let (first, low, high) = (candidate("first", 0), candidate("low", 1), candidate("high", 2));
    let leadership = first.acquire().await?;
    let leaders = std::sync::Mutex::new(Vec::new());
    let record_leader = async |id| leaders.lock().map(|mut leaders| leaders.push(id)).is_ok();
    let resign = async {
        while first.candidates().await?.len() < 3 {}
        leadership.release().await
    };
    let (resigned, low, high) = tokio::join!(
        resign,
        low.lead(|_| record_leader("low")),
        high.lead(|_| record_leader("high"))
    );
    ensure!(low? && high?, "a candidate never led");
    resigned?;
    expect("leaders", &leaders.into_inner().unwrap_or_default(), &["high", "low"])
}

async fn queues(sessions: &Sessions, other: &Sessions) -> Result<()> {
    let queue = Queue::new(sessions, "/letters").attempts_max(2).items_max(2);
    queue.put(b"bad").await?;
    for attempt in 1..=2 {
        let taken = within("the item", queue.take()).await??;
        expect("attempts", &taken.attempts(), &attempt)?;
    }
    // A consumer skips an item that is still claimed, so wait until the claim is released.
    let client = sessions.client();
    eventually("the release of the claim", async || {
        Ok(client.children("/letters-claims").await?.names.is_empty())
    })
    .await?;
    // The failed item now moves to the dead-letter queue, and the next item is returned.
    queue.put(b"good").await?;
    let taken = within("the next item", queue.take()).await??;
    expect("taken", &taken.items()[0], b"good")?;
    taken.done().await?;
    let dead_letters = Queue::new(other, "/letters-aside");
    expect(
        "dead letter",
        &within("the dead letter", dead_letters.take()).await??.items()[0],
        b"bad",
    )?;

    queue.put(b"1").await?;
    queue.put(b"2").await?;
    let third = queue.put(b"3");
    tokio::pin!(third);
    let waits = tokio::time::timeout(Duration::from_millis(200), &mut third).await;
    ensure!(waits.is_err(), "a full queue accepted an item");
    queue.pop().await?;
    within("room", third).await??;
    expect("letters", &queue.count().await?, &2)
}

async fn znodes(sessions: &Sessions) -> Result<()> {
    let client = sessions.client();
    let node = PersistentNode::new(sessions, "/kept/node", b"1");
    within("the znode", node.created()).await??;
    let first = client.get("/kept/node").await?.stat.czxid;
    client.delete("/kept/node").await?;
    let again = async {
        while client.exists("/kept/node").await?.is_none_or(|stat| stat.czxid == first) {}
        node.set(b"2");
        while client.get("/kept/node").await?.data != b"2" {}
        Ok::<(), anyhow::Error>(())
    };
    within("the recreated znode", again).await??;
    drop(node);
    eventually("the deletion of the znode", async || {
        Ok(client.exists("/kept/node").await?.is_none())
    })
    .await?;

    // Of two owners of one path, the later one holds it until it is dropped.
    let first = PersistentNode::create(sessions, "/kept/name", b"first").await?;
    let second = PersistentNode::create(sessions, "/kept/name", b"second").await?;
    first.set(b"first again");
    let (node, mut change) = client.get_and_watch("/kept/name").await?;
    expect("the name", &node.data, b"second")?;
    // The first owner backs off for a second before it tries again.
    let taken = tokio::time::timeout(Duration::from_secs(2), change.next()).await;
    ensure!(taken.is_err(), "the first owner took the path back early: {taken:?}");
    drop(second);
    within("the name", first.created()).await??;
    eventually("the first owner's data", async || {
        Ok(client.get("/kept/name").await.is_ok_and(|node| node.data == b"first again"))
    })
    .await?;

    let ttl = TtlNode::new(sessions, "/kept/ttl", b"", Duration::from_millis(600));
    tokio::time::sleep(Duration::from_secs(2)).await;
    ensure!(client.exists("/kept/ttl").await?.is_some(), "the TTL znode expired while maintained");
    drop(ttl);
    eventually("the deletion of the znode", async || {
        Ok(client.exists("/kept/ttl").await?.is_none())
    })
    .await
}

async fn names(sessions: &Sessions) -> Result<()> {
    let names = Names::new(sessions, "/names");
    let database = Target::at(&["10.0.0.5:5432"]);
    names.bind("shop/database", &database).await?;
    names.bind("database", &Target::alias("shop/database")).await?;
    expect("target", &names.resolve("database").await?, &Some(database))?;
    expect("nothing", &names.resolve("shop").await?, &None)?;
    expect("names", &names.list("").await?, &["database", "shop"])?;
    names.bind("a", &Target::alias("b")).await?;
    names.bind("b", &Target::alias("a")).await?;
    ensure!(names.resolve("a").await.is_err(), "an alias cycle resolved");
    for expected in 1..=3 {
        expect("number", &names.next_number("orders").await?, &expected)?;
    }
    let ids = IdAllocator::new(Counter::long(sessions, "/ids"), 100);
    for expected in 1..=150 {
        expect("id", &ids.next().await?, &expected)?;
    }
    expect("taken", &Counter::long(sessions, "/ids").get().await?, &200)
}

async fn members(sessions: &Sessions, other: Sessions) -> Result<()> {
    let mut monitor = Monitor::new(sessions, "/workers", Duration::from_secs(2));
    let interval = Duration::from_millis(200);
    let heartbeating = Member::join(&other, "/workers", "a", b"1").heartbeat(interval);
    let joined = within("a", monitor.next()).await?;
    expect("change", &joined, &Some(MemberChange::Joined("a".into(), b"1".to_vec())))?;
    let silent = Member::join(&other, "/workers", "b", b"");
    for expected in
        [MemberChange::Joined("b".into(), Vec::new()), MemberChange::Suspected("b".into())]
    {
        expect("change", &within("b", monitor.next()).await?, &Some(expected))?;
    }
    silent.set(b"here");
    for expected in
        [MemberChange::Recovered("b".into()), MemberChange::Updated("b".into(), b"here".to_vec())]
    {
        expect("change", &within("the change of b", monitor.next()).await?, &Some(expected))?;
    }
    let all = BTreeMap::from([("a".into(), b"1".to_vec()), ("b".into(), b"here".to_vec())]);
    eventually("the expected members", async || Ok(heartbeating.members() == all)).await?;
    // Closing a session removes its members.
    other.close().await;
    drop((heartbeating, silent));
    let mut left = [
        within("a member to leave", monitor.next()).await?,
        within("a member to leave", monitor.next()).await?,
    ];
    left.sort_by_key(|change| format!("{change:?}"));
    expect("left", &left, &["a", "b"].map(|id| Some(MemberChange::Left(id.into()))))
}

async fn jobs(sessions: &Sessions) -> Result<()> {
    let jobs = Jobs::new(sessions, "/jobs");
    ensure!(jobs.assign("report", b"december").await?, "the job was not assigned");
    ensure!(!jobs.assign("report", b"december").await?, "the job was assigned twice");
    let mut job = within("the job", jobs.take()).await??;
    expect("job", &(job.id(), job.work(), job.attempts()), &("report", &b"december"[..], 1))?;
    // Progress is written at most twice per second, so repeat until it is visible.
    let half = async {
        loop {
            job.progress(50, "half").await?;
            let (_, report) = jobs.reports().await?.remove(0);
            if report.percent == 50 {
                return Ok::<_, Error>(report.state);
            }
        }
    };
    expect("state", &within("50% progress", half).await??, &JobState::Running)?;
    drop(job);
    let job = within("the retried job", jobs.take()).await??;
    expect("attempts", &job.attempts(), &2)?;
    job.done("342 pages").await?;
    let (_, report) = jobs.reports().await?.remove(0);
    expect("report", &(report.state, report.text.as_str()), &(JobState::Done, "342 pages"))
}

async fn shards(sessions: &Sessions) -> Result<()> {
    let names = ["a", "b", "c", "d"];
    let mut first = Shards::join(sessions, "/partitions", "one", &names);
    let mut mine = Vec::new();
    for _ in names {
        mine.extend(within("a shard", first.next()).await?);
    }
    let mut second = Shards::join(sessions, "/partitions", "two", &names);
    let release_requests = async {
        for shard in mine.extract_if(.., |shard| ["b", "d"].contains(&shard.name())) {
            shard.release_requested().await;
        }
    };
    within("requests to release half the shards", release_requests).await?;
    let (b, d) = (within("a shard", second.next()).await?, within("a shard", second.next()).await?);
    let mut theirs = [b, d].map(|shard| shard.map(|shard| shard.name().to_owned()));
    theirs.sort();
    expect("shards", &theirs, &[Some("b".to_owned()), Some("d".to_owned())])
}

/// The cache reports an unreadable znode, and loads it once it is readable.
async fn cache(sessions: &Sessions) -> Result<()> {
    let client = sessions.client();
    client.create("/secret", b"x").acl(&[Acl::world(Perms::WRITE | Perms::ADMIN)]).await?;
    let cache = Cache::tree(sessions, "/secret");
    let refused = within("the permission error", cache.wait_until_complete()).await?;
    expect("why", &refused.err().and_then(|error| error.code()), &Some(ErrorCode::NoAuth))?;
    let mut changes = cache.changes();
    client.set_acl("/secret", &[Acl::world(Perms::ALL)]).await?;
    let change = within("the next attempt", changes.next()).await?;
    ensure!(matches!(change, Some(Change::Added(_))), "{change:?}");
    Ok(())
}

/// An oversized znode breaks the connection only once.
#[test]
fn a_cache_skips_oversized_znodes() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let other = sessions_on(&bed).await?.client();
        other.create("/app", b"").await?;
        other.create("/app/long", &vec![b'x'; 100_000]).await?;
        let connect = bed.client().response_bytes_max(10_000);
        let sessions = Sessions::open(connect).await?;
        let cache = Cache::tree(&sessions, "/app");
        within("the cache to complete", cache.wait_until_complete()).await??;
        let client = sessions.client();
        let wait_until_cached = async |path: &str| {
            while cache.get(path).is_none() {
                tokio::task::yield_now().await;
            }
        };
        other.create("/app/short", b"").await?;
        within("the small znode", wait_until_cached("/app/short")).await?;
        for _ in 0..500 {
            client.get("/app/short").await?;
        }
        ensure!(cache.get("/app/long").is_none(), "an oversized znode was cached");
        other.set("/app/long", b"short by now").await?;
        within("the shrunken znode", wait_until_cached("/app/long")).await?;
        other.set("/app/long", &vec![b'x'; 100_000]).await?;
        other.delete("/app/long").await?;
        other.create("/app/long", b"short from the start").await?;
        within("the recreated znode", wait_until_cached("/app/long")).await
    })
}

async fn services(sessions: &Sessions) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let instance = |id: &str, port| {
        ServiceInstance::new("shop/orders", id, "10.0.0.1", port).with_metadata(&[])
    };
    let one = services.register(instance("one", 1)).await?;
    let mut two = services.register(instance("two", 2)).await?;
    expect("names", &services.names().await?, &["shop/orders"])?;
    let provider = services.provider("shop/orders", Strategy::RoundRobin).await?;
    let ports = || {
        let mut ports: Vec<_> = (0..4).filter_map(|_| provider.pick()?.port).collect();
        ports.sort_unstable();
        ports
    };
    expect("ports", &ports(), &[1, 1, 2, 2])?;
    let mut changes = provider.instances().changes();
    for _ in 0..2 {
        let change = within("an instance", changes.next()).await?;
        ensure!(matches!(change, Some(InstanceChange::Registered(_))), "{change:?}");
    }
    expect("complete", &changes.next().await, &Some(InstanceChange::Complete))?;
    // Another client takes one instance out of service; the second instance's owner does so itself.
    let out = |it: ServiceInstance| it.with_status(OUT_OF_SERVICE);
    ensure!(services.update("shop/orders", "one", out).await?, "the instance is missing");
    let change = within("the change", changes.next()).await?;
    ensure!(matches!(&change, Some(InstanceChange::Updated(it)) if !it.is_up()), "{change:?}");
    expect("ports", &ports(), &[2; 4])?;
    two.update(out).await?;
    within("the change", changes.next()).await?;
    expect("ports", &ports(), &[0; 0])?;
    one.unregister().await?;
    let change = within("the removal of the instance", changes.next()).await?;
    ensure!(matches!(&change, Some(InstanceChange::Gone(it)) if it.id == "one"), "{change:?}");
    Ok(())
}

async fn configuration(sessions: &Sessions, file: &std::path::Path) -> Result<()> {
    let settings = Configuration::new(sessions, "orders", &["dev"]).cache_file(file);
    let contexts =
        ["/config/orders,dev", "/config/orders", "/config/application,dev", "/config/application"];
    expect("contexts", &settings.contexts(), &contexts)?;
    settings.publish("application", &[("pool.size", Some("5")), ("color", Some("red"))]).await?;
    settings.publish("orders", &[("pool.size", Some("7"))]).await?;
    let mut states = settings.follow();
    let first = within("the first state", states.next()).await??;
    let first = first.ok_or_else(|| anyhow::anyhow!("no state"))?;
    expect("size", &first.parse::<u32>("pool.size")?, &Some(7))?;
    expect("color", &first.get("color"), &Some("red"))?;
    // Keys that are published together become visible together.
    for number in 0..20 {
        let text = number.to_string();
        let both = [("left", Some(text.as_str())), ("right", Some(text.as_str()))];
        settings.publish("orders", &both).await?;
        let state = within("a state", states.next()).await??;
        let state = state.ok_or_else(|| anyhow::anyhow!("no state"))?;
        expect("halves", &state.get("left"), &state.get("right"))?;
    }
    let version = settings.load().await?.version();
    settings.publish("orders", &[("pool.size", None)]).await?;
    let late =
        settings.clone().if_version(version).publish("orders", &[("pool.size", Some("8"))]).await;
    ensure!(matches!(late, Err(Error::Changed { .. })), "{late:?}");
    eventually("the shared setting", async || {
        Ok(settings.load().await?.get("pool.size") == Some("5"))
    })
    .await?;
    // Without servers, the cache file supplies the last known state.
    let offline = Client::connect("127.0.0.1:1").connect_timeout(Duration::from_millis(50));
    let offline = Sessions::start(offline)?;
    let cached = Configuration::new(&offline, "orders", &["dev"]).cache_file(file).load().await?;
    ensure!(cached.is_stale() && cached.get("left") == Some("19"), "{cached:?}");
    Ok(())
}
