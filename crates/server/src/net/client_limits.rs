//! The client limits that all connections share, with their log lines and metrics.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, Ordering};

use metrics::{Family, OwnMetric, Sample, approximate};
use node::{LimitKind, LimitRule, LimitTable};
use parking_lot::Mutex;

use super::connection_handle::ConnectionHandle;
use crate::memory::MemoryBudget;

/// How long a client is listed after it has exceeded a limit.
const LISTED_MS: i64 = 60_000;

/// The most clients that are listed and logged: for one rule, and in all.
const LISTED_PER_RULE_MAX: usize = 10;
const LISTED_MAX: usize = 100;

const ENFORCE: &str = "enforce";

/// A rule's name, its mode and a client's address.
type Listed = (String, &'static str, IpAddr);

pub(crate) struct ClientLimits {
    /// No other lock is taken while it is held.
    pub(crate) table: Mutex<LimitTable>,
    version: AtomicU32,
    /// The error in the file, while older rules are in force.
    pub(crate) file_error: Mutex<Option<String>>,
    /// When each listed client last exceeded its rule.
    listed: Mutex<BTreeMap<Listed, i64>>,
}

fn mode(rule: &LimitRule) -> &'static str {
    if rule.is_report_only { "report" } else { ENFORCE }
}

impl ClientLimits {
    pub(crate) fn new(rules: Vec<LimitRule>) -> ClientLimits {
        let mut table = LimitTable::new(MemoryBudget::DELAYED_REQUESTS.bytes());
        let version = u32::from(!rules.is_empty()).into();
        table.replace(rules);
        ClientLimits {
            table: table.into(),
            version,
            file_error: Mutex::default(),
            listed: Mutex::default(),
        }
    }

    /// It stays 0 until there is a first rule.
    pub(crate) fn version(&self) -> u32 {
        self.version.load(Ordering::Acquire)
    }

    /// Puts new rules in force. Each connection applies them when it is next polled.
    pub(crate) fn replace(&self, rules: Vec<LimitRule>) {
        if rules.is_empty() && self.version() == 0 {
            return;
        }
        self.table.lock().replace(rules);
        self.version.fetch_add(1, Ordering::Release);
    }

    pub(crate) fn record_exceeded(
        &self,
        client: &ConnectionHandle,
        rule: &LimitRule,
        kind: LimitKind,
        now_ms: i64,
    ) {
        if self.list(rule, client.peer.ip(), now_ms) {
            let peer = client.peer;
            let session = client.state.session();
            let limit = kind.name();
            let mode = mode(rule);
            tracing::warn!(%peer, %session, rule = %rule.name, %limit, %mode, "client exceeds a limit");
        }
    }

    /// Returns true if the client is new to the list, and has room in it.
    fn list(&self, rule: &LimitRule, address: IpAddr, now_ms: i64) -> bool {
        let mut listed = self.listed.lock();
        let key = (rule.name.clone(), mode(rule), address);
        listed.retain(|_, last_ms| now_ms - *last_ms < LISTED_MS);
        let of_rule = listed.keys().filter(|it| it.0 == rule.name).count();
        let has_room = listed.len() < LISTED_MAX && of_rule < LISTED_PER_RULE_MAX;
        (has_room || listed.contains_key(&key)) && listed.insert(key, now_ms).is_none()
    }

    /// The names of the enforced rules that this address has recently exceeded.
    pub(crate) fn exceeded_by(&self, address: IpAddr, now_ms: i64) -> Vec<String> {
        let listed = self.listed.lock();
        let recent = listed.iter().filter(|(_, last_ms)| now_ms - **last_ms < LISTED_MS);
        recent
            .filter(|(it, _)| (it.1, it.2) == (ENFORCE, address))
            .map(|(it, _)| it.0.clone())
            .collect()
    }

    pub(crate) fn families(&self, now_ms: i64) -> [Family; 3] {
        let rules = self.table.lock().rules().to_vec();
        let exceeded = rules.iter().flat_map(|it| {
            it.rule.kinds().map(move |kind| {
                let labels = [it.rule.name.as_str(), kind.name(), mode(&it.rule)];
                (labels.map(String::from), Sample::Counter(approximate(it.exceeded(kind))))
            })
        });

        let listed = self.listed.lock().clone();
        let clients = listed.into_iter().filter(|(_, last_ms)| now_ms - last_ms < LISTED_MS).map(
            |((rule, mode, address), _)| {
                ([rule, address.to_string(), mode.into()], Sample::Gauge(1.0))
            },
        );

        let is_valid = self.file_error.lock().is_none();
        [
            OwnMetric::LimitExceeded.family(exceeded),
            OwnMetric::LimitedClient.family(clients),
            OwnMetric::LimitsFileValid.family([([], Sample::Gauge(is_valid.into()))]),
        ]
    }
}

#[cfg(test)]
mod tests {
    use metrics::render_text;

    use super::*;

    #[test]
    fn the_series_of_limited_clients_are_bounded_and_released() {
        let limits = ClientLimits::new(Vec::new());
        let series = |now_ms| render_text(&limits.families(now_ms), &[]).matches("client=").count();
        for number in 1..=20 {
            let rule = LimitRule { name: number.to_string(), ..LimitRule::default() };
            for host in 0..50 {
                limits.list(&rule, [10, 0, 0, host].into(), 0);
            }
            assert_eq!(series(0), LISTED_MAX.min(number * LISTED_PER_RULE_MAX));
        }
        assert_eq!(series(LISTED_MS), 0);
        assert!(limits.list(&LimitRule::default(), [10, 0, 1, 1].into(), LISTED_MS));
    }
}
