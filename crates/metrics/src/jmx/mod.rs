//! The rules of Prometheus's JMX exporter, which turn the attributes of beans into series.
//!
//! # Invariants
//! - A file that protects its endpoint is refused, because the port could not protect it.
//! - The size of a rule file, its memory and the time that its rules take are bounded.

mod bean;
mod java_syntax;
mod object_name;
mod page;
mod pattern;
mod rule;
mod rules;
mod yaml;

use std::time::{Duration, Instant};

use crate::render_text;

pub use self::bean::{Bean, Value};
pub use self::page::Repeated;
pub use self::pattern::TooSlow;
pub use self::rules::JmxRules;

/// How long the rules may take. It is Prometheus's default timeout for a scrape.
pub const RULES_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads the bytes as a rule file, and renders a page with its rules.
pub fn fuzz_jmx_rules(bytes: &[u8]) {
    let mut bean = Bean::named(&["ReplicatedServer_id1", "replica.1"]);
    bean.add("TickTime", 2000_i64);
    bean.add("Leader", true);
    bean.add("State", "leading");

    let deadline = Instant::now() + RULES_TIMEOUT;
    if let Ok(rules) = JmxRules::parse(bytes)
        && let Ok(families) = rules.apply(&[bean], Vec::new(), Repeated::KeepEach, deadline)
    {
        let _page = render_text(&families, &[]);
    }
}
