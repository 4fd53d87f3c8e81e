//! Connections that break, servers that go, and what the client says of it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use compat::knife::{Cut, Knife};
use rookeeper_client::{Client, Create, Failure, ReadError, Retry, Set, State};
use rustix::process::Signal;

use super::{Scene, block_on, expect, within};

/// A request of so many bytes, and a reply: longer than either is here.
const BYTES: usize = 160;

/// A write, and how to see whether it was carried out.
#[derive(Clone, Copy, Debug)]
enum Write {
    Create,
    Set,
    Delete,
    Multi,
}

impl Write {
    /// What has to be there before.
    async fn prepare(self, other: &Client, path: &str) -> Result<()> {
        if !matches!(self, Write::Create) {
            other.create(path, b"before").await?;
        }
        Ok(())
    }

    async fn ask(self, client: &Client, path: &str) -> Result<(), Failure> {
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

    async fn was_carried_out(self, other: &Client, path: &str) -> Result<bool> {
        let found = other.exists(path).await?;
        match self {
            Write::Create => Ok(found.is_some()),
            Write::Set => Ok(found.is_some_and(|stat| stat.version == 1)),
            Write::Delete => Ok(found.is_none()),
            Write::Multi => {
                let stat = found.context("it has gone")?;
                ensure!(stat.version == stat.num_children, "it was carried out by half");
                Ok(stat.version == 1)
            }
        }
    }
}

/// Whatever it says of a write is true.
pub fn a_cut_anywhere_is_told_truly(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let (client, knife) = connect(scene).await?;
        let other = scene.connect().await?;
        for write in [Write::Create, Write::Set, Write::Delete, Write::Multi] {
            let mut outcomes = [0; 3];
            let cuts = (0..BYTES).flat_map(|count| [Cut::Written(count), Cut::Read(count)]);
            for (number, cut) in cuts.enumerate() {
                let path = format!("/{write:?}{number:03}");
                write.prepare(&other, &path).await?;
                knife.cut(cut);
                let outcome = write.ask(&client, &path).await;
                knife.rest();
                // Whoever was not answered may be carried out late, but not behind a sync of the same session.
                Retry::exponential().run(&client, || client.sync("/")).await?;
                other.sync("/").await?;
                let is_done = write.was_carried_out(&other, &path).await?;
                let what = match &outcome {
                    Ok(()) => 0,
                    Err(Failure::ConnectionLost) => 1,
                    Err(Failure::Unreachable) => 2,
                    Err(error) => bail!("{write:?}, {cut:?}: {error:?}"),
                };
                outcomes[what] += 1;
                ensure!(
                    is_done || what > 0,
                    "{write:?}, {cut:?}: it is said to be done, and is not"
                );
                ensure!(
                    !is_done || what < 2,
                    "{write:?}, {cut:?}: it is said not to be sent, and is"
                );
            }
            ensure!(outcomes[0] > 20 && outcomes[1] > 30, "{write:?}: {outcomes:?}");
        }
        Ok(())
    })
}

async fn connect(scene: &Scene) -> Result<(rookeeper_client::Client, Knife)> {
    let knife = Knife::default();
    Ok((scene.connect().runtime(Arc::new(knife.clone())).await?, knife))
}

pub fn a_protected_create_creates_once(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let (client, knife) = connect(scene).await?;
        for number in 0..BYTES {
            let cut = if number % 2 == 0 { Cut::Read(number) } else { Cut::Written(number) };
            knife.cut(cut);
            let created = client.create("/n-", b"").sequential().ephemeral().protected().await?;
            knife.rest();
            ensure!(created.path.contains("-n-00"), "{created:?}");
            let names = client.children("/").await?.names;
            ensure!(names.len() == 1 && created.path.ends_with(&names[0]), "{cut:?}: {names:?}");
            client.delete(&created.path).await?;
        }
        // One that nobody waits for any more leaves nothing.
        knife.cut(Cut::Read(0));
        let create = client.create("/n-", b"").sequential().protected();
        let given_up = tokio::time::timeout(Duration::from_micros(200), create.into_future()).await;
        if given_up.is_err() {
            within("what was given up is deleted", until_nothing_is_left(&client)).await??;
        }
        Ok(())
    })
}

async fn until_nothing_is_left(client: &Client) -> Result<()> {
    loop {
        let (children, mut change) = client.children_and_watch("/").await?;
        if children.names.is_empty() {
            return Ok(());
        }
        change.next().await;
    }
}

