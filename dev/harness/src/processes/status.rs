//! Sends four-letter words, and parses the replies to `srvr` and `mntr`.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, Result};

/// Time limit for the reply to a four-letter word.
pub(super) const WORD_DEADLINE: Duration = Duration::from_secs(10);

/// A reply to `srvr` or `mntr`.
#[derive(Debug)]
pub struct Status(pub(super) String);

impl Status {
    /// Sends `srvr`, whose rows have names such as `Zxid`.
    pub fn srvr(address: SocketAddr) -> Result<Status> {
        four_letter_word(address, "srvr").map(Status)
    }

    /// Sends `mntr`, whose rows have names such as `zk_learners`.
    pub fn mntr(address: SocketAddr) -> Result<Status> {
        four_letter_word(address, "mntr").map(Status)
    }

    /// Returns the name and value of each row.
    pub fn rows(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.lines().filter_map(|line| line.split_once('\t').or_else(|| line.split_once(": ")))
    }

    /// Parses the value of a row.
    pub fn get<T: FromStr>(&self, name: &str) -> Result<T> {
        let value = self.rows().find(|row| row.0 == name).and_then(|row| row.1.parse().ok());
        value.with_context(|| format!("{name} is missing or malformed in:\n{}", self.0))
    }

    /// Returns the mode in `srvr`, such as `leader`, or `None` if the server does not serve.
    pub fn mode(&self) -> Option<String> {
        self.get("Mode").ok()
    }

    /// True if the server has answered that it does not serve.
    pub fn is_not_serving(&self) -> bool {
        self.0.contains("not currently serving")
    }
}

/// Sends a four-letter word to the server at `addr` and returns the reply.
pub fn four_letter_word(addr: SocketAddr, word: &str) -> Result<String> {
    send_word(addr, word, WORD_DEADLINE)
}

pub(super) fn send_word(addr: SocketAddr, word: &str, timeout: Duration) -> Result<String> {
    let mut stream = TcpStream::connect_timeout(&addr, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.write_all(word.as_bytes())?;
    io::read_to_string(stream).with_context(|| format!("no reply to {word}"))
}
