//! Generates a worker's writes from a seed.

use base::Prng;
use wire::CreateMode;

use super::subtree::{Node, Ordinal, Subtree};
use super::write::{ACLS, Write};
use crate::Release;

/// Subtrees larger than this shrink rather than grow.
const NODES_MAX: usize = 40;
/// Znodes with this many slashes in their path get no children.
const SLASHES_MAX: usize = 5;
/// Average number of writes between session closes.
const CLOSE_EVERY: u64 = 400;

const MODES: [CreateMode; 8] = [
    CreateMode::Persistent,
    CreateMode::Persistent,
    CreateMode::Ephemeral,
    CreateMode::PersistentSequential,
    CreateMode::EphemeralSequential,
    CreateMode::Container,
    CreateMode::PersistentWithTtl,
    CreateMode::PersistentSequentialWithTtl,
];

/// Generates random writes.
#[derive(Clone, Debug)]
pub struct WriteGenerator {
    prng: Prng,
    /// The oldest Apache release that may lead. Its known bugs are avoided.
    pub java: Option<Release>,
}

impl WriteGenerator {
    /// Creates a generator whose writes depend only on `seed` and the subtree's state.
    #[must_use]
    pub fn new(seed: u64) -> WriteGenerator {
        WriteGenerator { prng: Prng::new(seed), java: None }
    }

    /// Returns the next write, which usually succeeds on `subtree`.
    pub fn draw(&mut self, subtree: &Subtree, ordinal: Ordinal) -> Write {
        if self.prng.one_in(CLOSE_EVERY) {
            return Write::Close;
        }
        match self.below(100) {
            0..15 => {
                let parts = 2 + self.below(4);
                Write::Multi((0..parts).map(|_| self.part(subtree, ordinal)).collect())
            }
            15..23 => {
                let (path, node) = self.node(subtree);
                let version = self.version(node.aversion);
                Write::SetAcl { path, acl: self.below(ACLS), version }
            }
            _ => self.single(subtree, ordinal, true),
        }
    }

    fn part(&mut self, subtree: &Subtree, ordinal: Ordinal) -> Write {
        if self.prng.one_in(5) {
            let (path, node) = self.node(subtree);
            return Write::Check { path, version: self.version(node.version) };
        }
        self.single(subtree, ordinal, false)
    }

    fn single(&mut self, subtree: &Subtree, ordinal: Ordinal, any_mode: bool) -> Write {
        let full = subtree.nodes.len() > NODES_MAX;
        match self.below(100) {
            0..45 if !full => self.create(subtree, ordinal, any_mode),
            0..65 => self.delete(subtree),
            _ => {
                let (path, node) = self.node(subtree);
                let version = self.version(node.version);
                Write::SetData { path, data: self.data(ordinal), version }
            }
        }
    }

    /// Generates a create. In a multi or for 3.4, modes that need their own opcode are omitted.
    fn create(&mut self, subtree: &Subtree, ordinal: Ordinal, any_mode: bool) -> Write {
        let (parent, _) = self.node(subtree);
        let any_mode = any_mode && self.java.is_none_or(|release| release >= Release::V3_5);
        let shallow = parent.matches('/').count() < SLASHES_MAX;
        let modes = if any_mode { &MODES[..] } else { &MODES[..5] };
        let mode = modes[self.below(modes.len())];
        // A Java leader counts a closed session's ephemerals as children until it has applied the
        // close. So create them under the root, which is never deleted.
        let miscounted = self.java.is_some() && mode.is_ephemeral();
        let parent = if shallow && !miscounted { parent } else { self.root(subtree) };
        let name = if mode.is_sequential() { "q-" } else { ["a", "b", "c", "d"][self.below(4)] };
        let data = self.data(ordinal);
        let path = format!("{parent}/{name}");
        // Servers before 3.7 log a create2 in a multi but cannot read it back (ZOOKEEPER-4026).
        let readable = any_mode || self.java.is_none_or(|release| release >= Release::V3_7);
        let stat = self.prng.one_in(2) && readable;
        Write::Create { path, data, acl: self.below(ACLS), mode, stat }
    }

    fn delete(&mut self, subtree: &Subtree) -> Write {
        let leaves = subtree.nodes.iter().filter(|(_, node)| node.children == 0);
        let below: Vec<_> = leaves.filter(|(path, _)| path.matches('/').count() > 1).collect();
        if below.is_empty() || self.prng.one_in(10) {
            let (path, _) = self.node(subtree);
            // The root must survive any multi, so use a version that it never has.
            let version = if path.matches('/').count() > 1 { -1 } else { i32::MAX };
            return Write::Delete { path, version };
        }
        let (path, node) = below[self.below(below.len())];
        Write::Delete { path: path.clone(), version: self.version(node.version) }
    }

    fn node(&mut self, subtree: &Subtree) -> (String, Node) {
        let at = self.below(subtree.nodes.len());
        let found = subtree.nodes.iter().nth(at);
        found.map(|(path, node)| (path.clone(), node.clone())).expect("a subtree has its root")
    }

    fn root(&self, subtree: &Subtree) -> String {
        subtree.nodes.keys().next().cloned().unwrap_or_default()
    }

    /// Returns the actual version, -1 (any), or occasionally a wrong version.
    fn version(&mut self, actual: i32) -> i32 {
        match self.below(16) {
            0 => actual + 1,
            1..6 => actual,
            _ => -1,
        }
    }

    /// Returns data that is unique among the worker's writes.
    fn data(&mut self, ordinal: Ordinal) -> Vec<u8> {
        let filler = match self.below(20) {
            0 => self.below(4000),
            _ => self.below(60),
        };
        let mut data = format!("{ordinal}.").into_bytes();
        data.resize(data.len() + filler, b'x');
        data
    }

    fn below(&mut self, bound: usize) -> usize {
        let drawn = self.prng.below(u64::try_from(bound).unwrap_or(u64::MAX));
        usize::try_from(drawn).unwrap_or_default()
    }
}