pub fn what_was_not_sent_never_is(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let (client, knife) = connect(scene).await?;
        knife.cut(Cut::Read(0));
        within("it is noticed", client.status_watch().wait_for(|it| it.state == State::Suspended))
            .await?;
        // Asked once, and dropped.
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

pub fn a_session_survives_a_restart(scene: &mut Scene) -> Result<()> {
    let client = scene.connect().session_timeout(Duration::from_secs(30));
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let (client, session) = runtime.block_on(async {
        let client = client.await?;
        client.create("/mine", b"").ephemeral().await?;
        let session = client.status().session;
        anyhow::Ok((client, session))
    })?;
    for number in 0..scene.ensemble.servers.len() {
        scene.server(number).kill9()?;
        scene.server(number).begin_again()?;
        scene.ensemble.wait_until_serving()?;
        runtime.block_on(async {
            let retry = Retry::exponential().within(Duration::from_secs(30));
            let mine = retry.run(&client, || client.exists("/mine")).await?;
            ensure!(mine.is_some(), "the session was given up");
            expect(&client.status().session, &session)
        })?;
    }
    runtime.block_on(client.close());
    Ok(())
}

/// A server that stands still is left; where there is no other, the session is called lost no later than the servers may end it.
pub fn silence_is_told_in_time(scene: &mut Scene) -> Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(2);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let client = scene.connect().session_timeout(TIMEOUT);
    let client = runtime.block_on(client.into_future())?;
    for server in &mut scene.ensemble.servers {
        server.signal(Signal::STOP)?;
    }
    let begun = Instant::now();
    let lost = runtime.block_on(within(
        "it is lost",
        client.status_watch().wait_for(|status| status.state == State::Lost),
    ));
    let took = begun.elapsed();
    for server in &mut scene.ensemble.servers {
        server.signal(Signal::CONT)?;
    }
    lost?;
    // Its clock counts from the last thing that a server can have heard.
    ensure!(took < 2 * TIMEOUT, "only after {took:?}");
    runtime.block_on(client.close());
    scene.ensemble.wait_until_serving()
}

/// It is sent, and then there is nobody to say what has become of it.
pub fn a_protected_create_ends_without_servers(scene: &mut Scene) -> Result<()> {
    let servers = &mut scene.ensemble.servers;
    let client = Client::connect(&servers[0].addr().to_string());
    let created = block_on(async {
        let client =
            client.session_timeout(Duration::from_secs(2)).patience(Duration::from_secs(2));
        let client = client.await?;
        for server in &mut *servers {
            server.signal(Signal::STOP)?;
        }
        let create = client.create("/nobody", b"").protected().into_future();
        within("the end of a create", create).await
    });
    for server in servers {
        server.signal(Signal::CONT)?;
    }
    expect(&created?.map(drop), &Err(Failure::ConnectionLost.into()))?;
    scene.ensemble.wait_until_serving()
}

/// What is too long for one side is told as that, or as unknown, and does not go on for ever.
pub fn what_is_too_long_is_told(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let client = scene.connect().await?;
        client.create("/long", &vec![b'x'; 100_000]).await?;
        let narrow = scene.connect().response_bytes_max(10_000).await?;
        let read = Retry::exponential().run(&narrow, || narrow.get("/long")).await;
        expect(&read, &Err(Failure::TooLong.into()))?;
        let reply = narrow.take_oversized_reply().map(|it| (it.path, it.bytes, it.bytes_max));
        expect(&reply, &Some((Some("/long".to_owned()), 100_088, 10_000)))?;
        expect(&narrow.exists("/long").await?.map(|stat| stat.data_length), &Some(100_000))?;
        // More than a server takes: it hangs up without a word.
        let data = vec![b'x'; 2 << 20];
        let create = client.create("/longer", &data).protected().into_future();
        let created = within("the end of a create", create).await?;
        expect(&created.map(drop), &Err(Failure::ConnectionLost.into()))
    })
}

/// A client that is kept for longer than the runtime that it was made in.
pub fn nobody_waits_for_a_runtime_that_has_ended(scene: &mut Scene) -> Result<()> {
    let (client, mut watch) = block_on(async {
        let client = scene.connect().await?;
        let (_, watch) = client.exists_and_watch("/a").await?;
        Ok((client, watch))
    })?;
    block_on(async {
        let read = within("an answer", client.get("/")).await?;
        ensure!(matches!(read, Err(ReadError::Failed(Failure::SessionOver(_)))), "{read:?}");
        expect(&within("the end of a watch", watch.next()).await?, &None)?;
        within("the end", client.close()).await
    })
}
