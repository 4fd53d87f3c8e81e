//! The connection throttle, the counterpart of ZooKeeper's `BlueThrottle`.

use crate::config::ConnectionThrottle as Settings;

/// The kind of handshake, which determines its cost in tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectKind {
    /// A new global session.
    New,
    /// A new local session.
    NewLocal,
    /// A reconnect to an existing session.
    Renew,
}

/// Limits the rate of handshakes with a token bucket and random drops (the BLUE algorithm). The
/// drop probability rises while the bucket is empty and falls while it is nearly full.
///
/// The caller supplies the time and the random numbers.
#[derive(Debug)]
pub(crate) struct ConnectionThrottle {
    settings: Settings,
    tokens_max: u64,
    fill_count: u64,
    tokens: u64,
    filled_ms: i64,
    frozen_ms: i64,
    drop_probability: f64,
}

impl ConnectionThrottle {
    /// Creates a throttle with a full bucket.
    pub(crate) fn new(settings: Settings, now_ms: i64) -> ConnectionThrottle {
        // With weights, the configured counts are in units of new global sessions.
        let unit = settings.weights.map_or(1, |weights| u64::from(weights.global_session));
        let tokens_max = u64::from(settings.tokens) * unit;

        ConnectionThrottle {
            tokens_max,
            fill_count: u64::from(settings.fill_count) * unit,
            tokens: tokens_max,
            filled_ms: now_ms,
            frozen_ms: now_ms,
            drop_probability: 0.0,
            settings,
        }
    }

    /// Returns true if the client is admitted. `random` is uniform in `0..1`.
    pub(crate) fn try_admit(&mut self, kind: ConnectKind, now_ms: i64, random: f64) -> bool {
        if self.tokens_max == 0 {
            return true;
        }
        self.fill(now_ms);
        if self.should_drop(now_ms, random) {
            return false;
        }
        let left = self.tokens.checked_sub(self.cost(kind));
        self.tokens = left.unwrap_or(self.tokens);
        left.is_some()
    }

    /// The number of tokens missing from a full bucket.
    pub(crate) fn deficit(&self) -> u64 {
        self.tokens_max - self.tokens
    }

    /// The probability that the next client is rejected regardless of the tokens.
    pub(crate) fn drop_probability(&self) -> f64 {
        self.drop_probability
    }

    fn cost(&self, kind: ConnectKind) -> u64 {
        let cost = self.settings.weights.map_or(1, |weights| match kind {
            ConnectKind::New => weights.global_session,
            ConnectKind::NewLocal => weights.local_session,
            ConnectKind::Renew => weights.renew_session,
        });
        cost.into()
    }

    fn fill(&mut self, now_ms: i64) {
        let fill_time_ms = u64::from(self.settings.fill_time_ms.max(1));
        let passed_ms = u64::try_from(now_ms - self.filled_ms).unwrap_or(0);
        if passed_ms > fill_time_ms {
            let fresh = passed_ms.saturating_mul(self.fill_count) / fill_time_ms;
            self.tokens = self.tokens.saturating_add(fresh).min(self.tokens_max);
            self.filled_ms = now_ms;
        }
    }

    fn should_drop(&mut self, now_ms: i64, random: f64) -> bool {
        let Some(freeze_ms) = self.settings.freeze_time_ms else { return false };
        if now_ms - self.frozen_ms > freeze_ms.into() {
            self.frozen_ms = now_ms;
            if self.tokens == 0 {
                let more = self.drop_probability + self.settings.drop_increase;
                self.drop_probability = more.min(1.0);
            } else if self.is_nearly_full() {
                let less = self.drop_probability - self.settings.drop_decrease;
                self.drop_probability = less.max(0.0);
            }
        }

        random < self.drop_probability
    }

    fn is_nearly_full(&self) -> bool {
        let part = |tokens: u64| u32::try_from(tokens).map_or(f64::MAX, f64::from);
        part(self.deficit()) <= (part(self.tokens_max) * self.settings.decrease_ratio).round()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ConnectionWeights;

    fn settings(tokens: u32) -> Settings {
        Settings { tokens, fill_time_ms: 10, ..Settings::default() }
    }

    fn admitted(throttle: &mut ConnectionThrottle, now_ms: i64, tries: usize) -> usize {
        (0..tries).filter(|_| throttle.try_admit(ConnectKind::New, now_ms, 0.5)).count()
    }

    #[test]
    fn zero_tokens_disables_the_throttle() {
        let mut throttle = ConnectionThrottle::new(settings(0), 0);
        assert_eq!(admitted(&mut throttle, 0, 1000), 1000);
        assert_eq!(throttle.deficit(), 0);
    }

    #[test]
    fn the_bucket_empties_and_fills_again_with_time() {
        let mut throttle = ConnectionThrottle::new(settings(3), 0);
        assert_eq!(admitted(&mut throttle, 0, 5), 3);
        assert_eq!(throttle.deficit(), 3);
        // No refill before the interval has passed.
        assert_eq!(admitted(&mut throttle, 10, 5), 0);
        assert_eq!(admitted(&mut throttle, 20, 5), 2);
        // The bucket never exceeds its capacity.
        assert_eq!(admitted(&mut throttle, 1_000_000, 5), 3);
    }

    #[test]
    fn weights_make_new_sessions_cost_more_than_renewals() {
        let weights = Some(ConnectionWeights::default());
        let mut throttle = ConnectionThrottle::new(Settings { weights, ..settings(2) }, 0);
        assert!(throttle.try_admit(ConnectKind::New, 0, 0.0));
        assert!(throttle.try_admit(ConnectKind::Renew, 0, 0.0));
        assert_eq!(throttle.deficit(), 5);
        assert!(!throttle.try_admit(ConnectKind::Renew, 0, 0.0));
    }

    #[test]
    fn drop_probability_rises_while_bucket_is_empty() {
        let blue = Settings {
            freeze_time_ms: Some(5),
            drop_increase: 0.4,
            drop_decrease: 0.4,
            fill_time_ms: 1_000,
            ..settings(1)
        };
        let mut throttle = ConnectionThrottle::new(blue, 0);
        assert_eq!(admitted(&mut throttle, 0, 2), 1);
        for (now_ms, probability) in [(6, 0.4), (10, 0.4), (12, 0.8), (18, 1.0), (24, 1.0)] {
            assert!(!throttle.try_admit(ConnectKind::New, now_ms, 0.9));
            assert!((throttle.drop_probability() - probability).abs() < 1e-9, "at {now_ms}");
        }
        // With a full bucket the probability falls by one step per interval.
        assert!(!throttle.try_admit(ConnectKind::New, 2_000, 0.5));
        assert!(throttle.try_admit(ConnectKind::New, 2_010, 0.5));
        assert!((throttle.drop_probability() - 0.2).abs() < 1e-9);
    }
}
