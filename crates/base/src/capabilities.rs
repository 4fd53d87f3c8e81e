//! The requests beyond Apache ZooKeeper's that a leader can prepare (C-046).

/// A set of capabilities. The bits are sent between servers, so none is ever reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Capabilities(pub u64);

impl Capabilities {
    /// Those of a leader that announces none, such as Apache ZooKeeper.
    pub const NONE: Capabilities = Capabilities(0);

    /// Raises a sequence counter in one step (C-209).
    pub const RAISE_COUNTER: Capabilities = Capabilities(1);

    /// Prepares ClickHouse Keeper's writes (C-220).
    pub const KEEPER_WRITES: Capabilities = Capabilities(2);

    /// Those of this release.
    pub const SUPPORTED: Capabilities = Capabilities(Self::RAISE_COUNTER.0 | Self::KEEPER_WRITES.0);

    /// True if this set has all of `other`.
    #[must_use]
    pub const fn contains(self, other: Capabilities) -> bool {
        self.0 & other.0 == other.0
    }

    /// The capabilities of this set that `other` lacks.
    #[must_use]
    pub const fn without(self, other: Capabilities) -> Capabilities {
        Capabilities(self.0 & !other.0)
    }

    /// The capabilities that both sets have.
    #[must_use]
    pub const fn intersection(self, other: Capabilities) -> Capabilities {
        Capabilities(self.0 & other.0)
    }
}
