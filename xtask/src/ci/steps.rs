//! The steps of `xtask ci`, and what each runs.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};

use super::job::Job;
use super::nextest::{self, Run};
use super::prerequisites::{self as tools, Prerequisite};
use super::suites::{self, SUITE_TESTS};
use super::{bare, linters, scenarios};
use crate::workspace::{BIN, binary, cache, release_build, root, target};
use crate::{cargo, fetch, package, platforms, tidy};

/// The step that runs the suites.
pub(super) const SUITES: &str = "suites";

/// The tests that the step `simulator` runs, with more seeds than `cargo test`.
const SIMULATOR_TESTS: &str = "(package(=rookeeper-sim) & kind(test)) | package(=rookeeper-fuzz)";

/// The searches for mutants that run without `--full`.
const MUTANT_SAMPLE: &str =
    "test(/^checks::(durability|lease|quorum)$/) | test(=a_failure_can_be_read)";

/// The benchmark rows that CI runs: reads and writes on one server, a start, and a failover.
const BENCHMARK_ROWS: &[&str] = &["R4", "W3", "T2-snapshot", "F1"];

/// Steps of one lane run in order. The lanes run side by side.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Lane {
    /// Short checks and downloads.
    Setup,
    /// The test build, and the tests that have deadlines.
    Tests,
    /// The release build.
    Release,
    /// Pure computation, at the lowest priority. It uses the CPU time that the suites leave while
    /// they wait, and does not delay them.
    Background,
}

/// One step.
pub(super) struct Step {
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    pub(super) lane: Lane,
    /// Earlier steps that must pass first.
    pub(super) needs: &'static [&'static str],
    /// What the machine must have.
    pub(super) requires: &'static [Prerequisite],
    /// True if `--test` applies.
    pub(super) has_tests: bool,
    pub(super) run: fn(&mut Job) -> Result<()>,
}

const CHECK: Step = Step {
    name: "",
    description: "",
    lane: Lane::Setup,
    needs: &[],
    requires: &[],
    has_tests: false,
    run: |_| Ok(()),
};

const TESTS: Step = Step { needs: &["nextest", "build-tests"], has_tests: true, ..CHECK };

