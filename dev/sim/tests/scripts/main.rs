//! Golden tests of several servers. `golden` describes the files, and `dev/sim/README.md`
//! their commands. Requests and replies are written as in the scripts of `node`.
#![allow(clippy::unwrap_used, reason = "tests")]

mod client;
mod disks;
mod files;
mod log;
mod runner;
mod syntax;
mod walks;

fn main() -> std::process::ExitCode {
    // While there is only one subscriber, tracing asks the thread that first reaches a log line
    // whether it is wanted. A test without a `Log` would switch the line off for the others too.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());

    rookeeper_scripts::golden::main_with::<runner::ScriptRunner>(
        env!("CARGO_MANIFEST_DIR"),
        disks::trials().into_iter().chain(walks::trials()).collect(),
    )
}
