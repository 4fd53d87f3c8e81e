use base::{Mutant, plant};

use crate::checkers::Violation;
use crate::plan::Plan;
use crate::programs::Recipe;
use crate::simulation::run;

/// A planted bug, found.
#[derive(Clone, Debug)]
pub struct Detection {
    /// The seed whose world shows it.
    pub seed: u64,
    /// How it shows.
    pub violation: Violation,
}

/// Bugs of the client library, and what programs have to use to meet them.
const CLIENT_MUTANTS: &[(Mutant, Recipe)] = &[
    (Mutant::LostCreateMadeAgain, Recipe::Protected),
    (Mutant::DeletionTriedOnce, Recipe::Lock),
    (Mutant::LossOverlooked, Recipe::Lock),
    (Mutant::GapUntold, Recipe::Cache),
];

/// Does something with a bug planted, and takes it out again.
pub fn with_mutant<R>(mutant: Mutant, work: impl FnOnce() -> R) -> R {
    plant(Some(mutant));
    let done = work();
    plant(None);
    done
}

/// A world in which a bug can show.
#[must_use]
pub fn plan_for_mutant(mutant: Mutant, seed: u64) -> Plan {
    match CLIENT_MUTANTS.iter().find(|(candidate, _)| *candidate == mutant) {
        Some((_, recipe)) => Plan::for_recipe(seed, *recipe),
        None if mutant == Mutant::AheadMemberDeposes => Plan::for_restore(seed),
        None => Plan::from_seed(seed),
    }
}

/// Looks for a bug in the worlds of these seeds.
///
/// # Panics
/// When a world goes wrong without the bug as well: then it has found another.
#[must_use]
pub fn find_seed(mutant: Mutant, mut seeds: impl Iterator<Item = u64>) -> Option<Detection> {
    let detection = seeds.find_map(|seed| {
        let violation = with_mutant(mutant, || run(&plan_for_mutant(mutant, seed)).violation)?;
        Some(Detection { seed, violation })
    })?;
    let without = run(&plan_for_mutant(mutant, detection.seed)).violation;
    assert_eq!(without, None, "seed {} goes wrong without {mutant:?}", detection.seed);
    Some(detection)
}
