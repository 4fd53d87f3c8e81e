//! Replies from server to client.

use alloc::vec::Vec;

use base::Zxid;

use crate::acl::Acl;
use crate::frame::{begin_frame, end_frame};
use crate::jute::{Buffer, Record, Text};
use crate::stat::Stat;

records! {
    /// Precedes every server message after the handshake.
    #[derive(Copy)]
    pub struct ReplyHeader {
        /// The request's xid, or one of the reserved xids.
        pub xid: i32,
        /// The server's last applied zxid at the time of the reply.
        pub zxid: Zxid,
        /// 0, or an error code; with an error there is no body.
        pub err: i32,
    }

    /// The reply to getData.
    pub struct DataResponse<'a> {
        /// The data, which is null if it was written as null.
        pub data: Buffer<'a>,
        /// The node's stat.
        pub stat: Stat,
    }

    /// The reply to getACL.
    pub struct AclResponse<'a> {
        /// The node's ACL.
        pub acl: Vec<Acl<'a>>,
        /// The node's stat.
        pub stat: Stat,
    }

    /// The names of a node's children, in unspecified order.
    pub struct ChildrenResponse<'a> {
        /// The names.
        pub children: Vec<Text<'a>>,
    }

    /// One identity in the reply to whoAmI.
    pub struct ClientInfo<'a> {
        /// The authentication scheme.
        pub auth_scheme: Text<'a>,
        /// The non-secret part of the id.
        pub user: Text<'a>,
    }
}

impl ReplyHeader {
    /// Xid of notifications.
    pub const NOTIFICATION_XID: i32 = -1;
    /// Xid of ping replies.
    pub const PING_XID: i32 = -2;
    /// A ping reply that answers no ping. Rookeeper sends it to a client that a limit delays.
    pub const KEEP_ALIVE: ReplyHeader = ReplyHeader { xid: Self::PING_XID, zxid: Zxid(-1), err: 0 };
    /// Xid of auth packets.
    pub const AUTH_XID: i32 = -4;
    /// Xid of setWatches.
    pub const SET_WATCHES_XID: i32 = -8;
}

/// Appends one framed reply to `out`; `body` appends what follows the header.
pub fn write_reply(out: &mut Vec<u8>, header: ReplyHeader, body: impl FnOnce(&mut Vec<u8>)) {
    let start = begin_frame(out);
    header.write(out);
    body(out);
    end_frame(out, start);
}
