//! `xtask fuzz`: libFuzzer on one of the targets of `dev/fuzz`.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::process::run;
use crate::workspace::{cache, root};

/// Compiler flags for coverage instrumentation. They also work on stable Rust.
const FLAGS: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares -Cdebug-assertions=on";

/// The maximum input size, in bytes.
const INPUT_BYTES_MAX: u32 = 4096;

/// An input that takes longer counts as a hang.
const INPUT_SECONDS_MAX: u32 = 20;

/// Memory limit for the process and its corpus, in megabytes. The targets enforce the limit per
/// input.
const MEMORY_MB: u32 = 1024;

/// Time allowed for the instrumented build.
const BUILD: Duration = Duration::from_secs(30 * 60);

/// Fuzzes a target for `minutes`, and saves a minimal corpus with the same coverage. A failing
/// input is printed with its path.
pub fn run_target(target: &str, minutes: u32) -> Result<()> {
    let dir = cache().join("fuzz");
    let (found, fewest) = (dir.join(target), dir.join(format!("{target}-fewest")));
    if fewest.exists() {
        fs::remove_dir_all(&fewest)?;
    }
    [&found, &fewest].into_iter().try_for_each(fs::create_dir_all)?;
    let fuzzer = |options: &[String]| {
        let mut cargo = Command::new("cargo");
        cargo.current_dir(root()).env("RUSTFLAGS", FLAGS).env("ROOKEEPER_FUZZ", target);
        // An explicit target keeps the flags away from build scripts.
        cargo.args([
            "test",
            "--test=targets",
            "--profile=simulation",
            "--package=rookeeper-fuzz",
            "--features=campaign",
        ]);
        cargo.args(["--target", &host()?, "--target-dir"]).arg(dir.join("target")).arg("--");
        cargo.arg(format!("-rss_limit_mb={MEMORY_MB}")).args(options);
        Ok::<_, anyhow::Error>(cargo)
    };
    let search = [
        format!("-max_total_time={}", minutes * 60),
        format!("-max_len={INPUT_BYTES_MAX}"),
        format!("-artifact_prefix={}/failed-", dir.display()),
        format!("-timeout={INPUT_SECONDS_MAX}"),
        "-print_final_stats=1".to_owned(),
    ];
    let deadline = BUILD + Duration::from_secs(60 * u64::from(minutes));
    let run_to_end = |command: &mut Command| {
        let status = run(command, deadline)?;
        ensure!(status.success(), "{target} ended with {status}");
        Ok(())
    };
    run_to_end(fuzzer(&search)?.arg(&found).env("ROOKEEPER_UNPACK", &found))?;
    // Minimize by coverage alone. Using hit counts would keep ten times as many inputs.
    let merge = ["-set_cover_merge=1", "-use_counters=0"].map(String::from);
    run_to_end(fuzzer(&merge)?.arg(&fewest).arg(&found))?;
    run_to_end(fuzzer(&[])?.env("ROOKEEPER_PACK", &fewest))
}

/// The machine's target triple.
fn host() -> Result<String> {
    let output = Command::new("rustc").arg("-vV").output()?;
    let text = String::from_utf8(output.stdout)?;
    let host = text.lines().find_map(|line| line.strip_prefix("host: "));
    ensure!(host.is_some(), "rustc did not report its host triple");
    Ok(host.unwrap_or_default().to_owned())
}
