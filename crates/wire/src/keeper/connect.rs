//! The connect requests with Keeper's protocol versions (C-218).

use alloc::vec::Vec;

use crate::jute::{Limits, Reader};

/// The protocol version of a connection with 64-bit xids.
pub const WIDE_XIDS_VERSION: i32 = 11;

const COMPRESSION_VERSION: i32 = 10;
const TRACING_VERSION: i32 = 12;

/// What a connect request asks for beyond ZooKeeper's protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeeperConnect {
    /// More bytes are needed.
    Incomplete,
    /// A compressed stream.
    Compression,
    /// A trace context after each request.
    Tracing,
    /// 64-bit xids.
    WideXids {
        /// The payload of an ordinary connect request with the same fields.
        payload: Vec<u8>,
        /// The size of the request, whose length prefix omits one byte.
        consumed: usize,
    },
}

impl KeeperConnect {
    /// Examines a connection's first bytes. Returns `None` unless they have one of Keeper's
    /// versions.
    #[must_use]
    pub fn detect(bytes: &[u8]) -> Option<KeeperConnect> {
        let mut input = Reader::new(bytes, Limits::default());
        let length = input.read::<u32>().ok().filter(|length| matches!(length, 44 | 45))? as usize;
        match input.read().ok()? {
            COMPRESSION_VERSION => return Some(KeeperConnect::Compression),
            TRACING_VERSION => return Some(KeeperConnect::Tracing),
            WIDE_XIDS_VERSION => {}
            _ => return None,
        }

        let version = WIDE_XIDS_VERSION.to_be_bytes();
        Some(match input.rest().get(..=length - version.len()) {
            None => KeeperConnect::Incomplete,
            Some([0, fields @ ..]) => KeeperConnect::WideXids {
                payload: [&version, fields].concat(),
                consumed: size_of::<u32>() + length + 1,
            },
            Some(_) => KeeperConnect::Compression,
        })
    }
}
