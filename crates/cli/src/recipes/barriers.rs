//! `rookeeper barrier`.

use std::ffi::OsString;
use std::time::Duration;

use rookeeper_recipes::{Barrier, DoubleBarrier};

use super::child::{ChildIo, run_unconditionally};
use super::context::{CommandContext, RecipeCommand};
use super::{Connection, Outcome, TIMED_OUT, default_id, to_message};
use crate::common::duration;

/// Block processes until a barrier is removed, or until all have arrived.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper barrier set /maintenance
  rookeeper barrier wait /maintenance")]
pub enum Command {
    /// Set the barrier, so that `barrier wait` blocks.
    #[command(after_help = "Example:
  rookeeper barrier set /maintenance")]
    Set(BarrierPath),

    /// Remove the barrier, and release all waiting processes.
    #[command(after_help = "Example:
  rookeeper barrier remove /maintenance")]
    Remove(BarrierPath),

    /// Wait until the barrier is removed.
    #[command(after_help = "Example:
  rookeeper barrier wait /maintenance --wait 60")]
    Wait(Wait),

    /// Run a command once COUNT processes have arrived, and exit when all have finished.
    #[command(after_help = "Example:
  rookeeper barrier enter /load-test 3 -- ./send-requests")]
    Enter(Enter),
}

#[derive(clap::Args)]
pub struct BarrierPath {
    #[command(flatten)]
    connection: Connection,

    /// Path of the barrier.
    #[arg(value_parser = super::path)]
    path: String,
}

#[derive(clap::Args)]
pub struct Wait {
    #[command(flatten)]
    place: BarrierPath,

    /// Seconds to wait; 0 only checks. Exits with 124 if the barrier is still set.
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse)]
    wait: Option<Duration>,
}

#[derive(clap::Args)]
pub struct Enter {
    #[command(flatten)]
    place: BarrierPath,

    /// Number of participants.
    count: usize,

    /// Name of this participant [default: host:pid].
    #[arg(long)]
    id: Option<String>,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Enter {
    async fn run(&self, context: &CommandContext) -> Outcome {
        let barrier = DoubleBarrier::new(&context.sessions, &self.place.path, self.count);
        let id = self.id.clone().unwrap_or_else(default_id);
        let guard = barrier.enter(&id).await.map_err(to_message)?;
        let code = match self.command.is_empty() {
            true => 0,
            false => run_unconditionally(context, &self.command, ChildIo::default()).await?,
        };
        guard.leave().await.map_err(to_message)?;
        Ok(code)
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        let (Command::Set(place)
        | Command::Remove(place)
        | Command::Wait(Wait { place, .. })
        | Command::Enter(Enter { place, .. })) = self;
        &place.connection
    }

    fn wait(&self) -> Option<Duration> {
        match self {
            Command::Wait(wait) => wait.wait,
            _ => None,
        }
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Enter(it) if !it.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        let barrier = |place: &BarrierPath| Barrier::new(&context.sessions, &place.path);
        match self {
            Command::Set(place) => barrier(place).set().await.map_err(to_message)?,
            Command::Remove(place) => barrier(place).remove().await.map_err(to_message)?,
            Command::Wait(Wait { place, wait }) => {
                let barrier = barrier(place);
                let is_free = async { Ok((!barrier.is_set().await?).then_some(())) };
                let waited = context.wait_with_timeout(*wait, barrier.wait(), is_free).await;
                let waited = waited.map_err(to_message)?;
                return Ok(if waited.is_some() { 0 } else { TIMED_OUT });
            }
            Command::Enter(enter) => return enter.run(context).await,
        }
        Ok(0)
    }
}
