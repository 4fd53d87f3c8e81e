//! `rookeeper tree`.

use command::{CommandResult, outln};
use formats::escape::escape_field;
use ops::subtree::{Listing, Position};

use super::context::{Context, SubtreeCommand};
use crate::common::output::PathPrinter;
use crate::common::session::parse_path;

/// Draw a subtree.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper tree -L 2 /")]
pub struct Tree {
    /// Path of the subtree.
    #[arg(value_parser = parse_path, default_value = "/")]
    pub(crate) path: String,

    /// Read only this many levels.
    #[arg(short = 'L')]
    pub(crate) depth: Option<usize>,
}

impl SubtreeCommand for Tree {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let depth = self.depth.unwrap_or(usize::MAX);
        let listing = Listing::load_to_depth(context.client, &self.path, depth).await?;

        let mut printer = PathPrinter::new(context.prints_json);
        let count = draw(&listing, &mut printer);
        printer.finish();
        if !context.prints_json {
            outln!("\n{count} znodes");
        }
        listing.unreadable.check_readable()
    }
}

/// Prints a row for each znode, and returns the number below the root. It does not recurse, because
/// a tree can be very deep.
fn draw(listing: &Listing, printer: &mut PathPrinter) -> usize {
    let root = Position::default();
    printer.push(listing.path(root));

    // For each level above the next row: the length of its margin, and the children still to come.
    let mut levels = vec![(0, listing.children(root).peekable())];
    let mut margin = String::new();
    let mut count = 0;
    while let Some((margin_bytes, children)) = levels.last_mut() {
        let Some(child) = children.next() else {
            levels.pop();
            continue;
        };

        let is_last = children.peek().is_none();
        let (branch, line) =
            if is_last { ("└── ", "    ") } else { ("├── ", "│   ") };
        let path = listing.path(child);
        margin.truncate(*margin_bytes);
        printer.push_row(path, &[&margin, branch, &escape_field(name(path))]);
        count += 1;

        margin += line;
        levels.push((margin.len(), listing.children(child).peekable()));
    }
    count
}

/// The last name of a path.
pub(crate) fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}
