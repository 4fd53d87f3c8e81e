//! The tests of one server that are slow, or need more than the build tools.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod habits;
mod installation;
mod known_faults;

mod admin {
    mod access;
    mod backup;
    mod commands;
    pub mod http;
    mod listings;
    mod ports;
    pub mod support;
    mod words;
}

mod console {
    pub mod api;
    mod browser;
    mod history;
    mod memory;
    mod monitor;
    mod proxy;
    mod space;
}

mod disk {
    mod crash;
    mod failures;
    mod fuzzy;
    mod log_files;
    mod snapshots;
    mod txn_history;
}

mod limits {
    pub mod bad_clients;
    pub mod client_limits;
    mod floods;
    mod large_lists;
    mod libraries;
    mod overload;
    pub mod refusals;
}

mod memory {
    mod full_memory;
    mod greedy_clients;
    mod growth;
    pub mod large_results;
    mod reclaiming;
    mod shares;
}

mod metrics {
    mod dashboards;
    mod jmx_exporter;
    mod operation_counts;
    mod prometheus;
    mod quorum;
    mod values;
}

mod protocol {
    mod acls;
    mod transactions;
    mod versions;
    mod watches;
}

mod sessions {
    mod clock;
    mod faults;
    mod lifecycle;
    mod local_and_global;
}

mod startup {
    mod containers;
    mod failures;
    mod secrets;
    mod shutdown;
    mod systemd;
}
