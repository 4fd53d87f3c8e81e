//! Figures over time, in fixed memory: the older a point, the longer the step that it averages.
//!
//! Each sample goes into every resolution, as in a round-robin database. A step without a sample
//! has no point.

use std::collections::VecDeque;

/// How far back the console remembers.
pub(crate) const RETENTION_MS: i64 = 24 * 3_600_000;

/// The length of a step, and the number of steps that are kept.
const RESOLUTIONS: [(i64, u16); 4] = [(1000, 300), (10_000, 360), (60_000, 360), (240_000, 360)];

/// One of [`RESOLUTIONS`].
#[derive(Clone, Copy)]
pub(super) struct Resolution(usize);

impl Resolution {
    /// The finest one that reaches back `range_ms`.
    pub(super) fn covering(range_ms: i64) -> Resolution {
        let covers = |(step_ms, steps): &(i64, u16)| step_ms * i64::from(*steps) >= range_ms;
        Resolution(RESOLUTIONS.iter().position(covers).unwrap_or(RESOLUTIONS.len() - 1))
    }

    pub(super) fn step_ms(self) -> i64 {
        RESOLUTIONS[self.0].0
    }
}

/// A value, and how much it counts in a mean.
#[derive(Clone, Copy)]
pub(super) struct Measure {
    pub(super) value: f64,
    pub(super) weight: f64,
}

/// The means of `N` figures in one step.
pub(super) struct Point<const N: usize> {
    /// The time of the step's last sample.
    pub(super) time_ms: i64,
    /// NaN for a figure that no sample had, which takes half the memory of an `Option`.
    means: [f32; N],
}

impl<const N: usize> Point<N> {
    /// The mean of a figure, to three decimals.
    pub(super) fn mean(&self, figure: usize) -> Option<f64> {
        let mean = f64::from(self.means[figure]);
        mean.is_finite().then(|| (mean * 1000.0).round() / 1000.0)
    }
}

/// The points of one resolution, oldest first.
struct Ring<const N: usize> {
    step_ms: i64,
    steps: u16,
    points: VecDeque<Point<N>>,
    /// The weights of the samples in the last point.
    weights: [f64; N],
}

impl<const N: usize> Ring<N> {
    fn add(&mut self, time_ms: i64, measures: &[Option<Measure>; N]) {
        let step = time_ms / self.step_ms;
        if self.points.back().is_none_or(|last| last.time_ms / self.step_ms != step) {
            self.open_step(time_ms);
        }
        let point = self.points.back_mut().expect("the step is open");
        point.time_ms = time_ms;

        for ((mean, total), measure) in point.means.iter_mut().zip(&mut self.weights).zip(measures)
        {
            let Some(Measure { value, weight }) = *measure else { continue };
            let merged = if *total > 0.0 {
                (f64::from(*mean) * *total + value * weight) / (*total + weight)
            } else {
                value
            };
            *mean = narrow(merged);
            *total += weight;
        }
    }

    fn open_step(&mut self, time_ms: i64) {
        let step = time_ms / self.step_ms;
        let oldest = step - i64::from(self.steps);
        // Later points exist only if the clock was set back. They would break the order.
        self.points.retain(|point| (oldest..step).contains(&(point.time_ms / self.step_ms)));

        // Doubling would overshoot the size of a full ring by almost half.
        let len = self.points.len();
        if len == self.points.capacity() {
            self.points.reserve_exact(len.clamp(1, usize::from(self.steps) + 1 - len));
        }
        self.points.push_back(Point { time_ms, means: [f32::NAN; N] });
        self.weights = [0.0; N];
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a chart needs fewer than seven digits")]
fn narrow(value: f64) -> f32 {
    value as f32
}

/// `N` figures that are sampled together.
pub(super) struct Series<const N: usize>([Ring<N>; RESOLUTIONS.len()]);

impl<const N: usize> Series<N> {
    pub(super) fn new() -> Series<N> {
        Series(RESOLUTIONS.map(|(step_ms, steps)| Ring {
            step_ms,
            steps,
            points: VecDeque::new(),
            weights: [0.0; N],
        }))
    }

    pub(super) fn add(&mut self, time_ms: i64, measures: &[Option<Measure>; N]) {
        for ring in &mut self.0 {
            ring.add(time_ms, measures);
        }
    }

    /// The points, oldest first.
    pub(super) fn points(&self, resolution: Resolution) -> impl Iterator<Item = &Point<N>> {
        self.0[resolution.0].points.iter()
    }

    /// The point of the step that contains `time_ms`.
    pub(super) fn find(&self, resolution: Resolution, time_ms: i64) -> Option<&Point<N>> {
        let Ring { step_ms, points, .. } = &self.0[resolution.0];
        let found = points.binary_search_by_key(&(time_ms / step_ms), |it| it.time_ms / step_ms);
        points.get(found.ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(series: &mut Series<1>, time_ms: i64, value: f64, weight: f64) {
        series.add(time_ms, &[Some(Measure { value, weight })]);
    }

    fn list(series: &Series<1>, range_ms: i64) -> Vec<(i64, Option<f64>)> {
        series.points(Resolution::covering(range_ms)).map(|it| (it.time_ms, it.mean(0))).collect()
    }

    #[test]
    fn a_point_is_the_weighted_mean_of_its_step() {
        let mut series = Series::new();
        add(&mut series, 1000, 0.0, 0.0);
        add(&mut series, 2000, 10.0, 1.0);
        add(&mut series, 3000, 2.0, 3.0);
        series.add(4000, &[None]);
        series.add(25_000, &[None]);

        let seconds = [Some(0.0), Some(10.0), Some(2.0), None, None];
        assert_eq!(Vec::from_iter(list(&series, 300_000).iter().map(|it| it.1)), seconds);
        assert_eq!(list(&series, 3_600_000), [(4000, Some(4.0)), (25_000, None)]);
    }

    #[test]
    fn a_member_takes_under_60_kb_however_long_it_is_sampled() {
        let mut series = Series::<8>::new();
        for time_ms in (0..2 * RETENTION_MS).step_by(10_000) {
            series.add(time_ms, &[None; 8]);
        }
        for second in 0..600 {
            series.add(2 * RETENTION_MS + second * 1000, &[None; 8]);
        }

        let points: usize = series.0.iter().map(|ring| ring.points.capacity()).sum();
        assert!(points * size_of::<Point<8>>() < 60_000, "{points}");
    }

    #[test]
    fn a_clock_that_is_set_back_keeps_the_points_in_order() {
        let mut series = Series::new();
        for (time_ms, value) in [(1000, 1.0), (5000, 2.0), (9000, 3.0), (5500, 4.0)] {
            add(&mut series, time_ms, value, 1.0);
        }
        assert_eq!(list(&series, 300_000), [(1000, Some(1.0)), (5500, Some(4.0))]);
    }
}
