//! The properties of the Java client that say how it uses DNS.

use std::time::Duration;

use super::{Lookup, SecurityError, flag};
use crate::srv;

const SHUFFLE: &str = "zookeeper.shuffleDnsResponse";
const REFRESH_INTERVAL: &str = "zookeeper.hostProvider.dnsSrvRefreshIntervalSeconds";

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DnsSettings {
    /// The default is false, as in 3.9. It is true in 3.10 (C-236).
    pub(crate) keeps_address_order: bool,
    pub(crate) srv_refresh_interval: Option<Duration>,
}

impl DnsSettings {
    pub(super) fn load(get: Lookup<'_>) -> Result<DnsSettings, SecurityError> {
        let parse_interval = |text: String| {
            let seconds = formats::number::decode(text.trim()).and_then(|it| it.try_into().ok());
            seconds.map(Duration::from_secs).ok_or_else(|| {
                SecurityError(format!(
                    "{REFRESH_INTERVAL}: use a number of seconds, or 0 for never"
                ))
            })
        };

        Ok(DnsSettings {
            keeps_address_order: !flag(get, SHUFFLE, true)?,
            srv_refresh_interval: get(REFRESH_INTERVAL).map(parse_interval).transpose()?,
        })
    }

    /// The time between lookups of a `dns-srv://` name. Zero means never.
    pub(crate) fn srv_refresh_interval(&self) -> Duration {
        self.srv_refresh_interval.unwrap_or(srv::REFRESH_INTERVAL)
    }
}
