//! Names the client behind a change, from the members' records of their writing sessions.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use base::SessionId;
use serde::Serialize;
use storage::{RealDisk, Writers};

use super::change::{Cause, Change};
use super::source::Source;

/// A running server records a writer shortly after its first write.
const RECORD_DELAY: Duration = Duration::from_millis(100);

/// The joined records of some members.
#[derive(Default)]
pub struct Clients(Writers);

/// The connection that a change came through. Its text is not escaped.
#[derive(Serialize)]
pub struct Client<'a> {
    address: SocketAddr,
    identities: &'a [String],
    member: i64,
    /// False if this is only the session's last known connection.
    exact: bool,
}

impl fmt::Display for Client<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.exact { "" } else { "last seen at " }, self.address)?;
        self.identities.iter().try_for_each(|identity| write!(f, " {identity}"))
    }
}

impl Clients {
    /// Reads the record of each source that has one. Also returns why a record could not be read.
    #[must_use]
    pub fn read(sources: &[Source]) -> (Clients, Vec<String>) {
        if sources.iter().any(Source::is_running) {
            std::thread::sleep(RECORD_DELAY);
        }

        let mut writers = Writers::default();
        let mut errors = Vec::new();
        for source in sources {
            let bytes = match source {
                Source::Directory(it) => {
                    storage::read_writers(&RealDisk, &it.layout()).map_err(|it| it.to_string())
                }
                Source::Archive(_) => continue,
                Source::Server(server) => server.read_writers(),
            };
            let added = bytes.and_then(|bytes| writers.add(&bytes).map_err(|it| it.to_string()));
            errors.extend(added.err().map(|it| format!("cannot read a record of clients: {it}")));
        }
        (Clients(writers), errors)
    }

    /// The client, if a record has its session.
    #[must_use]
    pub fn find(&self, change: &Change) -> Option<Client<'_>> {
        let found = self.0.find(change.session, change.zxid, change.cxid)?;
        let storage::Writer { address, identities, member, .. } = found.writer;
        Some(Client { address: *address, identities, member: *member, exact: found.is_exact })
    }

    /// The client, as text that is not escaped. For an unknown one it names no member: the session
    /// id tells only where the session began, and the session may have moved before the change.
    #[must_use]
    pub fn describe(&self, change: &Change) -> String {
        match self.find(change) {
            Some(client) => client.to_string(),
            None if change.cause == Cause::Cleanup => "the server".to_owned(),
            None => "unknown".to_owned(),
        }
    }
}

impl Change {
    /// The low byte of the id of the member that created the session. `None` for the server's own
    /// changes, and on a standalone server, which has no epochs.
    #[must_use]
    pub fn session_member(&self) -> Option<u8> {
        let has_member = self.session != SessionId::NONE && self.zxid.epoch().0 > 0;
        has_member.then_some(self.session.0.to_be_bytes()[0])
    }
}
