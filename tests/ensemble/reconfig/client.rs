//! The client library in an ensemble whose members change.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Result;
use harness::ensemble::{Change, Ensemble, Id, SUPER_USER, TIMEOUT};
use harness::processes::wait::wait_until;
use harness::{Kind, ours};
use rookeeper_client::{
    AddressError, BoxFuture, Client, ClientBuilder, EnsembleConfig, EventKind, ReconfigError,
    Server, Tokio, Transport,
};
use tokio::runtime::Runtime;

fn builder(servers: &str) -> ClientBuilder {
    Client::connect(servers).session_timeout(Duration::from_secs(120)).connect_timeout(TIMEOUT)
}

fn is_on(client: &Client, ensemble: &Ensemble, id: Id) -> bool {
    client.connected_server().is_some_and(|it| it.to_string() == ensemble.addrs(&[id]))
}

fn wait_for_list(client: &Client, ensemble: &Ensemble, ids: &[Id]) -> Result<()> {
    let expected: BTreeSet<String> = ids.iter().map(|id| ensemble.addrs(&[*id])).collect();
    wait_until(&format!("the client lists {ids:?}"), TIMEOUT, || {
        Ok(client.servers().iter().map(ToString::to_string).collect::<BTreeSet<_>>() == expected)
    })
}

#[test]
fn reconfigure_is_incremental_bulk_and_conditional() -> Result<()> {
    let ensemble = Ensemble::dynamic(&ours(1)).start()?;
    Runtime::new()?.block_on(async {
        let client = builder(&ensemble.addrs(&[1])).await?;
        let (first, line) =
            (EnsembleConfig::try_from(&client.config().await?)?, ensemble.observer(2));
        assert_eq!(client.reconfigure().joining(&line).await, Err(ReconfigError::NoAuth));
        client.authenticate("digest", SUPER_USER.as_bytes());
        let add = client.reconfigure().joining(&line).version(first.version);
        let second = EnsembleConfig::try_from(&add.await?)?;
        assert_eq!(second.member(2).map(ToString::to_string).as_ref(), Some(&line));
        assert_eq!(add.await, Err(ReconfigError::BadVersion));
        let third =
            client.reconfigure().members(&ensemble.voter(1)).version(second.version).await?;
        assert_eq!(EnsembleConfig::try_from(&third)?.members, first.members);
        Ok(())
    })
}

#[test]
fn longer_server_list_moves_some_clients_and_fails_no_request() -> Result<()> {
    let ensemble = Ensemble::dynamic(&ours(2)).start()?;
    let (one, both) = (ensemble.addrs(&[1]), ensemble.addrs(&[1, 2]));
    Runtime::new()?.block_on(async {
        let mut moved = 0;
        // All or none of these clients move once in 2^39 runs.
        for _ in 0..40 {
            let client = builder(&one).await?;
            let session = client.status().session;
            let update = async { client.update_servers(&both) };
            let (during, updated) =
                tokio::join!(biased; client.set("/", b"").into_future(), update);
            updated?;
            during?;
            client.get("/").await?;
            let has_moved = is_on(&client, &ensemble, 2);
            assert_eq!(client.status().connections, 1 + u64::from(has_moved));
            assert_eq!(client.status().session, session);
            moved += u32::from(has_moved);
            assert_eq!(
                client.update_servers(&format!("{one}/a")),
                Err(AddressError::ChrootChanged)
            );
            assert_eq!(client.update_servers(""), Err(AddressError::NoHost));
        }
        assert!((1..40).contains(&moved), "{moved} of 40 clients moved");
        Ok(())
    })
}

#[test]
fn following_client_outlives_every_server_of_its_connect_string() -> Result<()> {
    let (mut ensemble, runtime) = (Ensemble::dynamic(&ours(1)).start()?, Runtime::new()?);
    let plain = runtime.block_on(builder(&ensemble.addrs(&[1])).into_future())?;
    runtime.block_on(plain.create("/app", b"").into_future())?;
    let following = builder(&format!("{}/app", ensemble.addr(1))).follow_config();
    let client = runtime.block_on(following.clone().into_future())?;
    runtime.block_on(client.create("/mine", b"").ephemeral().into_future())?;
    let (_, mut watch) = runtime.block_on(client.get_and_watch("/mine"))?;

    ensemble.join(&[2], &Kind::under_test())?;
    ensemble.reconfig(1, &Change::add(&[ensemble.voter(2)]))?;
    wait_for_list(&client, &ensemble, &[1, 2])?;
    ensemble.reconfig_with_handover(2, &Change::remove(&[1]))?;
    wait_for_list(&client, &ensemble, &[2])?;
    wait_until("the client has moved", TIMEOUT, || Ok(is_on(&client, &ensemble, 2)))?;
    assert_eq!(plain.servers().len(), 1);
    ensemble.kill(&[1])?;

    runtime.block_on(async {
        let successor = following.await?;
        successor.set("/mine", b"changed").await?;
        let event = tokio::time::timeout(TIMEOUT, watch.next()).await?;
        assert_eq!(event.map(|event| event.kind), Some(EventKind::DataChanged));
        // The task that follows the configuration does not keep the session open.
        let mut status = client.status_watch();
        drop((client, watch));
        tokio::time::timeout(TIMEOUT, status.wait_for(|it| it.state.is_terminal())).await?;
        assert_eq!(successor.exists("/mine").await?, None);
        Ok(())
    })
}

/// A network in which the ensemble is reachable as `localhost`, and under the addresses of its server
/// lines only once `is_open` is set.
#[derive(Default)]
struct Gateway {
    network: Tokio,
    is_open: AtomicBool,
    refused: AtomicUsize,
}

impl rookeeper_client::Runtime for Gateway {
    fn connect(&self, server: &Server) -> BoxFuture<'static, io::Result<Box<dyn Transport>>> {
        if server.host != "localhost" && !self.is_open.load(Ordering::SeqCst) {
            self.refused.fetch_add(1, Ordering::SeqCst);
            return Box::pin(async { Err(io::ErrorKind::NetworkUnreachable.into()) });
        }
        self.network.connect(&Server { host: "127.0.0.1".to_owned(), port: server.port })
    }

    fn now(&self) -> Duration {
        self.network.now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.network.sleep(duration)
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.network.spawn(task);
    }

    fn random(&self) -> u64 {
        self.network.random()
    }
}

#[test]
fn following_client_adopts_a_list_only_once_it_is_reachable() -> Result<()> {
    let (ensemble, runtime) = (Ensemble::dynamic(&ours(1)).start()?, Runtime::new()?);
    let gateway = runtime.block_on(async { Arc::new(Gateway::default()) });
    let following = builder(&format!("localhost:{}", ensemble.addr(1).port())).follow_config();
    let client = runtime.block_on(following.runtime(gateway.clone()).into_future())?;
    wait_until("the list is tried again", TIMEOUT, || {
        Ok(gateway.refused.load(Ordering::SeqCst) > 1)
    })?;
    assert_eq!((client.servers()[0].host.as_str(), client.status().connections), ("localhost", 1));
    gateway.is_open.store(true, Ordering::SeqCst);
    wait_until("the client has moved", TIMEOUT, || Ok(is_on(&client, &ensemble, 1)))
}
