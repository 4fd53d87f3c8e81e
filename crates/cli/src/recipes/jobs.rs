//! `rookeeper job`.

use std::time::Duration;

use command::Suggestion;
use futures_util::FutureExt;
use rookeeper_recipes::{Job, JobState, JobStatus, Jobs};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::timeout;

use super::child::{ChildCommand, ChildExit, ChildIo, LOST};
use super::context::{CommandContext, Iteration, RecipeCommand};
use super::output::{self, Printer};
use super::{Connection, Outcome, TIMED_OUT, fence_variable, to_message};
use crate::common::duration;

/// Delay before retrying a progress report that was rate-limited.
const PROGRESS_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Assign jobs to workers, run them, and track their progress.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper job assign /jobs book-7 book-7.pdf
  rookeeper job work /jobs --forever -- ./convert")]
pub enum Command {
    /// Add a job. If a job of this name exists, nothing changes.
    #[command(after_help = "Example:
  rookeeper job assign /jobs book-7 book-7.pdf")]
    Assign(Assign),

    /// Take a waiting job, and run a command on it.
    ///
    /// The command gets the job's input on stdin and its name in ROOKEEPER_JOB. An output line such
    /// as `40% page 12` reports progress, and the last line is the result. If the worker dies,
    /// another one gets the job. If the command fails, the job moves to the end of the queue.
    #[command(after_help = "Example:
  rookeeper job work /jobs --forever -- ./convert")]
    Work(Worker),

    /// List all jobs: state, percent, name, worker and last message.
    #[command(after_help = "Example:
  rookeeper job list /jobs")]
    List(Listing),

    /// Print each change of a job's state or progress.
    #[command(after_help = "Example:
  rookeeper job watch /jobs")]
    Watch(Listing),

    /// Delete a job. An unfinished one is canceled.
    #[command(after_help = "Example:
  rookeeper job remove /jobs book-7")]
    Remove(Name),
}

#[derive(clap::Args)]
pub struct JobsPath {
    #[command(flatten)]
    connection: Connection,

    /// Parent path of the jobs.
    #[arg(value_parser = super::path)]
    path: String,
}

#[derive(clap::Args)]
pub struct Listing {
    #[command(flatten)]
    place: JobsPath,

    #[command(flatten)]
    printer: Printer,
}

#[derive(clap::Args)]
pub struct Name {
    #[command(flatten)]
    place: JobsPath,

    /// Name of the job.
    id: String,
}

#[derive(clap::Args)]
pub struct Assign {
    #[command(flatten)]
    name: Name,

    /// Input for the worker's command.
    #[arg(default_value = "")]
    work: String,
}

#[derive(clap::Args)]
pub struct Worker {
    #[command(flatten)]
    place: JobsPath,

    /// Seconds to wait for a job; 0 takes one only if it is ready.
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse)]
    wait: Option<Duration>,

    /// Keep taking jobs, with a growing backoff after failures.
    #[arg(long)]
    forever: bool,

    #[command(flatten)]
    work: ChildCommand,
}

impl Worker {
    async fn run(&self, context: &CommandContext, jobs: &Jobs) -> Outcome {
        let work =
            async || match context.wait_with_timeout(self.wait, jobs.take(), jobs.try_take()).await
            {
                Ok(Some(job)) => self.run_job(context, job).await,
                Ok(None) => Ok(Iteration::Last(TIMED_OUT)),
                Err(error) => Iteration::failed(error),
            };
        context.repeat(self.forever, work).await
    }

