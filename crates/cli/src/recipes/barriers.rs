//! `rookeeper barrier`.

use std::ffi::OsString;
use std::future::pending;

use rookeeper_recipes::{Barrier, DoubleBarrier};

use super::guard::{End, Talk, Work};
use super::here::{Errand, Here};
use super::{Connection, Outcome, TOO_LATE, own_name, said};

#[derive(clap::Subcommand)]
pub enum Command {
    /// Set the barrier, so that `barrier wait` blocks.
    #[command(after_help = "Example:
  rookeeper barrier set /maintenance")]
    Set(Place),

    /// Remove the barrier, and release all waiting processes.
    #[command(after_help = "Example:
  rookeeper barrier remove /maintenance")]
    Remove(Place),

    /// Wait until the barrier is removed.
    #[command(after_help = "Example:
  rookeeper barrier wait /maintenance --wait 60")]
    Wait(Wait),

    /// Run a command once COUNT processes have arrived, and exit when all have finished.
    #[command(after_help = "Example:
  rookeeper barrier meet /load-test 3 -- ./send-requests")]
    Meet(Meet),
}

#[derive(clap::Args)]
pub struct Place {
    #[command(flatten)]
    connection: Connection,

    /// Path of the barrier.
    #[arg(value_parser = super::path)]
    path: String,
}

#[derive(clap::Args)]
pub struct Wait {
    #[command(flatten)]
    place: Place,

    /// Seconds to wait; 0 only checks. Exits with 124 if the barrier is still set.
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u64>,
}

#[derive(clap::Args)]
pub struct Meet {
    #[command(flatten)]
    place: Place,

    /// Number of participants.
    count: usize,

    /// Name of this participant [default: host:pid].
    #[arg(long)]
    id: Option<String>,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Meet {
    async fn run(&self, here: &Here) -> Outcome {
        let barrier = DoubleBarrier::new(&here.sessions, &self.place.path, self.count);
        let id = self.id.clone().unwrap_or_else(own_name);
        let inside = barrier.enter(&id).await.map_err(said)?;
        let end = match self.command.is_empty() {
            true => End::Own(0),
            false => Work::of(&self.command).run(here, &[], Talk::default(), pending()).await?,
        };
        inside.leave().await.map_err(said)?;
        Ok(end.code())
    }
}

impl Errand for Command {
    fn connection(&self) -> &Connection {
        let (Command::Set(place)
        | Command::Remove(place)
        | Command::Wait(Wait { place, .. })
        | Command::Meet(Meet { place, .. })) = self;
        &place.connection
    }

    fn patience(&self) -> Option<u64> {
        match self {
            Command::Wait(wait) => wait.wait,
            _ => None,
        }
    }

    async fn carry_out(&self, here: &Here) -> Outcome {
        let barrier = |place: &Place| Barrier::new(&here.sessions, &place.path);
        match self {
            Command::Set(place) => barrier(place).set().await.map_err(said)?,
            Command::Remove(place) => barrier(place).remove().await.map_err(said)?,
            Command::Wait(Wait { place, wait }) => {
                let barrier = barrier(place);
                let is_free = async { Ok((!barrier.is_set().await?).then_some(())) };
                let waited = here.in_time(*wait, barrier.wait(), is_free).await;
                let waited = waited.map_err(said)?;
                return Ok(if waited.is_some() { 0 } else { TOO_LATE });
            }
            Command::Meet(meet) => return meet.run(here).await,
        }
        Ok(0)
    }
}
