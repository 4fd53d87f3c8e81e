//! The size of the tests that repeat themselves with many seeds, states or offsets.

/// True under a plain `cargo test`, which is not optimized and so takes only a sample. The profiles
/// of the gate and of the soak tests build this crate without debug assertions.
const TESTS_TAKE_A_SAMPLE: bool = cfg!(debug_assertions);

const _: () = assert!(!(TESTS_TAKE_A_SAMPLE && crate::HAS_MUTANTS), "the gate runs whole tests");

/// Returns `sample` under a plain `cargo test`, and otherwise `whole`.
pub const fn sample_or<T: Copy>(sample: T, whole: T) -> T {
    if TESTS_TAKE_A_SAMPLE { sample } else { whole }
}
