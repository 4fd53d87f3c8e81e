use rookeeper_recipes::{Error, PersistentNode, Sessions};

/// Advertises this process's address while it runs, and updates it.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let here = PersistentNode::new(&sessions, "/places/7", b"10.0.0.7");
    here.created().await?;
    here.set(b"10.0.0.8");
    Ok(())
}
