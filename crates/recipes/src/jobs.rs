//! Jobs that somebody assigns, and workers do and report on.

use std::time::Duration;

use rookeeper_client::{Create, ErrorCode, MultiError, Set, Zxid};
use serde::{Deserialize, Serialize};

use crate::cache::{Cache, Change};
use crate::error::{At, Error};
use crate::queue::{ById, Queue, QueueItem};
use crate::sessions::{Sessions, join, name_of};

/// Reports of progress are written no more often than this.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// How far a job has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    /// Nobody has taken it yet, or whoever had it has died or given up.
    #[default]
    Waiting,
    /// A worker does it. [Changes](Jobs::follow) say nothing of its death, [`Jobs::reports`] do.
    Running,
    /// It is done.
    Done,
}

/// What is known of a job.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobStatus {
    /// How far it has come.
    pub state: JobState,
    /// Who has said so.
    pub worker: String,
    /// How often it was taken.
    pub attempts: u32,
    /// How much of it is done, in hundredths.
    pub percent: u8,
    /// What the worker says about it: its result in the end.
    pub text: String,
}

impl JobStatus {
    fn to_json(&self) -> Vec<u8> {
        // Texts and numbers always become JSON.
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// Work that is handed out: each job is done by one worker, and by another if that one dies.
///
/// ```
#[doc = include_str!("../examples/recipes/jobs.rs")]
/// ```
///
/// # What it guarantees
/// A job is begun at least once, and finished once: whoever has lost it to another worker can neither report on it nor finish it any more. One that [fails](Job::fail) comes
/// again when all others have had their turn.
///
/// # When a job is lost
/// [`Job::lost`] tells, and [`Job::progress`] and [`Job::done`] say [`Error::Lost`]: another worker does it, or it was called off. There is nothing left to do here.
#[derive(Clone, Debug)]
pub struct Jobs {
    sessions: Sessions,
    queue: Queue<ById>,
    reports: String,
}

impl Jobs {
    /// The jobs at this path.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Jobs {
        let queue = Queue::ordered(sessions, &join(path, "waiting"));
        let queue = queue.claims(&join(path, "taken"));
        Jobs { sessions: sessions.clone(), queue, reports: join(path, "reports") }
    }

    fn report(&self, id: &str) -> String {
        join(&self.reports, &ById::sanitize(id))
    }

    /// Hands a job out. False if there is or was one of this name.
    ///
    /// # Errors
    /// When it cannot be written; with [`Failure::ConnectionLost`](rookeeper_client::Failure::ConnectionLost) it may have been, and assigning it again does no harm.
    pub async fn assign(&self, id: &str, work: &[u8]) -> Result<bool, Error> {
        let session = self.sessions.current();
        let report = self.report(id);
        let (item, data) = self.queue.item(&ById::name(id), &[id.as_bytes(), work]);
        let waiting = JobStatus::default().to_json();
        loop {
            let multi = session.client.multi();
            let multi = multi.create(Create::new(&report, &waiting).acl(&session.acl));
            let multi = multi.create(Create::new(&item, &data).sequential().acl(&session.acl));
            match multi.await {
                Err(MultiError::Part { code: ErrorCode::NodeExists, .. }) => return Ok(false),
                Err(MultiError::Part { code: ErrorCode::NoNode, .. }) => {
                    session.ensure(&self.reports).await?;
                    self.queue.create_dir(&session).await?;
                }
                done => return done.at(&report).map(|_| true),
            }
        }
    }

    /// Waits for a job that nobody has.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn take(&self) -> Result<Job, Error> {
        loop {
            let taken = self.queue.take().await?;
            if let Some(job) = self.begin(taken).await? {
                return Ok(job);
            }
        }
    }

    /// Takes a job if there is one that nobody has.
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn try_take(&self) -> Result<Option<Job>, Error> {
        while let Some(taken) = self.queue.try_take().await? {
            if let Some(job) = self.begin(taken).await? {
                return Ok(Some(job));
            }
        }
        Ok(None)
    }

    /// Says that this worker does a job; none if it cannot.
    async fn begin(&self, taken: QueueItem) -> Result<Option<Job>, Error> {
        let [id, work] = taken.items() else {
            self.queue.dead_letter(taken).await?;
            return Ok(None);
        };
        let (id, work) = (String::from_utf8_lossy(id).into_owned(), work.clone());
        let path = self.report(&id);
        let before = taken.session().get(&path).await?;
        let before: JobStatus =
            before.and_then(|node| serde_json::from_slice(&node.data).ok()).unwrap_or_default();
        let worker = self.sessions.current().name.to_string();
        let (state, attempts) = (JobState::Running, before.attempts.saturating_add(1));
        let report = JobStatus { state, worker, attempts, ..JobStatus::default() };
        let (written, queue) = (Duration::ZERO, self.queue.clone());
        let mut job = Job { id, work, taken, report, path, written, queue };
        match job.write().await {
            // Another has it, or somebody has deleted its report: without one nobody could begin it.
            Err(Error::Lost { .. }) => {
                if job.taken.exists().await? {
                    let waiting = JobStatus::default().to_json();
                    job.taken.session().create_if_absent(&job.path, &waiting).await?;
                }
                Ok(None)
            }
            written => written.map(|()| Some(job)),
        }
    }

