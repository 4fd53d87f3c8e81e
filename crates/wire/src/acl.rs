//! Identities, permissions and access control lists.

use alloc::vec::Vec;

use crate::jute::{DecodeError, Reader, Record, Text};

/// Permission bits of an ACL entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Perms;

impl Perms {
    /// Read data and list children.
    pub const READ: i32 = 1;
    /// Set data.
    pub const WRITE: i32 = 2;
    /// Create children.
    pub const CREATE: i32 = 4;
    /// Delete children.
    pub const DELETE: i32 = 8;
    /// Set the ACL.
    pub const ADMIN: i32 = 16;
    /// All permissions.
    pub const ALL: i32 = 31;
}

/// The encoding of `world:anyone`, which nearly every create has.
const ANYONE: &[u8] = b"\0\0\0\x05world\0\0\0\x06anyone";

/// An identity: an authentication scheme, and a name within that scheme.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Id<'a> {
    /// `world`, `auth`, `digest`, `ip`, …; null is never valid, but must be readable.
    pub scheme: Option<Text<'a>>,
    /// The name; null is never valid, but must be readable.
    pub id: Option<Text<'a>>,
}

impl<'a> Record<'a> for Id<'a> {
    #[inline]
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        if input.skip(ANYONE) {
            return Ok(Id::new("world", "anyone"));
        }
        Ok(Id { scheme: input.read()?, id: input.read()? })
    }

    fn write(&self, out: &mut Vec<u8>) {
        if self.is_anyone() {
            return out.extend_from_slice(ANYONE);
        }
        self.scheme.write(out);
        self.id.write(out);
    }
}

records! {
    /// One entry of an access control list.
    pub struct Acl<'a> {
        /// Permission bits ([`Perms`]). Unknown bits are preserved.
        pub perms: i32,
        /// The identity that is granted the permissions.
        pub id: Id<'a>,
    }
}

impl<'a> Id<'a> {
    /// Creates an identity from a scheme and a name.
    #[must_use]
    pub fn new(scheme: impl Into<Text<'a>>, id: impl Into<Text<'a>>) -> Id<'a> {
        Id { scheme: Some(scheme.into()), id: Some(id.into()) }
    }

    /// The scheme, empty when null.
    #[must_use]
    pub fn scheme(&self) -> &str {
        self.scheme.as_deref().unwrap_or_default()
    }

    /// The name, empty when null.
    #[must_use]
    pub fn name(&self) -> &str {
        self.id.as_deref().unwrap_or_default()
    }

    /// True for `world:anyone`.
    #[must_use]
    #[inline]
    pub fn is_anyone(&self) -> bool {
        self.scheme() == "world" && self.name() == "anyone"
    }

    /// Converts to an identity that owns its strings.
    #[must_use]
    pub fn into_owned(self) -> Id<'static> {
        let owned = |text: Option<Text<'a>>| text.map(|t| Text::Owned(t.into_owned()));
        Id { scheme: owned(self.scheme), id: owned(self.id) }
    }
}

impl<'a> Acl<'a> {
    /// `world:anyone` with the given permissions.
    #[must_use]
    pub fn world(perms: i32) -> Acl<'static> {
        Acl { perms, id: Id::new("world", "anyone") }
    }

    /// Converts to an entry that owns its strings.
    #[must_use]
    pub fn into_owned(self) -> Acl<'static> {
        Acl { perms: self.perms, id: self.id.into_owned() }
    }
}
