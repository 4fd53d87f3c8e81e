use rookeeper_recipes::{Error, JobState, Jobs, Sessions};

/// Submits a job and completes it as a worker.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let jobs = Jobs::new(&sessions, "/jobs");
    jobs.assign("report-2026-12", b"december").await?;

    let mut job = jobs.take().await?;
    job.progress(50, "half done").await?;
    job.done("342 pages").await?;

    let (_, report) = &jobs.reports().await?[0];
    assert_eq!((report.state, report.text.as_str()), (JobState::Done, "342 pages"));
    Ok(())
}
