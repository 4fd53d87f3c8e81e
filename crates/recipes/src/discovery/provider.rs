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
#[must_use = "dropping the provider stops its updates"]
pub struct Provider {
    instances: Instances,
    strategy: Strategy,
    runtime: Arc<dyn Runtime>,
    state: Mutex<SelectionState>,
}

#[derive(Debug, Default)]
struct SelectionState {
    /// The instances that are up, as of this revision of the cache.
    choices: Vec<Choice>,
    revision: u64,
    turn: usize,
    /// The id of the sticky instance.
    chosen: Option<String>,
    /// The time of the first error and the error count, by instance id.
    errors: HashMap<String, (Duration, u32)>,
}

/// An instance that is up, with everything parsed that a pick needs.
#[derive(Debug)]
struct Choice {
    instance: ServiceInstance,
    weight: usize,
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
    pub fn instances(&self) -> &Instances {
        &self.instances
    }

    /// Picks an instance, or returns `None` if none is available.
    #[must_use]
    pub fn pick(&self) -> Option<ServiceInstance> {
        let now = self.runtime.now();
        let mut state = self.state();
        state.errors.retain(|_, (first, _)| now < *first + ERROR_WINDOW);

        state.refresh(self.instances.cache.revision(), || self.instances.now());
        state.pick(self.strategy, self.runtime.random()).cloned()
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
    /// Replaces the choices with the result of `load`, unless they are of this revision.
    fn refresh(&mut self, revision: u64, load: impl FnOnce() -> Vec<ServiceInstance>) {
        if std::mem::replace(&mut self.revision, revision) == revision {
            return;
        }

        let up = load().into_iter().filter(ServiceInstance::is_up);
        self.choices = up.map(|instance| Choice { weight: weight(&instance), instance }).collect();
    }

    /// Picks among the instances that have not failed recently. `seed` is a random number.
    fn pick(&mut self, strategy: Strategy, seed: u64) -> Option<&ServiceInstance> {
        let is_healthy = |choice: &&Choice| {
            self.errors.get(&choice.instance.id).is_none_or(|(_, count)| *count < ERRORS_MAX)
        };
        let healthy: Vec<&Choice> = self.choices.iter().filter(is_healthy).collect();
        let count = healthy.len();
        let random = usize::try_from(seed >> 32).unwrap_or(0);
        let random_index = random.checked_rem(count)?;

        let index = match strategy {
            Strategy::RoundRobin => {
                self.turn = self.turn.wrapping_add(1);
                self.turn % count
            }
            Strategy::Random => random_index,
            Strategy::Sticky => {
                let is_chosen =
                    |choice: &&Choice| Some(&choice.instance.id) == self.chosen.as_ref();
                let index = healthy.iter().position(is_chosen).unwrap_or(random_index);
                self.chosen = Some(healthy[index].instance.id.clone());
                index
            }
            Strategy::Weighted => {
                let weights = healthy.iter().map(|choice| choice.weight);
                let mut rest = random % weights.clone().sum::<usize>().max(1);
                let passed = weights.take_while(|weight| {
                    let is_behind = rest >= *weight;
                    rest = rest.saturating_sub(*weight);
                    is_behind
                });
                passed.count().min(count - 1)
            }
        };
        Some(&healthy[index].instance)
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
        state.refresh(1, || instances);
        (0..12)
            .map(|seed: u64| state.pick(strategy, seed << 32).unwrap().id.parse().unwrap())
            .collect()
    }

    #[test]
    fn instances_are_parsed_once_per_revision() {
        let mut state = SelectionState::default();
        state.refresh(1, || vec![ServiceInstance::new("a", "1", "h", 1)]);
        state.refresh(1, || panic!("the instances were parsed again"));
        assert!(state.pick(Strategy::Random, 0).is_some());

        state.refresh(2, Vec::new);
        assert_eq!(state.pick(Strategy::Random, 0), None);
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
