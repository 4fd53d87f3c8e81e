//! Golden tests of the server core. `golden` describes the files, and `runner` their commands.
#![allow(clippy::unwrap_used, reason = "tests")]

mod runner;
#[expect(dead_code, reason = "some methods are only for the random runs")]
#[path = "../core/world.rs"]
mod world;

fn main() -> std::process::ExitCode {
    rookeeper_scripts::golden::main::<runner::ScriptRunner>(env!("CARGO_MANIFEST_DIR"))
}
