//! Formats the figures of both servers, and marks where Rookeeper is worse.

use super::figure::{COMMON, Figure, SPECIFIC};
use super::scenarios::SCENARIOS;
use crate::record::Measurements;
use crate::row::{Metric, Unit};
use crate::steal;
use crate::subject::Subject;

/// A time of Rookeeper's is marked if it exceeds Apache ZooKeeper's by more than this.
const TOLERANCE_S: f64 = 1.0;

/// The result of one trial.
pub struct Outcome {
    pub scenario: &'static str,
    pub subject: Subject,
    pub figures: Measurements,
    /// The share of CPU time that the host stole meanwhile.
    pub stolen: f64,
}

/// Formats a Markdown table of the common figures, and one of the probes' figures.
pub fn tables(outcomes: &[Outcome]) -> String {
    let names = Vec::from_iter(COMMON.iter().map(|it| it.name)).join(" | ");
    let mut text = format!("| fault | {names} |\n|---|{}\n", "--:|".repeat(COMMON.len()));
    let mut specific = String::new();
    for scenario in SCENARIOS {
        let rounds = outcomes.iter().filter(|it| it.scenario == scenario.id);
        let title = steal::marked(scenario.title, rounds.map(|it| it.stolen));
        let cell = |metric: &Metric| format_cell(outcomes, scenario.id, *metric);
        if let Some(cells) = COMMON.iter().map(cell).collect::<Option<Vec<_>>>() {
            text += &format!("| {title} | {} |\n", cells.join(" | "));
        }
        for (name, cell) in SPECIFIC.iter().filter_map(|it| Some((it.name, cell(it)?))) {
            specific += &format!("| {title} | {name} | {cell} |\n");
        }
    }
    if !specific.is_empty() {
        text += &format!("\n| fault | metric | seconds |\n|---|---|--:|\n{specific}");
    }
    steal::with_footnote(text)
}

/// Formats Apache ZooKeeper's median and Rookeeper's worst round, because a median would hide a race
/// that it loses only sometimes. Returns `None` if neither has a value.
fn format_cell(outcomes: &[Outcome], scenario: &str, metric: Metric) -> Option<String> {
    let [java, ours] = [Subject::Java, Subject::Rookeeper].map(|subject| {
        let rounds = outcomes.iter().filter(|it| (it.scenario, it.subject) == (scenario, subject));
        let mut values = Vec::from_iter(rounds.filter_map(|it| Figure::find(&it.figures, metric)));
        values.sort_by(|a, b| a.value.total_cmp(&b.value));
        if subject == Subject::Java { values.get(values.len() / 2).copied() } else { values.pop() }
    });
    java.or(ours)?;
    let is_time = metric.unit == Unit::Seconds;
    let is_marked = is_time && java.zip(ours).is_some_and(|(java, ours)| is_worse(ours, java));
    let decimals = if is_time { 2 } else { 0 };
    let [java, ours] = [java, ours].map(|figure| match figure {
        Some(Figure { value, is_lower_bound: true }) => format!("≥{}", value.floor()),
        Some(Figure { value, .. }) => format!("{value:.decimals$}"),
        None => "–".into(),
    });
    Some(if is_marked { format!("{java} / **{ours} (!)**") } else { format!("{java} / {ours}") })
}

fn is_worse(ours: Figure, java: Figure) -> bool {
    ours.value > java.value + TOLERANCE_S || (ours.is_lower_bound && !java.is_lower_bound)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gray::figure::{ELECTIONS, READ_GAP};

    fn cell_beside_two(metric: Metric, ours: Figure) -> String {
        let java = [9.0, 1.0, 2.0].map(|it| (Subject::Java, Figure::exact(it)));
        let ours = [Figure::default(), ours, Figure::default()].map(|it| (Subject::Rookeeper, it));
        let rounds = java.into_iter().chain(ours);
        let outcomes = rounds.map(|(subject, it)| Outcome {
            scenario: "a",
            stolen: 0.0,
            subject,
            figures: [it.to_entry(metric)].into(),
        });
        format_cell(&Vec::from_iter(outcomes), "a", metric).unwrap()
    }

    #[test]
    fn a_time_is_marked_if_it_is_over_a_second_worse_or_did_not_end() {
        assert_eq!(cell_beside_two(READ_GAP, Figure::exact(3.0)), "2.00 / 3.00");
        assert_eq!(cell_beside_two(READ_GAP, Figure::exact(3.1)), "2.00 / **3.10 (!)**");
        let open = Figure { value: 2.0, is_lower_bound: true };
        assert_eq!(cell_beside_two(READ_GAP, open), "2.00 / **≥2 (!)**");
        assert_eq!(cell_beside_two(ELECTIONS, Figure::exact(5.0)), "2 / 5");
    }
}
