//! Golden tests of several servers. `golden` describes the files, and `dev/sim/README.md`
//! their commands. Requests and replies are written as in the scripts of `node`.
#![allow(clippy::unwrap_used, reason = "tests")]

mod client;
mod disks;
mod files;
mod log;
mod runner;
mod syntax;

fn main() -> std::process::ExitCode {
    rookeeper_scripts::golden::main_with::<runner::ScriptRunner>(
        env!("CARGO_MANIFEST_DIR"),
        disks::trials(),
    )
}
