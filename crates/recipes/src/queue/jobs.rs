//! A job queue with status reports.
//!
//! Each job is a queue item plus a status znode. A worker writes the status in a multi that checks
//! the item's version, so a worker that has lost the job cannot overwrite it.

use std::time::Duration;

use rookeeper_client::{Create, ErrorCode, MultiError, Set, Zxid};
use serde::{Deserialize, Serialize};

use crate::cache::{Cache, Change};
use crate::error::{At, Error};
use crate::queue::{ById, Queue, QueueItem};
use crate::sessions::{Sessions, join, name_of};

/// Minimum interval between progress writes.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// The state of a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    /// No worker has the job: it is new, or its worker died or gave up.
    #[default]
    Waiting,
    /// A worker has the job. If that worker dies, [`Jobs::reports`] shows it, but
    /// [changes](Jobs::follow) do not.
    Running,
    /// The job is finished.
    Done,
}

/// The status of a job.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobStatus {
    /// The state of the job.
    pub state: JobState,
    /// The name of the worker that wrote this status.
    pub worker: String,
    /// The number of times that the job was taken.
    pub attempts: u32,
    /// The progress, from 0 to 100.
    pub percent: u8,
    /// The worker's latest message, or the result of a finished job.
    pub text: String,
}

impl JobStatus {
    fn to_json(&self) -> Vec<u8> {
        // Serializing strings and numbers cannot fail.
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// A job queue. Each job goes to one worker, and to another if that worker dies.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/jobs.rs")]
/// ```
///
/// # Guarantees
/// A job is started at least once and finished once: a worker that has lost it can neither report
/// progress nor finish it. A job that [fails](Job::fail) goes to the back of the queue.
///
/// # Losing a job
/// [`Job::lost`] completes, and [`Job::progress`] and [`Job::done`] return [`Error::Lost`]. The
/// job was reassigned or removed, and the worker should abandon it.
#[derive(Clone, Debug)]
pub struct Jobs {
    sessions: Sessions,
    queue: Queue<ById>,
    reports: String,
}

impl Jobs {
    /// Returns a handle to the job queue at `path`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Jobs {
        let queue = Queue::ordered(sessions, &join(path, "waiting"));
        let queue = queue.claims(&join(path, "taken"));
        Jobs { sessions: sessions.clone(), queue, reports: join(path, "reports") }
    }

    fn report(&self, id: &str) -> String {
        join(&self.reports, &ById::sanitize(id))
    }

    /// Submits a job. Returns `false` if a job with this id exists, even a finished one.
    ///
    /// # Errors
    /// Returns an error if the job cannot be written. After
    /// [`RequestError::ConnectionLost`](rookeeper_client::RequestError::ConnectionLost) it may have
    /// been submitted, and a retry is safe.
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
                // The item can exist too, if a copy of the queue has lost its sequence counter.
                Err(MultiError::Part { part: 0, code: ErrorCode::NodeExists }) => return Ok(false),
                Err(MultiError::Part { code: ErrorCode::NoNode, .. }) => {
                    session.ensure(&self.reports).await?;
                    self.queue.create_dir(&session).await?;
                }
                done => return done.at(&report).map(|_| true),
            }
        }
    }

    /// Waits for an unclaimed job and claims it.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn take(&self) -> Result<Job, Error> {
        loop {
            let taken = self.queue.take().await?;
            if let Some(job) = self.begin(taken).await? {
                return Ok(job);
            }
        }
    }

    /// Claims a job, or returns `None` if none is available.
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn try_take(&self) -> Result<Option<Job>, Error> {
        while let Some(taken) = self.queue.try_take().await? {
            if let Some(job) = self.begin(taken).await? {
                return Ok(Some(job));
            }
        }
        Ok(None)
    }

    /// Marks a claimed job as running. Returns `None` if the item is malformed or was lost.
    async fn begin(&self, taken: QueueItem) -> Result<Option<Job>, Error> {
        let [id, work] = taken.items() else {
            self.queue.dead_letter(taken, "it is not a job").await?;
            return Ok(None);
        };

        let id = String::from_utf8_lossy(id).into_owned();
        let work = work.clone();
        let path = self.report(&id);
        let before = taken.session().get(&path).await?;
        let before: JobStatus =
            before.and_then(|node| serde_json::from_slice(&node.data).ok()).unwrap_or_default();

        let worker = self.sessions.current().name.to_string();
        let state = JobState::Running;
        let attempts = before.attempts.saturating_add(1);
        let report = JobStatus { state, worker, attempts, ..JobStatus::default() };
        let written = Duration::ZERO;
        let queue = self.queue.clone();
        let mut job = Job { id, work, taken, report, path, written, queue };

        match job.write().await {
            // Another worker has the job, or its status znode was deleted. Recreate that, or the
            // job could never start.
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

    /// Returns the id and status of every job, sorted by id.
    ///
    /// # Errors
    /// Returns an error if the statuses cannot be read.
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

    /// Returns a cache of all job statuses. Decode its changes with [`Jobs::decode_change`].
    pub fn follow(&self) -> Cache {
        Cache::children(&self.sessions, &self.reports)
    }

    /// Returns the job id and new status in a change, or `None` if the change carries no status.
    #[must_use]
    pub fn decode_change(&self, change: &Change) -> Option<(String, JobStatus)> {
        let (Change::Added(entry) | Change::Updated { new: entry, .. }) = change else {
            return None;
        };
        let report = serde_json::from_slice(&entry.data).ok()?;
        Some((name_of(&entry.path).to_owned(), report))
    }

    /// Removes a job, so that its id can be reused. An unfinished job is canceled, and its worker
    /// has [lost](Error::Lost) it.
    ///
    /// # Errors
    /// Returns an error if the job cannot be deleted.
    pub async fn remove(&self, id: &str) -> Result<(), Error> {
        self.queue.remove(id).await?;
        self.sessions.current().remove(&self.report(id)).await
    }
}

/// A job claimed by this worker. If it is dropped before [`done`](Job::done), another worker gets
/// it.
#[derive(Debug)]
#[must_use = "dropping the job releases it to another worker"]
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
    /// Returns the job's id.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the job's payload.
    #[must_use]
    pub fn work(&self) -> &[u8] {
        &self.work
    }

    /// Returns a token that is greater than that of every earlier claim of this job. External
    /// resources can use it to reject earlier workers.
    #[must_use]
    pub fn fencing_token(&self) -> Zxid {
        self.taken.fencing_token()
    }

    /// Returns how many times the job was taken, including this time.
    #[must_use]
    pub fn attempts(&self) -> u32 {
        self.report.attempts
    }

    /// Waits until the job may have been reassigned, or was removed.
    pub fn lost(&self) -> impl Future<Output = ()> + Send + use<> {
        self.taken.lost()
    }

    /// Reports progress, at most twice per second. Returns `false` if the write was skipped.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if another worker has the job. This worker should then abandon it.
    pub async fn progress(&mut self, percent: u8, text: &str) -> Result<bool, Error> {
        self.report.percent = percent.min(100);
        self.report.text = text.into();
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

    /// Moves the job to the back of the queue, and records `reason` in its status.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if another worker has the job.
    pub async fn fail(self, reason: &str) -> Result<(), Error> {
        let Job { taken, report, path, queue, .. } = self;
        let report =
            JobStatus { state: JobState::Waiting, text: reason.to_owned(), ..report }.to_json();
        queue.requeue(taken, &[Set::new(&path, &report)]).await
    }

    /// Finishes the job and records its result.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if another worker has the job. The result is then discarded.
    pub async fn done(self, result: &str) -> Result<(), Error> {
        let Job { taken, report, path, .. } = self;
        let text = result.to_owned();
        let report = JobStatus { state: JobState::Done, percent: 100, text, ..report }.to_json();
        taken.done_with(&[Set::new(&path, &report)], &[]).await
    }
}
