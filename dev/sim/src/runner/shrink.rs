//! Shrinks a failing plan to a minimal set of faults.

use crate::plan::Plan;
use crate::simulation::run;

/// Removes faults one at a time, for as long as the run still violates the same rule.
#[must_use]
pub fn shrink(plan: &Plan) -> Plan {
    let kind = |plan: &Plan| run(plan).violation.map(|violation| violation.rule);
    let Some(failure) = kind(plan) else { return plan.clone() };
    let mut smallest = plan.clone();
    loop {
        let before = smallest.faults.len();
        let mut index = 0;
        while index < smallest.faults.len() {
            let mut candidate = smallest.clone();
            candidate.faults.remove(index);
            if kind(&candidate) == Some(failure) {
                smallest = candidate;
            } else {
                index += 1;
            }
        }
        if smallest.faults.len() == before {
            return smallest;
        }
    }
}
