//! The interface through which the snapshot writer reads a tree.

use tree::{NodeView, Tree, View};

/// A tree as of one transaction, to be written as a snapshot.
pub trait SnapshotSource {
    /// The view, which holds everything but the nodes.
    fn view(&self) -> &View;

    /// Visits the next nodes like [`View::visit`], and returns whether more remain. The tree may
    /// change between calls.
    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool;

    /// False if the traversal ended early, for example because the tree was replaced.
    fn is_complete(&self) -> bool {
        true
    }
}

/// A snapshot source that borrows its tree exclusively, so the tree cannot change meanwhile.
pub struct FrozenTree<'t> {
    tree: &'t mut Tree,
    view: View,
}

impl<'t> FrozenTree<'t> {
    /// Uses the current state of the tree.
    pub fn new(tree: &'t mut Tree) -> FrozenTree<'t> {
        let view = tree.view();
        FrozenTree::with_view(tree, view)
    }

    /// Uses the state of the tree at the time of `view`, whatever has changed since.
    pub fn with_view(tree: &'t mut Tree, view: View) -> FrozenTree<'t> {
        FrozenTree { tree, view }
    }
}

impl SnapshotSource for FrozenTree<'_> {
    fn view(&self) -> &View {
        &self.view
    }

    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool {
        self.view.visit(self.tree, visit)
    }
}

impl Drop for FrozenTree<'_> {
    fn drop(&mut self) {
        drop(self.tree.end_view(&self.view));
    }
}
