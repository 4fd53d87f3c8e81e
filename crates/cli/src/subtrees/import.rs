//! `rookeeper import`.

use command::{CommandError, CommandResult, eprint_line};
use ops::check_path;
use ops::subtree::{Counters, export, lacks_counters};
use serde_json::json;

use super::context::{Context, SubtreeCommand, notify};
use super::copy::Target;
use crate::common::input::open_input;

/// Create an exported subtree at a path. The file - is standard input.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper import app.json /app")]
pub struct Import {
    /// A file that export wrote, or - for standard input.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    pub(crate) file: String,

    #[command(flatten)]
    pub(crate) target: Target,
}

impl SubtreeCommand for Import {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let file = &self.file;
        let target = check_path(&self.target.path)?;
        let mut znodes = export::parse(open_input(file)?).map_err(|reason| {
            CommandError::new(format!("{file}: {reason}; nothing was imported"))
        })?;
        if self.target.counters.choose(false)? == Counters::All && lacks_counters(&znodes) {
            notify("the file was exported without --counters, so it lacks some counters");
        }

        let count = self.target.write(context, &mut znodes, None).await?;
        eprint_line(&format!("imported {count} znodes under {target}"));
        context.print_summary(json!({ "path": target, "imported": count }));
        Ok(())
    }
}
