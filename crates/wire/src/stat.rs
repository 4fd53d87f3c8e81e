//! Znode metadata, as clients see it and as it is stored.

use base::Zxid;

records! {
    /// A node's metadata as clients see it (68 bytes).
    #[derive(Copy, Default)]
    pub struct Stat {
        /// Transaction that created the node.
        pub czxid: Zxid,
        /// Transaction that last changed its data.
        pub mzxid: Zxid,
        /// Creation time, wall-clock milliseconds.
        pub ctime: i64,
        /// Time of the last change of data, wall-clock milliseconds.
        pub mtime: i64,
        /// Number of changes of data.
        pub version: i32,
        /// Number of children created and deleted.
        pub cversion: i32,
        /// Number of changes of the ACL.
        pub aversion: i32,
        /// Owning session of an ephemeral node, else 0.
        pub ephemeral_owner: i64,
        /// Length of the data in bytes.
        pub data_length: i32,
        /// Number of children.
        pub num_children: i32,
        /// Transaction that last created or deleted a child.
        pub pzxid: Zxid,
    }

    /// A node's metadata as it is stored (60 bytes).
    #[derive(Copy, Default)]
    pub struct StatPersisted {
        /// Transaction that created the node.
        pub czxid: Zxid,
        /// Transaction that last changed its data.
        pub mzxid: Zxid,
        /// Creation time, wall-clock milliseconds.
        pub ctime: i64,
        /// Time of the last change of data, wall-clock milliseconds.
        pub mtime: i64,
        /// Number of changes of data.
        pub version: i32,
        /// Number of children ever created. Not what clients see as cversion.
        pub cversion: i32,
        /// Number of changes of the ACL.
        pub aversion: i32,
        /// The owning session, or a value that marks a container or TTL node.
        pub ephemeral_owner: i64,
        /// Transaction that last created or deleted a child.
        pub pzxid: Zxid,
    }
}

impl StatPersisted {
    /// Converts to the stat that clients see. `owner_shown` is the owning session of an ephemeral
    /// node, and otherwise 0.
    #[must_use]
    pub fn shown(&self, owner_shown: i64, data_length: i32, num_children: i32) -> Stat {
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            // The stored value counts creations. Clients see creations plus deletions.
            cversion: self.cversion.wrapping_mul(2).wrapping_sub(num_children),
            aversion: self.aversion,
            ephemeral_owner: owner_shown,
            data_length,
            num_children,
            pzxid: self.pzxid,
        }
    }
}
