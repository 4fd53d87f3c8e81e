//! Waits for the end of maintenance, starts together with a second runner, and counts the runs.

use anyhow::Result;
use rookeeper_recipes::{Barrier, Counter, DoubleBarrier, Sessions};

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn run(sessions: &Sessions, name: &str) -> Result<()> {
    Barrier::new(sessions, "/maintenance").wait().await?;

    let round = DoubleBarrier::new(sessions, "/load-test", 2).enter(name).await?;
    let counter = Counter::long(sessions, "/counters/runs");
    let runs = retry(sessions, || counter.add(1)).await?;
    println!("{name} runs, as number {runs}");
    wait_for_enter().await;
    round.leave().await?;

    println!("all have finished");
    Ok(())
}