    /// What is known of all jobs, by name.
    ///
    /// # Errors
    /// When it cannot be read.
    pub async fn reports(&self) -> Result<Vec<(String, JobStatus)>, Error> {
        let session = self.sessions.current();
        let claimed = self.queue.claimed().await?;
        let mut reports = Vec::new();
        for id in session.children(&self.reports).await? {
            let Some(node) = session.get(&join(&self.reports, &id)).await? else { continue };
            let mut report: JobStatus = serde_json::from_slice(&node.data).unwrap_or_default();
            let item = ById::name(&id);
            if report.state == JobState::Running && !claimed.iter().any(|it| it.starts_with(&item))
            {
                report.state = JobState::Waiting;
            }
            reports.push((id, report));
        }
        reports.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(reports)
    }

    /// Follows what is known of all jobs; [`Jobs::meaning`] reads it.
    #[must_use]
    pub fn follow(&self) -> Cache {
        Cache::children(&self.sessions, &self.reports)
    }

    /// The job that a change is about, and what is known of it now.
    #[must_use]
    pub fn decode_change(&self, change: &Change) -> Option<(String, JobStatus)> {
        let (Change::Added(entry) | Change::Updated { new: entry, .. }) = change else {
            return None;
        };
        let report = serde_json::from_slice(&entry.data).ok()?;
        Some((name_of(&entry.path).to_owned(), report))
    }

    /// Forgets a job, so that there may be another of this name. If it is not done nobody will do it: whoever works on it has [lost](Error::Lost) it.
    ///
    /// # Errors
    /// When it cannot be deleted.
    pub async fn remove(&self, id: &str) -> Result<(), Error> {
        self.queue.remove(id).await?;
        self.sessions.current().remove(&self.report(id)).await
    }
}

/// A job that a worker has. Dropped before it is [`done`](Job::done), another gets it.
#[derive(Debug)]
#[must_use = "what is dropped another worker gets"]
pub struct Job {
    id: String,
    work: Vec<u8>,
    taken: QueueItem,
    report: JobStatus,
    path: String,
    written: Duration,
    queue: Queue<ById>,
}

impl Job {
    /// Its name.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// What is to be done.
    #[must_use]
    pub fn work(&self) -> &[u8] {
        &self.work
    }

    /// Greater than that of every worker who had it before: who is given it can refuse earlier ones.
    #[must_use]
    pub fn fencing_token(&self) -> Zxid {
        self.taken.fencing_token()
    }

    /// How often it was taken, this time included.
    #[must_use]
    pub fn attempts(&self) -> u32 {
        self.report.attempts
    }

    /// Waits until another worker may have it, or it was called off.
    pub fn lost(&self) -> impl Future<Output = ()> + Send + use<> {
        self.taken.lost()
    }

    /// Says how far it has come. It is written twice a second at most; whether it was.
    ///
    /// # Errors
    /// [`Error::Lost`] if another worker has it now: then there is nothing left to do here.
    pub async fn progress(&mut self, percent: u8, text: &str) -> Result<bool, Error> {
        (self.report.percent, self.report.text) = (percent.min(100), text.to_owned());
        let now = self.taken.session().client.runtime().now();
        match now.saturating_sub(self.written) < PROGRESS_INTERVAL {
            true => Ok(false),
            false => self.write().await.map(|()| true),
        }
    }

    async fn write(&mut self) -> Result<(), Error> {
        self.taken.write(&self.path, &self.report.to_json()).await?;
        self.written = self.taken.session().client.runtime().now();
        Ok(())
    }

    /// Leaves it to whoever takes it when all others have had their turn, and says why.
    ///
    /// # Errors
    /// [`Error::Lost`] if another worker has it now.
    pub async fn fail(self, reason: &str) -> Result<(), Error> {
        let Job { taken, report, path, queue, .. } = self;
        let report =
            JobStatus { state: JobState::Waiting, text: reason.to_owned(), ..report }.to_json();
        queue.requeue(taken, &[Set::new(&path, &report)]).await
    }

    /// Finishes it, with its result.
    ///
    /// # Errors
    /// [`Error::Lost`] if another worker has it now: this result does not count.
    pub async fn done(self, result: &str) -> Result<(), Error> {
        let Job { taken, report, path, .. } = self;
        let text = result.to_owned();
        let report = JobStatus { state: JobState::Done, percent: 100, text, ..report }.to_json();
        taken.done_with(&[Set::new(&path, &report)], &[]).await
    }
}
