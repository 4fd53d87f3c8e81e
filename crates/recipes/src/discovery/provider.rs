//! Client-side load balancing over the instances of a service.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rookeeper_client::Runtime;

use super::Instances;
use super::instance::ServiceInstance;

/// As in Curator, an instance with this many errors within [`ERROR_WINDOW`] is skipped for the rest
/// of the window.
const ERRORS_MAX: u32 = 2;
const ERROR_WINDOW: Duration = Duration::from_secs(30);

/// A load-balancing strategy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Strategy {
    /// Picks each instance in turn.
    #[default]
    RoundRobin,
    /// Picks an instance at random.
    Random,
    /// Picks the same instance as long as it is available.
    Sticky,
    /// Picks at random, in proportion to the `weight` in the metadata. The default weight is 1.
    Weighted,
}

/// A load balancer that picks among the instances that are up and have not failed recently.
pub struct Provider {
    instances: Instances,
    strategy: Strategy,
    runtime: Arc<dyn Runtime>,
    state: Mutex<SelectionState>,
}

#[derive(Debug, Default)]
struct SelectionState {
    turn: usize,
    /// The id of the sticky instance.
    chosen: Option<String>,
    /// The time of the first error and the error count, by instance id.
    errors: HashMap<String, (Duration, u32)>,
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Provider").field("strategy", &self.strategy).finish_non_exhaustive()
    }
}

impl Provider {
    pub(super) fn new(
        instances: Instances,
        strategy: Strategy,
        runtime: Arc<dyn Runtime>,
    ) -> Provider {
        Provider { instances, strategy, runtime, state: Mutex::default() }
    }

    /// Returns the underlying view of all instances.
    #[must_use]
    pub fn instances(&self) -> &Instances {
        &self.instances
    }

    /// Picks an instance, or returns `None` if none is available.
    #[must_use]
    pub fn pick(&self) -> Option<ServiceInstance> {
        let now = self.runtime.now();
        let mut state = self.state();
        state.errors.retain(|_, (first, _)| now < *first + ERROR_WINDOW);
        let mut instances = self.instances.now();
        instances.retain(|instance| {
            let errors = state.errors.get(&instance.id).map_or(0, |(_, count)| *count);
            instance.is_up() && errors < ERRORS_MAX
        });
        if instances.is_empty() {
            return None;
        }
        let index = state.choose(self.strategy, &instances, self.runtime.random());
        Some(instances.swap_remove(index))
    }

    /// Records a failed request to `instance`. After two failures within 30 seconds, it is skipped
    /// for the rest of that period.
    pub fn note_error(&self, instance: &ServiceInstance) {
        let now = self.runtime.now();
        self.state().errors.entry(instance.id.clone()).or_insert((now, 0)).1 += 1;
    }

    fn state(&self) -> MutexGuard<'_, SelectionState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SelectionState {
    /// Returns the index of the chosen instance. `seed` is a random number.
    fn choose(&mut self, strategy: Strategy, instances: &[ServiceInstance], seed: u64) -> usize {
        let count = instances.len();
        let random = usize::try_from(seed >> 32).unwrap_or(0);
        match strategy {
            Strategy::RoundRobin => {
                self.turn = self.turn.wrapping_add(1);
                self.turn % count
            }
            Strategy::Random => random % count,
            Strategy::Sticky => {
                let is_chosen =
                    |instance: &ServiceInstance| Some(&instance.id) == self.chosen.as_ref();
                let index = instances.iter().position(is_chosen).unwrap_or(random % count);
                self.chosen = Some(instances[index].id.clone());
                index
            }
            Strategy::Weighted => {
                let weights = instances.iter().map(weight);
                let mut rest = random % weights.clone().sum::<usize>().max(1);
                let index = weights.take_while(|weight| {
                    let is_behind = rest >= *weight;
                    rest = rest.saturating_sub(*weight);
                    is_behind
                });
                index.count().min(count - 1)
            }
        }
    }
}

fn weight(instance: &ServiceInstance) -> usize {
    let weight = instance.metadata().get("weight").and_then(|weight| weight.parse().ok());
    weight.unwrap_or(1).min(1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(strategy: Strategy, weights: &[&str]) -> Vec<usize> {
        let instance = |(n, weight): (usize, &&str)| {
            ServiceInstance::new("a", &n.to_string(), "h", 1).with_metadata(&[("weight", weight)])
        };
        let instances: Vec<ServiceInstance> = weights.iter().enumerate().map(instance).collect();
        let mut state = SelectionState::default();
        (0..12).map(|seed: u64| state.choose(strategy, &instances, seed << 32)).collect()
    }

    #[test]
    fn strategies_pick_expected_instances() {
        assert_eq!(chosen(Strategy::RoundRobin, &["1", "1"])[..4], [1, 0, 1, 0]);
        assert_eq!(chosen(Strategy::Random, &["1", "1", "1"])[..4], [0, 1, 2, 0]);
        assert_eq!(chosen(Strategy::Sticky, &["1", "1"]), [0; 12]);
        let weighted = chosen(Strategy::Weighted, &["1", "3", "0"]);
        assert_eq!(weighted[..8], [0, 1, 1, 1, 0, 1, 1, 1]);
    }
}
