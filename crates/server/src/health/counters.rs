//! Sequence counters that approach their end. There sequential creates fail, so no client can take
//! a lock (C-223).

use formats::finding::{Finding, Kind};
use node::Visibility;
use tree::Tree;

/// From this percentage of its range on, a counter is an error. At 100 creates a second, the rest
/// lasts for two and a half days.
const EXHAUSTED_PERCENT: i64 = 99;

/// Bounds the report. Each znode that is replaced makes room for the next.
const FINDINGS_MAX: usize = 8;

const REMEDY: &str = "sequential creates fail from 2147483647 on, or repeat their names under a Java \
    leader; replace that znode as docs/operations/troubleshooting.md#a-high-sequence-counter says";

/// Without a `visibility`, the findings have whole paths.
pub(crate) fn check(tree: &Tree, visibility: Option<Visibility<'_>>) -> Vec<Finding> {
    let mut counters: Vec<_> = tree.high_counters().collect();
    counters.sort_by_key(|(_, counter)| -counter);

    let describe = |(path, counter): (&str, i32)| {
        let znode = match visibility.and_then(|it| it.cut(tree, path)) {
            Some(cut) => format!("{cut} (the server's log has the whole path)"),
            None => path.to_owned(),
        };
        let percent = i64::from(counter) * 100 / i64::from(i32::MAX);
        let kind =
            if percent >= EXHAUSTED_PERCENT { Kind::CounterExhausted } else { Kind::CounterHigh };

        let problem = match counter {
            i32::MAX => format!("the sequence counter of {znode} is {counter}"),
            _ => format!("the sequence counter of {znode} has used {percent}% of its range"),
        };
        Finding::new(kind, problem, REMEDY)
    };
    counters.into_iter().take(FINDINGS_MAX).map(describe).collect()
}
