//! The types are hard to misuse, and work with the ecosystem's.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::Result;
use futures_util::{Stream, StreamExt};
use harness::library::recipes::{block_on, expect, sessions_on, test_bed, within};
use rookeeper_client::{Retry, State, StatusWatch, Watch};
use rookeeper_recipes::{
    Cache, Changes, Error, InstanceChange, InstanceChanges, LeaderLatch, Member, Monitor,
    MultiLock, Mutex, PersistentNode, Queue, Roles, ServiceInstance, Services, Sessions,
    SettingsWatch, Shards, TtlNode,
};

/// Does not compile if a statement discards its handle without a warning.
#[deny(unfulfilled_lint_expectations)]
#[expect(dead_code, reason = "only the compiler checks this")]
async fn handles_that_act_on_drop_must_be_used(s: &Sessions, me: ServiceInstance) -> Result<()> {
    macro_rules! warns {
        ($($statement:expr,)*) => {$({
            #[expect(unused_must_use, reason = "this is the test")]
            {
                $statement;
            }
        })*};
    }
    warns! {
        Services::new(s, "/").register(me).await?,
        Member::create(s, "/", "me", b"").await?,
        PersistentNode::create(s, "/", b"").await?,
        Mutex::new(s, "/").acquire().await?,
        MultiLock::new(&[]).acquire().await?,
        TtlNode::new(s, "/", b"", Duration::ZERO),
        LeaderLatch::new(s, "/", "me"),
        Shards::join(s, "/", "me", &[]),
        Cache::tree(s, "/"),
        s.client().watch("/").await?,
        s.client().get_and_watch("/").await?,
    }
    Ok(())
}

const _: () = {
    const fn is_stream<T: Stream + Send + Sync + Unpin>() {}
    is_stream::<Changes>();
    is_stream::<InstanceChanges>();
    is_stream::<Monitor>();
    is_stream::<Roles>();
    is_stream::<SettingsWatch>();
    is_stream::<Shards>();
    is_stream::<StatusWatch>();
    is_stream::<Watch>();
};

#[test]
fn streams_end_with_the_session() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let sessions = sessions_on(&bed).await?;
        let states = sessions.client().status_watch().map(|status| status.state);
        let latch = LeaderLatch::new(&sessions, "/latch", "me");
        let cache = Cache::tree(&sessions, "/latch");

        let states = tokio::spawn(states.collect::<Vec<_>>());
        let others = tokio::spawn(futures_util::future::join(
            latch.roles().count(),
            cache.changes().count(),
        ));
        sessions.close().await;

        within("the end of the streams", others).await??;
        expect("states", &within("the last state", states).await??, &[State::Closed])
    })
}

#[test]
fn retry_runs_a_recipe_again_after_a_loss() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let sessions = sessions_on(&bed).await?;
        let locks = ["/a", "/b"].map(|path| Mutex::new(&sessions, path));
        let lock = MultiLock::new(&locks);
        let client = sessions.client();
        let attempts = AtomicU32::new(0);

        let attempt = || async {
            let held = lock.acquire().await?;
            let work = async {
                if attempts.fetch_add(1, Ordering::Relaxed) == 0 {
                    client.delete(held[0].path()).await.expect("the lock's znode exists");
                    std::future::pending::<()>().await;
                }
            };
            held.run(work).await?;
            Ok::<(), Error>(())
        };
        within("the second attempt", Retry::exponential().run(&client, attempt)).await??;
        expect("attempts", &attempts.into_inner(), &2)
    })
}

#[test]
fn the_listener_of_a_temporary_view_keeps_it_current() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let services = Services::new(&sessions_on(&bed).await?, "/services");
        let mut changes = services.follow("x").changes();
        expect(
            "start",
            &within("the start", changes.next()).await?,
            &Some(InstanceChange::Complete),
        )?;

        let _registration = services.register(ServiceInstance::new("x", "a", "host", 1)).await?;
        let change = within("the instance", changes.next()).await?;
        expect("registered", &matches!(change, Some(InstanceChange::Registered(_))), &true)
    })
}

#[test]
fn dropping_a_view_ends_a_listener_that_is_in_use() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let sessions = sessions_on(&bed).await?;
        let cache = Cache::tree(&sessions, "/none");
        let mut changes = cache.changes();
        within("the start", changes.next()).await?;

        drop(cache);
        expect("the end", &within("the end", changes.next()).await?.is_none(), &true)
    })
}

#[test]
fn a_canceled_take_is_no_delivery() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let sessions = sessions_on(&bed).await?;
        let queue = Queue::new(&sessions, "/queue").attempts_max(1);

        // Cancel a take after each of its steps. Replies come in order, so a `sync` ends a step.
        for steps in 1..10 {
            queue.put(b"item").await?;
            let mut take = Box::pin(queue.take());
            let mut taken = None;
            for _ in 0..steps {
                taken = taken.or_else(|| futures_util::FutureExt::now_or_never(&mut take));
                sessions.client().sync("/").await?;
            }
            drop(take);

            let item = match taken {
                Some(item) => item?,
                None => within("the item of the canceled take", queue.take()).await??,
            };
            expect("deliveries", &item.attempts(), &1)?;
            item.done().await?;
        }
        Ok(())
    })
}
