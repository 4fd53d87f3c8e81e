//! The encoding of `ephemeralOwner`, which also marks container and TTL nodes (Java:
//! `EphemeralType`).

use base::SessionId;

/// The longest time to live, in milliseconds: 40 bits.
pub const TTL_MS_MAX: i64 = 0xFF_FFFF_FFFF;

const CONTAINER: i64 = i64::MIN;
/// A high byte of 0xFF marks an extended type. The next 16 bits give the type, which is 0 for TTL.
const EXTENDED_MASK: i64 = 0xFF << 56;
const TYPE_MASK: i64 = 0xFFFF << 40;

/// How `ephemeralOwner` is decoded (`zookeeper.extendedTypesEnabled`,
/// `zookeeper.emulate353TTLNodes`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExtendedTypes {
    /// Whether TTL nodes are enabled.
    pub enabled: bool,
    /// Whether every negative owner except a container's is a TTL, as in ZooKeeper 3.5.3.
    pub emulate_353: bool,
}

/// The decoded `ephemeralOwner`, which determines a node's lifetime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// A persistent node, which stays until it is deleted.
    Persistent,
    /// An ephemeral node of this session.
    Session(SessionId),
    /// A container node, which is reaped after its last child is deleted.
    Container,
    /// A TTL node, with its time to live in milliseconds.
    Ttl(i64),
}

/// True if `owner` encodes a TTL. A server without extended types takes such an owner for a
/// session.
#[must_use]
pub fn is_ttl_owner(owner: SessionId) -> bool {
    let types = ExtendedTypes { enabled: true, emulate_353: false };
    matches!(Owner::read(owner.0, types), Owner::Ttl(_))
}

impl Owner {
    /// Decodes a stored owner. An unknown extended type counts as persistent. Java fails on such a
    /// node, but a node that is never reaped is better than a server that cannot start (C-006).
    #[must_use]
    pub fn read(raw: i64, types: ExtendedTypes) -> Owner {
        match raw {
            0 => Owner::Persistent,
            CONTAINER => Owner::Container,
            _ if !types.enabled => Owner::Session(SessionId(raw)),
            _ if types.emulate_353 && raw < 0 => Owner::Ttl(raw & TTL_MS_MAX),
            _ if raw & EXTENDED_MASK != EXTENDED_MASK => Owner::Session(SessionId(raw)),
            _ if raw & TYPE_MASK == 0 => Owner::Ttl(raw & TTL_MS_MAX),
            _ => Owner::Persistent,
        }
    }

    /// The stored form.
    #[must_use]
    pub fn write(self) -> i64 {
        match self {
            Owner::Persistent => 0,
            Owner::Session(session) => session.0,
            Owner::Container => CONTAINER,
            Owner::Ttl(ttl_ms) => EXTENDED_MASK | ttl_ms,
        }
    }

    /// What clients see as `ephemeralOwner`.
    #[must_use]
    pub fn client_visible(self) -> i64 {
        match self {
            Owner::Session(session) => session.0,
            Owner::Persistent | Owner::Container | Owner::Ttl(_) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owners_are_decoded_according_to_the_options() {
        let off = ExtendedTypes::default();
        let on = ExtendedTypes { enabled: true, emulate_353: false };
        let old = ExtendedTypes { enabled: true, emulate_353: true };
        let ttl = Owner::Ttl(1000).write();
        assert_eq!(ttl.cast_unsigned(), 0xFF00_0000_0000_03E8);
        assert_eq!(Owner::read(ttl, on), Owner::Ttl(1000));
        assert_eq!(Owner::read(ttl, off), Owner::Session(SessionId(ttl)));
        assert_eq!(Owner::read(i64::MIN + 1000, old), Owner::Ttl(1000));
        assert_eq!(Owner::read(i64::MIN + 1000, on), Owner::Session(SessionId(i64::MIN + 1000)));
        assert_eq!(Owner::read(ttl | 1 << 40, on), Owner::Persistent);
        for types in [off, on, old] {
            assert_eq!(Owner::read(0, types), Owner::Persistent);
            assert_eq!(Owner::read(i64::MIN, types), Owner::Container);
            assert_eq!(Owner::read(0x100, types), Owner::Session(SessionId(0x100)));
        }
    }
}
