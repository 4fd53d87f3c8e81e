//! The tick, session timeouts and local sessions.

use node::LocalSessions;

use super::prelude::*;

topic! { "Sessions";
    /// Base unit for session timeouts, `initLimit` and `syncLimit`.
    TICK_TIME: Number = file("tickTime").number("ms", 3000);
    /// Shortest session timeout that the server grants.
    MIN_TIMEOUT: Int = file("minSessionTimeout").int("ms", "2 ticks (`6000`)");
    /// Longest session timeout that the server grants.
    MAX_TIMEOUT: Int = file("maxSessionTimeout").int("ms", "20 ticks (`60000`)");
    /// Keep a new session on its server only, without a transaction. A local session cannot create
    /// ephemeral znodes.
    LOCAL_SESSIONS: Flag = file("localSessionsEnabled").flag(false).members();
    /// Make a local session global when it creates an ephemeral znode.
    LOCAL_SESSIONS_UPGRADING: Flag = file("localSessionsUpgradingEnabled").flag(false).members();
}

/// The tick and the bounds of session timeouts. All three are at most `i32::MAX`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sessions {
    /// More than 0.
    pub tick_time_ms: u32,
    pub min_session_timeout_ms: u32,
    /// Not below the minimum.
    pub max_session_timeout_ms: u32,
}

/// `tick` comes from the file or from the operands.
pub(crate) fn read(
    settings: &Settings,
    tick: Option<(i32, Setting)>,
) -> Result<Sessions, ConfigError> {
    let tick_time_ms = match &tick {
        None => TICK_TIME.default,
        Some((ticks, setting)) => u32::try_from(*ticks)
            .ok()
            .filter(|ticks| {
                *ticks > 0
                    && ticks.checked_mul(20).is_some_and(|product| i32::try_from(product).is_ok())
            })
            .ok_or_else(|| setting.invalid("write milliseconds from 1 to 107374182"))?,
    };

    let min = settings.get(&MIN_TIMEOUT);
    let max = settings.get(&MAX_TIMEOUT);
    let or_ticks = |number: &Option<(i32, Setting)>, ticks: u32| match number {
        Some((value, _)) if *value != -1 => u32::try_from(*value).unwrap_or(0),
        _ => ticks * tick_time_ms,
    };
    let min_session_timeout_ms = or_ticks(&min, 2);
    let max_session_timeout_ms = or_ticks(&max, 20);

    if min_session_timeout_ms > max_session_timeout_ms
        && let Some((_, setting)) = max.or(min)
    {
        return Err(setting.invalid(format!(
            "minSessionTimeout ({min_session_timeout_ms} ms) must not be above maxSessionTimeout ({max_session_timeout_ms} ms)"
        )));
    }

    Ok(Sessions { tick_time_ms, min_session_timeout_ms, max_session_timeout_ms })
}

pub(crate) fn local_sessions(settings: &Settings) -> LocalSessions {
    match (settings.get(&LOCAL_SESSIONS), settings.get(&LOCAL_SESSIONS_UPGRADING)) {
        (false, _) => LocalSessions::Disabled,
        (true, false) => LocalSessions::Enabled,
        (true, true) => LocalSessions::Upgradable,
    }
}
