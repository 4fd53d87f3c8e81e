//! The interface between an application's requests and the event loop.

use super::request::{Request, Results};
use crate::mix::Operation;

/// What a model needs in order to check a reply.
#[derive(Debug, Clone, Copy)]
pub(super) struct Expectation {
    /// The line of the report that counts the request.
    pub(super) operation: Operation,
    /// The model's number for the request's subject, such as a partition.
    pub(super) item: u32,
    /// The predicted version, sequence number or number of children, if any.
    pub(super) number: Option<u32>,
}

/// The outcome of a check. The error says what is wrong.
pub(super) type Verdict = Result<(), &'static str>;

/// Generates an application's requests and predicts their replies.
///
/// Only one connection writes each znode, and a session's requests are executed in order. The
/// predictions therefore hold with any number of outstanding requests.
pub(super) trait Model {
    /// Builds request `number` of those that create the initial znodes. Returns false after the
    /// last one.
    fn build_initial(&self, number: u32, request: &mut Request) -> bool;

    /// Builds the next request of a connection.
    fn build_next(&mut self, connection: usize, request: &mut Request) -> Expectation;

    /// Checks the results of a request.
    fn check(&mut self, expected: Expectation, results: &Results<'_>) -> Verdict;

    /// Handles a `NodeDataChanged` event for a path that is relative to the root.
    fn handle_event(&mut self, _connection: usize, _path: &[u8]) -> Verdict {
        Err(UNEXPECTED_EVENT)
    }
}

pub(super) const UNEXPECTED_EVENT: &str = "an event matches no watch";

/// Fails with `problem` unless `condition` holds.
pub(super) fn require(condition: bool, problem: &'static str) -> Verdict {
    if condition { Ok(()) } else { Err(problem) }
}
