use rookeeper_recipes::{Error, LeaderSelector, Sessions};

/// Leads for two terms. Other candidates get their turn in between.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let election = LeaderSelector::new(&sessions, "/scheduler", "worker-7");
    for _ in 0..2 {
        let term = election.lead(|office| async move { println!("leading with fencing token {}", office.fencing_token()) });
        term.await?;
    }
    Ok(())
}
