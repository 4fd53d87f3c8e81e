//! The lines of a reply to `srvr`, and the server's mode in it.

use alloc::borrow::ToOwned;
use alloc::string::String;

/// The mode that a server reports, or why it reports none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// It leads a quorum.
    Leader,
    /// It follows a leader.
    Follower,
    /// It follows a leader without a vote.
    Observer,
    /// It belongs to no ensemble.
    Standalone,
    /// A mode without a quorum, such as `read-only`.
    Other(String),
    /// It runs, but serves no clients.
    NotServing,
    /// It does not respond.
    Down,
    /// It could not be asked, or its reply has no mode.
    #[default]
    Unknown,
}

impl Mode {
    /// Reads the `Mode:` line of a reply. A server that does not serve sends none.
    pub fn of_reply(srvr: &str) -> Option<Mode> {
        field(srvr, "Mode").map(Mode::parse)
    }

    fn parse(name: &str) -> Mode {
        let mut known =
            [Mode::Leader, Mode::Follower, Mode::Observer, Mode::Standalone].into_iter();
        known.find(|mode| mode.name() == name).unwrap_or_else(|| Mode::Other(name.to_owned()))
    }

    /// The name in tables and in JSON.
    pub fn name(&self) -> &str {
        match self {
            Mode::Leader => "leader",
            Mode::Follower => "follower",
            Mode::Observer => "observer",
            Mode::Standalone => "standalone",
            Mode::Other(name) => name,
            Mode::NotServing => "not-serving",
            Mode::Down => "down",
            Mode::Unknown => "unknown",
        }
    }

    /// True if the server serves as part of an ensemble.
    pub fn is_member(&self) -> bool {
        matches!(self, Mode::Leader | Mode::Follower | Mode::Observer)
    }

    /// True if the server accepts writes.
    pub fn is_serving(&self) -> bool {
        self.is_member() || *self == Mode::Standalone
    }
}

/// The value of a `Name: value` line of `srvr`.
pub fn field<'a>(srvr: &'a str, name: &str) -> Option<&'a str> {
    srvr.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

/// Reads a zxid or a digest.
pub fn hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text.trim_start_matches("0x"), 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mode_is_the_whole_value_of_its_own_line() {
        for (reply, expected) in [
            ("Zxid: 0x1\nMode: leader\nNode count: 5\n", Some(Mode::Leader)),
            ("Mode: standalone", Some(Mode::Standalone)),
            ("Mode: read-only\n", Some(Mode::Other("read-only".into()))),
            ("Note: Mode: leader\n", None),
            ("This ZooKeeper instance is not currently serving requests\n", None),
        ] {
            assert_eq!(Mode::of_reply(reply), expected, "{reply}");
        }
    }
}
