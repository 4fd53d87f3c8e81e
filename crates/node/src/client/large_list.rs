//! Finds the child lists that are near or beyond what a Java client can receive.
//!
//! Only the code that writes a list comes here, so other requests pay nothing. A reply is reported
//! once it is complete, because a long one may be written twice, or refused.

use alloc::string::String;
use core::fmt::Debug;

use base::SessionId;
use wire::Limits;

/// Three quarters of the Java client's default `jute.maxbuffer`. The server's own setting says
/// nothing about that of its clients.
const LARGE_LIST_BYTES: usize = (Limits::DEFAULT_MAX_BUFFER as usize * 3).div_ceil(4);

/// The hook for the large child lists of one connection.
pub trait ListMonitor: Debug + Send + Sync {
    /// Called once for a reply with a large list, under the locks of the replica and the outbox.
    /// `bytes` is the size of the encoded names of the reply's largest list.
    fn on_large_list(&self, session: SessionId, path: &str, bytes: usize);

    /// Called under the same locks if a list exceeds its limit of `bytes_max`, and is refused.
    fn on_refused_list(&self, session: SessionId, path: &str, bytes_max: usize);
}

/// The path and size of the largest list in one reply, if that list is large.
#[derive(Default)]
pub(super) struct LargestList(pub(super) Option<(String, usize)>);

impl LargestList {
    #[inline]
    pub(super) fn record(&mut self, path: &str, bytes: usize) {
        if bytes >= LARGE_LIST_BYTES && self.0.as_ref().is_none_or(|(_, most)| bytes > *most) {
            self.0 = Some((path.into(), bytes));
        }
    }
}
