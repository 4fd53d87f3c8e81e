//! One test per fuzz target: its examples, its saved corpus, and random mutations of both.
//!
//! `ROOKEEPER_CASES` sets the number of inputs per target, and `ROOKEEPER_SEED` the seed.

use std::process::ExitCode;

use base::{Prng, sample_or};
use libtest_mimic::{Arguments, Failed, Trial};

use crate::{TARGETS, Target, load_corpus, mutate};

const DEFAULT_CASES: usize = sample_or(100, 2000);

/// These take far longer for an input than the others, so they get a tenth of the mutations.
const SLOW_TARGETS: &[&str] =
    &["backup", "certificate-path", "client-properties", "encrypted-pem", "keeper", "krb-cipher"];

/// Prints the target's name and the input if the test panics.
struct Shown<'b>(&'static str, &'b [u8]);

impl Drop for Shown<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("target {} failed with {:02x?}", self.0, self.1);
        }
    }
}

pub(crate) fn run() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // Peak memory is measured per process, so targets must not run concurrently.
    arguments.test_threads = Some(1);
    let trials = TARGETS.iter().map(|target| Trial::test(target.name, move || check(target)));
    libtest_mimic::run(&arguments, trials.collect()).exit_code()
}

/// Checks that no input makes `target` panic or exceed its memory limit.
fn check(target: &Target) -> Result<(), Failed> {
    let seed = std::env::var("ROOKEEPER_SEED").map_or(Ok(1), |text| text.parse())?;
    let cases = std::env::var("ROOKEEPER_CASES").map_or(Ok(DEFAULT_CASES), |text| text.parse())?;
    let mut prng = Prng::new(seed);
    let corpus = [(target.examples)(), load_corpus(target).expect("the corpus")].concat();
    let cases = if SLOW_TARGETS.contains(&target.name) {
        corpus.len() + cases / 10
    } else {
        cases.max(corpus.len())
    };
    for run in 0..cases {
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
    Ok(())
}
