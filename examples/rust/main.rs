//! The Rust programs of `docs/cookbook`. Run one with `cargo run --example rust locks`.

mod barriers_and_counters;
mod caches;
mod configuration;
mod heartbeats;
mod locks;
mod machine_monitoring;
mod master_election;
mod naming;
mod queues;
mod retry;
mod servers_online;
mod service_discovery;
mod terminal;

use std::env;
use std::time::Duration;

use anyhow::{Result, bail};
use rookeeper_client::Client;
use rookeeper_recipes::Sessions;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let servers = env::var("ROOKEEPER_SERVER").unwrap_or_else(|_| "127.0.0.1:2181".into());

    let client = Client::connect(&servers).session_timeout(Duration::from_secs(10));
    let sessions = Sessions::open(client).await?;
    let outcome = run(&sessions, &arguments).await;
    sessions.close().await;
    outcome
}

async fn run(sessions: &Sessions, arguments: &[&str]) -> Result<()> {
    match *arguments {
        ["barriers-and-counters", name] => barriers_and_counters::run(sessions, name).await,
        ["caches"] => caches::run(sessions).await,
        ["configuration", "publish", size] => configuration::publish(sessions, size).await,
        ["configuration", "subscribe"] => configuration::subscribe(sessions).await,
        ["heartbeats", "assign", job] => heartbeats::assign(sessions, job).await,
        ["heartbeats", "work"] => heartbeats::work(sessions).await,
        ["heartbeats", "list"] => heartbeats::list(sessions).await,
        ["locks"] => locks::run(sessions).await,
        ["machine-monitoring", "report", name] => machine_monitoring::report(sessions, name).await,
        ["machine-monitoring", "watch"] => machine_monitoring::watch(sessions).await,
        ["master-election", name] => master_election::run(sessions, name).await,
        ["naming", "bind", address] => naming::bind(sessions, address).await,
        ["naming", "resolve"] => naming::resolve(sessions).await,
        ["naming", "number"] => naming::number(sessions).await,
        ["queues", "put", mail] => queues::put(sessions, mail).await,
        ["queues", "take"] => queues::take(sessions).await,
        ["servers-online", "register", name] => servers_online::register(sessions, name).await,
        ["servers-online", "follow"] => servers_online::follow(sessions).await,
        ["service-discovery", "register", host] => {
            service_discovery::register(sessions, host).await
        }
        ["service-discovery", "pick"] => service_discovery::pick(sessions).await,
        _ => bail!("expected the name of a page of docs/cookbook, and the arguments that it lists"),
    }
}
