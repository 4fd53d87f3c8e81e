//! Repeats measurements during which the host took CPU time from this virtual machine.

use std::time::{Duration, Instant};

use anyhow::Result;

use crate::record::Measurements;

/// A measurement is disturbed if the host has stolen more than this share of the CPU time.
const LIMIT: f64 = 0.10;
const REPEATS_MAX: usize = 2;

/// Counts of faults. A result has the highest of all attempts, so that a repeat hides none.
const FAULTS: &[&str] = &["elections", "expired", "dropped"];

const MARK: &str = " †";
const FOOTNOTE: &str = "\n† The host stole over 10% of the CPU time in a round of this row.\n";

/// One measurement of one row.
#[derive(Debug, Clone, Default)]
pub struct Attempt {
    /// The share of CPU time that the host stole meanwhile.
    pub stolen: f64,
    pub figures: Measurements,
    pub failure: Option<String>,
}

impl Attempt {
    fn needs_repeat(&self) -> bool {
        self.stolen > LIMIT && self.failure.is_none()
    }

    /// Keeps a failed attempt, or else the one with less steal.
    fn merge(&mut self, mut other: Self) {
        if self.failure.is_none() && (other.failure.is_some() || other.stolen < self.stolen) {
            std::mem::swap(self, &mut other);
        }
        for (key, count) in other.figures.into_iter().filter(|it| FAULTS.contains(&&*it.0)) {
            let kept = self.figures.entry(key).or_default();
            *kept = kept.max(count);
        }
    }
}

/// Measures a round of `rows` rows, and repeats it while one is disturbed. Returns a result per row.
///
/// `measure` gets the number of rows to run. A repeat starts at the first row, because earlier rows
/// warm the server up, and ends with the last disturbed one. Repeats use up `budget`, and none
/// starts that is expected to exceed it.
///
/// # Errors
/// Returns the first error of `measure`.
pub fn repeat_disturbed(
    rows: usize,
    budget: &mut Duration,
    mut measure: impl FnMut(usize) -> Result<Vec<Attempt>>,
) -> Result<Vec<Attempt>> {
    let started = Instant::now();
    let mut kept = measure(rows)?;
    let expected = started.elapsed();
    for _ in 0..REPEATS_MAX {
        let Some(last) = kept.iter().rposition(Attempt::needs_repeat) else { break };
        if expected >= *budget {
            break;
        }
        let started = Instant::now();
        println!("CPU steal was {:.0}%; repeating the round", 100.0 * kept[last].stolen);
        for (kept, attempt) in kept.iter_mut().zip(measure(last + 1)?) {
            kept.merge(attempt);
        }
        *budget = budget.saturating_sub(started.elapsed());
    }
    Ok(kept)
}

/// Returns a row's title, with a mark if one of its rounds was disturbed.
pub fn marked(title: &str, mut stolen: impl Iterator<Item = f64>) -> String {
    format!("{title}{}", if stolen.any(|it| it > LIMIT) { MARK } else { "" })
}

/// Explains the mark below a table that has one.
pub fn with_footnote(table: String) -> String {
    if table.contains(MARK) { table + FOOTNOTE } else { table }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the steal that is kept, and checks that exactly these attempts are made.
    fn kept_steal(mut budget: Duration, attempts: &[&[f64]]) -> Vec<f64> {
        let mut left = attempts.iter();
        let kept = repeat_disturbed(attempts[0].len(), &mut budget, |rows| {
            let steal = left.next().unwrap();
            assert_eq!(steal.len(), rows);
            Ok(steal.iter().map(|&stolen| Attempt { stolen, ..Attempt::default() }).collect())
        });
        assert_eq!(left.len(), 0);
        kept.unwrap().iter().map(|it| it.stolen).collect()
    }

    #[test]
    fn a_disturbed_round_is_repeated_at_most_twice() {
        assert_eq!(kept_steal(Duration::MAX, &[&[0.0, 0.1]]), [0.0, 0.1]);
        assert_eq!(kept_steal(Duration::MAX, &[&[0.0, 0.11, 0.0], &[0.5, 0.02]]), [0.0, 0.02, 0.0]);
        assert_eq!(kept_steal(Duration::MAX, &[&[0.4], &[0.2], &[0.3]]), [0.2]);
        assert_eq!(kept_steal(Duration::ZERO, &[&[0.4]]), [0.4]);
    }

    #[test]
    fn a_repeat_hides_no_fault() {
        let attempt = |stolen, expired, pause_s| {
            let figures = [("expired".into(), expired), ("pause_s".into(), pause_s)].into();
            Attempt { stolen, figures, failure: None }
        };
        let mut kept = attempt(0.4, 1.0, 9.0);
        kept.merge(attempt(0.2, 0.0, 2.0));
        assert_eq!(kept.figures, attempt(0.2, 1.0, 2.0).figures);
        kept.merge(Attempt {
            stolen: 0.5,
            failure: Some("no leader".into()),
            ..Attempt::default()
        });
        kept.merge(attempt(0.0, 0.0, 2.0));
        assert!(kept.failure.is_some() && !kept.needs_repeat());
    }
}
