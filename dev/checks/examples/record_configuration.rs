//! Regenerates `tests/configuration/table.toml`.
//!
//! Runs Apache ZooKeeper and Rookeeper's parser on each case and records both outcomes. Review the
//! diff before committing it. The arguments are case names; the default is all cases. `--ours`
//! skips Apache ZooKeeper. A new kind of difference belongs in `docs/reference/configuration.md`.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::Result;
use harness::configuration::{Case, Table, read, run};
use harness::{Kind, Release};

const WORKERS: usize = 2;

fn main() -> Result<()> {
    let (options, names): (Vec<String>, Vec<String>) =
        std::env::args().skip(1).partition(|word| word.starts_with("--"));
    let java = options.is_empty();
    let mut table = Table::load()?;
    let chosen =
        table.case.iter_mut().filter(|case| names.is_empty() || names.contains(&case.name));
    let chosen: Vec<Mutex<&mut Case>> = chosen.map(Mutex::new).collect();
    let next = AtomicUsize::new(0);
    thread::scope(|scope| {
        let work = || -> Result<()> {
            while let Some(case) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
                record(java, &mut case.lock().expect("no worker panics"))?;
            }
            Ok(())
        };
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("no worker panics"))
    })?;
    table.save()
}

fn record(java: bool, case: &mut Case) -> Result<()> {
    if java {
        case.java = run(&Kind::Java(Release::V3_9), case)?;
    }
    let (ours, says) = read(case)?;
    if !case.at_start {
        case.ours = ours;
    }
    case.says = says;
    Ok(())
}
