//! What the client reports when connections break and servers stop.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rookeeper_client::{Client, Create, ReadError, RequestError, Retry, Set, State};
use rustix::process::Signal;

use super::{Fixture, block_on, expect, within};
use crate::connection_cutter::{ConnectionCutter, Cut};

/// Upper bound on the size of the requests and replies in these tests, with the 22 bytes that a
/// TLS record adds.
const BYTES: usize = 182;

/// A kind of write whose effect the test can observe.
#[derive(Clone, Copy, Debug)]
enum Write {
    Create,
    Set,
    Delete,
    Multi,
}

impl Write {
    /// Creates the znode that the write needs.
    async fn prepare(self, other: &Client, path: &str) -> Result<()> {
        if !matches!(self, Write::Create) {
            other.create(path, b"before").await?;
        }
        Ok(())
    }

    async fn send(self, client: &Client, path: &str) -> Result<(), RequestError> {
        match self {
            Write::Create => client.create(path, b"data").await.map(drop)?,
            Write::Set => client.set(path, b"data").version(0).await.map(drop)?,
            Write::Delete => client.delete(path).version(0).await?,
            Write::Multi => {
                let below = format!("{path}/below");
                let both =
                    client.multi().create(Create::new(&below, b"")).set(Set::new(path, b"data"));
                both.await.map(drop)?;
            }
        }
        Ok(())
    }

    async fn was_applied(self, other: &Client, path: &str) -> Result<bool> {
        let found = other.exists(path).await?;
        match self {
            Write::Create => Ok(found.is_some()),
            Write::Set => Ok(found.is_some_and(|stat| stat.version == 1)),
            Write::Delete => Ok(found.is_none()),
            Write::Multi => {
                let stat = found.context("the znode is missing")?;
                ensure!(stat.version == stat.num_children, "the multi was applied partially");
                Ok(stat.version == 1)
            }
        }
    }
}

/// The reported outcome of a write is accurate, at whichever byte the connection breaks.
pub fn write_outcome_is_accurate_after_any_disconnect(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let (client, cutter) = connect(fixture).await?;
        let other = fixture.connect().await?;
        for write in [Write::Create, Write::Set, Write::Delete, Write::Multi] {
            let mut outcomes = [0; 3];
            let cuts = (0..BYTES).flat_map(|count| [Cut::Written(count), Cut::Read(count)]);
            for (number, cut) in cuts.enumerate() {
                let path = format!("/{write:?}{number:03}");
                write.prepare(&other, &path).await?;
                cutter.cut(cut);
                let outcome = write.send(&client, &path).await;
                cutter.disarm();
                // An unanswered write may be applied late, but not after a `sync` of the same
                // session.
                Retry::exponential().run(&client, || client.sync("/")).await?;
                other.sync("/").await?;
                let is_done = write.was_applied(&other, &path).await?;
                let outcome_index = match &outcome {
                    Ok(()) => 0,
                    Err(RequestError::ConnectionLost) => 1,
                    Err(RequestError::Unreachable) => 2,
                    Err(error) => bail!("{write:?}, {cut:?}: {error:?}"),
                };
                outcomes[outcome_index] += 1;
                ensure!(
                    is_done || outcome_index > 0,
                    "{write:?}, {cut:?}: reported as successful, but not applied"
                );
                ensure!(
                    !is_done || outcome_index < 2,
                    "{write:?}, {cut:?}: reported as not sent, but applied"
                );
            }
            ensure!(outcomes[0] > 20 && outcomes[1] > 30, "{write:?}: {outcomes:?}");
        }
        Ok(())
    })
}

async fn connect(fixture: &Fixture) -> Result<(rookeeper_client::Client, ConnectionCutter)> {
    let cutter = ConnectionCutter::default();
    Ok((fixture.connect().runtime(Arc::new(cutter.clone())).await?, cutter))
}

pub fn a_protected_create_creates_once(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let (client, cutter) = connect(fixture).await?;
        for number in 0..BYTES {
            let cut = if number % 2 == 0 { Cut::Read(number) } else { Cut::Written(number) };
            cutter.cut(cut);
            let created = client.create("/n-", b"").sequential().ephemeral().protected().await?;
            cutter.disarm();
            ensure!(created.path.contains("-n-00"), "{created:?}");
            let names = client.children("/").await?.names;
            ensure!(names.len() == 1 && created.path.ends_with(&names[0]), "{cut:?}: {names:?}");
            client.delete(&created.path).await?;
        }
        // A canceled protected create leaves no znode.
        cutter.cut(Cut::Read(0));
        let create = client.create("/n-", b"").sequential().protected();
        let timed_out =
            tokio::time::timeout(Duration::from_micros(200), create.into_future()).await;
        if timed_out.is_err() {
            within("deletion of the canceled znode", wait_until_empty(&client)).await??;
        }
        Ok(())
    })
}

async fn wait_until_empty(client: &Client) -> Result<()> {
    loop {
        let (children, mut change) = client.children_and_watch("/").await?;
        if children.names.is_empty() {
            return Ok(());
        }
        change.next().await;
    }
}

