//! `rookeeper export`.

use std::path::Path;

use command::{CommandError, CommandResult, eprint_line};
use ops::subtree::SubtreeReader;
use serde_json::json;

use super::context::{Context, CounterOptions, SubtreeCommand, notify, report_skipped};
use super::export_file;
use crate::common::session::parse_path;

/// Write a subtree as JSON, except /zookeeper and ephemeral znodes.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper export /app app.json")]
pub struct Export {
    /// Path of the subtree.
    #[arg(value_parser = parse_path)]
    pub(crate) path: String,

    /// The file to write. If it is - or omitted, standard output.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    pub(crate) file: Option<String>,

    #[command(flatten)]
    pub(crate) counters: CounterOptions,
}

impl SubtreeCommand for Export {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let counters = self.counters.choose(false)?;
        let file = self.file.as_ref().filter(|file| *file != "-");
        let mut export = export_file::begin(file.map(Path::new));

        let mut count = 0_u64;
        let mut reader = SubtreeReader::open(context.client, &self.path, counters).await?;
        while let Some((path, node)) = reader.next().await? {
            export.push(&path, &node)?;
            count += 1;
        }
        let skipped = reader.finish();
        let notice = export.finish()?;

        match file {
            None => export_file::print(&mut export).map_err(CommandError::new)?,
            Some(file) => {
                let saved = export_file::save(Path::new(file), &mut export);
                saved.map_err(|error| CommandError::new(format!("{file}: {error}")))?;
                eprint_line(&format!("exported {count} znodes to {file}"));
                context.print_summary(json!({ "path": self.path, "exported": count }));
            }
        }

        if let Some(notice) = notice {
            notify(&notice);
        }
        report_skipped(&skipped, false)
    }
}
