//! `rookeeper diff`.

use command::{CommandError, CommandResult, eprint_line};
use ops::subtree::{Counters, Difference, SubtreeReader, stream_differences};
use serde_json::{Value, json};

use super::context::{Context, SubtreeCommand, check_complete};
use crate::common::connection::explain_oversized_reply;
use crate::common::output::CommandOutput;
use crate::common::session::parse_path;

/// Compare two subtrees: < only left, > only right, ! different data or ACL.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper diff /app /app-copy")]
pub struct Diff {
    /// Path of one subtree.
    #[arg(value_parser = parse_path)]
    pub(crate) left: String,

    /// Path of the other subtree.
    #[arg(value_parser = parse_path)]
    pub(crate) right: String,

    /// The servers that have the right subtree.
    #[arg(long, value_name = "SERVERS", value_parser = parse_servers)]
    pub(crate) right_server: Option<String>,

    /// Also compare the sequence counters.
    #[arg(long)]
    pub(crate) counters: bool,
}

impl SubtreeCommand for Diff {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let other_client = self.right_server.as_deref().map(context.connect).transpose()?;

        let mut differing = Vec::new();
        let comparing = async {
            let left = SubtreeReader::open(context.client, &self.left, Counters::All).await?;
            let right_client = other_client.as_ref().unwrap_or(context.client);
            let right = SubtreeReader::open(right_client, &self.right, Counters::All).await?;
            let report =
                |path: &str, how, counters| differing.push(difference_row(path, how, counters));
            stream_differences([left, right], self.counters, report).await
        };
        let compared = comparing.await;

        if let Some(other_client) = other_client {
            if let Some(explanation) = explain_oversized_reply(&other_client) {
                eprint_line(&explanation);
            }
            other_client.close().await;
        }

        let [left_skipped, right_skipped] = compared?;
        if left_skipped.count + right_skipped.count > 0 {
            eprint_line(&format!(
                "not compared: {} ephemeral or unreadable znodes under {} and {} under {}",
                left_skipped.count, self.left, right_skipped.count, self.right
            ));
        }

        let output = CommandOutput::rows(differing);
        output.print(context.prints_json);
        if !output.lines.is_empty() {
            return Err(CommandError::new("they differ"));
        }
        check_complete(left_skipped.unreadable + right_skipped.unreadable)
    }
}

fn parse_servers(text: &str) -> Result<String, String> {
    crate::common::connection::check_servers(text).map(|()| text.to_owned())
}

fn difference_row(path: &str, how: Difference, [one, other]: [u32; 2]) -> (String, Value) {
    let shown = if path.is_empty() { "." } else { path };
    let mut value = json!({ "path": path, "is": how.name() });
    let row = match how {
        Difference::OnlyLeft => format!("< {shown}"),
        Difference::OnlyRight => format!("> {shown}"),
        Difference::Counter => {
            value["counters"] = json!([one, other]);
            format!("! {shown} (counter {one} and {other})")
        }
        Difference::Content => format!("! {shown}"),
    };
    (row, value)
}
