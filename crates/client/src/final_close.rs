//! Closes a session whose runtime shuts down, as it does when `main` returns.
//!
//! Otherwise the session's locks would stay until it expires. The request is sent only when the
//! last handle is dropped, because a blocking task may outlive the runtime and still use a lock.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use tokio::io::AsyncWrite;

use crate::runtime::Transport;

/// A connection that has lost its driver. Dropping it writes what the socket accepts at once.
pub(crate) struct FinalClose {
    pub(crate) transport: Box<dyn Transport>,
    /// The rest of the session's output, which ends with `closeSession`.
    pub(crate) unsent: Vec<u8>,
}

impl Drop for FinalClose {
    fn drop(&mut self) {
        let mut cx = Context::from_waker(Waker::noop());
        let mut transport = Pin::new(&mut self.transport);

        // No task is left that could wait. If a write fails, the session expires instead.
        let mut rest = &self.unsent[..];
        while !rest.is_empty()
            && let Poll::Ready(Ok(sent @ 1..)) = transport.as_mut().poll_write(&mut cx, rest)
        {
            rest = &rest[sent..];
        }
        let _ = transport.poll_flush(&mut cx);
    }
}
