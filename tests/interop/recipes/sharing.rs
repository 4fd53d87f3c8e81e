//! Concurrency checks between a Rust recipe and a program that uses another client.

use anyhow::{Context, Result, ensure};
use harness::ForeignClient;
use harness::library::recipes::{expect, within};
use rookeeper_client::Client;
use rookeeper_recipes::{Error, LockGuard, ReadWriteLock, Semaphore, Sessions};

/// Iterations per side.
const TIMES: usize = 40;

/// Increments a counter non-atomically, so updates are lost without mutual exclusion.
pub async fn count(client: &Client, counter: &str) -> Result<()> {
    let number: u64 = String::from_utf8(client.get(counter).await?.data)?.parse()?;
    client.set(counter, (number + 1).to_string().as_bytes()).await?;
    Ok(())
}

/// Both sides increment a counter under the same lock, and no update may be lost.
pub async fn check_mutual_exclusion(
    sessions: &Sessions,
    foreign_client: &mut ForeignClient,
    kind: &str,
    path: &str,
    acquire: impl AsyncFn() -> Result<LockGuard, Error>,
) -> Result<()> {
    let (client, counter) = (sessions.client(), format!("/count-{kind}"));
    client.create(&counter, b"0").await?;
    foreign_client.send(&format!("count-under {kind} {path} {counter} {TIMES}"))?;
    for _ in 0..TIMES {
        let held = acquire().await?;
        held.run(count(&client, &counter)).await??;
        held.release().await?;
    }
    foreign_client.receive().with_context(|| kind.to_owned())?;
    let counted = String::from_utf8(client.get(&counter).await?.data)?;
    expect(kind, &counted, &(2 * TIMES).to_string())
}

/// Two programs compete for a semaphore with two leases.
pub async fn check_two_leases(foreign_client: &mut ForeignClient, two: &Semaphore) -> Result<()> {
    let (lease, back) = ("lease /locks/two 2", "return-lease /locks/two");
    let ours = two.acquire().await?;
    foreign_client.call(lease)?;
    ensure!(two.try_acquire().await?.is_none(), "there are more than two leases");
    foreign_client.send(lease)?;
    ours.release().await?;
    foreign_client.receive()?;
    ensure!(two.try_acquire().await?.is_none(), "there are more than two leases");
    foreign_client.call(back)?;
    within("a lease", two.acquire()).await??.release().await?;
    Ok(())
}

/// A writer updates two znodes in sequence, and no reader may see them differ.
pub async fn check_read_write_lock(
    sessions: &Sessions,
    foreign_client: &mut ForeignClient,
    lock: &ReadWriteLock,
    path: &str,
) -> Result<()> {
    let client = sessions.client();
    let both = ["/left", "/right"];
    for one in both {
        client.create(one, b"0").await?;
    }
    foreign_client.send(&format!("compare-under {path} {} {} {TIMES}", both[0], both[1]))?;
    for number in 0..TIMES {
        let writing = lock.write().await?;
        for one in both {
            client.set(one, number.to_string().as_bytes()).await?;
        }
        writing.release().await?;
    }
    expect("readers", &foreign_client.receive()?, &"equal")?;
    foreign_client.send(&format!("write-under {path} {} {} {TIMES}", both[0], both[1]))?;
    let last = TIMES.to_string().into_bytes();
    loop {
        let reading = lock.read().await?;
        let (left, right) = (client.get(both[0]).await?.data, client.get(both[1]).await?.data);
        reading.release().await?;
        expect("a partial update", &left, &right)?;
        if left == last {
            break;
        }
    }
    expect("writers", &foreign_client.receive()?, &"written")
}
