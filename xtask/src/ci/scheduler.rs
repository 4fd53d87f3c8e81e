//! Runs the lanes side by side, and each step after the steps that it needs.

use std::sync::OnceLock;
use std::thread;

use super::report::{Outcome, Status};
use super::steps::{Lane, Step};

const LANES: [Lane; 4] = [Lane::Setup, Lane::Tests, Lane::Release, Lane::Background];

/// Runs the steps and returns their outcomes in the same order.
///
/// A step is skipped if a step that it needs did not pass. Waits are bounded, because a step
/// waits only for earlier steps and every command has a deadline.
pub(super) fn run(
    steps: &[&'static Step],
    run_step: impl Fn(&'static Step) -> Outcome + Sync,
    on_failure: impl Fn() + Sync,
) -> Vec<Outcome> {
    let outcomes: Vec<OnceLock<Outcome>> = steps.iter().map(|_| OnceLock::new()).collect();
    let all = || steps.iter().zip(&outcomes);
    let run_lane = |lane| {
        for (step, slot) in all().filter(|(step, _)| step.lane == lane) {
            let mut needed = all().filter(|(other, _)| step.needs.contains(&other.name));
            let is_ready = needed.all(|(_, outcome)| outcome.wait().status == Status::Passed);
            let outcome = if is_ready { guarded(step, &run_step) } else { Outcome::skipped(step) };
            if matches!(outcome.status, Status::Failed(_)) {
                on_failure();
            }
            slot.get_or_init(|| outcome);
        }
    };
    thread::scope(|scope| {
        for lane in LANES {
            scope.spawn(move || run_lane(lane));
        }
    });
    outcomes.into_iter().filter_map(OnceLock::into_inner).collect()
}

/// Turns a panic into a failure, so that the other lanes do not wait forever.
fn guarded(step: &'static Step, run_step: impl Fn(&'static Step) -> Outcome) -> Outcome {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| run_step(step))).unwrap_or_else(|_| {
        Outcome { status: Status::Failed("the step panicked".into()), ..Outcome::skipped(step) }
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::super::steps::STEPS;
    use super::*;

    fn passed(step: &'static Step) -> Outcome {
        Outcome { status: Status::Passed, ..Outcome::skipped(step) }
    }

    #[test]
    fn a_step_starts_after_the_steps_that_it_needs() {
        let done = Mutex::new(Vec::new());
        let run_step = |step: &'static Step| {
            let mut done = done.lock().unwrap();
            assert!(step.needs.iter().all(|name| done.contains(name)), "{}", step.name);
            done.push(step.name);
            passed(step)
        };
        let outcomes = run(&STEPS.iter().collect::<Vec<_>>(), run_step, || {});
        assert_eq!(outcomes.len(), STEPS.len());
        assert!(outcomes.iter().all(|outcome| outcome.status == Status::Passed));
    }

    #[test]
    fn a_failure_skips_only_the_steps_that_need_it() {
        let failures = AtomicUsize::new(0);
        let run_step = |step: &'static Step| {
            assert_ne!(step.name, "build-release");
            passed(step)
        };
        let count = || _ = failures.fetch_add(1, Ordering::Relaxed);
        let outcomes = run(&STEPS.iter().collect::<Vec<_>>(), run_step, count);
        let skipped = outcomes.iter().filter(|outcome| outcome.status == Status::Skipped);
        assert_eq!(
            skipped.map(|it| it.step.name).collect::<Vec<_>>(),
            ["suites", "conditions", "benchmark"]
        );
        assert_eq!(failures.into_inner(), 1);
    }
}
