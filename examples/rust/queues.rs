//! Puts a mail into a queue, or sends the queued mails.

use anyhow::Result;
use rookeeper_recipes::{Queue, Sessions};

use crate::terminal::wait_for_enter;

pub async fn put(sessions: &Sessions, mail: &str) -> Result<()> {
    Queue::new(sessions, "/mails").put(mail.as_bytes()).await?;
    Ok(())
}

pub async fn take(sessions: &Sessions) -> Result<()> {
    let queue = Queue::new(sessions, "/mails");
    loop {
        let entry = queue.take().await?;
        for mail in entry.items() {
            send(mail).await;
        }
        entry.done().await?;
    }
}

async fn send(mail: &[u8]) {
    println!("sending {}", String::from_utf8_lossy(mail));
    wait_for_enter().await;
}
