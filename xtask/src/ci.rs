//! `xtask ci`: selects the steps, checks their prerequisites, runs them and reports the result.

pub mod bare;
mod job;
mod linters;
mod nextest;
mod prerequisites;
mod report;
mod scenarios;
mod scheduler;
mod steps;
mod suites;
mod test_tree;

use anyhow::{Result, bail, ensure};

use self::job::Job;
use self::steps::{STEPS, Step};
use crate::conditions::Conditions;
use crate::{process, workspace};

/// The steps of `--quick`.
const QUICK: &[&str] = &["format", "tidy", "lints", "unit"];

/// The options of `cargo xtask ci`.
#[derive(clap::Args, Default)]
pub struct Options {
    /// Run only this step or suite, and the builds that it needs. A suite is a folder or file of
    /// tests/, such as `ensemble`, `doctor` or `clients/kazoo`. May be repeated.
    #[arg(long, value_name = "STEP", value_delimiter = ',')]
    only: Vec<String>,
    /// Run only the tests whose name contains this text.
    #[arg(long, value_name = "NAME", requires = "only")]
    test: Option<String>,
    /// After a failure, run everything that does not depend on the failed step.
    #[arg(long)]
    keep_going: bool,
    /// Run only what does not need Java: format, tidy, lints and unit.
    #[arg(long, conflicts_with = "only")]
    quick: bool,
    /// Add more of the same: more seeds, the search for each mutant, three more sets of
    /// conditions, and all versions of Apache ZooKeeper. The suites run the fully optimized binary.
    #[arg(long, conflicts_with = "quick", default_value_if("exhaustive", "true", "true"))]
    full: bool,
    /// Like --full, but take no samples: every set of conditions, every combination of disks and
    /// every mixed ensemble. Each release needs this.
    #[arg(long, conflicts_with = "quick")]
    exhaustive: bool,
    /// List the steps and suites.
    #[arg(long, exclusive = true)]
    list: bool,
}

impl Options {
    /// The options of `--only STEP`.
    #[must_use]
    pub fn only(step: &str) -> Self {
        Self { only: vec![step.to_owned()], ..Self::default() }
    }

    /// The value for this run's size.
    fn by_size<T>(&self, [usual, full, exhaustive]: [T; 3]) -> T {
        match (self.exhaustive, self.full) {
            (true, _) => exhaustive,
            (false, true) => full,
            (false, false) => usual,
        }
    }
}

/// The steps and suites of a run.
struct Selection {
    /// In the order of [`STEPS`].
    steps: Vec<&'static Step>,
    /// The suites that the step `suites` is limited to. Empty means all.
    suites: Vec<String>,
}

/// Runs the selected steps.
pub fn run(options: &Options) -> Result<()> {
    if options.list {
        STEPS.iter().for_each(|step| println!("{:<15}{}", step.name, step.description));
        return print_suites();
    }
    let selection = select(options, &test_tree::names()?)?;
    prerequisites::check(selection.steps.iter().flat_map(|step| step.requires))?;
    let seed = workspace::seed()?;
    let conditions = Conditions::from_environment()?.unwrap_or_else(|| Conditions::from_seed(seed));
    println!("ci: seed {seed}; conditions {conditions}");
    println!("ci: full logs are in {}", job::log_folder().display());

    let run_step = |step: &'static Step| {
        let job = Job::new(step, seed, conditions, options, &selection.suites);
        job.run()
    };
    let on_failure = || {
        if !options.keep_going {
            process::cancel_all();
        }
    };
    let outcomes = scheduler::run(&selection.steps, run_step, on_failure);
    report::print(&outcomes, seed, options.by_size(["", " --full", " --exhaustive"]))
}

/// Prints each subject with its parts.
fn print_suites() -> Result<()> {
    let paths = test_tree::paths()?;

    println!("\nsuites: each folder and file of tests/, by its path or the end of its path");
    for subject in paths.iter().filter(|path| !path.contains('/')) {
        let inner = paths.iter().filter_map(|path| path.strip_prefix(&format!("{subject}/")));
        let parts: Vec<&str> = inner.filter(|part| !part.contains('/')).collect();
        println!("{subject:<15}{}", parts.join(", "));
    }
    Ok(())
}

fn select(options: &Options, known_suites: &[String]) -> Result<Selection> {
    let mut names: Vec<&str> = match (options.quick, options.only.is_empty()) {
        (true, _) => QUICK.to_vec(),
        (false, true) => STEPS.iter().map(|step| step.name).collect(),
        (false, false) => Vec::new(),
    };
    let mut suites = Vec::new();
    for name in &options.only {
        if STEPS.iter().any(|step| step.name == name) {
            names.push(name);
        } else if known_suites.contains(name) {
            suites.push(name.clone());
        } else {
            bail!("no step or suite is named `{name}`; `cargo xtask ci --list` shows them");
        }
    }
    if names.contains(&steps::SUITES) {
        suites.clear();
    } else if !suites.is_empty() {
        names.push(steps::SUITES);
    }
    for step in STEPS.iter().filter(|step| names.contains(&step.name)) {
        let name = step.name;
        ensure!(options.test.is_none() || step.has_tests, "--test does not apply to `{name}`");
    }
    // A step needs only earlier steps, so one pass from the end finds them all.
    for step in STEPS.iter().rev() {
        if names.contains(&step.name) {
            names.extend(step.needs);
        }
    }
    let steps = STEPS.iter().filter(|step| names.contains(&step.name)).collect();
    Ok(Selection { steps, suites })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(options: &Options) -> Result<(Vec<&'static str>, Vec<String>)> {
        let selection = select(options, &["kazoo".into(), "shell".into()])?;
        Ok((selection.steps.iter().map(|step| step.name).collect(), selection.suites))
    }

    #[test]
    fn a_step_brings_what_it_needs_and_nothing_else() {
        assert_eq!(selected(&Options::only("format")).unwrap().0, ["format"]);
        assert_eq!(selected(&Options::only("unit")).unwrap().0, ["nextest", "build-tests", "unit"]);
        assert_eq!(selected(&Options::default()).unwrap().0.len(), STEPS.len());
    }

    #[test]
    fn a_suite_name_limits_the_suites_step() {
        let (steps, suites) = selected(&Options::only("kazoo")).unwrap();
        assert!(["fetch", "build-release", "suites"].iter().all(|step| steps.contains(step)));
        assert_eq!(suites, ["kazoo"]);
        let both = Options { only: vec!["kazoo".into(), "suites".into()], ..Options::default() };
        assert!(selected(&both).unwrap().1.is_empty());
    }

    #[test]
    fn quick_needs_neither_java_nor_a_release_build() {
        let (steps, _) = selected(&Options { quick: true, ..Options::default() }).unwrap();
        assert!(!steps.contains(&"fetch") && !steps.contains(&"build-release"), "{steps:?}");
    }

    #[test]
    fn unusable_options_are_refused() {
        assert!(selected(&Options::only("kazo")).unwrap_err().to_string().contains("`kazo`"));
        let options = Options { test: Some("x".into()), ..Options::only("lints") };
        assert!(selected(&options).unwrap_err().to_string().contains("--test"));
    }
}
