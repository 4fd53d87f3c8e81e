//! Generates `docs/benchmarks.md` and its plots from the records.

mod plot;
mod sections;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::record::{Record, RecordStore};
use crate::row::Section;
use crate::rows::ROWS;
use crate::subject::Subject::{Etcd, Java, Rookeeper};
use crate::summary::{self, Spread, Summary};

/// The loads whose throughput is in the table.
const LOADS: &[&str] = &[
    "R4",
    "X1",
    "W4",
    "W6",
    "W5",
    "W3",
    "W2",
    "W1",
    "W3-10KB",
    "X1-1k-keys",
    "W6-1k-keys",
    "W5-1k-keys",
    "W3-1k-keys",
    "W2-1k-keys",
    "X1-2ms",
    "W3-2ms",
    "W2-2ms",
    "W1-2ms",
    "Q1-leader",
    "Q2-1x1",
    "Q2-2ms",
    "STEADY",
];

/// The loads whose throughput and p99 latency are also plotted.
const PLOTTED_LOADS: &[&str] =
    &["R4", "X1", "W4", "W3", "W1", "W3-10KB", "W3-2ms", "W1-2ms", "Q1-leader", "Q2-1x1", "STEADY"];

/// The other figures on the page, as row id and metric key.
const MEMORY_AND_TIME: &[(&str, &str)] = &[
    ("W1", "p99_9_us"),
    ("M1", "rss_bytes"),
    ("M3", "bytes_each"),
    ("M4-sparse", "bytes_each"),
    ("H1", "last_us"),
    ("T1", "start_s"),
    ("T2-snapshot", "start_s"),
    ("F1", "pause_s"),
    ("F3", "back_s"),
    ("N1-20M", "rss_bytes"),
    ("N1-20M", "start_s"),
    ("T3", "small_s"),
    ("T3", "large_s"),
];

/// Returns the ids of the rows that [`write()`] needs for the page below `docs`.
///
/// # Errors
/// Returns an error if the page exists and cannot be read.
pub fn rows(docs: &Path, store: &RecordStore) -> Result<Vec<String>> {
    let main = LOADS.iter().chain(MEMORY_AND_TIME.iter().map(|(id, _)| id)).copied();
    let sections = sections::rows(&read_if_present(&docs.join("benchmarks.md"))?, store)?;
    Ok(main.chain(sections).map(str::to_owned).collect())
}

fn read_if_present(path: &Path) -> Result<String> {
    Ok(if path.exists() { fs::read_to_string(path)? } else { String::new() })
}

/// Writes the page and its plots below `docs`.
///
/// # Errors
/// Returns an error, and writes nothing, if the records lack a figure of the page. A partial run
/// therefore cannot remove published figures.
pub fn write(docs: &Path, store: &RecordStore) -> Result<()> {
    let loads = |ids: &[&str], key| summarize(ids.iter().map(|&id| (id, key)), store);
    let throughput = loads(PLOTTED_LOADS, "ops_per_s")?;
    let latency = loads(PLOTTED_LOADS, "p99_us")?;
    let others = summarize(MEMORY_AND_TIME.iter().copied(), store)?;
    let all = [&loads(LOADS, "ops_per_s")?[..], &others[..]].concat();
    ensure_measured(&all)?;
    let path = docs.join("benchmarks.md");
    let old_page = read_if_present(&path)?;
    let sections = sections::render(&old_page, &sections::present(&old_page, store), store)?;
    let steady = throughput.iter().find(|it| it.row.id == "STEADY").context("no steady load")?;
    // The p99.9 latency is neither memory nor the duration of an event.
    let costs = others.iter().filter(|it| it.metric.key != "p99_9_us");
    let plots = [
        (
            "throughput",
            plot::ratios("Throughput relative to Apache ZooKeeper", &Vec::from_iter(&throughput))?,
        ),
        ("latency", plot::latencies("99th percentile latency (ms)", &Vec::from_iter(&latency))?),
        (
            "memory-and-time",
            plot::ratios(
                "Memory and time: improvement over Apache ZooKeeper",
                &Vec::from_iter(costs),
            )?,
        ),
        ("steady", plot::timeline("Operations per second, 90% get 32×16", steady)?),
    ];
    fs::create_dir_all(docs.join("benchmarks"))?;
    for (name, svg) in plots {
        fs::write(docs.join(format!("benchmarks/{name}.svg")), svg)?;
    }
    Ok(fs::write(path, fill(include_str!("template.md"), Section::Main, &all) + &sections)?)
}

