//! Benchmarks of recipes with many participants.

use std::future::Future;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use harness::{ForeignClient, Status};
use rookeeper_client::Client;
use rookeeper_recipes::{
    InstanceChange, InstanceChanges, Instances, Mutex, ServiceInstance, Services, Sessions,
};
use tokio::task::JoinSet;

use super::report::figures;
use crate::record::Measurements;

const LOCK: &str = "/lock";
const SERVICES: &str = "/services";
const SERVICE: &str = "orders";

/// Number of instances that are removed and registered again.
const CHANGES: u32 = 11;

/// Maximum number of requests in flight on one client.
const IN_FLIGHT_MAX: usize = 256;

/// Measures lock handover through a queue of `count` waiters.
pub(super) fn waiters(
    address: SocketAddr,
    foreign_client: Option<ForeignClient>,
    count: u32,
) -> Result<Measurements> {
    block_on(async {
        let (sessions, others) = (sessions(address).await?, sessions(address).await?);
        let lock = Mutex::new(&sessions, LOCK);
        let held = lock.acquire().await?;
        let mut waiters = LockWaiters::start(&others, foreign_client, count)?;
        while lock.participants().await?.len() <= count as usize {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let (woken, begun) = (watches_fired(address)?, Instant::now());
        held.release().await?;
        waiters.join().await?;
        let took = begun.elapsed() / count;
        let woken = watches_fired(address)? - woken;
        Ok(figures([("handover_us", micros(took)), ("woken", woken / f64::from(count))]))
    })
}

/// Waiters that each release the lock as soon as they acquire it.
enum LockWaiters {
    Rookeeper(JoinSet<Result<(), rookeeper_recipes::Error>>),
    Curator(ForeignClient),
}

impl LockWaiters {
    fn start(
        sessions: &Sessions,
        foreign_client: Option<ForeignClient>,
        count: u32,
    ) -> Result<LockWaiters> {
        if let Some(mut foreign_client) = foreign_client {
            foreign_client.send(&format!("line-up {LOCK} {count}"))?;
            return Ok(LockWaiters::Curator(foreign_client));
        }
        let wait = |_| {
            let lock = Mutex::new(sessions, LOCK);
            async move { lock.acquire().await?.release().await }
        };
        Ok(LockWaiters::Rookeeper((0..count).map(wait).collect()))
    }

    async fn join(&mut self) -> Result<()> {
        match self {
            LockWaiters::Curator(foreign_client) => foreign_client.receive().map(drop),
            LockWaiters::Rookeeper(tasks) => {
                while let Some(done) = tasks.join_next().await {
                    done??;
                }
                Ok(())
            }
        }
    }
}

/// Measures how fast a watcher sees service instances leave and return, one at a time.
pub(super) fn instances(
    address: SocketAddr,
    foreign_client: Option<ForeignClient>,
    count: u32,
) -> Result<Measurements> {
    block_on(async {
        let (client, watcher_sessions) =
            (sessions(address).await?.client(), sessions(address).await?);
        for folder in [SERVICES.to_owned(), format!("{SERVICES}/{SERVICE}")] {
            client.create(&folder, b"").await?;
        }
        let numbers: Vec<u32> = (0..count).collect();
        for numbers in numbers.chunks(IN_FLIGHT_MAX) {
            let mut creates: JoinSet<Result<()>> =
                numbers.iter().map(|&number| register(client.clone(), number)).collect();
            while let Some(created) = creates.join_next().await {
                created??;
            }
        }
        let begun = Instant::now();
        let mut watcher = ServiceWatcher::new(&watcher_sessions, foreign_client);
        watcher.wait_for(count).await?;
        let known = begun.elapsed();

        let woken = watches_fired(address)?;
        let mut delays = Vec::new();
        for number in 0..CHANGES.min(count) {
            let begun = Instant::now();
            client.delete(&instance(number).0).await?;
            watcher.wait_for(count - 1).await?;
            delays.push(begun.elapsed());
            let begun = Instant::now();
            register(client.clone(), number).await?;
            watcher.wait_for(count).await?;
            delays.push(begun.elapsed());
        }
        let woken = (watches_fired(address)? - woken) / delays.len() as f64;
        delays.sort();
        let change = delays[delays.len() / 2];
        Ok(figures([
            ("known_s", known.as_secs_f64()),
            ("change_us", micros(change)),
            ("woken", woken),
        ]))
    })
}

/// Returns the path and content of an instance's registration.
fn instance(number: u32) -> (String, ServiceInstance) {
    let id = format!("instance-{number}");
    let path = format!("{SERVICES}/{SERVICE}/{id}");
    (path, ServiceInstance::new(SERVICE, &id, "10.0.0.1", 80))
}

async fn register(client: Client, number: u32) -> Result<()> {
    let (path, instance) = instance(number);
    client.create(&path, instance.to_json().as_bytes()).await?;
    Ok(())
}

/// A client that tracks all instances of the service.
enum ServiceWatcher {
    Rookeeper { _instances: Instances, changes: InstanceChanges, count: u32 },
    Curator(ForeignClient),
}

impl ServiceWatcher {
    fn new(sessions: &Sessions, foreign_client: Option<ForeignClient>) -> ServiceWatcher {
        match foreign_client {
            Some(foreign_client) => ServiceWatcher::Curator(foreign_client),
            None => {
                let instances = Services::new(sessions, SERVICES).follow(SERVICE);
                let changes = instances.changes();
                ServiceWatcher::Rookeeper { _instances: instances, changes, count: 0 }
            }
        }
    }

    /// Waits until the watcher sees `expected` instances.
    async fn wait_for(&mut self, expected: u32) -> Result<()> {
        match self {
            ServiceWatcher::Curator(foreign_client) => foreign_client
                .call(&format!("await-instances {SERVICES} {SERVICE} {expected}"))
                .map(drop),
            ServiceWatcher::Rookeeper { changes, count, .. } => {
                while *count != expected {
                    match changes.next().await.context("the stream of changes ended")? {
                        InstanceChange::Registered(_) => *count += 1,
                        InstanceChange::Gone(_) => *count -= 1,
                        InstanceChange::Restarted => *count = 0,
                        InstanceChange::Updated(_) | InstanceChange::Complete => {}
                    }
                }
                Ok(())
            }
        }
    }
}

/// Returns the number of watches that the server has triggered so far.
fn watches_fired(address: SocketAddr) -> Result<f64> {
    let monitored = Status::mntr(address)?;
    let fired = monitored.rows().filter_map(|(name, value)| {
        let is_watch_count = name.starts_with("zk_sum_node_") && name.ends_with("_watch_count");
        is_watch_count.then(|| value.parse::<f64>().ok()).flatten()
    });
    Ok(fired.sum())
}

async fn sessions(address: SocketAddr) -> Result<Sessions> {
    Ok(Sessions::open(Client::connect(&address.to_string())).await?)
}

fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Runtime::new()?.block_on(future)
}

fn micros(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e6
}
