//! Puts a mail into a queue, or sends the queued mails.

use anyhow::Result;
use rookeeper_recipes::{Error, Queue, Sessions};

use crate::retry::retry;
use crate::terminal::wait_for_enter;

pub async fn put(sessions: &Sessions, mail: &str) -> Result<()> {
    let queue = Queue::new(sessions, "/mails");
    retry(sessions, || queue.put(mail.as_bytes())).await?;
    Ok(())
}

pub async fn take(sessions: &Sessions) -> Result<()> {
    let queue = Queue::new(sessions, "/mails");
    loop {
        retry(sessions, || send_next(&queue)).await?;
    }
}

async fn send_next(queue: &Queue) -> Result<(), Error> {
    let entry = queue.take().await?;
    for mail in entry.items() {
        send(mail).await;
    }
    entry.done().await
}

async fn send(mail: &[u8]) {
    println!("sending {}", String::from_utf8_lossy(mail));
    wait_for_enter().await;
}
