//! Captures what the servers of one script log.

use std::io;
use std::sync::{Arc, Mutex};

use tracing::subscriber::DefaultGuard;

#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl io::Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The log of this thread, for as long as the value lives.
pub struct Log {
    buffer: Buffer,
    _guard: DefaultGuard,
}

impl Default for Log {
    fn default() -> Log {
        let buffer = Buffer::default();
        let writer = buffer.clone();
        let format = tracing_subscriber::fmt().without_time().with_ansi(false).with_target(false);
        let subscriber = format.with_writer(move || writer.clone()).finish();
        Log { buffer, _guard: tracing::subscriber::set_default(subscriber) }
    }
}

impl Log {
    /// The lines of a host that contain `text`.
    pub fn lines(&self, host: usize, text: &str) -> Vec<String> {
        let (bytes, span) = (self.buffer.0.lock().unwrap(), format!("host{{number={}}}", host + 1));
        let lines = str::from_utf8(&bytes).unwrap().lines();
        let own = lines.filter_map(|line| Some(line.rsplit_once(&span)?.1));
        own.filter(|line| line.contains(text)).map(|line| line[2..].to_owned()).collect()
    }
}
