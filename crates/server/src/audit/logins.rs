//! The records of the server's own JAAS logins, which ZooKeeper writes since 3.10.
//!
//! There is no `logout`, because a ticket stays in use until it is replaced (C-235).

use super::record::{Actor, Event, Record, Verdict};

pub(super) const LOGIN: &str = "login";
const RENEWAL: &str = "ticketRenewal";

pub(super) fn record(user: &str, operation: &'static str, has_succeeded: bool) -> Record {
    Record::new(Actor::Login(user.into()), Event::new(operation, None), Verdict::of(has_succeeded))
}

/// Names the attempts of one principal to get a ticket-granting ticket.
#[derive(Default)]
pub(super) struct KerberosLogins {
    has_logged_in: bool,
    is_failing: bool,
}

impl KerberosLogins {
    /// Returns the operation to record. A repeated failure has none, because each connection to a
    /// peer tries again, and would flood the log.
    pub(super) fn handle_attempt(&mut self, has_succeeded: bool) -> Option<&'static str> {
        let operation = if self.has_logged_in { RENEWAL } else { LOGIN };
        let is_repeated = self.is_failing && !has_succeeded;

        self.has_logged_in |= has_succeeded;
        self.is_failing = !has_succeeded;
        (!is_repeated).then_some(operation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_success_and_the_first_failure_after_it_are_recorded() {
        let mut logins = KerberosLogins::default();
        for (has_succeeded, operation) in [
            (false, Some(LOGIN)),
            (false, None),
            (true, Some(LOGIN)),
            (true, Some(RENEWAL)),
            (false, Some(RENEWAL)),
            (false, None),
            (true, Some(RENEWAL)),
        ] {
            assert_eq!(logins.handle_attempt(has_succeeded), operation);
        }
    }
}