/// Adds or replaces one section of the page below `docs`, and keeps the rest.
///
/// # Errors
/// Returns an error, and writes nothing, if the records lack a figure of that section.
pub fn write_section(docs: &Path, section: Section, store: &RecordStore) -> Result<()> {
    let path = docs.join("benchmarks.md");
    let page = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    let sections = sections::render(&page, &[section], store)?;
    Ok(fs::write(path, format!("{}{sections}", sections::split(&page).0))?)
}

fn fill(template: &str, section: Section, summaries: &[Summary]) -> String {
    let text = template.replace("{table}", &summary::table(section, summaries));
    let records = summaries.iter().flat_map(|summary| &summary.records);
    let etcd =
        records.clone().filter(|it| it.subject == Etcd).filter_map(|it| it.version.as_deref());
    let etcd = Vec::from_iter(BTreeSet::from_iter(etcd)).join(" and ");
    text.replace("{hardware}", &hardware(records)).replace("{etcd}", &etcd)
}

fn ensure_measured(summaries: &[Summary]) -> Result<()> {
    let missing: BTreeSet<&str> =
        summaries.iter().filter(|it| !is_measured(it)).map(|it| it.row.id).collect();
    ensure!(
        missing.is_empty(),
        "the page is unchanged, because some of its rows have no records; run `cargo xtask bench {}`",
        Vec::from_iter(missing).join(" ")
    );
    Ok(())
}

fn summarize<'a>(
    figures: impl Iterator<Item = (&'a str, &'a str)>,
    store: &RecordStore,
) -> Result<Vec<Summary>> {
    let summary = |(id, key)| {
        let row = ROWS.iter().find(|row| row.id == id)?;
        Some(Summary::of(row, *row.metrics.iter().find(|metric| metric.key == key)?, store))
    };
    figures.map(|it| summary(it).with_context(|| format!("unknown figure {it:?}"))).collect()
}

/// Returns true if each real server of the row has a result or a recorded failure.
fn is_measured(summary: &Summary) -> bool {
    let mut servers =
        [Java, Etcd, Rookeeper].into_iter().filter(|it| summary.row.setup.subjects.contains(it));
    servers.all(|server| summary.median(server).is_some() || summary.has_failed(server))
}

