//! Picks the requests that are timed and attributed to a path and a client.
//!
//! Each second begins with every request picked, and the share halves after every few picks. A pick
//! has the inverse of its probability as weight, so weighted sums are unbiased (Horvitz-Thompson).
//! An idle server so sees all requests, and a busy one pays for one in [`STRIDE_MAX`].

use base::Prng;

use super::decimal::approximate;

const WINDOW_MS: i64 = 1000;
const PICKS_PER_STRIDE: u32 = 16;
const STRIDE_MAX: u64 = 256;

/// The sampler of one thread.
pub struct Sampler {
    prng: Prng,
    window_end_ms: i64,
    /// Each request is picked with a probability of one in this many.
    stride: u64,
    /// Picks at this stride.
    picks: u32,
    /// Requests to skip before the next pick.
    skips: u64,
}

impl Sampler {
    /// Equal seeds pick the same requests.
    #[must_use]
    pub fn new(seed: u64) -> Sampler {
        Sampler { prng: Prng::new(seed), window_end_ms: i64::MIN, stride: 1, picks: 0, skips: 0 }
    }

    /// Returns the number of requests that this one stands for, if it is picked.
    #[inline]
    pub fn pick(&mut self, now_ms: i64) -> Option<u64> {
        if self.skips > 0 && now_ms < self.window_end_ms {
            self.skips -= 1;
            return None;
        }
        Some(self.advance(now_ms))
    }

    #[cold]
    fn advance(&mut self, now_ms: i64) -> u64 {
        if now_ms >= self.window_end_ms {
            self.window_end_ms = now_ms + WINDOW_MS;
            self.stride = 1;
            self.picks = 0;
        }
        let weight = self.stride;
        self.picks += 1;
        if self.picks == PICKS_PER_STRIDE {
            self.stride = STRIDE_MAX.min(2 * self.stride);
            self.picks = 0;
        }
        self.skips = self.draw_skips();
        weight
    }

    /// Draws from the geometric distribution. A fixed distance would resonate with a client that
    /// repeats a sequence of requests.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to 6,000")]
    fn draw_skips(&mut self) -> u64 {
        const RANGE: u64 = 1 << 32;
        let uniform = approximate(self.prng.below(RANGE) + 1) / approximate(RANGE);
        // At stride 1 the divisor is infinite, so nothing is skipped.
        (uniform.ln() / (1.0 - 1.0 / approximate(self.stride)).ln()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the picks, and the estimated numbers of even and of odd requests.
    fn run(per_second: i64, seconds: i64) -> (i64, [i64; 2]) {
        let (mut sampler, mut picks, mut estimates) = (Sampler::new(7), 0, [0; 2]);
        for n in 0..per_second * seconds {
            if let Some(weight) = sampler.pick(n * 1000 / per_second) {
                picks += 1;
                estimates[usize::from(n % 2 == 1)] += weight.cast_signed();
            }
        }
        (picks, estimates)
    }

    #[test]
    fn light_load_is_not_sampled() {
        assert_eq!(run(16, 10), (160, [80, 80]));
    }

    #[test]
    fn heavy_load_is_estimated_from_few_picks() {
        for (per_second, seconds, picks_max) in [(500, 300, 90), (100_000, 30, 550)] {
            let ((picks, estimates), half) = (run(per_second, seconds), per_second * seconds / 2);
            assert!(picks <= picks_max * seconds, "{picks}");
            assert!(estimates.iter().all(|it| (it - half).abs() < half / 20), "{estimates:?}");
        }
    }
}
