use rookeeper_recipes::{Error, Mutex, Sessions};

/// Ensures that only one process at a time writes the report.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let held = Mutex::new(&sessions, "/locks/report").acquire().await?;
    held.run(async { println!("writing the report with fencing token {}", held.fencing_token()) }).await?;
    held.release().await
}
