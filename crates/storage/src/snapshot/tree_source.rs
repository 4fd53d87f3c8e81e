use tree::{NodeView, Tree, View};

/// A tree's state at one transaction, to be written as a snapshot.
pub trait SnapshotSource {
    /// Everything but the nodes.
    fn view(&self) -> &View;

    /// Shows the next nodes, as [`View::show`] does; returns whether there are more. The tree may
    /// change between calls.
    fn visit(&mut self, visit: &mut dyn FnMut(NodeView<'_>) -> bool) -> bool;

    /// Whether all that was shown is all there is: the tree may have gone meanwhile.
    fn is_complete(&self) -> bool {
        true
    }
}

/// The state of a tree that stays as it is meanwhile.
pub struct FrozenTree<'t> {
    tree: &'t mut Tree,
    view: View,
}

impl<'t> FrozenTree<'t> {
    /// The tree's state now.
    pub fn new(tree: &'t mut Tree) -> FrozenTree<'t> {
        let view = tree.view();
        FrozenTree::with_view(tree, view)
    }

    /// Its state when the view was taken, however much has changed since.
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