pub fn dropped_unsent_request_is_never_sent(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let (client, cutter) = connect(fixture).await?;
        cutter.cut(Cut::Read(0));
        within(
            "the Suspended state",
            client.status_watch().wait_for(|it| it.state == State::Suspended),
        )
        .await?;
        // Poll the request once, then drop it.
        let create = client.create("/a", b"").into_future();
        tokio::select! {
            biased;
            _ = create => {}
            () = std::future::ready(()) => {}
        }
        client.create("/b", b"").await?;
        expect(&client.children("/").await?.names, &vec!["b".to_owned()])
    })
}

pub fn a_session_survives_a_restart(fixture: &mut Fixture) -> Result<()> {
    let client = fixture.connect().session_timeout(Duration::from_secs(30));
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let (client, session) = runtime.block_on(async {
        let client = client.await?;
        client.create("/mine", b"").ephemeral().await?;
        let session = client.status().session;
        anyhow::Ok((client, session))
    })?;
    for id in fixture.bed.ensemble.ids() {
        fixture.bed.ensemble[id].respawn()?;
        fixture.bed.ensemble.wait_until_ready()?;
        runtime.block_on(async {
            let retry = Retry::exponential().max_elapsed(Duration::from_secs(30));
            let mine = retry.run(&client, || client.exists("/mine")).await?;
            ensure!(mine.is_some(), "the session did not survive");
            expect(&client.status().session, &session)
        })?;
    }
    runtime.block_on(client.close());
    Ok(())
}

/// The client disconnects from a paused server. If there is no other server, it reports the session
/// as lost no later than the servers may expire it.
pub fn session_loss_is_reported_in_time(fixture: &mut Fixture) -> Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(2);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let client = fixture.connect().session_timeout(TIMEOUT);
    let client = runtime.block_on(client.into_future())?;
    for server in fixture.bed.ensemble.servers.values_mut() {
        server.signal(Signal::STOP)?;
    }
    let started = Instant::now();
    let lost = runtime.block_on(within(
        "the loss of the session",
        client.status_watch().wait_for(|status| status.state == State::Lost),
    ));
    let took = started.elapsed();
    for server in fixture.bed.ensemble.servers.values_mut() {
        server.signal(Signal::CONT)?;
    }
    lost?;
    // The client's timeout counts from the last request that a server can have received.
    ensure!(took < 2 * TIMEOUT, "took {took:?}");
    runtime.block_on(client.close());
    fixture.bed.ensemble.wait_until_ready()
}

/// The create is sent, and then no server is left to report its outcome.
pub fn a_protected_create_ends_without_servers(fixture: &mut Fixture) -> Result<()> {
    let (_, client) = fixture.connect_to_one();
    let servers = &mut fixture.bed.ensemble.servers;
    let created = block_on(async {
        let client =
            client.session_timeout(Duration::from_secs(2)).connect_timeout(Duration::from_secs(2));
        let client = client.await?;
        for server in servers.values_mut() {
            server.signal(Signal::STOP)?;
        }
        let create = client.create("/nobody", b"").protected().into_future();
        within("the result of the create", create).await
    });
    for server in servers.values_mut() {
        server.signal(Signal::CONT)?;
    }
    expect(&created?.map(drop), &Err(RequestError::ConnectionLost.into()))?;
    fixture.bed.ensemble.wait_until_ready()
}

/// An oversized reply or request fails as too long or with an unknown outcome, and is not retried
/// forever.
pub fn oversized_messages_fail(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let client = fixture.connect().await?;
        client.create("/long", &vec![b'x'; 100_000]).await?;
        let narrow = fixture.connect().response_bytes_max(10_000).await?;
        let read = Retry::exponential().run(&narrow, || narrow.get("/long")).await;
        expect(&read, &Err(RequestError::TooLong.into()))?;
        let reply = narrow.take_oversized_reply().map(|it| (it.path, it.bytes, it.bytes_max));
        expect(&reply, &Some((Some("/long".to_owned()), 100_088, 10_000)))?;
        expect(&narrow.exists("/long").await?.map(|stat| stat.data_length), &Some(100_000))?;
        // The request exceeds the server's limit, so the server disconnects without a reply.
        let data = vec![b'x'; 2 << 20];
        let create = client.create("/longer", &data).protected().into_future();
        let created = within("the result of the create", create).await?;
        expect(&created.map(drop), &Err(RequestError::ConnectionLost.into()))
    })
}

/// A client that outlives its runtime fails requests instead of hanging.
pub fn requests_fail_after_runtime_shutdown(fixture: &mut Fixture) -> Result<()> {
    let (client, mut watch) = block_on(async {
        let client = fixture.connect().await?;
        let (_, watch) = client.exists_and_watch("/a").await?;
        Ok((client, watch))
    })?;
    block_on(async {
        let read = within("the result of the read", client.get("/")).await?;
        ensure!(matches!(read, Err(ReadError::Failed(RequestError::SessionOver(_)))), "{read:?}");
        expect(&within("the end of the watch stream", watch.next()).await?, &None)?;
        within("the client to close", client.close()).await
    })
}
