//! Programs for the queue and the job queue.

use rookeeper_client::RequestError;
use rookeeper_recipes::{Error, Jobs, Queue};

use super::{AccessMode, Claim, OracleState, Participant, Tree};
use crate::checkers::Violation;

pub(super) async fn queue(participant: Participant) {
    let queue = Queue::new(&participant.sessions, "/queue");
    let mut count = 0;
    // Program 0 keeps consuming, so that the queue drains.
    while participant.has_time_left() || participant.number == 0 {
        if participant.has_time_left() && participant.one_in(3) {
            count += 1;
            let item = format!("{}:{count}", participant.number);
            record_put(&participant, &item, queue.put(item.as_bytes()).await);
        }
        take(&participant, &queue).await;
        participant.record_progress();
        participant.sleep_random(100).await;
    }
}

async fn take(participant: &Participant, queue: &Queue) {
    let taken = tokio::select! {
        biased;
        taken = queue.take() => taken,
        () = participant.sleep_random(1000) => return,
    };
    let Ok(taken) = taken else { return };
    let item = String::from_utf8_lossy(&taken.items()[0]).into_owned();
    participant.log(&format!("takes {item}"));
    participant.sleep_random(100).await;
    if participant.one_in(8) {
        return drop(taken);
    }
    let path = taken.path().to_owned();
    record_done(participant, &path, &item, taken.done().await);
}

/// Records a put that succeeded or whose outcome is unknown.
fn record_put(participant: &Participant, item: &str, put: Result<(), Error>) {
    match put {
        Ok(()) => participant.claim(Claim::Done, item),
        Err(Error::Failed { failure: RequestError::ConnectionLost, .. }) => {
            participant.claim(Claim::Perhaps, item);
        }
        Err(_) => {}
    }
}

/// Records a completion that succeeded or whose outcome is unknown. `name` identifies one put of
/// the item.
fn record_done(participant: &Participant, name: &str, item: &str, done: Result<(), Error>) {
    match done {
        Ok(()) => participant.claim(Claim::Finished, name),
        Err(Error::Failed { failure: RequestError::ConnectionLost, .. }) => {}
        Err(_) => return,
    }
    participant.claim(Claim::Came, item);
}

pub(super) async fn jobs(participant: Participant) {
    let jobs = Jobs::new(&participant.sessions, "/jobs");
    let mut count = 0;
    while participant.has_time_left() || participant.number == 0 {
        if participant.has_time_left() && participant.one_in(3) {
            count += 1;
            let id = format!("{}-{count}", participant.number);
            record_put(&participant, &id, jobs.assign(&id, b"").await.map(drop));
        }
        work(&participant, &jobs).await;
        participant.record_progress();
        participant.sleep_random(100).await;
    }
}

async fn work(participant: &Participant, jobs: &Jobs) {
    let job = tokio::select! {
        biased;
        job = jobs.take() => job,
        () = participant.sleep_random(1000) => return,
    };
    let Ok(job) = job else { return };
    let id = job.id().to_owned();
    let holder = participant.enter(&id, AccessMode::Alone, job.fencing_token());
    let is_done = tokio::select! {
        biased;
        () = job.lost() => false,
        () = participant.sleep_random(200) => !participant.one_in(8),
    };
    drop(holder);
    if !is_done {
        return;
    }
    record_done(participant, &id, &id, job.done("").await);
}

/// Checks that no item remains, and that every acknowledged item was consumed.
pub(super) fn check(state: &OracleState, tree: &Tree) -> Result<(), Violation> {
    let folders = ["/queue/", "/queue-claims/", "/jobs/waiting/", "/jobs/taken/"];
    if let Some(left) = tree.keys().find(|path| folders.iter().any(|it| path.starts_with(it))) {
        return Err(Violation::new("orphan", format!("{left} was not deleted")));
    }
    for item in state.names(Claim::Done) {
        if state.count(Claim::Came, item) == 0 {
            return Err(Violation::new("loss", format!("{item} was enqueued but never processed")));
        }
    }
    Ok(())
}
