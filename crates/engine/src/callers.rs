//! Decides between two servers that claim the same `myid` on the election port (C-152).
//!
//! A member that restarts or reconnects must get in at once. A second server with its id, as from a
//! cloned volume, must not: each would take the other's connections, again and again. A server
//! learns of its leader only from notifications, so one that is refused here joins no ensemble.

use std::fmt;
use std::net::IpAddr;

use base::mutant;

/// The server at the other end of an election connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The address that the connection comes from or goes to.
    pub source: IpAddr,
    /// The election addresses that the server names as its own, as `host:port`.
    pub addresses: Vec<String>,
    /// True if the server's line has one of `addresses`, or one is a wildcard with the line's port.
    pub names_listed_address: bool,
    /// True if a host in the server's line resolves to `source`.
    pub has_listed_source: bool,
}

/// What happens to a new connection while the member has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contest {
    /// The new connection replaces the old one.
    Replace,
    /// The new connection replaces the old one only if that turns out to be dead.
    ProbeFirst,
}

impl Caller {
    /// Decides about a new connection from `rival`, while this caller has one.
    #[must_use]
    pub fn contest(&self, rival: &Caller) -> Contest {
        mutant!(CloneReplacesMember, return Contest::Replace);
        let is_same_server = (self.source, &self.addresses) == (rival.source, &rival.addresses);

        // A clone may have called while the member was restarting, so the caller that better
        // matches the `server.N` line wins at once.
        let rank = |caller: &Caller| (caller.has_listed_source, caller.names_listed_address);
        if is_same_server || rank(rival) > rank(self) {
            Contest::Replace
        } else {
            Contest::ProbeFirst
        }
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {}", self.addresses.join("|").escape_debug(), self.source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The member's line names `zk1:3888`, which is 10.0.0.1.
    fn caller(address: &str, host: u8) -> Caller {
        Caller {
            source: IpAddr::from([10, 0, 0, host]),
            addresses: vec![address.to_owned()],
            names_listed_address: ["zk1:3888", "0.0.0.0:3888"].contains(&address),
            has_listed_source: host == 1,
        }
    }

    #[test]
    fn a_server_replaces_its_own_connection() {
        for same in [caller("zk1:3888", 1), caller("0.0.0.0:3888", 7)] {
            assert_eq!(same.contest(&same.clone()), Contest::Replace);
        }
    }

    #[test]
    fn the_listed_server_replaces_a_clone_and_is_not_replaced_by_it() {
        let members = [caller("zk1:3888", 1), caller("0.0.0.0:3888", 1)];
        let clones = [caller("zk1:3888", 2), caller("zk1:4888", 1), caller("staging:3888", 2)];
        for (member, clone) in
            members.iter().flat_map(|it| clones.iter().map(move |clone| (it, clone)))
        {
            assert_eq!(member.contest(clone), Contest::ProbeFirst, "{clone}");
            assert_eq!(clone.contest(member), Contest::Replace, "{clone}");
        }
    }

    #[test]
    fn of_two_equal_callers_the_first_stays_while_it_answers() {
        let (first, second) = (caller("0.0.0.0:3888", 7), caller("0.0.0.0:3888", 8));
        assert_eq!(first.contest(&second), Contest::ProbeFirst);
    }
}
