//! The work that recipes cause on large trees and long queues, counted at the server.

use std::ops::Range;

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use harness::library::recipes::{block_on, expect, sessions, start, within};
use harness::{Server, Status};
use rookeeper_client::Client;
use rookeeper_recipes::{ByPriority, Cache, Configuration, Queue, Sessions};

fn metric(server: &Server, name: &str) -> Result<usize> {
    Status::mntr(server.addr())?.get(name)
}

fn run(test: impl AsyncFnOnce(&Server, &Sessions) -> Result<()>) -> Result<()> {
    let server = start()?;
    block_on(async {
        let sessions = sessions(&server).await?;
        within("the end of the test", test(&server, &sessions)).await?
    })
}

async fn create_all(client: &Client, paths: &[String]) -> Result<()> {
    try_join_all(paths.iter().map(|path| client.create(path, b"").into_future())).await?;
    Ok(())
}

/// More changes than a watch can buffer arrive while the cache is still loading.
#[test]
fn a_cache_reads_about_once_per_change() -> Result<()> {
    const ZNODES: usize = 20_000;
    const BATCH: usize = 100;
    const CHANGES: usize = 30 * BATCH;
    run(async |server, mine| {
        let writer = sessions(server).await?.client();
        let paths: Vec<String> = (0..ZNODES).map(|n| format!("/tree/{n:05}")).collect();
        writer.create("/tree", b"").await?;
        create_all(&writer, &paths).await?;
        let before = metric(server, "zk_packets_received")?;

        let cache = Cache::tree(mine, "/tree");
        let mut changes = cache.changes();
        changes.next().await;
        for batch in paths[..CHANGES].chunks(BATCH) {
            try_join_all(batch.iter().map(|path| writer.set(path, b"new").into_future())).await?;
            // The cache's session has received these events before the next ones are caused.
            mine.client().sync("/").await?;
        }
        cache.wait_until_complete().await?;
        writer.create("/tree/last", b"").await?;
        while cache.get("/tree/last").is_none() {
            changes.next().await;
        }

        let updated = cache.entries().iter().filter(|entry| entry.data == b"new").count();
        expect("updated znodes", &updated, &CHANGES)?;
        let reads = metric(server, "zk_packets_received")? - before - CHANGES;
        ensure!(reads < ZNODES + 2 * CHANGES, "{reads} reads");
        Ok(())
    })
}

#[test]
fn a_watched_configuration_is_not_read_again_for_each_key() -> Result<()> {
    const KEYS: usize = 100;
    run(async |server, mine| {
        let configuration = Configuration::new(mine, "app", &[]);
        let keys: Vec<String> = (0..KEYS).map(|number| format!("key{number}")).collect();
        let all = |value| keys.iter().map(|key| (key.as_str(), Some(value))).collect::<Vec<_>>();
        configuration.publish("app", &all("old")).await?;
        let before = metric(server, "zk_packets_received")?;

        let mut states = configuration.follow();
        states.next().await?;
        configuration.publish("app", &all("new")).await?;
        // Each wait is canceled before any reply can arrive.
        let state = loop {
            match states.next().now_or_never() {
                Some(state) => break state?,
                None => tokio::task::yield_now().await,
            }
        };

        expect("value", &state.as_ref().and_then(|state| state.get("key99")), &Some("new"))?;
        let requests = metric(server, "zk_packets_received")? - before;
        ensure!(requests < 6 * KEYS, "{requests} requests");
        Ok(())
    })
}

async fn fill(queue: &Queue, numbers: Range<usize>) -> Result<()> {
    let items: Vec<String> = numbers.map(|number| number.to_string()).collect();
    // The first put creates the queue, so the pipelined ones keep their order.
    queue.put(items[0].as_bytes()).await?;
    for batch in items[1..].chunks(25) {
        try_join_all(batch.iter().map(|item| queue.put(item.as_bytes()))).await?;
    }
    Ok(())
}

async fn expect_next(queue: &Queue, number: usize) -> Result<()> {
    expect("item", &String::from_utf8(queue.pop().await?.concat())?, &number.to_string())
}

#[test]
fn a_long_queue_is_not_listed_for_each_take() -> Result<()> {
    const ITEMS: usize = 3000;
    const TAKES: usize = 50;
    const LISTING_BYTES: usize = ITEMS * (4 + "queue-0000000000".len());
    run(async |server, mine| {
        let queue = Queue::new(mine, "/queue");
        fill(&queue, 0..ITEMS).await?;
        let bytes = metric(server, "zk_response_bytes")?;
        let requests = metric(server, "zk_packets_received")?;
        for number in 0..TAKES {
            expect_next(&queue, number).await?;
            queue.put(b"later").await?;
        }
        let listings = (metric(server, "zk_response_bytes")? - bytes) / LISTING_BYTES;
        ensure!((1..=2).contains(&listings), "replies as large as {listings} listings");
        let requests = metric(server, "zk_packets_received")? - requests;
        ensure!(requests < 10 * TAKES, "{requests} requests");
        Ok(())
    })
}

#[test]
fn a_long_queue_keeps_its_order_beside_other_consumers() -> Result<()> {
    run(async |server, mine| {
        let other = sessions(server).await?;
        let (queue, theirs) = (Queue::new(mine, "/queue"), Queue::new(&other, "/queue"));
        fill(&queue, 0..200).await?;
        let _claimed = theirs.take().await?;
        expect_next(&queue, 1).await?;
        for number in 2..100 {
            expect_next(&theirs, number).await?;
        }
        let requests = metric(server, "zk_packets_received")?;
        expect_next(&queue, 100).await?;
        let requests = metric(server, "zk_packets_received")? - requests;
        ensure!(requests < 20, "{requests} requests after others took many items");

        // An item whose consumer has died comes first again.
        other.close().await;
        expect_next(&queue, 0).await?;
        expect_next(&queue, 101).await
    })
}

#[test]
fn an_urgent_item_overtakes_a_long_queue() -> Result<()> {
    run(async |_, mine| {
        let queue = Queue::<ByPriority>::ordered(mine, "/queue");
        try_join_all((0..100).map(|_| queue.put(5, b"normal"))).await?;
        expect("first", &queue.pop().await?.concat(), b"normal")?;
        queue.put(1, b"urgent").await?;
        expect("second", &queue.pop().await?.concat(), b"urgent")
    })
}
