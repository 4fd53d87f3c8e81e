//! Recipes notice a loss by the clock, and recover from outages, wipes and cuts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::connection_cutter::{ConnectionCutter, Cut};
use harness::faults::port_forwarder::PortForwarder;
use harness::library::client::block_on as block_on_one_thread;
use harness::library::recipes::{block_on, expect, sessions, start, test_bed, within};
use harness::{Server, ports};
use rookeeper_client::{Client, ErrorCode, State};
use rookeeper_recipes::{
    Cache, Change, DoubleBarrier, Error, LeaderLatch, LockGuard, Mutex, Queue, Role, Sessions,
    TtlNode,
};
use tokio::runtime::{Builder, Runtime};
use tokio::task::block_in_place;

const TIMEOUT: Duration = Duration::from_secs(2);

async fn short_sessions(server: &Server) -> Result<Sessions> {
    Ok(Sessions::open(Client::connect(&server.addr().to_string()).session_timeout(TIMEOUT)).await?)
}

#[test]
fn work_that_blocks_past_the_session_takes_no_further_step() -> Result<()> {
    let server = start()?;
    block_on_one_thread(async {
        let sessions = short_sessions(&server).await?;
        let mut latch = LeaderLatch::new(&sessions, "/latch", "me");
        latch.leading().await?;
        let held = Mutex::new(&sessions, "/lock").acquire().await?;

        let has_continued = AtomicBool::new(false);
        let work = async {
            std::thread::sleep(TIMEOUT);
            tokio::task::yield_now().await;
            has_continued.store(true, Ordering::Relaxed);
        };
        let lost = Err(Error::Lost { path: held.path().to_owned() });
        // The first step is polled here, so that the second could run before the client's task.
        let mut run = Box::pin(held.run(work));
        ensure!(run.as_mut().now_or_never().is_none(), "the work has ended");

        expect("role", &latch.role(), &Role::Following)?;
        expect("run", &run.await, &lost)?;
        ensure!(!has_continued.into_inner(), "the work took another step");
        expect("release", &held.release().await, &lost)
    })
}

#[test]
fn work_that_ends_after_the_session_has_lost_the_lock() -> Result<()> {
    let server = start()?;
    block_on_one_thread(async {
        let held = Mutex::new(&short_sessions(&server).await?, "/lock").acquire().await?;
        let outcome = held.run(async { std::thread::sleep(TIMEOUT) }).await;
        expect("run", &outcome, &Err(Error::Lost { path: held.path().to_owned() }))
    })
}

#[test]
fn the_release_of_a_deleted_lock_fails() -> Result<()> {
    let server = start()?;
    block_on(async {
        let sessions = sessions(&server).await?;
        let held = Mutex::new(&sessions, "/lock").acquire().await?;
        let path = held.path().to_owned();
        sessions.client().delete(&path).await?;
        expect("release", &held.release().await, &Err(Error::Lost { path }))
    })
}

/// Each round waits for the previous one's lock, whose session would outlast the wait.
#[test]
fn returning_from_main_releases_a_lock() -> Result<()> {
    let bed = test_bed()?;
    for round in 0..20 {
        let mut runtime = match round % 2 {
            0 => Builder::new_multi_thread(),
            _ => Builder::new_current_thread(),
        };
        runtime.enable_all().build()?.block_on(async {
            let client = bed.client().session_timeout(Duration::from_secs(60));
            let sessions = Sessions::open(client).await?;
            let held = within("the lock", Mutex::new(&sessions, "/lock").acquire()).await??;
            anyhow::Ok(held.run(tokio::task::yield_now()).await?)
        })?;
    }
    Ok(())
}

#[test]
fn a_guard_that_outlives_its_runtime_keeps_the_lock() -> Result<()> {
    let server = start()?;
    let try_acquire = async || -> Result<Option<LockGuard>> {
        Ok(Mutex::new(&sessions(&server).await?, "/lock").try_acquire().await?)
    };
    let held = Runtime::new()?.block_on(try_acquire())?;
    ensure!(held.is_some(), "the lock was not free");
    ensure!(Runtime::new()?.block_on(try_acquire())?.is_none(), "the lock was released");
    Ok(())
}

