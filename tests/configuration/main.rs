//! The table of `zoo.cfg` cases. Each row of `table.toml` is a test, and names a file in `cases`.

#[cfg(target_os = "linux")]
mod at_start;
#[cfg(target_os = "linux")]
mod table;

use std::process::ExitCode;

use libtest_mimic::Arguments;

/// Servers started in parallel. Startup mostly waits, so this may exceed the number of cores.
const CONCURRENCY: usize = 4;

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    let trials = table::trials().into_iter().chain(at_start::trials()).collect();
    #[cfg(not(target_os = "linux"))]
    let trials = Vec::new();

    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(CONCURRENCY);
    libtest_mimic::run(&arguments, trials).exit_code()
}