    /// Runs the command for one job and reports its progress. The job is released to other workers
    /// unless the command succeeds.
    async fn run_job(&self, context: &CommandContext, mut job: Job) -> Result<Iteration, String> {
        let environment =
            [("ROOKEEPER_JOB", job.id().to_owned()), fence_variable(job.fencing_token())];

        let (progress_sender, mut last_progress) = watch::channel((0, String::new()));
        let on_line = move |line: String| {
            progress_sender.send_modify(|(percent, text)| {
                (*percent, *text) = parse_progress(&line).unwrap_or((*percent, line));
            });
        };
        let child_io =
            ChildIo { input: Some(job.work().to_vec()), on_line: Some(Box::new(on_line)) };
        let lost = job.lost().map(|()| LOST);

        let report = async {
            let mut is_written = true;
            loop {
                let more = last_progress.changed();
                let has_ended = match is_written {
                    true => more.await.is_err(),
                    false => {
                        timeout(PROGRESS_RETRY_DELAY, more).await.is_ok_and(|more| more.is_err())
                    }
                };

                let (percent, text) = last_progress.borrow_and_update().clone();
                if has_ended {
                    return text;
                }

                // Errors are ignored here: losing the job stops the command.
                is_written = job.progress(percent, &text).await.unwrap_or(true);
            }
        };

        let (end, result) =
            tokio::join!(self.work.run(context, &environment, child_io, lost), report);
        let (end, code) = match end? {
            ChildExit::Exited(0) => (job.done(&result).await, 0),
            // A signal is not a failure of the job, so the job keeps its position in the queue.
            ChildExit::Exited(code) if context.is_interrupted() => (Ok(()), code),
            ChildExit::Exited(code) => {
                (job.fail(&format!("exited with code {code}: {result}")).await, code)
            }
            ChildExit::Lost => return Ok(Iteration::Lost),
        };
        end.map_or_else(Iteration::failed, |()| Ok(Iteration::from_exit_code(code)))
    }
}

/// Parses a progress line such as `40% page 12`.
fn parse_progress(line: &str) -> Option<(u8, String)> {
    let (percent, text) = line.split_once('%')?;
    Some((percent.trim().parse().ok()?, text.trim().to_owned()))
}

impl Listing {
    async fn watch(&self, jobs: &Jobs) -> Outcome {
        let reports = jobs.follow();
        reports.wait_until_complete().await.map_err(to_message)?;
        let mut changes = reports.changes();
        while let Some(change) = changes.next().await {
            if let Some((id, report)) = jobs.decode_change(&change) {
                self.print(&id, &report);
            }
        }
        Err("the session has ended".into())
    }

    fn print(&self, id: &str, report: &JobStatus) {
        let JobStatus { percent, worker, text, .. } = report;
        let state = match report.state {
            JobState::Waiting => "waiting",
            JobState::Running => "running",
            JobState::Done => "done",
        };

        let json = json!({
            "id": id, "state": state, "percent": percent, "worker": worker, "message": text,
        });
        self.printer.print(&[state, &format!("{percent}%"), id, worker, text], &json);
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        &self.place().connection
    }

    fn wait(&self) -> Option<Duration> {
        match self {
            Command::Work(work) => work.wait,
            _ => None,
        }
    }

    fn check(&self) -> Result<(), String> {
        match self {
            Command::Work(Worker { place, work, .. }) => {
                work.check(&Suggestion::new("rookeeper job work").arg(&place.path))
            }
            _ => Ok(()),
        }
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Work(it) if !it.work.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        let jobs = Jobs::new(&context.sessions, &self.place().path);
        match self {
            Command::Assign(Assign { name, work }) => {
                super::report_changed_id(&name.id);
                if !jobs.assign(&name.id, work.as_bytes()).await.map_err(to_message)? {
                    output::report(&format!("job {} already exists and is unchanged", name.id));
                }
            }
            Command::Work(work) => return work.run(context, &jobs).await,
            Command::List(listing) => {
                let reports = jobs.reports().await.map_err(to_message)?;
                reports.iter().for_each(|(id, report)| listing.print(id, report));
            }
            Command::Watch(listing) => return listing.watch(&jobs).await,
            Command::Remove(name) => jobs.remove(&name.id).await.map_err(to_message)?,
        }
        Ok(0)
    }
}

impl Command {
    fn place(&self) -> &JobsPath {
        let (Command::Assign(Assign { name: Name { place, .. }, .. })
        | Command::Work(Worker { place, .. })
        | Command::List(Listing { place, .. })
        | Command::Watch(Listing { place, .. })
        | Command::Remove(Name { place, .. })) = self;
        place
    }
}
