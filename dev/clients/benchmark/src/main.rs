//! Benchmark of two Rust client libraries.
//!
//! `clients ours|crate HOST:PORT get OUTSTANDING SECONDS` prints gets per second. `clients
//! ours|crate HOST:PORT idle COUNT` prints the bytes of memory per idle client.

use std::error::Error;
use std::future::Future;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

const PATH: &str = "/value";
const WARM_UP: Duration = Duration::from_secs(1);

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let figure = runtime.block_on(async {
        match words[..] {
            ["ours", server, "get", outstanding, seconds] => {
                let client = rookeeper_client::Client::connect(server).await?;
                let get = async || client.get(PATH).await.map_or(0, |node| node.data.len());
                per_second(outstanding.parse()?, seconds.parse()?, get).await
            }
            ["crate", server, "get", outstanding, seconds] => {
                let client = zookeeper_client::Client::connect(server).await?;
                let get = async || client.get_data(PATH).await.map_or(0, |(data, _)| data.len());
                per_second(outstanding.parse()?, seconds.parse()?, get).await
            }
            ["ours", server, "idle", count] => {
                each(count.parse()?, async || rookeeper_client::Client::connect(server).await).await
            }
            ["crate", server, "idle", count] => {
                each(count.parse()?, async || zookeeper_client::Client::connect(server).await).await
            }
            _ => Err("ours|crate HOST:PORT get OUTSTANDING SECONDS, or idle COUNT".into()),
        }
    })?;
    println!("{figure}");
    Ok(())
}

/// Measures throughput with `outstanding` requests in flight at all times.
async fn per_second(outstanding: u32, seconds: u64, get: impl AsyncFn() -> usize) -> Result<f64> {
    let begin = Instant::now() + WARM_UP;
    let end = begin + Duration::from_secs(seconds);
    let one_after_the_other = async || {
        let mut count = 0_u32;
        loop {
            if get().await == 0 {
                return None;
            }
            match Instant::now() {
                now if now > end => return Some(count),
                now if now > begin => count += 1,
                _ => {}
            }
        }
    };
    let counts = join_all((0..outstanding).map(|_| one_after_the_other())).await;
    let counts: Option<Vec<u32>> = counts.into_iter().collect();
    let all: u32 = counts.ok_or("a get has failed")?.iter().sum();
    Ok(f64::from(all) / seconds as f64)
}

/// Returns the resident memory that each of `count` clients adds, in bytes.
async fn each<C, E, F>(count: u32, connect: impl Fn() -> F) -> Result<f64>
where
    E: Error + 'static,
    F: Future<Output = std::result::Result<C, E>>,
{
    let mut clients = Vec::new();
    // Warm up, so that one-time initialization is not counted.
    for _ in 0..100 {
        clients.push(connect().await?);
    }
    let before = resident_bytes()?;
    for _ in 0..count {
        clients.push(connect().await?);
    }
    Ok((resident_bytes()? - before) / f64::from(count))
}

fn resident_bytes() -> Result<f64> {
    let kib = procfs::process::Process::myself()?.status()?.vmrss.ok_or("no VmRSS")?;
    Ok(kib as f64 * 1024.0)
}
