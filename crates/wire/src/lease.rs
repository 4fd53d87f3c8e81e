//! The messages of fast failover about leases and the sessions that they cover. They are an
//! extension of the quorum protocol.

use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid};

use crate::jute::{DecodeError, Reader, Record};
use crate::quorum::SessionTouch;

records! {
    /// Identifies a member's lease. Each link to a leader has a new one, so a late message from an
    /// earlier link is recognized.
    #[derive(Copy, PartialOrd, Ord, Hash)]
    pub struct LeaseId {
        /// The member.
        pub server: ServerId,
        /// When the member's process started, on its wall clock.
        pub process: i64,
        /// Counts the leases of that process.
        pub number: i64,
    }

    /// The time that a session has left.
    #[derive(Copy, Hash)]
    pub struct SessionDeadline {
        /// The session id.
        pub session: SessionId,
        /// The time until it may expire, in milliseconds.
        pub remaining_ms: i32,
    }
}

impl LeaseId {
    /// The id of no lease.
    pub const NONE: LeaseId = LeaseId { server: ServerId(-1), process: 0, number: 0 };

    /// True if this is the lease `earlier`, or a later one of the same process.
    #[must_use]
    pub fn continues(self, earlier: LeaseId) -> bool {
        (self.server, self.process) == (earlier.server, earlier.process)
            && self.number >= earlier.number
    }
}

tagged_records! {
    /// A message from the holder of a lease to the leader.
    pub enum LeaseRequest {
        /// Renews the lease, and claims connections that are older than it.
        1 => Renew {
            /// The sessions whose connections the member has held since an earlier link.
            resumed: Vec<SessionTouch>,
            /// The sessions that connected during this link, while fast failover was off.
            adopted: Vec<SessionTouch>,
            /// For how long a leader that fell silent may still serve clients, in milliseconds.
            stale_leader_ms: i32,
        }
        /// Creates a session under the lease.
        2 => Create {
            /// The session, with its negotiated timeout.
            touch: SessionTouch,
        }
        /// Moves a session to the lease, because its client has reconnected.
        3 => Attach {
            /// The session, with its newly negotiated timeout.
            touch: SessionTouch,
            /// The member's id of the connection, for the reply.
            conn: i64,
        }
        /// The member has no connection of this session any more.
        4 => Release {
            /// The session id.
            session: SessionId,
            /// The time since the client's last activity, in milliseconds.
            idle_ms: i32,
        }
        /// From the leader of the previous epoch: when it would have expired these sessions.
        5 => Deadlines {
            /// The lease that they were attached to, or [`LeaseId::NONE`].
            owner: LeaseId,
            /// The sessions.
            sessions: Vec<SessionDeadline>,
        }
    }

    /// A message from the leader to the holder of a lease.
    pub enum LeaseReply {
        /// Answers [`LeaseRequest::Renew`].
        1 => Granted {
            /// The claimed sessions that have neither ended nor moved.
            accepted: Vec<SessionId>,
        }
        /// Answers [`LeaseRequest::Attach`]: the session's earlier connections are fenced, and
        /// their transactions have been sent.
        2 => Attached {
            /// The connection.
            conn: i64,
            /// A move that is logged after this zxid takes the session from the connection.
            since: Zxid,
        }
        /// Answers [`LeaseRequest::Attach`]: the session has ended.
        3 => Expired {
            /// The session id.
            session: SessionId,
            /// The connection.
            conn: i64,
        }
        /// The member must close the session's connection.
        4 => Revoke {
            /// The session id.
            session: SessionId,
        }
    }
}
