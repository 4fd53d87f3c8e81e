//! `xtask fetch`: downloads the tests' dependencies with the standard package managers.
//!
//! Each item is a folder under `.cache`. It is complete if its stamp file matches its recipe.
//! Otherwise it is outdated or left from an interrupted run, and is fetched again.

mod auditable;
mod c_client;
mod conda;
mod debian;
mod java;
mod nextest;
mod node;
mod python;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
pub use devtools::pins;

pub use self::auditable::cargo_auditable;
pub use self::conda::{conda_environment, is_on_path, program};
pub use self::debian::containerd;
pub use self::nextest::nextest;
pub use self::node::mermaid;
pub use self::python::python_with;
use crate::process::run_quiet;
use crate::workspace::cache;

/// Time limit for one package manager command.
const DEADLINE: Duration = Duration::from_secs(300);

/// The file that records the recipe of a complete folder.
const STAMP: &str = ".fetched";

/// A function that fills an item's folder.
type Make = Box<dyn Fn(&Path) -> Result<()> + Send>;

/// A dependency to fetch into one folder.
struct Item {
    /// The name shown in progress lines.
    name: String,
    /// The destination.
    folder: PathBuf,
    /// Everything that determines the content. A change causes a new fetch.
    recipe: String,
    /// Fills the folder, which exists and is empty.
    make: Make,
}

/// Fetches the missing items. Registries are used in parallel, with one item at a time from each.
pub fn run() -> Result<()> {
    if is_on_path("micromamba") {
        program(&pins::HELM)?;
    }
    fs::create_dir_all(cache())?;
    let _lock = lock()?;
    let debian = debian::items().into_iter().chain([c_client::item()]).collect();
    let families = [java::items()?, python::items(), debian, node::items()];
    let results = thread::scope(|scope| {
        let threads =
            families.map(|items| scope.spawn(move || items.iter().try_for_each(ensure_fetched)));
        threads.map(|thread| thread.join().unwrap_or_else(|_| bail!("a fetch thread panicked")))
    });
    results.into_iter().collect()
}

/// Installs cargo-nextest for [`nextest()`], unless it is on `PATH`.
pub fn install_nextest() -> Result<()> {
    if *nextest::IS_ON_PATH {
        return Ok(());
    }
    fs::create_dir_all(cache())?;
    let _lock = lock()?;
    ensure_fetched(&nextest::item())
}

/// Fetches an item that [`run`] leaves out, unless it is up to date. Returns its folder.
fn fetch_on_demand(item: Item) -> Result<PathBuf> {
    if !is_fetched(&item) {
        fs::create_dir_all(cache())?;
        let _lock = lock()?;
        ensure_fetched(&item)?;
    }
    Ok(item.folder)
}

/// Waits for the fetch lock of this checkout. Dropping the file releases the lock.
fn lock() -> Result<fs::File> {
    let file = fs::File::create(cache().join("lock"))?;
    if file.try_lock().is_err() {
        println!("fetch: another fetch is running in this tree, waiting for it");
        file.lock()?;
    }
    Ok(file)
}

fn is_fetched(item: &Item) -> bool {
    fs::read_to_string(item.folder.join(STAMP)).is_ok_and(|recipe| recipe == item.recipe)
}

/// Fetches an item unless it is up to date.
fn ensure_fetched(item: &Item) -> Result<()> {
    if is_fetched(item) {
        println!("fetch: {:<28} present", item.name);
        return Ok(());
    }
    let started = Instant::now();
    if item.folder.exists() {
        fs::remove_dir_all(&item.folder)?;
    }
    fs::create_dir_all(&item.folder)?;
    println!("fetch: {:<28} fetching", item.name);
    (item.make)(&item.folder).with_context(|| format!("fetching {} failed", item.name))?;
    fs::write(item.folder.join(STAMP), &item.recipe)?;
    println!("fetch: {:<28} done in {} s", item.name, started.elapsed().as_secs());
    Ok(())
}

/// Runs a package manager command in `folder`.
fn client(program: &str, folder: &Path, args: &[&str]) -> Result<()> {
    run_quiet(Command::new(program).args(args).current_dir(folder), DEADLINE)
}

/// Converts a path to a command argument.
fn text(path: &Path) -> Result<&str> {
    path.to_str().with_context(|| format!("{} is not UTF-8", path.display()))
}
