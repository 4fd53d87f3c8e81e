//! `rookeeper tree`.

use command::CommandResult;
use ops::check_path;
use ops::subtree::Subtree;
use serde_json::{Value, json};

use super::context::{Context, SubtreeCommand};
use crate::common::output::CommandOutput;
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
        let root = check_path(&self.path)?;
        let mut subtree = Subtree::load_to_depth(context.client, root, depth).await?;
        let unreadable = subtree.skip_unreadable();

        let drawn = draw(&subtree, root, depth)?;
        let count = drawn.len() - 1;
        let mut output = CommandOutput::rows(drawn);
        output.lines.push(format!("\n{count} znodes"));
        output.print(context.prints_json);
        unreadable.check()
    }
}

/// Returns a row for each znode. It does not recurse, because a tree can be very deep.
fn draw(subtree: &Subtree, root: &str, depth: usize) -> CommandResult<Vec<(String, Value)>> {
    let mut drawn = vec![(root.to_owned(), json!(root))];

    // For each level above the next row: its margin, and the children that are still to come.
    let mut levels = Vec::new();
    if depth > 0 {
        levels.push((String::new(), subtree.children(root)?.iter()));
    }

    while let Some((margin, children)) = levels.last_mut() {
        let Some(child) = children.next() else {
            levels.pop();
            continue;
        };

        let is_last = children.len() == 0;
        let (branch, line) =
            if is_last { ("└── ", "    ") } else { ("├── ", "│   ") };
        drawn.push((format!("{margin}{branch}{}", name(child)), json!(child)));

        let margin = format!("{margin}{line}");
        if levels.len() < depth {
            levels.push((margin, subtree.children(child)?.iter()));
        }
    }
    Ok(drawn)
}

/// The last name of a path.
pub(crate) fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}