pub(super) const STEPS: &[Step] = &[
    // First, because the test build waits for it.
    Step {
        name: "nextest",
        description: "install cargo-nextest, unless it is on PATH",
        run: |_| fetch::install_nextest(),
        ..CHECK
    },
    Step {
        name: "format",
        description: "rustfmt",
        requires: &[tools::RUSTFMT],
        run: |job| job.check(&mut cargo::command("fmt --all --check -- -l")),
        ..CHECK
    },
    Step {
        name: "tidy",
        description: "crate dependencies, file sizes, the architecture map, the ledger, links",
        run: |_| tidy::run(),
        ..CHECK
    },
    Step {
        name: "package",
        description: "every published crate can be packaged, with license, readme and profile",
        run: package,
        ..CHECK
    },
    Step {
        name: "fetch",
        description: "download Apache ZooKeeper and the other clients",
        requires: tools::FETCH,
        run: |_| fetch::run(),
        ..CHECK
    },
    Step {
        name: "web-types",
        description: "tsc on the console's page and the manual's site",
        needs: &["fetch"],
        run: |job| {
            ["crates/console", "xtask/site"]
                .into_iter()
                .try_for_each(|project| job.check(web_tool("tsc").args(["--project", project])))
        },
        ..CHECK
    },
    Step {
        name: "web-lints",
        description: "ESLint on the console's page, the manual's site and their tests",
        needs: &["fetch"],
        run: |job| {
            let config = ["--max-warnings=0", "--config", "crates/console/eslint.config.cjs"];
            job.check(web_tool("eslint").args(config).args([
                "crates/console/web",
                "dev/clients/console",
                "dev/clients/node/refused.js",
                "xtask/site/site.js",
            ]))
        },
        ..CHECK
    },
    Step {
        name: "python-lints",
        description: "Ruff on the Python programs that have type annotations",
        requires: &[tools::RUFF],
        run: linters::python_programs,
        ..CHECK
    },
    Step {
        name: "python-types",
        description: "mypy on the cookbook's Python programs",
        needs: &["fetch"],
        run: linters::python_types,
        ..CHECK
    },
    Step {
        name: "shell-lints",
        description: "shellcheck on the scripts of the packages, the image and the cookbook",
        requires: &[tools::SHELLCHECK],
        run: linters::shell_scripts,
        ..CHECK
    },
    Step {
        name: "workflow-lints",
        description: "actionlint on the GitHub workflows",
        requires: &[tools::ACTIONLINT, tools::SHELLCHECK],
        run: linters::workflows,
        ..CHECK
    },
    Step {
        name: "chart-lints",
        description: "helm lint, and the chart values of each release",
        requires: &[tools::HELM],
        run: linters::charts,
        ..CHECK
    },
    Step {
        name: "dependencies",
        description: "cargo-deny: bans, licenses and sources",
        requires: &[tools::CARGO_DENY],
        run: linters::dependencies,
        ..CHECK
    },
    Step {
        name: "site",
        description: "with --full, the manual's site: its links, and its pages in Chromium",
        needs: &["fetch"],
        run: site,
        ..CHECK
    },
    Step {
        name: "build-release",
        description: "with --full, the binary for the suites, exactly as users get it",
        lane: Lane::Release,
        requires: tools::BUILD,
        run: build_release,
        ..CHECK
    },
    Step {
        name: "build-tests",
        description: "all tests, with the mutants compiled in",
        lane: Lane::Tests,
        needs: &["nextest"],
        requires: tools::BUILD,
        run: nextest::build,
        ..CHECK
    },
    Step {
        name: "unit",
        description: "unit, golden and property tests",
        lane: Lane::Tests,
        requires: tools::BARE_MACHINE,
        run: unit,
        ..TESTS
    },
    Step {
        name: SUITES,
        description: "real processes, beside Apache ZooKeeper and with other clients",
        lane: Lane::Tests,
        needs: &["fetch", "build-release", "build-tests"],
        requires: tools::SUITES,
        run: suites::run,
        ..TESTS
    },
    Step {
        name: "conditions",
        description: "with --full, real clients under more sets of conditions",
        lane: Lane::Tests,
        needs: &["fetch", "build-release", "build-tests"],
        requires: tools::SUITES,
        run: suites::run_under_further_conditions,
        ..TESTS
    },
    Step {
        name: "scenarios",
        description: "the test of each known bug fails when that bug is enabled",
        lane: Lane::Tests,
        needs: &["fetch", "build-tests"],
        run: scenarios::run,
        ..TESTS
    },
    Step {
        name: "benchmark",
        description: "a few benchmark rows, to show that the benchmark runs",
        lane: Lane::Tests,
        needs: &["fetch", "build-release", "build-tests"],
        run: benchmark,
        ..CHECK
    },
    Step {
        name: "docs",
        description: "rustdoc, and the examples in the API documentation",
        lane: Lane::Background,
        needs: &["build-tests"],
        run: docs,
        ..CHECK
    },
    // After `docs`, so that it does not take the build lock before `build-tests`.
    Step {
        name: "lints",
        description: "clippy",
        lane: Lane::Background,
        requires: &[tools::CLIPPY],
        run: |job| {
            job.check(cargo::test_build("clippy --all-targets").args(["--", "-D", "warnings"]))
        },
        ..CHECK
    },
    Step {
        name: "simulator",
        description: "simulator runs, searches for mutants, and the fuzz targets",
        lane: Lane::Background,
        requires: tools::BARE_MACHINE,
        run: simulator,
        ..TESTS
    },
    Step {
        name: "platforms",
        description: "with --full, clippy on the product and its tests for macOS and Windows",
        lane: Lane::Background,
        requires: &[tools::CLIPPY],
        run: other_platforms,
        ..CHECK
    },
];

fn package(job: &mut Job) -> Result<()> {
    job.check(&mut package::command_without_build())?;
    package::check_contents()
}

/// A program from the npm packages for the console.
fn web_tool(name: &str) -> Command {
    let modules = cache().join("web/node_modules");
    let mut command = Command::new(modules.join(".bin").join(name));
    command.current_dir(root()).env("NODE_PATH", modules);
    command
}

fn site(job: &mut Job) -> Result<()> {
    if !job.options.full {
        job.print("skipped; it needs --full");
        return Ok(());
    }
    let site = crate::docs::build()?;

    let mut node = Command::new("node");
    node.arg(root().join("dev/clients/console/manual.js")).arg(site);
    node.env("NODE_PATH", cache().join("web/node_modules"));
    job.check(node.env("CHROMIUM_ROOT", cache().join("chromium")))
}

