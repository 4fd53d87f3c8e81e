//! Runs the example of one recipe: `cargo run -p rookeeper-recipes --example recipes mutex`.
//!
//! An optional second argument is the connect string, by default `localhost:2181`.

use rookeeper_client::Client;
use rookeeper_recipes::{Error, Sessions};

/// Declares one module per example.
macro_rules! examples {
    ($($name:ident)*) => {
        $(mod $name;)*

        /// The names of all examples.
        pub const NAMES: &[&str] = &[$(stringify!($name)),*];

        /// Runs the named example. Returns false if there is no such example.
        pub async fn run(name: &str, sessions: Sessions) -> Result<bool, Error> {
            match name {
                $(stringify!($name) => $name::run(sessions).await.map(|()| true),)*
                _ => Ok(false),
            }
        }
    };
}

examples! {
    barrier cache configuration counter double_barrier jobs leader_latch leader_selector member monitor multi_lock
    mutex names numbers persistent_node queue read_write_lock semaphore services shared_value shards ttl_node
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let name = arguments.next().unwrap_or_default();
    let server = arguments.next().unwrap_or_else(|| "localhost:2181".into());
    let sessions = Sessions::open(Client::connect(&server)).await?;
    let is_known = run(&name, sessions.clone()).await?;
    sessions.close().await;
    match is_known {
        true => Ok(()),
        false => {
            Err(format!("unknown example {name:?}; expected one of {}", NAMES.join(", ")).into())
        }
    }
}
