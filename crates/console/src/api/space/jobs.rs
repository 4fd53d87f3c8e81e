//! Long operations that run in the background, one at a time.
//!
//! # Invariants
//! - Only the tab that started a job can see or cancel it.
//! - Each poll renews a lease. When that expires, the job and its result are dropped.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use serde_json::{Value, json};
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::timeout;

use crate::api::Reply;
use crate::api::lease::{Lease, POLL_TIMEOUT};
use crate::error::ApiError;

/// The jobs that run, wait for their turn, or have a result that was not fetched.
const JOBS_MAX: usize = 4;

/// Counts of znodes.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    pub(super) done: u64,
    /// Grows while a walk discovers znodes.
    pub(super) total: u64,
    pub(super) deleted: u64,
}

/// Where a job publishes its progress.
pub(super) type Reporter = watch::Sender<Progress>;

/// Returns the progress callback for a walk.
pub(super) fn report_walk(reporter: &Reporter) -> impl FnMut(u64, u64) + Send {
    move |done, total| {
        reporter.send_replace(Progress { done, total, deleted: 0 });
    }
}

struct Job {
    id: u64,
    tab: String,
    is_queued: Cell<bool>,
    progress: watch::Receiver<Progress>,
    result: RefCell<Option<Reply>>,
    lease: Lease,
    finished: Notify,
}

impl Job {
    /// Runs `work` in its turn. Returns once the job is removed or its lease has expired.
    async fn run(&self, turn: &Mutex<()>, work: impl Future<Output = Reply>) {
        let finish = async {
            let guard = turn.lock().await;
            self.is_queued.set(false);
            let result = work.await;
            drop(guard);

            self.result.replace(Some(result));
            self.finished.notify_one();
        };
        self.lease.run(finish).await;
    }

    fn status(&self) -> Value {
        let Progress { done, total, deleted } = *self.progress.borrow();
        json!({ "isQueued": self.is_queued.get(), "done": done, "total": total, "deleted": deleted })
    }
}

#[derive(Default)]
pub(super) struct Jobs {
    jobs: Rc<RefCell<Vec<Rc<Job>>>>,
    last_id: Cell<u64>,
    turn: Rc<Mutex<()>>,
}

impl Jobs {
    /// Queues the future that `work` makes from the job's id and reporter. Replies with the id.
    pub(super) fn start<F>(&self, tab: &str, work: impl FnOnce(u64, Reporter) -> F) -> Reply
    where
        F: Future<Output = Reply> + 'static,
    {
        if self.jobs.borrow().len() >= JOBS_MAX {
            return Err(ApiError::busy());
        }

        let id = self.last_id.get() + 1;
        self.last_id.set(id);
        let (reporter, progress) = watch::channel(Progress::default());
        let job = Rc::new(Job {
            id,
            tab: tab.to_owned(),
            is_queued: Cell::new(true),
            progress,
            result: RefCell::new(None),
            lease: Lease::new(),
            finished: Notify::new(),
        });
        self.jobs.borrow_mut().push(job.clone());

        let work = work(id, reporter);
        let jobs = self.jobs.clone();
        let turn = self.turn.clone();
        tokio::task::spawn_local(async move {
            job.run(&turn, work).await;
            jobs.borrow_mut().retain(|it| it.id != id);
        });
        Ok(json!({ "job": id }))
    }

    /// Replies with the progress of a job. A reply with a `result` or an `error` is its last.
    pub(super) async fn wait(&self, tab: &str, id: u64) -> Reply {
        let job = self.find(tab, id)?;
        job.lease.renew();
        timeout(POLL_TIMEOUT, job.finished.notified()).await.unwrap_or_default();

        // An error comes with the progress, because a failed cleanup may have deleted znodes.
        let mut status = job.status();
        match job.result.take() {
            None => return Ok(status),
            Some(Ok(result)) => status["result"] = result,
            Some(Err(error)) => {
                status["error"] = json!({ "kind": error.kind, "message": error.message });
            }
        }

        self.remove(|it| it.id == id);
        Ok(status)
    }

    /// Stops a job, and replies with its last progress.
    pub(super) fn cancel(&self, tab: &str, id: u64) -> Reply {
        let job = self.find(tab, id)?;
        self.remove(|it| it.id == id);
        Ok(job.status())
    }

    pub(super) fn cancel_all(&self, tab: &str) {
        self.remove(|it| it.tab == tab);
    }

    fn find(&self, tab: &str, id: u64) -> Result<Rc<Job>, ApiError> {
        let job = self.jobs.borrow().iter().find(|it| it.id == id && it.tab == tab).cloned();
        let message = "the operation was stopped, because the console lost contact with this tab";
        job.ok_or_else(|| ApiError::new("NoJob", message))
    }

    fn remove(&self, is_selected: impl Fn(&Job) -> bool) {
        let mut jobs = self.jobs.borrow_mut();
        for job in jobs.iter().filter(|it| is_selected(it)) {
            job.lease.cancel();
        }
        jobs.retain(|it| !is_selected(it));
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use tokio::task::LocalSet;
    use tokio::time::Instant;

    use super::*;
    use crate::api::lease::LEASE;

    /// Queues job 2 behind the endless job 1, so that it ends only if `stop` drops that one's work.
    async fn assert_stops(stop: impl FnOnce(&Jobs)) {
        let test = async {
            let jobs = Jobs::default();
            jobs.start("a", |_, _| pending()).unwrap();
            jobs.start("b", |_, _| ready(Ok(json!(7)))).unwrap();
            assert_eq!(jobs.cancel("b", 1).unwrap_err().kind, "NoJob");
            assert_eq!(jobs.wait("b", 2).await.unwrap()["isQueued"], true);

            stop(&jobs);
            while jobs.wait("b", 2).await.unwrap()["result"] != 7 {}
            assert!(jobs.jobs.borrow().is_empty());
        };
        timeout(LEASE / 2, LocalSet::new().run_until(test)).await.unwrap();
    }

    #[tokio::test]
    async fn a_job_stops_when_it_is_canceled_or_its_tab_closes() {
        assert_stops(|jobs| assert!(jobs.cancel("a", 1).is_ok())).await;
        assert_stops(|jobs| jobs.cancel_all("a")).await;
    }

    #[tokio::test]
    async fn a_full_queue_has_room_once_a_lease_expires() {
        let test = async {
            let jobs = Jobs::default();
            for _ in 0..JOBS_MAX {
                jobs.start("a", |_, _| pending()).unwrap();
            }
            assert_eq!(jobs.start("a", |_, _| pending()).unwrap_err().kind, "Busy");

            jobs.find("a", 1).unwrap().lease.end.set(Instant::now());
            assert_eq!(jobs.wait("a", 2).await.unwrap()["isQueued"], false);
            jobs.start("a", |_, _| pending()).unwrap();
        };
        LocalSet::new().run_until(test).await;
    }
}
