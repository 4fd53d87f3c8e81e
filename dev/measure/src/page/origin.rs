//! Says which commits and machines the page's figures come from.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::machine::Machine;
use crate::record::Record;
use crate::summary::Spread;

/// Describes the origin of most records, and lists the exceptions. Each record comes with the name
/// of its row or section.
pub fn describe(records: &[(&str, &Record)]) -> String {
    let mut origins = BTreeMap::<_, Vec<_>>::new();
    for &(name, record) in records {
        origins.entry(record.origin()).or_default().push((name, record));
    }
    let mut origins = Vec::from_iter(origins);
    origins.sort_by_key(|it| Reverse(it.1.len()));
    let Some((((commit, machine), most), others)) = origins.split_first() else {
        return String::new();
    };
    let hardware = |machine: &Machine| {
        hardware(&Vec::from_iter(records.iter().map(|it| it.1).filter(|it| it.machine == *machine)))
    };
    let (day, usual) = (&most[0].1.day, hardware(machine));
    let mut text =
        format!("Commit {commit:.7} was measured on {day}, on this machine:\n{usual}.\n");
    if !others.is_empty() {
        text += "These figures come from other runs:\n\n";
    }
    for ((commit, other), group) in others {
        let mut names = Vec::new();
        for part in group.chunk_by(|a, b| a.0 == b.0) {
            let is_whole = records.iter().filter(|it| it.0 == part[0].0).count() == part.len();
            names.push(format!("{}\"{}\"", if is_whole { "" } else { "part of " }, part[0].0));
        }
        let place = if other == machine { "the same machine".into() } else { hardware(other) };
        text += &format!("- {}: {commit:.7} ({}), on {place}.\n", names.join(", "), group[0].1.day);
    }
    text
}

/// Describes the machine of one or more records, and the conditions meanwhile.
fn hardware(records: &[&Record]) -> String {
    let range = |decimals: usize, value: fn(&Record) -> f64| {
        let spread = Spread::of(&records.iter().map(|it| value(it)).collect::<Vec<_>>());
        let ends = spread.iter().flat_map(|it| [it.min, it.max]);
        let mut ends: Vec<String> = ends.map(|end| format!("{end:.decimals$}")).collect();
        ends.dedup();
        ends.join("–")
    };
    format!(
        "{}, {};\nfdatasync {} ms, sequential writes {} MB/s, CPU steal {}%",
        records[0].machine.cpu,
        records[0].machine.system,
        range(2, |it| it.disk.sync_ms),
        range(0, |it| it.disk.write_mb_per_s),
        range(0, |it| it.stolen * 100.0),
    )
}
