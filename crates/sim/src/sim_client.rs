use base::Zxid;

use crate::history::SessionHistory;
use crate::network::LinkId;

/// Somebody who uses the servers. It is told what happens, and asked what it wants; times are in microseconds.
pub trait SimClient {
    /// What it wants of the network next.
    fn poll_action(&mut self, now_us: u64) -> Option<ClientAction>;

    /// The connection that it has asked for last.
    fn on_link_assigned(&mut self, link: LinkId);

    /// The connections that it has, open or not.
    fn links(&self) -> Vec<LinkId>;

    /// Whether a connection is one of them.
    fn has_link(&self, link: LinkId) -> bool;

    /// What has happened.
    fn handle(&mut self, now_us: u64, input: ClientEvent<'_>);

    /// When it looks at its clock next.
    fn due_us(&self) -> Option<u64>;

    /// The newest state that it has seen.
    fn zxid(&self) -> Zxid;

    /// Asks for something, if it does that by itself.
    fn issue_request(&mut self, now_us: u64);

    /// Ends its session, if it does that when it is told to.
    fn close_session(&mut self, now_us: u64);

    /// It does nothing until then.
    fn on_pause(&mut self, until_us: u64);

    /// Others may take it for dead from now on.
    fn on_unresponsive(&mut self);

    /// What is not as it should be after a time without faults: that has begun at `quiet_us`, and nothing should take longer than since `patience_us`.
    fn final_violation(
        &self,
        quiet_us: u64,
        issued_before_us: u64,
    ) -> Option<(&'static str, String)>;

    /// What it has seen.
    fn take_histories(&mut self) -> Vec<SessionHistory>;
}

/// What a user wants of the network.
#[derive(Debug)]
pub enum ClientAction {
    /// A connection to the server of this number.
    Connect(usize),
    /// Its end.
    Disconnect(LinkId),
    /// Bytes on it.
    Send(LinkId, Vec<u8>),
}

/// What happens to a user.
#[derive(Clone, Copy, Debug)]
pub enum ClientEvent<'a> {
    /// A connection is open.
    Connected(LinkId),
    /// Bytes have come on it.
    Received(LinkId, &'a [u8]),
    /// It has ended, or never came about.
    Disconnected(LinkId),
    /// It looks at its clock.
    TimePassed,
}
