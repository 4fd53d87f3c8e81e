use rookeeper_recipes::{Configuration, Error, Sessions};

/// Publishes settings atomically and follows their latest values.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let settings = Configuration::new(&sessions, "orders", &["production"]);
    settings.publish("application", &[("pool.size", Some("20"))]).await?;
    settings.publish("orders", &[("pool.size", Some("30")), ("pool.timeout", None)]).await?;

    let mut states = settings.follow();
    while let Some(now) = states.next().await? {
        if now.parse("pool.size") == Ok(Some(30)) {
            break;
        }
    }
    Ok(())
}
