//! Keeps the answers of slow lookups.
//!
//! A silent first name server delays every lookup by seconds, which is longer than one connection
//! attempt or login may take. The next attempt succeeds only if it gets the late answer.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A faster answer is not kept, so that a changed record takes effect at once.
const SLOW: Duration = Duration::from_millis(500);

/// The time for which a JVM keeps every address.
const LIFETIME: Duration = Duration::from_secs(30);

const ANSWERS_MAX: usize = 256;

/// The recent slow answers to one kind of question, each with its expiry.
#[derive(Debug, Default)]
pub struct SlowAnswers<Q, A>(Mutex<BTreeMap<Q, (A, Instant)>>);

impl<Q: Ord, A: Clone> SlowAnswers<Q, A> {
    /// Returns an empty set.
    #[must_use]
    pub const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// Returns the kept answer, or else calls `look_up`.
    ///
    /// # Errors
    /// Returns the error of `look_up`, which is never kept.
    pub fn get_or(&self, question: Q, look_up: impl FnOnce() -> io::Result<A>) -> io::Result<A> {
        if let Some((answer, _)) = self.current().get(&question) {
            return Ok(answer.clone());
        }

        let started = Instant::now();
        let answer = look_up()?;

        let mut answers = self.current();
        if started.elapsed() >= SLOW && answers.len() < ANSWERS_MAX {
            answers.insert(question, (answer.clone(), Instant::now() + LIFETIME));
        }
        Ok(answer)
    }

    fn current(&self) -> MutexGuard<'_, BTreeMap<Q, (A, Instant)>> {
        let mut answers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        answers.retain(|_, (_, expiry)| now < *expiry);
        answers
    }
}
