//! The performance targets, and the table that compares a run with them.

use crate::grid;
use crate::subject::Subject::{Null, Rookeeper};
use crate::summary::Summary;

/// What the median of a row's first metric has to reach.
#[derive(Debug, Clone, Copy)]
enum Target {
    /// Better than Apache ZooKeeper by at least this factor, in the median round.
    TimesJava(f64),
    /// At least this percentage of the null server's median.
    PercentOfNull(f64),
    /// At most this factor, for a metric that is a ratio itself.
    AtMost(f64),
}

/// The rows outside the grid that have a target.
const TARGETS: &[(&str, Target)] = &[
    ("W2-2ms", Target::PercentOfNull(85.0)),
    ("W3-2ms", Target::PercentOfNull(85.0)),
    ("X1-2ms", Target::PercentOfNull(85.0)),
    ("W2", Target::PercentOfNull(90.0)),
    ("W2-1k-keys", Target::PercentOfNull(90.0)),
    ("R4", Target::TimesJava(6.0)),
    ("W3", Target::TimesJava(6.0)),
    ("W6", Target::TimesJava(6.0)),
    ("W5", Target::TimesJava(6.0)),
    ("X1", Target::TimesJava(6.0)),
    ("D-get", Target::TimesJava(6.0)),
    ("D-95", Target::TimesJava(6.0)),
    ("D-50", Target::TimesJava(6.0)),
    ("D-create", Target::TimesJava(6.0)),
    ("W5", Target::PercentOfNull(50.0)),
    ("W3-10KB", Target::PercentOfNull(50.0)),
    ("L2", Target::AtMost(1.5)),
    ("C2", Target::TimesJava(5.0)),
    ("C2-TLS", Target::TimesJava(5.0)),
    ("T3", Target::AtMost(1.2)),
];

fn all() -> impl Iterator<Item = (&'static str, Target)> {
    let cells = grid::ids().map(|id| (id, Target::TimesJava(grid::RATIO_MIN)));
    TARGETS.iter().copied().chain(cells)
}

/// Returns the ids of the rows that have a target.
pub fn rows() -> impl Iterator<Item = &'static str> {
    all().map(|(id, _)| id)
}

/// Formats a Markdown table of the targets that `summaries` cover, if there are any.
pub fn table(summaries: &[Summary]) -> Option<String> {
    let line = |(id, target): (&str, Target)| {
        let summary = summaries.iter().find(|it| it.row.id == id)?;
        let (goal, measured, is_met) = target.compare(summary)?;
        let verdict = if is_met { "met" } else { "missed" };
        Some(format!("| {id} | {} | {goal} | {measured} | {verdict} |\n", summary.row.title))
    };
    let lines: String = all().filter_map(line).collect();
    let head = "| row | workload | target | measured | result |\n|---|---|---|--:|---|\n";
    (!lines.is_empty()).then(|| format!("{head}{lines}"))
}

impl Target {
    /// Returns the target and the result as text, and whether the target is met.
    fn compare(self, summary: &Summary) -> Option<(String, String, bool)> {
        let ours = summary.median(Rookeeper)?;
        Some(match self {
            Self::TimesJava(goal) => {
                let ratio = summary.ratio()?.median;
                (format!("{goal}× Apache ZooKeeper"), format!("{ratio:.2}×"), ratio >= goal)
            }
            Self::PercentOfNull(goal) => {
                let percent = 100.0 * ours / summary.median(Null)?;
                (format!("{goal}% of the null server"), format!("{percent:.1}%"), percent >= goal)
            }
            Self::AtMost(goal) => (format!("at most {goal}×"), format!("{ours:.2}×"), ours <= goal),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Record;
    use crate::rows;
    use crate::subject::Subject::Java;

    /// Summarizes one round of a row, in which each of the row's servers has a fixed value.
    fn summary(id: &str) -> Summary {
        let row = rows::find(id).unwrap();
        let metric = row.metrics[0];
        let values = [(Java, 1.0), (Rookeeper, 8.7), (Null, 10.0)];
        let measured = values.into_iter().filter(|it| row.setup.subjects.contains(&it.0));
        let records = measured.map(|(subject, value)| Record {
            subject,
            figures: [(metric.key.to_owned(), value)].into(),
            ..Record::example(id, 0, "abc")
        });
        Summary { row, metric, records: records.collect() }
    }

    #[test]
    fn each_target_has_a_row_with_the_servers_that_it_compares() {
        let table = table(&Vec::from_iter(rows().map(summary))).unwrap();
        assert_eq!(table.lines().count(), 2 + all().count());
        for line in [
            "| 85% of the null server | 87.0% | met |",
            "| 90% of the null server | 87.0% | missed |",
            "| 6× Apache ZooKeeper | 8.70× | met |",
            "| 5× Apache ZooKeeper | 0.11× | missed |",
            "| 0.9× Apache ZooKeeper | 8.70× | met |",
            "| 0.9× Apache ZooKeeper | 0.11× | missed |",
            "| at most 1.2× | 8.70× | missed |",
        ] {
            assert!(table.contains(line), "{line}\n{table}");
        }
    }
}
