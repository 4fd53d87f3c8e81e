//! Opcodes (`ZooDefs.OpCode`).

macro_rules! ops {
    ($($(#[doc = $doc:literal])* $name:ident = $value:literal, $text:literal;)*) => {
        /// An opcode: the type of a request and of its transaction.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i32)]
        pub enum OpCode {
            $($(#[doc = $doc])* $name = $value,)*
        }

        impl OpCode {
            /// All opcodes, in declaration order.
            pub const ALL: &[OpCode] = &[$(OpCode::$name,)*];

            /// Returns the opcode with this number, if there is one.
            #[must_use]
            pub const fn from_code(code: i32) -> Option<OpCode> {
                match code {
                    $($value => Some(OpCode::$name),)*
                    _ => None,
                }
            }

            /// The operation's abbreviation in the output of `cons`.
            #[must_use]
            pub const fn letters(self) -> &'static str {
                match self {
                    $(OpCode::$name => $text,)*
                }
            }
        }
    };
}

ops! {
    /// A failed write, as a transaction.
    Error = -1, "NA";
    /// Close a session.
    CloseSession = -11, "CLOS";
    /// Create a session. Internal to servers.
    CreateSession = -10, "SESS";
    /// A watch notification from the server. Not a request.
    Notification = 0, "NA";
    /// Create a node.
    Create = 1, "CREA";
    /// Delete a node.
    Delete = 2, "DELE";
    /// Get a node's stat, if it exists.
    Exists = 3, "EXIS";
    /// Get the data and stat.
    GetData = 4, "GETD";
    /// Replace the data.
    SetData = 5, "SETD";
    /// Get the ACL and stat.
    GetAcl = 6, "GETA";
    /// Replace the ACL.
    SetAcl = 7, "SETA";
    /// List the children.
    GetChildren = 8, "GETC";
    /// Catch up with the leader.
    Sync = 9, "SYNC";
    /// Keep the session alive.
    Ping = 11, "PING";
    /// List the children and get the stat.
    GetChildren2 = 12, "GETC";
    /// Compare a version; only within a multi.
    Check = 13, "CHEC";
    /// Apply several writes atomically.
    Multi = 14, "MULT";
    /// Create a node and return its stat.
    Create2 = 15, "CREA";
    /// Change the ensemble's membership.
    Reconfig = 16, "RECO";
    /// Ask whether a watch is set.
    CheckWatches = 17, "CHKW";
    /// Remove watches.
    RemoveWatches = 18, "REMW";
    /// Create a node that is deleted after its last child.
    CreateContainer = 19, "CREA";
    /// Reap a container or TTL node.
    DeleteContainer = 20, "DELE";
    /// Create a node with a time to live.
    CreateTtl = 21, "CREA";
    /// Run several reads in one request.
    MultiRead = 22, "MLTR";
    /// Add an identity to the connection.
    Auth = 100, "NA";
    /// Restore watches after a reconnect.
    SetWatches = 101, "SETW";
    /// One step of a SASL exchange.
    Sasl = 102, "NA";
    /// List the session's ephemeral nodes.
    GetEphemerals = 103, "GETE";
    /// Count a node's descendants.
    GetAllChildrenNumber = 104, "GETACN";
    /// Restore watches after a reconnect, including persistent ones.
    SetWatches2 = 105, "STW2";
    /// Set a persistent watch.
    AddWatch = 106, "ADDW";
    /// List the connection's identities.
    WhoAmI = 107, "HOMI";
    /// List the persistent or the ephemeral children. This and the next seven are ClickHouse
    /// Keeper's (C-215).
    FilteredList = 500, "GETC";
    /// Check that a node is absent.
    CheckNotExists = 501, "CHEC";
    /// Create a node unless it exists.
    CreateIfNotExists = 502, "CREA";
    /// Delete a subtree.
    RemoveRecursive = 503, "DELE";
    /// Compare fields of a stat.
    CheckStat = 504, "CHEC";
    /// Delete a node if that is possible.
    TryRemove = 505, "DELE";
    /// List the children with their stats and data.
    ListWithData = 506, "GETC";
    /// List the descendants.
    ListRecursive = 507, "GETC";
    /// A multi with one of Keeper's operations. Internal to servers: a member forwards this opcode
    /// only if it can build the reply.
    KeeperMulti = 598, "MULT";
    /// A multiRead in Keeper's form. Internal to servers.
    KeeperMultiRead = 599, "MLTR";
    /// List or close sessions. It is Rookeeper's own, and spells `RK` in ASCII (C-195).
    Admin = 21067, "ADMN";
}

impl OpCode {
    /// The number on the wire.
    #[must_use]
    pub const fn code(self) -> i32 {
        self as i32
    }

    /// True if any client may send this as a top-level request. `check` is valid only within a multi,
    /// and `createSession` only through the handshake (C-010).
    #[must_use]
    pub const fn is_client_request(self) -> bool {
        use OpCode::{Check, CreateSession, Error, Notification};
        !matches!(self, Error | Notification | Check | CreateSession) && !self.is_keeper()
    }

    /// True for ClickHouse Keeper's extensions.
    #[must_use]
    pub const fn is_keeper(self) -> bool {
        matches!(self.code(), 500..=599)
    }

    /// True for those of Keeper's extensions that become a transaction.
    #[must_use]
    pub const fn is_keeper_write(self) -> bool {
        self.is_keeper() && self.is_write()
    }

    /// True for a multi of writes, in either protocol.
    #[must_use]
    pub const fn is_multi(self) -> bool {
        matches!(self, OpCode::Multi | OpCode::KeeperMulti)
    }

    /// True if the operation becomes a transaction.
    #[must_use]
    pub const fn is_write(self) -> bool {
        use OpCode::*;

        // There is no wildcard, so that a new opcode cannot pass for a read.
        match self {
            Create | Create2 | CreateContainer | CreateTtl | Delete | DeleteContainer | SetData
            | SetAcl | Multi | Reconfig | CreateSession | CloseSession | CheckNotExists
            | CreateIfNotExists | RemoveRecursive | CheckStat | TryRemove | KeeperMulti => true,
            Error | Notification | Exists | GetData | GetAcl | GetChildren | Sync | Ping
            | GetChildren2 | Check | CheckWatches | RemoveWatches | MultiRead | Auth
            | SetWatches | Sasl | GetEphemerals | GetAllChildrenNumber | SetWatches2 | AddWatch
            | WhoAmI | FilteredList | ListWithData | ListRecursive | KeeperMultiRead | Admin => {
                false
            }
        }
    }
}
