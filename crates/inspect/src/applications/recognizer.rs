//! Finds the layouts among the paths of a walk.

use std::collections::BTreeSet;

use super::{Applications, LAYOUTS, ancestry, matches_name};

/// A directory that has some markers.
struct Candidate {
    /// Its path is this much of [`Recognizer::path`].
    path_bytes: usize,
    markers: BTreeSet<&'static str>,
}

/// Takes paths in preorder, sorted, or in a mix of both. Apart from the applications that it finds,
/// its memory grows only with the depth of the tree.
pub struct Recognizer {
    /// The markers whose last name is literal, each after that name, sorted.
    by_last_name: Vec<(&'static str, &'static str)>,
    /// The markers that end in a wildcard.
    with_wildcard: Vec<&'static str>,
    /// The last path that was a marker.
    path: String,
    /// The directories whose paths are prefixes of `path`, shortest first.
    candidates: Vec<Candidate>,
    found: Applications,
}

impl Default for Recognizer {
    fn default() -> Recognizer {
        let all: BTreeSet<&str> = LAYOUTS.iter().flat_map(|it| it.signatures().flatten()).collect();
        let (with_wildcard, literal): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| it.ends_with('*'));
        let mut by_last_name = Vec::from_iter(literal.into_iter().map(|it| (last_name(it), it)));
        by_last_name.sort_unstable();

        Recognizer {
            by_last_name,
            with_wildcard,
            path: String::new(),
            candidates: Vec::new(),
            found: Applications::default(),
        }
    }
}

impl Recognizer {
    /// Takes the path of the next znode.
    pub fn observe(&mut self, path: &str) {
        let name = last_name(path);
        let from_name = &self.by_last_name[self.by_last_name.partition_point(|it| it.0 < name)..];
        let literal = from_name.iter().take_while(|it| it.0 == name).map(|it| it.1);
        let markers = literal.chain(self.with_wildcard.iter().copied());

        let seen: Vec<_> = markers.filter_map(|it| Some((root_for(path, it)?, it))).collect();
        for (root, marker) in seen {
            self.record(path, root, marker);
        }
    }

    /// Returns the applications among the observed paths.
    #[must_use]
    pub fn finish(self) -> Applications {
        self.found
    }

    fn record(&mut self, path: &str, root: &str, marker: &'static str) {
        // A walk does not return to a directory that it has left.
        while self
            .candidates
            .last()
            .is_some_and(|it| !path.starts_with(&self.path[..it.path_bytes]))
        {
            self.candidates.pop();
        }
        path.clone_into(&mut self.path);

        let place = self.candidates.binary_search_by_key(&root.len(), |it| it.path_bytes);
        let index = place.unwrap_or_else(|index| {
            let candidate = Candidate { path_bytes: root.len(), markers: BTreeSet::new() };
            self.candidates.insert(index, candidate);
            index
        });
        let markers = &mut self.candidates[index].markers;
        if !markers.insert(marker) {
            return;
        }

        for layout in LAYOUTS {
            if layout.signatures().any(|mut all| all.all(|it| markers.contains(it))) {
                self.found.insert(root, layout);
            }
        }
    }
}

fn last_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

/// The directory in which `path` is this marker, if there is one.
fn root_for<'p>(path: &'p str, marker: &str) -> Option<&'p str> {
    let mut upward = ancestry(path);
    marker.rsplit('/').try_fold(path, |_, pattern| {
        let (parent, name) = upward.next()?;
        matches_name(name, pattern).then_some(parent)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recognize(paths: &str) -> Applications {
        let mut recognizer = Recognizer::default();
        paths.split(' ').for_each(|path| recognizer.observe(path));
        recognizer.finish()
    }

    #[test]
    fn common_names_and_markers_in_different_directories_prove_nothing() {
        let paths = "/a/brokers /a/config /a/consumers /a/providers /a/replicas /a/rs \
                     /b/controller_epoch /locks/dubbo /locks/http%3A%2F%2Fhost";
        assert!(recognize(paths).is_empty());
    }

    #[test]
    fn only_a_root_that_is_not_shared_gives_its_other_children_to_the_application() {
        let found =
            recognize("/h/hbaseid /h-x/rs /h/rs /hbaseid /k/brokers /k/controller_epoch /rs");

        assert_eq!(found.owners("/h/new/child"), ["HBase"].into());
        assert_eq!(found.owners("/k/kafka-acl-changes"), ["Kafka"].into());
        assert_eq!(found.in_subtree("/k"), ["Kafka"].into());
        assert_eq!(found.in_subtree("/"), ["HBase", "Kafka"].into());
        for path in ["/locks", "/k/locks", "/h-x"] {
            assert_eq!(found.in_subtree(path), [].into(), "{path}");
        }
    }
}