/// The binary that the suites run. Only `--full` pays for a second build.
pub(super) fn binary_under_test(job: &Job) -> Result<PathBuf> {
    let built = match job.options.full {
        true => target().join("release/rookeeper"),
        false => cargo::test_program("rookeeper"),
    };
    Ok(std::path::absolute(std::env::var_os(BIN).map_or(built, PathBuf::from))?)
}

fn build_release(job: &mut Job) -> Result<()> {
    if std::env::var_os(BIN).is_some() {
        ensure!(binary().is_file(), "{BIN} names {}, which is not a file", binary().display());
        job.print(&format!("skipped; {BIN} names {}", binary().display()));
    } else if job.options.full {
        job.check(&mut release_build())?;
    } else {
        job.print("skipped; it needs --full");
    }
    Ok(())
}

fn unit(job: &mut Job) -> Result<()> {
    // `build` runs here too: against the test build, it shows that it would notice mutants.
    let filter = format!("not ({SUITE_TESTS} | {SIMULATOR_TESTS}) | binary_id(=rookeeper::build)");
    let members = bare::default_members()?;

    let product = Run::new("default", format!("({filter}) & ({members})"));
    let tools = Run::new("default", format!("({filter}) - ({members})"));
    nextest::run(job, &[Run { is_bare: true, ..product }, tools])
}

fn benchmark(job: &mut Job) -> Result<()> {
    let mut measure = Command::new(cargo::test_program("examples/measure"));
    measure.env(BIN, binary_under_test(job)?);
    job.check(measure.current_dir(root()).arg("--smoke").args(BENCHMARK_ROWS))
}

fn docs(job: &mut Job) -> Result<()> {
    // An example enables the features of the dev-dependencies, so clippy reuses the checked crates.
    let mut doc =
        cargo::test_build("doc --no-deps --document-private-items --lib --bins --example lock");
    job.check(doc.env("RUSTDOCFLAGS", "-D warnings"))?;
    job.check(&mut cargo::test_build("test --doc"))
}

fn other_platforms(job: &mut Job) -> Result<()> {
    if !job.options.full {
        job.print("skipped; it needs --full");
        return Ok(());
    }
    [platforms::MACOS, platforms::WINDOWS].into_iter().try_for_each(|triple| {
        job.check(platforms::cross("clippy --all-targets", triple)?.args(["--", "-D", "warnings"]))
    })
}

fn simulator(job: &mut Job) -> Result<()> {
    let run = |filter: &str, variable, sizes: [&str; 3]| Run {
        variables: vec![(variable, job.options.by_size(sizes).into())],
        is_bare: true,
        ..Run::new("simulator", filter.to_owned())
    };
    let mut others = format!("({SIMULATOR_TESTS}) - binary(=programs) - package(=rookeeper-fuzz)");
    if !job.options.full && job.options.test.is_none() {
        others += &format!(" - (binary(=mutants) - ({MUTANT_SAMPLE}))");
    }
    let runs = [
        run(&others, "ROOKEEPER_RUNS", ["60", "200", "500"]),
        run("binary_id(=rookeeper-sim::programs)", "ROOKEEPER_RUNS", ["30", "80", "200"]),
        run("package(=rookeeper-fuzz)", "ROOKEEPER_CASES", ["3000", "10000", "30000"]),
    ];
    nextest::run(job, &runs)?;
    let has_mutants = job.tests.iter().any(|test| test.binary.ends_with("::mutants"));
    ensure!(has_mutants || job.options.test.is_some(), "the test build has no mutants");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise two lanes could wait for each other.
    #[test]
    fn a_step_needs_only_earlier_steps() {
        for (index, step) in STEPS.iter().enumerate() {
            let is_earlier = |name: &&str| STEPS[..index].iter().any(|other| other.name == *name);
            assert!(step.needs.iter().all(is_earlier), "{}", step.name);
        }
    }

    #[test]
    fn suites_are_found_and_no_step_hides_one() {
        let suites = super::super::test_tree::names().unwrap();
        assert!(["kazoo", "server", "release"].iter().all(|name| suites.contains(&(*name).into())));
        assert!(STEPS.iter().all(|step| !suites.contains(&step.name.into())));
    }
}
