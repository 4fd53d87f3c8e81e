//! The handshake, the first request and the framing of a connection with the extensions.

use alloc::boxed::Box;

use wire::keeper::{API_VERSION, FEATURE_FLAGS, KeeperConnect};
use wire::{FrameError, Frames, Limits, OpCode, Reader, RequestHeader, WatchRequest};

use crate::client::connection::{ClientConnection, Stage};
use crate::client::host::{ClientError, ConnectionHost};

/// The limit on Keeper's multiRead request, which ClickHouse does not split by size (C-219).
const MULTI_READ_BYTES_MAX: u32 = 32 << 20;

/// With little memory, that request is limited to this fraction of the longest reply.
const REPLY_DIVISOR: usize = 4;

/// That limit with the least memory.
const MULTI_READ_BYTES_MIN: u32 = 2 << 20;

/// The limit on ClickHouse's multi: what Java reads as one packet or log entry, less its headers.
fn multi_bytes_max(limits: Limits) -> u32 {
    limits.field_bytes_max.saturating_sub(1024)
}

impl ClientError<'_> {
    /// The error that names the limit which a request's frame exceeds.
    pub(in crate::client) fn of_frame(error: FrameError, limits: Limits) -> Self {
        let exceeds_raised_limit = error.length > 0 && error.limit > limits.frame_bytes_max;
        if !exceeds_raised_limit {
            ClientError::BadFrame(error)
        } else if error.limit == multi_bytes_max(limits) {
            ClientError::LongMulti(error)
        } else {
            ClientError::LongMultiRead(error)
        }
    }
}

impl ClientConnection {
    /// Handles a connect request with one of Keeper's versions, and returns the bytes consumed. A
    /// refusal precedes the session, so a client that falls back leaves none behind (C-218).
    #[cold]
    pub(in crate::client) fn connect_as_keeper(
        &mut self,
        connect: KeeperConnect,
        host: &mut impl ConnectionHost,
    ) -> Result<usize, ClientError<'static>> {
        match connect {
            KeeperConnect::Incomplete => Ok(0),
            KeeperConnect::Compression => Err(ClientError::KeeperSetting("use_compression")),
            KeeperConnect::Tracing => {
                Err(ClientError::KeeperSetting("pass_opentelemetry_tracing_context"))
            }
            KeeperConnect::WideXids { payload, consumed } => {
                self.state.keeper.set_wide_xids();
                self.wide_requests = Some(Box::default());
                host.expect_wide_xids(&[]);
                self.connect(&payload, host).map(|()| consumed)
            }
        }
    }

    /// Splits input into frames, within this connection's limits.
    #[inline]
    pub(in crate::client) fn frames<'b>(&mut self, bytes: &'b [u8]) -> Frames<'b> {
        let frames = Frames::new(bytes, self.settings.limits);
        if self.settings.keeper_extensions { self.extend_frames(frames) } else { frames }
    }

    #[inline(never)]
    fn extend_frames<'b>(&mut self, frames: Frames<'b>) -> Frames<'b> {
        if self.awaits_first_request && self.stage == Stage::Serving {
            self.examine_first_request(frames.clone());
        }
        if !self.state.keeper.is_clickhouse() || !self.may_request {
            return frames;
        }

        let share = u32::try_from(self.settings.list_bytes_max / REPLY_DIVISOR).unwrap_or(u32::MAX);
        let read_bytes_max = share.clamp(MULTI_READ_BYTES_MIN, MULTI_READ_BYTES_MAX);

        // A Java leader may be too old for a longer packet.
        let write_bytes_max =
            if self.state.keeper.has_writes() { multi_bytes_max(self.settings.limits) } else { 0 };
        frames.with_multi_limits(write_bytes_max, read_bytes_max)
    }

    /// Recognizes ClickHouse. A client that only comes across the flags keeps ZooKeeper's multiRead
    /// (C-217).
    fn examine_first_request(&mut self, mut frames: Frames<'_>) {
        while self.awaits_first_request
            && let Ok(Some(payload)) = frames.next_frame()
        {
            let mut input = Reader::new(payload, self.settings.limits);
            let op = input.read().ok().and_then(|it: RequestHeader| OpCode::from_code(it.op));
            self.awaits_first_request =
                matches!(op, Some(OpCode::Auth | OpCode::Sasl | OpCode::Ping));

            if op == Some(OpCode::GetData)
                && let Ok(WatchRequest { path, watch: false }) = input.read()
                && matches!(&*path, FEATURE_FLAGS | API_VERSION)
            {
                self.state.keeper.set_clickhouse();
            }
        }
    }
}
