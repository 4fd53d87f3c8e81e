//! What anybody may send or leave on a disk, thrown at the code that reads it.
//!
//! A [`Target`] takes any bytes: it must come to an end, without a panic, and without taking more memory than
//! the limits allow. `cargo test` runs each from its examples with [`mutate()`]; `cargo xtask fuzz` does so guided by
//! what code an input reaches.
#![cfg_attr(feature = "campaign", no_main)]

mod corpus;
mod files;
#[cfg(feature = "campaign")]
mod libfuzzer;
mod mutate;
mod requests;
#[cfg(not(feature = "campaign"))]
mod seeded;
mod servers;
mod text;

pub use corpus::{load_corpus, pack, unpack};
pub use mutate::mutate;
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Twice what a frame or a field may hold.
const MEMORY_BYTES_MAX: usize = 2 * wire::Limits::DEFAULT_MAX_BUFFER as usize;

/// Code that reads what others wrote.
#[derive(Clone, Copy)]
pub struct Target {
    /// Its name.
    pub name: &'static str,
    run: fn(&[u8]),
    /// Good inputs, to begin with.
    pub examples: fn() -> Vec<Vec<u8>>,
}

impl Target {
    /// Has it read the bytes. Memory is counted of the whole process: one input at a time.
    ///
    /// # Panics
    /// If it does, or takes more memory than it may.
    pub fn feed(&self, bytes: &[u8]) {
        MEMORY.reset_peak_usage();
        let before = MEMORY.current_usage();
        (self.run)(bytes);
        let taken = MEMORY.peak_usage().saturating_sub(before);
        assert!(taken < MEMORY_BYTES_MAX, "{taken} bytes taken");
    }
}

/// All of them.
pub const TARGETS: &[Target] = &[
    Target { name: "connect", run: requests::connect, examples: requests::connects },
    Target { name: "frames", run: requests::frames, examples: requests::streams },
    Target { name: "request", run: requests::request, examples: requests::requests },
    Target { name: "election", run: servers::election, examples: servers::elections },
    Target { name: "quorum", run: servers::quorum, examples: servers::quorums },
    Target { name: "log", run: files::log, examples: files::logs },
    Target { name: "snapshot", run: files::snapshot, examples: files::snapshots },
    Target { name: "config", run: text::config, examples: text::configs },
    Target { name: "word", run: text::word, examples: text::words },
];

#[cfg(not(feature = "campaign"))]
fn main() -> std::process::ExitCode {
    seeded::run()
}
