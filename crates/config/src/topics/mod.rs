//! The keys by topic, each beside the struct that it fills.

#![expect(missing_docs, reason = "the key that fills a field describes it")]

pub mod access;
pub mod admin;
pub mod audit;
pub mod connection_throttle;
pub mod connections;
pub mod console;
pub mod directories;
pub mod ensemble;
pub mod history;
pub mod inactive;
pub mod limits;
pub mod log;
pub mod membership;
pub mod prometheus;
pub mod quorum_sasl;
pub mod request_throttle;
pub mod sasl;
pub mod sessions;
pub mod snapshots;
pub mod tls;
pub mod txn_log;
pub mod znodes;

mod prelude {
    pub(super) use crate::key::Key;
    pub(super) use crate::settings::{Setting, Settings};
    pub(super) use crate::typed::*;
    pub(super) use crate::{ConfigError, Notice, ServerConfig};
}

/// The keys that have an effect, by topic.
pub const TOPICS: &[(&str, &[prelude::Key])] = &[
    directories::TOPIC,
    connections::TOPIC,
    sessions::TOPIC,
    limits::TOPIC,
    request_throttle::TOPIC,
    connection_throttle::TOPIC,
    txn_log::TOPIC,
    snapshots::TOPIC,
    history::TOPIC,
    znodes::TOPIC,
    access::TOPIC,
    sasl::TOPIC,
    log::TOPIC,
    audit::TOPIC,
    tls::TOPIC,
    admin::TOPIC,
    console::TOPIC,
    prometheus::TOPIC,
    membership::TOPIC,
    ensemble::TOPIC,
    quorum_sasl::TOPIC,
];