/// Lists each machine, with the commits that were measured on it and the conditions meanwhile.
fn hardware<'a>(records: impl IntoIterator<Item = &'a Record>) -> String {
    let mut machines = BTreeMap::<_, Vec<&Record>>::new();
    for record in records {
        machines.entry(&record.machine).or_default().push(record);
    }
    let lines = machines.iter().map(|(machine, records)| {
        let range = |decimals: usize, value: fn(&Record) -> f64| {
            let spread = Spread::of(&records.iter().map(|it| value(it)).collect::<Vec<_>>());
            let ends = spread.iter().flat_map(|it| [it.min, it.max]);
            let mut ends: Vec<String> = ends.map(|end| format!("{end:.decimals$}")).collect();
            ends.dedup();
            ends.join("–")
        };
        let commits: BTreeSet<_> =
            records.iter().map(|it| format!("{:.7} ({})", it.commit, it.day)).collect();
        format!(
            "- {}:\n  {}, {};\n  fdatasync {} ms, sequential writes {} MB/s, CPU steal {}%.\n",
            Vec::from_iter(commits).join(", "),
            machine.cpu,
            machine.system,
            range(2, |it| it.disk.sync_ms),
            range(0, |it| it.disk.write_mb_per_s),
            range(0, |it| it.stolen * 100.0),
        )
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gray::SCENARIOS;
    use crate::record::BASELINE;

    /// Records three rounds of all rows whose id does not end in `skipped`, with Rookeeper's values
    /// 8 times Java's.
    fn store(folder: &Path, skipped: &str) -> RecordStore {
        store_of(folder, |id| skipped.is_empty() || !id.ends_with(skipped))
    }

    fn store_of(folder: &Path, is_recorded: impl Fn(&str) -> bool) -> RecordStore {
        let mut store = RecordStore::open(folder.join("records.jsonl")).unwrap();
        for row in ROWS.iter().filter(|row| is_recorded(row.id)) {
            for (round, (subject, value)) in
                (0..3).flat_map(|n| [(n, (Java, 1e5)), (n, (Etcd, 2e5)), (n, (Rookeeper, 8e5))])
            {
                let figures = row
                    .metrics
                    .iter()
                    .flat_map(|it| {
                        let baseline = (format!("{BASELINE}{}", it.key), 1e6);
                        [(it.key.into(), value + f64::from(round)), baseline]
                    })
                    .collect();
                let version = (subject == Etcd).then(|| "3.4.0".to_owned());
                let record = Record::example(row.id, round, "abc");
                store.add(Record { subject, version, figures, ..record }).unwrap();
            }
        }
        store
    }

    #[test]
    fn the_page_has_figures_hardware_and_plots() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &store(folder.path(), "R1")).unwrap();
        let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
        for line in [
            "| get 32×16 | throughput | 100,001/s | 800,001/s | **8.0×** (8.0–8.0) |  | 3 | abc |",
            "| 1M znodes of 100 B | memory | 97.7 KiB | 781 KiB | **0.1×** (0.1–0.1) |  | 3 | abc |",
            "- abc (2026-01-31):\n  a processor, a system;\n  fdatasync 0.10 ms",
        ] {
            assert!(read("benchmarks.md").contains(line), "{line}");
        }
        assert!(read("benchmarks/throughput.svg").contains("8.0×"));
    }

    #[test]
    fn only_rows_with_a_disturbed_round_are_marked() {
        let docs = tempfile::tempdir().unwrap();
        let (docs, mut store) = (docs.path(), store(docs.path(), ""));
        for id in ["R4", "IS-gets"] {
            store.add(Record { stolen: 0.11, ..Record::example(id, 3, "abc") }).unwrap();
        }
        write(docs, &store).unwrap();
        let page = read_page(docs);
        assert!(page.contains("| get 32×16 † |") && page.contains("| get 4×1000 † |"), "{page}");
        assert_eq!([" † |", "\n† The host"].map(|it| page.matches(it).count()), [2, 2]);
    }

    fn read_page(docs: &Path) -> String {
        fs::read_to_string(docs.join("benchmarks.md")).unwrap()
    }

    #[test]
    fn the_published_rows_reproduce_the_page() {
        let [docs, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let docs = docs.path();
        write(docs, &store(docs, "-TLS")).unwrap();
        let (page, ids) = (read_page(docs), rows(docs, &RecordStore::default()).unwrap());
        let is_published = |id: &str| ids.iter().any(|it| it == id);
        assert!(!is_published("R1") && !is_published("R4-TLS"), "{ids:?}");
        assert!(PLOTTED_LOADS.iter().copied().chain(crate::targets::rows()).all(is_published));
        write(docs, &store_of(second.path(), is_published)).unwrap();
        assert_eq!(read_page(docs), page);
    }

    #[test]
    fn a_section_is_published_by_itself() {
        let [whole, docs, partial] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        write(whole.path(), &store(whole.path(), "")).unwrap();
        let page = read_page(whole.path());
        let (_, all) = sections::split(&page);
        let section = all.iter().find(|it| it.0 == Section::Tls).unwrap().1;
        assert!(section.contains("| get 32×16, TLS | throughput | 100,001/s | 800,001/s |"));
        let (docs, without_r4) = (docs.path(), store(docs.path(), "R4"));
        let later = "\n## Monitoring and backup\n\nkept too\n";
        for old in ["kept\n", "kept\n\n## TLS\n\nreplaced\n"] {
            fs::write(docs.join("benchmarks.md"), format!("{old}{later}")).unwrap();
            write_section(docs, Section::Tls, &without_r4).unwrap();
            assert_eq!(read_page(docs), format!("kept\n{section}{later}"));
        }
        assert!(write_section(docs, Section::Tls, &store(partial.path(), "M3-TLS")).is_err());
        assert_eq!(read_page(docs), format!("kept\n{section}{later}"));
    }

    #[test]
    fn the_etcd_section_is_inserted_before_later_sections() {
        let docs = tempfile::tempdir().unwrap();
        fs::write(docs.path().join("benchmarks.md"), "kept\n\n## TLS\n\nkept too\n").unwrap();
        write_section(docs.path(), Section::Etcd, &store(docs.path(), "")).unwrap();
        let page = read_page(docs.path());
        assert!(page.starts_with("kept\n\n## Beside etcd\n") && page.ends_with("\nkept too\n"));
        for text in ["| get 32×16 | server CPU per request | 100001 µs (", "etcd 3.4.0 "] {
            assert!(page.contains(text), "{page}");
        }
    }

    #[test]
    fn an_overhead_is_shown_as_the_change_from_its_baseline() {
        let docs = tempfile::tempdir().unwrap();
        write(docs.path(), &store(docs.path(), "")).unwrap();
        let line = "| get 32×16, a scrape every second | throughput | 1,000,000/s \
                    | 800,001/s (800,000/s–800,002/s) | **-20.0%** (-20.0 to -20.0) | 3 | abc |";
        assert!(read_page(docs.path()).contains(line), "{}", read_page(docs.path()));
    }

    #[test]
    fn a_section_needs_records_only_once_it_is_on_the_page() {
        let [docs, complete] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let (docs, partial) = (docs.path(), store(docs.path(), "-TLS"));
        write(docs, &partial).unwrap();
        assert!(!read_page(docs).contains("## TLS"));
        write(docs, &store(complete.path(), "")).unwrap();
        assert!(write(docs, &partial).is_err());
        assert!(read_page(docs).contains("## TLS"));
    }

    #[test]
    fn the_failover_section_sums_counts_and_keeps_a_published_long_row() {
        let [docs, complete] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let (docs, short) = (docs.path(), store(docs.path(), "FO-load"));
        write(docs, &short).unwrap();
        for text in ["| lost writes | 300,003 | 600,003 | 2,400,003 |  | 3 | abc |", "etcd 3.4.0 "]
        {
            assert!(read_page(docs).contains(text), "{text}");
        }
        assert!(!read_page(docs).contains("snapshots of all members"));
        write_section(docs, Section::Failover, &store(complete.path(), "")).unwrap();
        assert!(write_section(docs, Section::Failover, &short).is_err());
        assert!(read_page(docs).contains("snapshots of all members"));
    }

    #[test]
    fn the_gray_failure_section_shows_the_newest_run_unless_it_failed() {
        let docs = tempfile::tempdir().unwrap();
        let (docs, mut store) = (docs.path(), store(docs.path(), ""));
        for (round, value) in [(0, 9.0), (1, 9.0), (0, 1.0)] {
            for (row, subject) in
                SCENARIOS.iter().flat_map(|it| [(it.id, Java), (it.id, Rookeeper)])
            {
                let figures = [("reconnect_s".into(), value)].into();
                store
                    .add(Record { subject, figures, ..Record::example(row, round, "abc") })
                    .unwrap();
            }
        }
        write(docs, &store).unwrap();
        let page = read_page(docs);
        assert!(page.contains("| 1.00 / 1.00 |") && page.contains("Rounds per row: 1."), "{page}");
        let failure = Some("no leader".into());
        store.add(Record { failure, ..Record::example("latch", 0, "abc") }).unwrap();
        assert!(write_section(docs, Section::GrayFailures, &store).is_err());
        assert_eq!(read_page(docs), page);
    }

    #[test]
    fn incomplete_records_leave_the_page_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        let mut store = store(folder.path(), "F1");
        // An interrupted run at a newer commit hides the older records of its row.
        store.add(Record { subject: Java, ..Record::example("W3", 0, "def") }).unwrap();
        let error = write(folder.path(), &store).unwrap_err().to_string();
        assert!(error.ends_with("`cargo xtask bench F1 W3`"), "{error}");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
