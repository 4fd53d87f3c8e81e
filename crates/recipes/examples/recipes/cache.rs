use rookeeper_recipes::{Cache, Change, Error, PersistentNode, Sessions};

/// Watches for new workers.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let workers = Cache::children(&sessions, "/workers");
    let _worker = PersistentNode::new(&sessions, "/workers/7", b"10.0.0.7");
    let mut changes = workers.changes();
    while let Some(change) = changes.next().await {
        if let Change::Added(worker) = change && worker.path == "/workers/7" {
            assert_eq!(worker.data, b"10.0.0.7");
            break;
        }
    }
    Ok(())
}
