//! `rookeeper cp` and `rookeeper mv`.

use command::{CommandError, CommandResult, eprint_if_terminal, eprint_line};
use ops::check_path;
use ops::subtree::{
    Overwrite, WriteOptions, Znodes, check_movable, check_source_deletable, check_target_outside,
    delete_copied, read_subtree, write_subtree,
};
use serde_json::json;

use super::context::{Context, CounterOptions, SubtreeCommand, notify, report_skipped};
use crate::common::session::parse_path;

const OVERWRITE_OPTION: &str = "-f";

const ROOT_DIFFERS: &str =
    "/ keeps its own data and ACL, which differ; cp -f and import -f replace them";

/// Copy a subtree, except its ephemeral znodes.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper cp /app /app-copy")]
pub struct Cp {
    /// Path of the subtree.
    #[arg(value_parser = parse_path)]
    pub(crate) source: String,

    #[command(flatten)]
    pub(crate) target: Target,
}

impl SubtreeCommand for Cp {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let (copied, _) = self.copy(context, false).await?;
        context.print_summary(json!({ "path": self.target.path, "copied": copied.len() }));
        Ok(())
    }
}

impl Cp {
    /// Returns the paths and versions of the source's znodes, and the number that were skipped.
    async fn copy(&self, context: &Context<'_>, is_move: bool) -> CommandResult<(Znodes, usize)> {
        let source = check_path(&self.source)?;
        let target = check_path(&self.target.path)?;
        check_target_outside(source, target)?;

        let counters = self.target.counters.choose(is_move)?;
        let (mut nodes, skipped) = read_subtree(context.client, source, counters).await?;
        if is_move {
            check_source_deletable(context.client, source, &nodes).await?;
        }

        let count = self.target.write(context, &mut nodes, is_move.then_some(source)).await?;
        eprint_line(&format!("copied {count} znodes to {target}"));
        report_skipped(&skipped, is_move)?;
        Ok((nodes, skipped.count))
    }
}

/// Copy a subtree with its types and counters, then delete the source unless it has ephemeral
/// znodes.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper mv /app /old-app")]
pub struct Mv {
    #[command(flatten)]
    pub(crate) copy: Cp,
}

impl SubtreeCommand for Mv {
    async fn execute(&self, context: &Context<'_>) -> CommandResult {
        let Cp { source, target } = &self.copy;
        check_movable(check_path(source)?, check_path(&target.path)?, target.overwrites)?;

        let (copied, skipped) = self.copy.copy(context, true).await?;
        if skipped > 0 {
            return Err(CommandError::new(format!(
                "{source} was not deleted, because some znodes were not copied; once its ephemeral \
                 znodes are gone, repeat the move with -f"
            )));
        }

        let counters = target.counters.choose(true)?;
        delete_copied(context.client, source, &copied, counters, OVERWRITE_OPTION).await?;
        eprint_if_terminal(&format!("deleted {} znodes in subtree {source}", copied.len()));
        context.print_summary(json!({ "path": target.path, "moved": copied.len() }));
        Ok(())
    }
}

/// Where and how a copy is written.
#[derive(clap::Args)]
pub(crate) struct Target {
    /// The path that the subtree's root gets, not its parent.
    #[arg(value_name = "TARGET", value_parser = parse_path)]
    pub(crate) path: String,

    /// Overwrite znodes that exist.
    #[arg(short = 'f')]
    pub(crate) overwrites: bool,

    #[command(flatten)]
    pub(crate) counters: CounterOptions,
}

impl Target {
    /// Returns the number of znodes written.
    pub(super) async fn write(
        &self,
        context: &Context<'_>,
        znodes: &mut Znodes,
        moved_from: Option<&str>,
    ) -> CommandResult<usize> {
        let options = WriteOptions {
            overwrite: if self.overwrites { Overwrite::Yes } else { Overwrite::No },
            overwrite_option: OVERWRITE_OPTION,
            moved_from,
            counters: self.counters.choose(moved_from.is_some())?,
            notify: &notify,
            trace: &notify,
        };
        let written = write_subtree(context.client, &self.path, znodes, options).await?;

        if written.root_differs {
            return Err(CommandError::new(ROOT_DIFFERS));
        }
        Ok(written.count)
    }
}
