//! Waits for a state of the ensemble, with a deadline and progress lines.

use std::time::Duration;

use command::{CommandError, CommandResult};
use tokio::time::{Instant, sleep};

use super::admin::{Admin, POLL_INTERVAL};

/// How often a wait reports an unchanged cause.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// How long a cause lasts before advice is printed. Every joiner needs a moment to find the leader.
const ADVICE_DELAY: Duration = Duration::from_secs(2);

/// Why a wait goes on.
pub(super) struct Obstacle {
    pub(super) cause: String,
    /// What may help if the cause lasts.
    pub(super) advice: Option<&'static str>,
}

/// The deadline and the progress lines of one wait.
pub(super) struct Wait {
    action: String,
    start: Instant,
    limit: Duration,
    /// The obstacle that was printed last, and when.
    printed: Option<(String, Instant)>,
}

impl Wait {
    pub(super) fn new(action: String, limit: Duration) -> Wait {
        Wait { action, start: Instant::now(), limit, printed: None }
    }

    /// Reports `obstacle` and sleeps until the next look, or fails after the deadline.
    pub(super) async fn pause(
        &mut self,
        admin: &Admin,
        Obstacle { cause, advice }: Obstacle,
    ) -> CommandResult {
        let elapsed = self.start.elapsed();
        let obstacle = match advice.filter(|_| elapsed >= ADVICE_DELAY.min(self.limit)) {
            Some(advice) => format!("{cause}; {advice}"),
            None => cause,
        };

        if elapsed >= self.limit {
            let seconds = self.limit.as_secs_f64();
            let action = &self.action;
            return Err(CommandError::new(format!(
                "waited {seconds} s for {action}, but {obstacle}"
            )));
        }

        let is_due =
            |(last, at): &(String, Instant)| *last != obstacle || at.elapsed() >= PROGRESS_INTERVAL;
        if self.printed.as_ref().is_none_or(is_due) {
            admin.notify(&format!(
                "  {} s: {}",
                elapsed.as_secs(),
                formats::escape::escape_field(&obstacle)
            ));
            self.printed = Some((obstacle, Instant::now()));
        }

        sleep((elapsed / 10).clamp(POLL_INTERVAL, 10 * POLL_INTERVAL)).await;
        Ok(())
    }
}
