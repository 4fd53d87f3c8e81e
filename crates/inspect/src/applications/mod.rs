//! Recognizes applications by the names of their fixed znodes, under any root.
//!
//! All paths are the server's, without regard to a chroot.

mod layouts;
mod recognizer;

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use wire::path::split;

use layouts::LAYOUTS;
pub use layouts::Layout;
pub use recognizer::Recognizer;

impl Layout {
    /// The layouts that would own the child `name`, if `root` were their root.
    pub fn claiming<'a>(root: &'a str, name: &'a str) -> impl Iterator<Item = &'static Layout> {
        LAYOUTS.iter().filter(move |it| it.owns(root, name))
    }

    /// The lists of markers. Each marker is a relative path, whose names [`matches_name`] tests.
    pub fn signatures(&self) -> impl Iterator<Item = impl Iterator<Item = &'static str>> {
        self.signatures.iter().map(|it| it.split(' '))
    }

    /// The layouts that have markers below the children of their root, after each name they own.
    pub fn nested_claims() -> impl Iterator<Item = (&'static str, &'static Layout)> {
        let nested = LAYOUTS.iter().filter(|it| it.signatures.iter().any(|it| it.contains('/')));
        nested.flat_map(|layout| layout.names.split(' ').map(move |name| (name, layout)))
    }

    fn owns(&self, root: &str, name: &str) -> bool {
        self.has_own_root && root != "/" || self.names.split(' ').any(|it| matches_name(name, it))
    }
}

/// Matches a name against one of the table: `text`, `text*`, `*text*` or `*`.
#[must_use]
pub fn matches_name(name: &str, pattern: &str) -> bool {
    let Some(start) = pattern.strip_suffix('*') else { return name == pattern };
    match start.strip_prefix('*') {
        Some(middle) => name.contains(middle),
        None => name.starts_with(start),
    }
}

/// Each ancestor of `path`, nearest first, with the name of its child that leads to `path`.
pub fn ancestry(path: &str) -> impl Iterator<Item = (&str, &str)> {
    successors(split(path), |(parent, _)| split(parent))
}

/// The applications that were found, by root.
#[derive(Debug, Default)]
pub struct Applications(BTreeMap<String, Vec<&'static Layout>>);

impl Applications {
    /// Records that `root` has this layout.
    pub fn insert(&mut self, root: &str, layout: &'static Layout) {
        let layouts = self.0.entry(root.to_owned()).or_default();
        if !layouts.contains(&layout) {
            layouts.push(layout);
        }
    }

    /// True if none was found.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The applications that own the znode at `path`.
    #[must_use]
    pub fn owners(&self, path: &str) -> BTreeSet<&'static str> {
        let mut owners = BTreeSet::new();
        for (root, name) in ancestry(path) {
            let layouts = self.0.get(root).into_iter().flatten();
            owners.extend(layouts.filter(|it| it.owns(root, name)).map(|it| it.application));
        }
        owners
    }

    /// The applications that own any znode of the subtree at `path`.
    #[must_use]
    pub fn in_subtree(&self, path: &str) -> BTreeSet<&'static str> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let below = self.0.range(prefix.clone()..).take_while(|(it, _)| it.starts_with(&prefix));
        let layouts = below.map(|(_, layouts)| layouts).chain(self.0.get(path)).flatten();

        let mut all = self.owners(path);
        all.extend(layouts.map(|it| it.application));
        all
    }
}
