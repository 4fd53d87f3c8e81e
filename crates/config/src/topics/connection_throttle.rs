//! The throttle for new connections.

use super::prelude::*;

topic! { "Connection throttling";
    /// Size of the token bucket for handshakes; 0 disables the throttle.
    TOKENS: Number = property("connection_throttle_tokens").number("tokens", 0);
    /// Interval between refills of the bucket.
    FILL_TIME: Number = property("connection_throttle_fill_time").number("ms", 1).min(1);
    /// Tokens per refill.
    FILL_COUNT: Number = property("connection_throttle_fill_count").number("tokens", 1).min(1);
    /// Minimum time between changes of the drop probability; 0 or less disables random drops.
    FREEZE_TIME: Limit = property("connection_throttle_freeze_time").limit("ms", -1);
    /// Added to the drop probability when the bucket is empty.
    DROP_INCREASE: Fraction = property("connection_throttle_drop_increase").fraction(0.02);
    /// Subtracted from the drop probability when the bucket is nearly full.
    DROP_DECREASE: Fraction = property("connection_throttle_drop_decrease").fraction(0.002);
    /// The bucket is nearly full when at most this share of its tokens is missing.
    DECREASE_RATIO: Fraction = property("connection_throttle_decrease_ratio").fraction(0.0);
    /// Charge the three weights below instead of one token per handshake.
    WEIGHTS_ENABLED: Flag = property("connection_throttle_weight_enabled").flag(false);
    /// Cost of a new global session.
    GLOBAL_WEIGHT: Number = property("connection_throttle_global_session_weight")
        .number("tokens", 3).min(1);
    /// Cost of a reconnect.
    RENEW_WEIGHT: Number = property("connection_throttle_renew_session_weight").number("tokens", 2)
        .min(1);
    /// Cost of a new local session.
    LOCAL_WEIGHT: Number = property("connection_throttle_local_session_weight").number("tokens", 1)
        .min(1);
}

/// The token bucket for new connections, and its drop probability (`connection_throttle_*`).
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ConnectionThrottle {
    pub tokens: u32,
    pub fill_time_ms: u32,
    pub fill_count: u32,
    /// `None` disables random drops.
    pub freeze_time_ms: Option<u32>,
    pub drop_increase: f64,
    pub drop_decrease: f64,
    pub decrease_ratio: f64,
    /// With `None`, each connect costs one token.
    pub weights: Option<ConnectionWeights>,
}

impl ConnectionThrottle {
    pub(crate) fn read(settings: &Settings) -> Result<Self, ConfigError> {
        Ok(Self {
            tokens: settings.get(&TOKENS),
            fill_time_ms: settings.get(&FILL_TIME),
            fill_count: settings.get(&FILL_COUNT),
            freeze_time_ms: settings.get(&FREEZE_TIME),
            drop_increase: settings.get(&DROP_INCREASE)?,
            drop_decrease: settings.get(&DROP_DECREASE)?,
            decrease_ratio: settings.get(&DECREASE_RATIO)?,
            weights: settings.get(&WEIGHTS_ENABLED).then(|| weights(|key| settings.get(&key))),
        })
    }
}

impl Default for ConnectionThrottle {
    fn default() -> Self {
        Self::read(&Settings::default()).expect("the defaults are valid")
    }
}

/// Tokens that a connect costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionWeights {
    pub global_session: u32,
    pub renew_session: u32,
    pub local_session: u32,
}

impl Default for ConnectionWeights {
    fn default() -> Self {
        weights(|key| key.default)
    }
}

fn weights(get: impl Fn(Number) -> u32) -> ConnectionWeights {
    let [global_session, renew_session, local_session] =
        [GLOBAL_WEIGHT, RENEW_WEIGHT, LOCAL_WEIGHT].map(get);
    ConnectionWeights { global_session, renew_session, local_session }
}
