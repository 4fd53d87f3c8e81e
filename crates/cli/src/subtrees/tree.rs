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
    #[arg(value_parser = parse_path)]
    pub(crate) path: String,

    /// Read only this many levels.
    #[arg(short = 'L')]
    pub(crate) depth: Option<usize>,
}

impl SubtreeCommand for Tree {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let depth = self.depth.unwrap_or(usize::MAX);
        let root = check_path(&self.path)?;
        let subtree = Subtree::load_to_depth(context.client, root, depth).await?;

        let mut drawn = vec![(root.to_owned(), json!(root))];
        draw(&subtree, root, "", depth, &mut drawn)?;

        let count = drawn.len() - 1;
        let mut output = CommandOutput::rows(drawn);
        output.lines.push(format!("\n{count} znodes"));
        output.print(context.prints_json);
        Ok(())
    }
}

fn draw(
    subtree: &Subtree,
    path: &str,
    margin: &str,
    depth: usize,
    drawn: &mut Vec<(String, Value)>,
) -> CommandResult {
    let children = if depth == 0 { &[] } else { subtree.children(path)? };
    for (index, child) in children.iter().enumerate() {
        let is_last = index + 1 == children.len();
        let (branch, line) =
            if is_last { ("└── ", "    ") } else { ("├── ", "│   ") };
        drawn.push((format!("{margin}{branch}{}", name(child)), json!(child)));
        draw(subtree, child, &format!("{margin}{line}"), depth - 1, drawn)?;
    }
    Ok(())
}

/// The last name of a path.
pub(crate) fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}
