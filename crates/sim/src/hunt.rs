use base::{Mutant, plant};

use crate::checkers::Violation;
use crate::plan::Plan;
use crate::programs::Recipe;
use crate::world::run;

/// A planted bug, found.
#[derive(Clone, Debug)]
pub struct Catch {
    /// The seed whose world shows it.
    pub seed: u64,
    /// How it shows.
    pub violation: Violation,
}

/// Bugs of the client library, and what programs have to use to meet them.
const OF_PROGRAMS: &[(Mutant, Recipe)] = &[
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
pub fn haunt(mutant: Mutant, seed: u64) -> Plan {
    match OF_PROGRAMS.iter().find(|(of_programs, _)| *of_programs == mutant) {
        Some((_, recipe)) => Plan::of_recipe(seed, *recipe),
        None if mutant == Mutant::AheadMemberDeposes => Plan::of_restore(seed),
        None => Plan::drawn(seed),
    }
}

/// Looks for a bug in the worlds of these seeds.
///
/// # Panics
/// When a world goes wrong without the bug as well: then it has found another.
#[must_use]
pub fn hunt(mutant: Mutant, mut seeds: impl Iterator<Item = u64>) -> Option<Catch> {
    let caught = seeds.find_map(|seed| {
        let violation = with_mutant(mutant, || run(&haunt(mutant, seed)).violation)?;
        Some(Catch { seed, violation })
    })?;
    let without = run(&haunt(mutant, caught.seed)).violation;
    assert_eq!(without, None, "seed {} goes wrong without {mutant:?}", caught.seed);
    Some(caught)
}
