//! Assigns a job, works on one, or lists the progress of all.

use std::time::Duration;

use anyhow::Result;
use rookeeper_recipes::{Jobs, Sessions};
use tokio::time::sleep;

use crate::terminal::wait_for_enter;

pub async fn assign(sessions: &Sessions, job: &str) -> Result<()> {
    Jobs::new(sessions, "/jobs").assign(job, b"").await?;
    Ok(())
}

pub async fn work(sessions: &Sessions) -> Result<()> {
    let mut job = Jobs::new(sessions, "/jobs").take().await?;
    sleep(Duration::from_secs(1)).await; // The first half of the work.
    job.progress(50, "converting").await?;
    println!("working on {}", job.id());
    wait_for_enter().await;
    job.done("converted").await?;

    println!("done");
    Ok(())
}

pub async fn list(sessions: &Sessions) -> Result<()> {
    for (job, status) in Jobs::new(sessions, "/jobs").reports().await? {
        println!("{job}: {}%", status.percent);
    }
    Ok(())
}
