//! Assigns a job, works on one, or lists the progress of all.

use std::time::Duration;

use anyhow::Result;
use rookeeper_recipes::{Error, Jobs, Sessions};
use tokio::time::sleep;

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn assign(sessions: &Sessions, job: &str) -> Result<()> {
    let jobs = Jobs::new(sessions, "/jobs");
    retry(sessions, || jobs.assign(job, b"")).await?;
    Ok(())
}

pub async fn work(sessions: &Sessions) -> Result<()> {
    let jobs = Jobs::new(sessions, "/jobs");
    retry(sessions, || work_on_next(&jobs)).await?;

    println!("done");
    Ok(())
}

async fn work_on_next(jobs: &Jobs) -> Result<(), Error> {
    let mut job = jobs.take().await?;
    sleep(Duration::from_secs(1)).await; // The first half of the work.
    job.progress(50, "converting").await?;
    println!("working on {}", job.id());
    wait_for_enter().await;
    job.done("converted").await
}

pub async fn list(sessions: &Sessions) -> Result<()> {
    let jobs = Jobs::new(sessions, "/jobs");
    for (job, status) in retry(sessions, || jobs.reports()).await? {
        println!("{job}: {}%", status.percent);
    }
    Ok(())
}
