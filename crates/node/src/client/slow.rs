//! Picks the answered requests that may have been slow, for the shell's log.

use base::{Now, Zxid};
use wire::{OpCode, Txn, path};

use super::queue::RequestMeta;
use crate::settings::Settings;

/// The core's clock stands still during a turn. A request that involves this many bytes can take
/// long within one, so the shell must look at its own clock.
pub const LARGE_REQUEST_BYTES: usize = 32 << 10;

/// An answered request that may have been slow. Times are on the monotonic clock.
#[derive(Clone, Copy)]
pub struct SlowRequest<'a> {
    /// The operation.
    pub op: OpCode,
    /// Its first path, which is not validated.
    pub path: Option<&'a [u8]>,
    /// The size of the request's body, and of a read's reply.
    pub bytes: usize,
    /// The transaction of a write.
    pub zxid: Option<Zxid>,
    /// When it was received.
    pub received_ms: i64,
    /// When the core started it.
    pub started_ms: i64,
    /// It was slow if this time has come.
    pub slow_at_ms: i64,
}

impl SlowRequest<'_> {
    /// Returns `None` for a request that cannot have been slow, and if the log is off. Pings
    /// and handshakes are left out: they only wait for what makes other requests slow too.
    #[inline]
    pub(crate) fn check(
        meta: &RequestMeta,
        reply_bytes: usize,
        settings: &Settings,
        now: Now,
    ) -> Option<SlowRequest<'static>> {
        let limit_ms = settings.throttle.slow_request_ms;
        let RequestMeta { op, received_ms, .. } = *meta;
        let bytes = meta.bytes + reply_bytes;
        let slow_at_ms = received_ms + i64::from(limit_ms);

        let may_be_slow = now.mono_ms >= slow_at_ms || bytes >= LARGE_REQUEST_BYTES;
        if !may_be_slow || limit_ms == 0 || matches!(op, OpCode::Ping | OpCode::CreateSession) {
            return None;
        }

        let started_ms = received_ms + i64::from(meta.queued_ms);
        Some(SlowRequest { op, path: None, bytes, zxid: None, received_ms, started_ms, slow_at_ms })
    }
}

/// The first path of a transaction. One that has failed has none.
pub(crate) fn first_path<'t>(txn: &'t Txn<'_>) -> Option<&'t [u8]> {
    let path = match txn {
        Txn::Create(it) | Txn::Create2(it) => &it.path,
        Txn::CreateContainer(it) => &it.path,
        Txn::CreateTtl(it) => &it.path,
        Txn::Delete(it) | Txn::DeleteContainer(it) => &it.path,
        Txn::SetData(it) | Txn::Reconfig(it) => &it.path,
        Txn::SetAcl(it) => &it.path,
        Txn::Check(it) => &it.path,
        Txn::Multi(parts) => return path::leading(parts.first()?.data?),
        Txn::CreateSession(_) | Txn::CloseSession(_) | Txn::Error(_) => return None,
    };
    Some(path.as_bytes())
}
