//! Closed loops of gets or puts on one etcd member, like those of `rookeeper bench load`.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::processes::usage::Usage;
use tokio::task::JoinSet;

use super::cluster::EtcdCluster;
use super::grpc::KvClient;
use crate::record::Measurements;
use crate::row::{Traffic, TreeSpec};

/// The default limit of operations in a transaction.
const PUTS_PER_TXN: u32 = 128;
const FILL_OUTSTANDING: u32 = 4;
const FILL_DEADLINE: Duration = Duration::from_secs(600);
/// Time limit for the last replies of a load.
const DRAIN_DEADLINE: Duration = Duration::from_secs(120);

/// A running etcd member with the keys and values of a flat tree.
pub struct EtcdFixture {
    cluster: EtcdCluster,
    keys: Keys,
}

#[derive(Clone, Copy)]
struct Keys {
    count: u32,
    value_bytes: usize,
}

impl Keys {
    /// Returns the path that the key has in the first tree of `rookeeper bench fill`.
    fn name(key: u32) -> Vec<u8> {
        format!("/bench/r0000000000/key-{key:08}").into_bytes()
    }

    /// Returns the key's value, which repeats its number.
    fn value(self, key: u32) -> Vec<u8> {
        key.to_be_bytes().into_iter().cycle().take(self.value_bytes).collect()
    }
}

impl EtcdFixture {
    /// Starts one member and creates the keys of `tree`.
    ///
    /// # Errors
    /// Returns an error if etcd does not start or a transaction fails.
    pub fn set_up(tree: TreeSpec, folder: &Path) -> Result<Self> {
        let value_bytes = tree.value_bytes.context("etcd needs a fixed value size")? as usize;
        let keys = Keys { count: tree.keys, value_bytes };
        let cluster = EtcdCluster::start_members(folder, None, 1)?;
        block_on(FILL_DEADLINE, async {
            let client = KvClient::connect(cluster.address(0)).await?;
            let fills = (0..FILL_OUTSTANDING).map(|lane| fill(client.clone(), keys, lane));
            JoinSet::from_iter(fills).join_all().await.into_iter().collect::<Result<()>>()
        })?;
        // After the fill's large batches, etcd 3.4 needs a millisecond of CPU time for each get,
        // until it restarts.
        cluster.terminate()?;
        Ok(Self { cluster: EtcdCluster::start_members(folder, None, 1)?, keys })
    }

    /// Returns the member's resource usage.
    ///
    /// # Errors
    /// Returns an error if the member has exited.
    pub fn usage(&self) -> Result<Usage> {
        Usage::of(self.cluster.pids()[0])
    }

    /// Runs a load on one thread, and checks every reply. Requests pick their keys at random.
    ///
    /// # Errors
    /// Returns an error if the mix has other operations than one of get and set, or a call fails.
    pub fn load(&self, traffic: &Traffic, duration: Duration) -> Result<Measurements> {
        let is_get = match traffic.mix {
            "get=100" => true,
            "set=100" => false,
            other => bail!("etcd has no load for the mix {other}"),
        };
        let mut latencies = block_on(duration + DRAIN_DEADLINE, async {
            let mut clients = Vec::new();
            for _ in 0..traffic.connections {
                let client = KvClient::connect(self.cluster.address(0)).await?;
                clients.extend(std::iter::repeat_n(client, traffic.outstanding as usize));
            }
            let end = Instant::now() + duration;
            let loops =
                clients.into_iter().map(|client| send_until(client, self.keys, is_get, end));
            let latencies = JoinSet::from_iter(loops).join_all().await;
            Ok(latencies.into_iter().collect::<Result<Vec<_>>>()?.concat())
        })?;
        latencies.sort_unstable();
        let p99 = latencies.get(latencies.len() * 99 / 100).context("nothing was measured")?;
        Ok(Measurements::from([
            ("ops_per_s".into(), latencies.len() as f64 / duration.as_secs_f64()),
            ("p99_us".into(), p99.as_secs_f64() * 1e6),
        ]))
    }
}

/// Runs `work` on a new runtime, which closes its connections when it ends.
fn block_on<T>(deadline: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { tokio::time::timeout(deadline, work).await.context("etcd stalled")? })
}

/// Creates every [`FILL_OUTSTANDING`]th batch of keys, starting with batch `lane`.
async fn fill(client: KvClient, keys: Keys, lane: u32) -> Result<()> {
    let stride = (PUTS_PER_TXN * FILL_OUTSTANDING) as usize;
    for first in (lane * PUTS_PER_TXN..keys.count).step_by(stride) {
        let batch = first..keys.count.min(first + PUTS_PER_TXN);
        let pairs = Vec::from_iter(batch.map(|key| (Keys::name(key), keys.value(key))));
        client.put_all(&pairs).await?;
    }
    Ok(())
}

/// Sends one request at a time, and returns the latencies of those that completed before `end`.
async fn send_until(
    client: KvClient,
    keys: Keys,
    is_get: bool,
    end: Instant,
) -> Result<Vec<Duration>> {
    let (random, mut latencies) = (RandomState::new(), Vec::new());
    loop {
        let since = Instant::now();
        let key = u32::try_from(random.hash_one(latencies.len()) % u64::from(keys.count))?;
        let (name, value) = (Keys::name(key), keys.value(key));
        if is_get {
            ensure!(client.get(&name).await? == value, "key {key} has a wrong value");
        } else {
            client.put(&name, &value).await?;
        }
        let now = Instant::now();
        if now >= end {
            return Ok(latencies);
        }
        latencies.push(now - since);
    }
}
