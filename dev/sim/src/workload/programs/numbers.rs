//! Programs for the counter and the double barrier.

use rookeeper_client::RequestError;
use rookeeper_recipes::{Counter, DoubleBarrier, Error};

use super::{Claim, OracleState, Participant, Tree};
use crate::checkers::Violation;

const COUNTER: &str = "/counter";

pub(super) async fn counter(participant: Participant) {
    let counter = Counter::long(&participant.sessions, COUNTER);
    while participant.has_time_left() {
        match counter.add(1).await {
            // No other increment may return this value.
            Ok(number) => {
                participant.claim(Claim::Finished, &number.to_string());
                participant.claim(Claim::Done, COUNTER);
                participant.record_progress();
            }
            Err(Error::Failed { failure: RequestError::ConnectionLost, .. }) => {
                participant.claim(Claim::Perhaps, COUNTER);
            }
            Err(_) => {}
        }
        participant.sleep_random(200).await;
    }
}

/// Checks that the counter includes every acknowledged increment, plus at most the uncertain ones.
pub(super) fn check(state: &OracleState, tree: &Tree) -> Result<(), Violation> {
    let data = tree.get(COUNTER).and_then(|(data, _)| data.first_chunk());
    let value = data.map_or(0, |bytes| u64::from_be_bytes(*bytes));
    let done = state.count(Claim::Done, COUNTER);
    let uncertain = state.count(Claim::Perhaps, COUNTER);
    if (done..=done + uncertain).contains(&value) {
        return Ok(());
    }
    let what =
        format!("counter is {value} after {done} confirmed and {uncertain} uncertain increments");
    Err(Violation::new("count", what))
}

pub(super) async fn double_barrier(participant: Participant) {
    let (id, all) = (participant.number.to_string(), participant.oracle.programs);
    for round in 0.. {
        if !participant.has_time_left() {
            return;
        }
        let path = format!("/barrier/{round}");
        let barrier = DoubleBarrier::new(&participant.sessions, &path, all);
        participant.claim(Claim::Came, &path);
        let guard = loop {
            match barrier.enter(&id).await {
                Ok(guard) => break Some(guard),
                Err(error) => participant.log(&format!("failed to enter: {error}")),
            }
            // This program was counted and then its session expired, so the others have moved on.
            if participant.oracle.state().count(Claim::Went, &path) > 0 {
                break None;
            }
            participant.sleep_random(100).await;
        };
        let Some(guard) = guard else { continue };
        expect_all(&participant, Claim::Came, &path);
        // The others may correctly proceed without a program whose session is lost.
        tokio::select! {
            biased;
            () = guard.lost() => {}
            () = participant.sleep_random(300) => {}
        }
        participant.claim(Claim::Went, &path);
        match guard.leave().await {
            Ok(()) => expect_all(&participant, Claim::Went, &path),
            Err(error) => participant.log(&format!("failed to leave: {error}")),
        }
        participant.record_progress();
    }
}

fn expect_all(participant: &Participant, claim: Claim, path: &str) {
    let mut state = participant.oracle.state();
    // A program whose session has expired may not know it yet.
    let is_excused = state.has_unresponsive_client && claim == Claim::Went;
    let count = state.count(claim, path);
    if count < participant.oracle.programs as u64 && !is_excused {
        state.record_violation("together", format!("{path}: only {count} reached {claim:?}"));
    }
}
