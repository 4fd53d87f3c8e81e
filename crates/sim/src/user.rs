use base::Zxid;

use crate::history::Life;
use crate::network::LinkId;

/// Somebody who uses the servers. It is told what happens, and asked what it wants; times are in microseconds.
pub trait User {
    /// What it wants of the network next.
    fn next_wish(&mut self, now_us: u64) -> Option<Wish>;

    /// The connection that it has asked for last.
    fn connects(&mut self, link: LinkId);

    /// The connections that it has, open or not.
    fn links(&self) -> Vec<LinkId>;

    /// Whether a connection is one of them.
    fn has(&self, link: LinkId) -> bool;

    /// What has happened.
    fn handle(&mut self, now_us: u64, input: Happening<'_>);

    /// When it looks at its clock next.
    fn due_us(&self) -> Option<u64>;

    /// The newest state that it has seen.
    fn zxid(&self) -> Zxid;

    /// Asks for something, if it does that by itself.
    fn ask(&mut self, now_us: u64);

    /// Ends its session, if it does that when it is told to.
    fn leave(&mut self, now_us: u64);

    /// It does nothing until then.
    fn fall_asleep(&mut self, until_us: u64);

    /// Others may take it for dead from now on.
    fn fall_silent(&mut self);

    /// What is not as it should be after a time without faults: that has begun at `quiet_us`, and nothing should take longer than since `patience_us`.
    fn complaint(&self, quiet_us: u64, patience_us: u64) -> Option<(&'static str, String)>;

    /// What it has seen.
    fn take_lives(&mut self) -> Vec<Life>;
}

/// What a user wants of the network.
#[derive(Debug)]
pub enum Wish {
    /// A connection to the server of this number.
    Connect(usize),
    /// Its end.
    Disconnect(LinkId),
    /// Bytes on it.
    Send(LinkId, Vec<u8>),
}

/// What happens to a user.
#[derive(Clone, Copy, Debug)]
pub enum Happening<'a> {
    /// A connection is open.
    Connected(LinkId),
    /// Bytes have come on it.
    Received(LinkId, &'a [u8]),
    /// It has ended, or never came about.
    Disconnected(LinkId),
    /// It looks at its clock.
    TimePassed,
}
