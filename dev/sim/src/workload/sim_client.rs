//! The interface between the simulation and its clients.

use base::Zxid;

use crate::checkers::progress::Observation;
use crate::history::SessionHistory;
use crate::history::operation::Operation;
use crate::model::network::LinkId;

/// A sans-IO client. The simulation passes it events and polls it for actions. Times are in
/// microseconds.
pub trait SimClient {
    /// Returns the next network action, if any.
    fn poll_action(&mut self, now_us: u64) -> Option<ClientAction>;

    /// Gives the client the link for its last connect action.
    fn on_link_assigned(&mut self, link: LinkId);

    /// The client's links, including those that are still connecting.
    fn links(&self) -> Vec<LinkId>;

    /// True if `link` is one of the client's links.
    fn has_link(&self, link: LinkId) -> bool;

    /// Handles an event.
    fn handle(&mut self, now_us: u64, input: ClientEvent<'_>);

    /// The deadline of the client's next timer.
    fn due_us(&self) -> Option<u64>;

    /// The newest zxid that the client has seen.
    fn zxid(&self) -> Zxid;

    /// Issues a request, unless the client generates its own workload.
    fn issue_request(&mut self, now_us: u64);

    /// Issues this request. Panics for a client that does not record a history of operations.
    fn submit(&mut self, _now_us: u64, operation: Operation) {
        unreachable!("{operation} is given to a client with its own workload");
    }

    /// Closes the session, if the client supports that fault.
    fn close_session(&mut self, now_us: u64);

    /// Reports that the client is paused until `until_us`.
    fn on_pause(&mut self, until_us: u64);

    /// Reports that the client is paused or partitioned, so that its session may expire.
    fn on_unresponsive(&mut self);

    /// Takes the rule and description of a violation, if the client checks replies as they arrive.
    fn take_violation(&mut self) -> Option<(&'static str, String)> {
        None
    }

    /// Takes what a probe has observed, with the index of its server.
    fn take_observation(&mut self) -> Option<(usize, Observation)> {
        None
    }

    /// The number of replies that the client has checked itself.
    fn checked_replies(&self) -> usize {
        0
    }

    /// Returns the rule and description of a violation at the end of a run. The client must have
    /// stayed connected since `quiet_us`, and requests issued before `issued_before_us` must have
    /// completed.
    fn final_violation(
        &self,
        quiet_us: u64,
        issued_before_us: u64,
    ) -> Option<(&'static str, String)>;

    /// Takes the histories of the client's sessions.
    fn take_histories(&mut self) -> Vec<SessionHistory>;
}

/// A network action that a client requests.
#[derive(Debug)]
pub enum ClientAction {
    /// Connect to the server with this index.
    Connect(usize),
    /// Close the connection.
    Disconnect(LinkId),
    /// Send bytes on the connection.
    Send(LinkId, Vec<u8>),
}

/// An input to a client.
#[derive(Clone, Copy, Debug)]
pub enum ClientEvent<'a> {
    /// A connection was established.
    Connected(LinkId),
    /// Bytes arrived on a connection.
    Received(LinkId, &'a [u8]),
    /// A connection was closed or refused.
    Disconnected(LinkId),
    /// A timer may be due.
    TimePassed,
}
