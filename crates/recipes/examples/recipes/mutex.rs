use rookeeper_recipes::{Error, Mutex, Sessions};

/// One at a time of all programs that run this writes the report.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let held = Mutex::new(&sessions, "/locks/report").acquire().await?;
    held.run(async { println!("writing the report, as number {}", held.fencing_token()) }).await?;
    held.release().await
}
