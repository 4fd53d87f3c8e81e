//! `rookeeper job`.

use std::time::Duration;

use futures_util::FutureExt;
use rookeeper_recipes::{Job, JobState, Jobs, Report};
use tokio::sync::watch;
use tokio::time::timeout;
use tools::say;

use super::guard::{End, LOST, Talk, Work};
use super::here::{Errand, Here, Round};
use super::output::{self, row};
use super::{Connection, Outcome, TOO_LATE, fence, said};

/// Before a report is tried again that came too soon behind another.
const PAUSE: Duration = Duration::from_millis(500);

#[derive(clap::Subcommand)]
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
    Work(Do),

    /// List all jobs: state, percent, name, worker and last message.
    #[command(after_help = "Example:
  rookeeper job list /jobs")]
    List(Place),

    /// Print each change of a job's state or progress.
    #[command(after_help = "Example:
  rookeeper job watch /jobs")]
    Watch(Place),

    /// Delete a job. An unfinished one is canceled.
    #[command(after_help = "Example:
  rookeeper job forget /jobs book-7")]
    Forget(Name),
}

#[derive(clap::Args)]
pub struct Place {
    #[command(flatten)]
    connection: Connection,

    /// Path of the jobs.
    #[arg(value_parser = super::path)]
    path: String,
}

#[derive(clap::Args)]
pub struct Name {
    #[command(flatten)]
    place: Place,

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
pub struct Do {
    #[command(flatten)]
    place: Place,

    /// Seconds to wait for a job; 0 takes one only if it is ready.
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u64>,

    /// Keep taking jobs, with a growing backoff after failures.
    #[arg(long)]
    forever: bool,

    #[command(flatten)]
    work: Work,
}

impl Do {
    async fn run(&self, here: &Here, jobs: &Jobs) -> Outcome {
        let work = async || match here.in_time(self.wait, jobs.take(), jobs.try_take()).await {
            Ok(Some(job)) => self.do_one(here, job).await,
            Ok(None) => Ok(Round::Last(TOO_LATE)),
            Err(error) => Round::failed(error),
        };
        here.repeat(self.forever, work).await
    }

    /// Has the command do a job, and reports what it says. Unless that succeeds, others get the job.
    async fn do_one(&self, here: &Here, mut job: Job) -> Result<Round, String> {
        let environment = [("ROOKEEPER_JOB", job.id().to_owned()), fence(job.fence())];
        let (told, mut said_last) = watch::channel((0, String::new()));
        let hear = move |line: String| {
            told.send_modify(|(percent, text)| {
                (*percent, *text) = read(&line).unwrap_or((*percent, line));
            });
        };
        let talk = Talk { input: Some(job.work().to_vec()), hear: Some(Box::new(hear)) };
        let lost = job.lost().map(|()| LOST);
        let report = async {
            let mut is_written = true;
            loop {
                let more = said_last.changed();
                let has_ended = match is_written {
                    true => more.await.is_err(),
                    false => timeout(PAUSE, more).await.is_ok_and(|more| more.is_err()),
                };
                let (percent, text) = said_last.borrow_and_update().clone();
                if has_ended {
                    return text;
                }
                // If it is lost, the command is ended.
                is_written = job.progress(percent, &text).await.unwrap_or(true);
            }
        };
        let (end, result) = tokio::join!(self.work.run(here, &environment, talk, lost), report);
        let (end, code) = match end? {
            End::Own(0) => (job.done(&result).await, 0),
            // It was not the job's fault, which keeps its place.
            End::Own(code) if here.is_told() => (Ok(()), code),
            End::Own(code) => {
                (job.fail(&format!("it has ended with {code}: {result}")).await, code)
            }
            End::Lost => (Ok(()), End::Lost.code()),
        };
        end.map_or_else(Round::failed, |()| Ok(Round::of(code)))
    }
}

/// How far a command says that it is: `40% page 12`.
fn read(line: &str) -> Option<(u8, String)> {
    let (percent, text) = line.split_once('%')?;
    Some((percent.trim().parse().ok()?, text.trim().to_owned()))
}

impl Place {
    async fn watch(&self, jobs: &Jobs) -> Outcome {
        let reports = jobs.follow();
        reports.wait_until_complete().await.map_err(said)?;
        let mut changes = reports.changes();
        while let Some(change) = changes.next().await {
            if let Some((id, report)) = jobs.meaning(&change) {
                say(&line(&id, &report));
            }
        }
        Err("the session is over".into())
    }
}

/// What one reads of a job.
fn line(id: &str, report: &Report) -> String {
    let state = match report.state {
        JobState::Waiting => "waiting",
        JobState::Running => "running",
        JobState::Done => "done",
    };
    row(&[state, &format!("{}%", report.percent), id, &report.worker, &report.text])
}

impl Errand for Command {
    fn connection(&self) -> &Connection {
        &self.place().connection
    }

    fn patience(&self) -> Option<u64> {
        match self {
            Command::Work(work) => work.wait,
            _ => None,
        }
    }

    fn check(&self) -> Result<(), String> {
        match self {
            Command::Work(Do { place, work, .. }) => {
                work.check(&format!("rookeeper job work {}", place.path))
            }
            _ => Ok(()),
        }
    }

    async fn carry_out(&self, here: &Here) -> Outcome {
        let jobs = Jobs::new(&here.sessions, &self.place().path);
        match self {
            Command::Assign(Assign { name, work }) => {
                if !jobs.assign(&name.id, work.as_bytes()).await.map_err(said)? {
                    output::report(&format!("job {} already exists and is unchanged", name.id));
                }
            }
            Command::Work(work) => return work.run(here, &jobs).await,
            Command::List(_) => {
                let reports = jobs.reports().await.map_err(said)?;
                reports.iter().for_each(|(id, report)| say(&line(id, report)));
            }
            Command::Watch(place) => return place.watch(&jobs).await,
            Command::Forget(name) => jobs.forget(&name.id).await.map_err(said)?,
        }
        Ok(0)
    }
}

impl Command {
    fn place(&self) -> &Place {
        let (Command::Assign(Assign { name: Name { place, .. }, .. })
        | Command::Work(Do { place, .. })
        | Command::List(place)
        | Command::Watch(place)
        | Command::Forget(Name { place, .. })) = self;
        place
    }
}
