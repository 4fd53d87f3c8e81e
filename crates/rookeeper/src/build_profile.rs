//! Makes up for what differs between `cargo run` and a release.

use std::panic::PanicHookInfo;

/// The line for users of a binary that is not optimized.
pub(crate) fn unoptimized_notice() -> Option<&'static str> {
    (env!("ROOKEEPER_OPT_LEVEL") == "0").then_some(
        "this binary is unoptimized, and many times slower than a release; \
         `cargo build --release` builds target/release/rookeeper",
    )
}

/// Makes a panic on any thread call `report`, and then abort the process. In a profile that unwinds,
/// a server would otherwise go on without that thread, and with half-changed state.
pub(crate) fn abort_on_panic(report: impl Fn(&PanicHookInfo<'_>) + Send + Sync + 'static) {
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::abort();
    }));
}
