//! The client's record of its server-side watches, used to restore them after a reconnect.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use base::{Zxid, mutant};
use wire::{EventType, OpCode, SetWatchesRequest, Text, WatchedKind};

/// The kind of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WatchKind {
    /// One-shot, for a data change or deletion. Set by `getData`, and by `exists` on an existing
    /// znode.
    Data,
    /// One-shot, for creation. Set by `exists` on a missing znode.
    Exist,
    /// One-shot, for a change to the list of children.
    Children,
    /// Persistent, for changes to the znode and to its list of children.
    Persistent,
    /// Persistent, for the znode and all its descendants.
    Recursive,
}

impl WatchKind {
    /// Returns true if `event` triggers a watch of this kind.
    #[must_use]
    pub fn is_triggered_by(self, event: EventType) -> bool {
        match (self, event) {
            (WatchKind::Persistent, _) | (_, EventType::NodeDeleted) => true,
            (WatchKind::Children, EventType::NodeChildrenChanged) => true,
            (WatchKind::Children, _) | (_, EventType::NodeChildrenChanged) => false,
            (WatchKind::Data | WatchKind::Exist | WatchKind::Recursive, _) => true,
        }
    }

    /// Returns true if the watch is removed when it fires.
    #[must_use]
    pub fn is_one_shot(self) -> bool {
        matches!(self, WatchKind::Data | WatchKind::Exist | WatchKind::Children)
    }
}

/// A server-side watch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Watch {
    /// The kind of watch.
    pub kind: WatchKind,
    /// The watched path.
    pub path: String,
}

/// Size at which SetWatches requests are split, as in the Java client.
const SET_BYTES_MAX: usize = 128 << 10;

/// The session's watches. A server drops them with the connection, so the client restores them with
/// its last seen zxid, and the next server reports what was missed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watches(BTreeSet<Watch>);

impl Watches {
    pub(crate) fn add(&mut self, watch: Watch) {
        self.0.insert(watch);
    }

    /// Removes the one-shot watches that an event triggers. Returns true if any watch matched.
    pub(crate) fn fired(&mut self, event: EventType, path: &str) -> bool {
        use WatchKind::{Children, Data, Exist};
        let before = self.0.len();
        for kind in [Data, Exist, Children].into_iter().filter(|kind| kind.is_triggered_by(event)) {
            self.0.remove(&Watch { kind, path: path.into() });
        }
        self.0.len() < before || self.has_persistent_watch(path)
    }

    fn has_persistent_watch(&self, path: &str) -> bool {
        let watches = |kind, path: &str| self.0.contains(&Watch { kind, path: path.into() });
        let ends = path.match_indices('/').map(|(index, _)| index.max(1)).chain([path.len()]);
        watches(WatchKind::Persistent, path)
            || ends.into_iter().any(|end| watches(WatchKind::Recursive, &path[..end]))
    }

    /// Removes the watches of the given kind at `path`.
    pub(crate) fn remove(&mut self, path: &str, watched_kind: WatchedKind) {
        use WatchKind::{Children, Data, Exist, Persistent, Recursive};
        let kinds: &[WatchKind] = match watched_kind {
            WatchedKind::Children => &[Children],
            WatchedKind::Data => &[Data, Exist],
            WatchedKind::Any => &[Data, Exist, Children, Persistent, Recursive],
            WatchedKind::Persistent => &[Persistent],
            WatchedKind::PersistentRecursive => &[Recursive],
        };
        mutant!(RemovedWatchSetAgain, let kinds =
            if watched_kind == WatchedKind::Any { &[Data, Exist, Children] } else { kinds });
        self.0.retain(|watch| watch.path != path || !kinds.contains(&watch.kind));
    }

    /// Returns the opcode and body of each request that is needed to restore all watches.
    pub(crate) fn restore_requests(&self, seen: Zxid) -> Vec<(OpCode, Vec<u8>)> {
        let mut requests = Vec::new();
        let mut rest = self.0.iter().peekable();
        while rest.peek().is_some() {
            let mut request =
                SetWatchesRequest { relative_zxid: seen, ..SetWatchesRequest::default() };
            let mut bytes = 0;
            while let Some(&Watch { kind, ref path }) = rest.next_if(|_| bytes < SET_BYTES_MAX) {
                bytes += size_of::<i32>() + path.len();
                mutant!(
                    ExistsWatchNotRestored,
                    if kind == WatchKind::Exist {
                        continue;
                    }
                );
                mutant!(ExistsWatchRestoredAsData, let kind =
                    if kind == WatchKind::Exist { WatchKind::Data } else { kind });
                mutant!(RecursiveWatchRestoredFlat, let kind =
                    if kind == WatchKind::Recursive { WatchKind::Persistent } else { kind });

                let path = Text::Borrowed(path);
                match kind {
                    WatchKind::Data => request.data.push(path),
                    WatchKind::Exist => request.exist.push(path),
                    WatchKind::Children => request.child.push(path),
                    WatchKind::Persistent => request.persistent.push(path),
                    WatchKind::Recursive => request.persistent_recursive.push(path),
                }
            }

            let is_old = request.persistent.is_empty() && request.persistent_recursive.is_empty();
            // Servers before 3.6 do not support SetWatches2.
            let op = if is_old { OpCode::SetWatches } else { OpCode::SetWatches2 };
            let mut body = Vec::new();
            request.write(op, &mut body);
            requests.push((op, body));
        }
        requests
    }
}

#[cfg(test)]
mod tests {
    use std::format;

    use super::*;

    fn watch(kind: WatchKind, path: &str) -> Watch {
        Watch { kind, path: path.into() }
    }

    #[test]
    fn event_removes_triggered_one_shot_watches() {
        let mut watches = Watches::default();
        for kind in [WatchKind::Data, WatchKind::Children, WatchKind::Persistent] {
            watches.add(watch(kind, "/a"));
        }
        watches.fired(EventType::NodeDataChanged, "/a");
        assert!(!watches.0.contains(&watch(WatchKind::Data, "/a")) && watches.0.len() == 2);
        watches.fired(EventType::NodeDeleted, "/a");
        assert_eq!(watches.0.into_iter().collect::<Vec<_>>(), [watch(WatchKind::Persistent, "/a")]);
    }

    #[test]
    fn persistent_watches_survive_events() {
        let mut watches = Watches::default();
        watches.add(watch(WatchKind::Persistent, "/a"));
        watches.add(watch(WatchKind::Recursive, "/b"));
        for (path, is_watched) in [("/a", true), ("/a/x", false), ("/b/x/y", true), ("/bb", false)]
        {
            assert_eq!(watches.fired(EventType::NodeCreated, path), is_watched, "{path}");
        }
        watches.add(watch(WatchKind::Recursive, "/"));
        assert!(watches.fired(EventType::NodeCreated, "/bb"));
    }

    #[test]
    fn large_watch_sets_are_split_across_requests() {
        let mut watches = Watches::default();
        (0..3000).for_each(|n| watches.add(watch(WatchKind::Data, &format!("/{n:0>100}"))));
        let requests = watches.restore_requests(Zxid(7));
        assert_eq!(requests.len(), 3);
        assert!(
            requests.iter().all(|(op, body)| {
                *op == OpCode::SetWatches && body.len() < SET_BYTES_MAX + 200
            })
        );
    }
}