#[test]
fn a_participant_that_has_missed_its_round_does_not_wait_for_it() -> Result<()> {
    let server = start()?;
    block_on(async {
        let port = ports::free(1);
        // The forwarder has a runtime of its own.
        let forward = || block_in_place(|| PortForwarder::start(port, server.addr()));
        let forwarder = forward()?;
        let client = Client::connect(&format!("127.0.0.1:{port}")).session_timeout(3 * TIMEOUT);
        let cut_off = DoubleBarrier::new(&Sessions::open(client).await?, "/round", 2);
        let other = sessions(&server).await?;

        let (_, mut arrival) = other.client().exists_and_watch("/round/a").await?;
        let waiting = tokio::spawn(async move { cut_off.enter("a").await.map(drop) });
        within("the first participant", arrival.next()).await?;
        block_in_place(|| drop(forwarder));

        // The round ends when the first participant's session expires.
        let barrier = DoubleBarrier::new(&other, "/round", 2);
        within("the round", async { barrier.enter("b").await?.leave().await }).await??;

        let forwarder = forward()?;
        let outcome = within("the end of the wait", waiting).await;
        block_in_place(|| drop(forwarder));

        expect("error", &outcome??.map_err(|it| it.code()), &Err(Some(ErrorCode::SessionExpired)))
    })
}

#[test]
fn a_session_that_survives_an_outage_is_kept() -> Result<()> {
    let mut server = start()?;
    block_on(async {
        // The restarted server must not expire it while this test is short of CPU.
        let client = Client::connect(&server.addr().to_string()).session_timeout(3 * TIMEOUT);
        let sessions = Sessions::open(client).await?;
        let client = sessions.client();
        client.create("/mine", b"").ephemeral().await?;

        server.kill9()?;
        within("the loss", client.status_watch().wait_for(|it| it.state == State::Lost)).await?;
        server.restart()?;
        let resumed = client.status_watch().wait_for(|it| it.state != State::Lost).await;
        expect("state", &resumed.state, &State::Connected)?;

        let owner = sessions.client().get("/mine").await?.stat.ephemeral_owner;
        expect("owner", &Some(owner), &sessions.client().status().session.map(|it| it.0))
    })
}

#[test]
fn recipes_continue_on_a_server_that_returns_empty() -> Result<()> {
    let mut server = start()?;
    block_on(async {
        let mine = short_sessions(&server).await?;
        mine.client().create("/cached", b"old").await?;
        let cache = Cache::node(&mine, "/cached");
        let ttl = TtlNode::new(&mine, "/ttl", b"", Duration::from_secs(3600));
        let latch = LeaderLatch::new(&mine, "/latch", "me");
        let mut roles = latch.roles();
        while !within("leadership", roles.next()).await?.expect("a role")?.is_leader() {}
        ttl.created().await?;
        cache.wait_until_complete().await?;
        let mut changes = cache.changes();
        // The new history must stay shorter, or the server would report the session as expired.
        for _ in 0..100 {
            mine.client().set("/ttl", b"").await?;
        }

        // The stream skips a short-lived role, so the loss is awaited while it still lasts.
        server.kill9()?;
        while within("the loss", roles.next()).await?.expect("a role")?.is_leader() {}

        std::fs::remove_dir_all(server.files())?;
        server.restart()?;
        // This znode has the zxid of the old one, unless a new session is faster.
        let other = sessions(&server).await?.client();
        other.create("/cached", b"new").await?;

        while !within("leadership", roles.next()).await?.expect("a role")?.is_leader() {}
        expect("candidates on the new server", &other.children("/latch").await?.names.len(), &1)?;
        let is_new = |change| matches!(change, Some(Change::Added(entry)) if entry.data == b"new");
        while !is_new(within("the new znode", changes.next()).await?) {}
        let (stat, mut change) = other.exists_and_watch("/ttl").await?;
        ensure!(stat.is_some() || within("the TTL znode", change.next()).await?.is_some());
        Ok(())
    })
}

#[test]
fn a_consumer_takes_the_first_item_wherever_its_connection_is_cut() -> Result<()> {
    let server = start()?;
    block_on(async {
        let cutter = ConnectionCutter::default();
        let client = Client::connect(&server.addr().to_string()).runtime(Arc::new(cutter.clone()));
        let queue = Queue::new(&Sessions::open(client).await?, "/q");

        let cuts = (0..400).step_by(20).flat_map(|bytes| [Cut::Written(bytes), Cut::Read(bytes)]);
        for cut in cuts {
            queue.put(b"first").await?;
            queue.put(b"second").await?;

            cutter.cut(cut);
            let taken = within("an item", queue.take()).await??;
            cutter.disarm();
            expect(&format!("{cut:?}"), &taken.items()[0], b"first")?;

            taken.done().await?;
            queue.pop().await?;
        }
        Ok(())
    })
}
