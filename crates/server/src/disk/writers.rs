//! The thread that writes `rookeeper.writers`. Its failures lose entries, and stop nothing (C-212).

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use base::Zxid;
use parking_lot::Mutex;
use storage::{DataDirectory, WritersFile};

use crate::config::ServerConfig;
use crate::driver::{WriterQueue, WriterTracker};

/// The pause after an append, so that many short sessions share one write.
const APPEND_INTERVAL: Duration = Duration::from_millis(5);

/// How often the thread checks whether logs have been removed, and retries after an error.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// How long shutdown waits for the last entries. The disk may have stalled.
const STOP_TIMEOUT: Duration = Duration::from_millis(500);

/// Stops the thread when it is dropped.
pub(crate) struct WritersThread {
    queue: Arc<WriterQueue>,
    /// Disconnects when the thread exits.
    exited: Mutex<mpsc::Receiver<()>>,
}

impl WritersThread {
    /// Starts the thread unless the record is disabled.
    pub(crate) fn start(
        config: &ServerConfig,
        directory: &DataDirectory,
        recovered: Zxid,
    ) -> std::io::Result<(WriterTracker, Option<WritersThread>)> {
        let member = config.ensemble.as_ref().map_or(0, |it| it.my_id);
        let queue = config.history.records_writers.then(Arc::<WriterQueue>::default);
        let tracker = WriterTracker::new(queue.clone(), member, recovered);
        let Some(queue) = queue else { return Ok((tracker, None)) };

        let file = WritersFile::new(directory, recovered);
        let entries = queue.clone();
        let (running, exited) = mpsc::channel();
        thread::Builder::new().name("writers".into()).spawn(move || {
            run(file, &entries);
            drop(running);
        })?;
        Ok((tracker, Some(WritersThread { queue, exited: Mutex::new(exited) })))
    }
}

impl Drop for WritersThread {
    fn drop(&mut self) {
        self.queue.close();
        // Both results mean that the wait is over.
        let _ = self.exited.get_mut().recv_timeout(STOP_TIMEOUT);
    }
}

fn run(mut file: WritersFile, queue: &WriterQueue) {
    let mut check_at = Instant::now();
    let mut warn_at = Instant::now();
    let mut warn = |reason: &str| {
        if Instant::now() >= warn_at {
            warn_at = Instant::now() + WARNING_INTERVAL;
            tracing::warn!(%reason, "writers not recorded; `rookeeper history` may not name some clients");
        }
    };

    loop {
        let batch = queue.take(check_at.saturating_duration_since(Instant::now()));
        if batch.dropped > 0 {
            warn("the disk does not keep up");
        }

        // A connection may write for months, so its entry waits for the disk to recover.
        while let Err(error) = file.append(&batch.writers) {
            warn(&error.to_string());
            if batch.is_last || queue.wait_until_closed(CHECK_INTERVAL) {
                return;
            }
        }
        if batch.is_last {
            return;
        }

        if Instant::now() >= check_at {
            check_at = Instant::now() + CHECK_INTERVAL;
            if let Err(error) = file.purge() {
                check_at += WARNING_INTERVAL;
                warn(&error.to_string());
            }
        }

        thread::sleep(APPEND_INTERVAL);
    }
}
