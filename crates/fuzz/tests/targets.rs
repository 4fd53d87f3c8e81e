//! Each target with a fixed number of inputs, made of its examples and of what once was a problem.

use base::Prng;
use fuzz::{TARGETS, kept, mutate};

/// Inputs for each target.
const RUNS: usize = if cfg!(debug_assertions) { 2000 } else { 30_000 };

/// Tells the input when the test dies of it.
struct Shown<'b>(&'static str, &'b [u8]);

impl Drop for Shown<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the target {} fails with {:02x?}", self.0, self.1);
        }
    }
}

/// One test, for the memory is counted of the whole process.
#[test]
fn no_input_ends_a_server_or_takes_its_memory() {
    let seed = std::env::var("ROOKEEPER_SEED").map_or(1, |text| text.parse().expect("a number"));
    for target in TARGETS {
        let mut prng = Prng::new(seed);
        let corpus = [(target.examples)(), kept(target).expect("the corpus")].concat();
        for run in 0..RUNS {
            let input = corpus.get(run).cloned().unwrap_or_else(|| {
                let mut input = corpus[prng.pick(corpus.len())].clone();
                let other = &corpus[prng.pick(corpus.len())];
                mutate(&mut input, other, &mut prng);
                input
            });
            let shown = Shown(target.name, &input);
            target.feed(&input);
            drop(shown);
        }
    }
}
