//! Asks the members for their roles, with `srvr`.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use formats::srvr::Mode;

use super::member::Member;
use super::start_order::last_voters;

/// How long one server may take to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The pause between two questions. Each costs a server a connection.
pub(super) const INTERVAL: Duration = Duration::from_millis(25);

/// The modes of the members that run and are not paused.
pub(super) struct Survey {
    modes: Vec<(u16, Mode)>,
    /// The present voters, which `rookeeper cluster` may have changed.
    voters: Vec<i64>,
}

impl Survey {
    pub(super) fn take(members: &[Member], dir: &Path) -> Survey {
        let awake = members.iter().filter(|it| it.is_running() && !it.is_paused());
        let modes = awake.map(|member| (member.id, mode_at(member.address))).collect();
        // A server may be rewriting the file.
        let all = || members.iter().map(|member| member.id.into()).collect();
        Survey { modes, voters: last_voters(dir).unwrap_or_else(all) }
    }

    /// False if too many voters are stopped or paused.
    pub(super) fn can_have_quorum(&self) -> bool {
        self.is_majority(|_| true)
    }

    /// The leader of a serving quorum. A resumed leader claims its old role for a moment, so there
    /// is none while two members claim it.
    pub(super) fn leader(&self) -> Option<u16> {
        let mut leaders = self.modes.iter().filter(|(_, mode)| *mode == Mode::Leader);
        let (id, _) = leaders.next()?;
        (leaders.next().is_none() && self.is_majority(is_serving)).then_some(*id)
    }

    /// True if the member serves, or else answers while no quorum is possible.
    pub(super) fn is_back(&self, id: u16) -> bool {
        let Some((_, mode)) = self.modes.iter().find(|it| it.0 == id) else { return false };
        match self.can_have_quorum() {
            true => is_serving(mode) && self.leader().is_some(),
            false => *mode != Mode::Down,
        }
    }

    fn is_majority(&self, counts: impl Fn(&Mode) -> bool) -> bool {
        let voting = self.modes.iter().filter(|(id, _)| self.voters.contains(&i64::from(*id)));
        2 * voting.filter(|(_, mode)| counts(mode)).count() > self.voters.len()
    }
}

/// True if a server in this mode accepts writes.
pub(super) fn is_serving(mode: &Mode) -> bool {
    matches!(mode, Mode::Leader | Mode::Follower | Mode::Observer)
}

pub(super) fn mode_at(server: SocketAddr) -> Mode {
    srvr(server).map_or(Mode::Down, |reply| Mode::of_reply(&reply).unwrap_or(Mode::NotServing))
}

fn srvr(server: SocketAddr) -> io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&server, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"srvr")?;

    let mut reply = String::new();
    stream.read_to_string(&mut reply)?;
    Ok(reply)
}
