//! The four-letter words: the commands that operators and monitoring tools send to the client port.
//!
//! This module only formats text. A word arrives as the first four bytes of a connection, in place
//! of a frame length. The `StatusCollector` gathers a view of the server, and a function here
//! writes the response.

mod address;
mod cause;
mod connections;
mod dispatch;
mod dump;
mod server;
mod text;
mod usage;
mod watches;

pub use address::JavaAddress;
pub(crate) use cause::report_findings;
pub use connections::{cons, stat};
pub(crate) use dispatch::{answer_recheck, answer_slow_word, answer_word, is_slow_word};
pub use dump::dump;
pub use server::{conf, dirs, envi, hash, mntr, srvr};
pub use text::{BoundedText, answer};
pub(crate) use usage::answer_usage;
pub use watches::{wchc, wchp, wchs};

pub use super::environment::Environment;
pub(crate) use super::environment::user_name;
pub use super::views::{
    BufferSizes, ConfView, ConnectionEntry, ConnectionView, DirsView, ExpirySet, ExpirySets,
    LatencyView, Mode, QuorumConf, ServerView, SessionEntry, SessionView, Sessions, WatchSummary,
};
pub use crate::config::{Whitelist, Word};

/// The answer to `ruok`.
pub const IMOK: &str = "imok";
/// The answer to most words while the server has no leader.
pub const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests\n";
/// The answer to `crst`.
pub const CONNECTION_STATS_RESET: &str = "Connection stats reset.\n";
/// The answer to `srst`.
pub const SERVER_STATS_RESET: &str = "Server stats reset.\n";
/// The initial trace mask, which `gtmk` returns in decimal without a newline until `stmk` changes
/// it.
pub const TRACE_MASK: i64 = 306;

/// Parses the mask that follows `stmk`. Returns `None` if fewer than eight bytes are given.
#[must_use]
pub fn trace_mask(after_word: &[u8]) -> Option<i64> {
    after_word.first_chunk().copied().map(i64::from_be_bytes)
}

/// Returns the answer to `isro`. `mode` is `None` if the server is not serving.
#[must_use]
pub const fn isro(mode: Option<Mode>) -> &'static str {
    match mode {
        None => "null",
        Some(Mode::ReadOnly) => "ro",
        Some(Mode::Standalone | Mode::Leader | Mode::Follower | Mode::Observer) => "rw",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_mask_is_the_next_eight_bytes() {
        assert_eq!(trace_mask(&[0, 0, 0, 0, 0, 0, 0, 5, 9]), Some(5));
        assert_eq!(trace_mask(&[0xff; 8]), Some(-1));
        assert_eq!(trace_mask(&[0; 7]), None);
    }

    #[test]
    fn isro_tells_how_the_server_serves() {
        assert_eq!(isro(Some(Mode::Standalone)), "rw");
        assert_eq!(isro(Some(Mode::ReadOnly)), "ro");
        assert_eq!(isro(None), "null");
    }
}
