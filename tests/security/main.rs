//! TLS, SASL, Kerberos and the audit log, beside Apache ZooKeeper.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod audit;
mod newest_release;
mod observer_master;
mod operators;
mod schemes;
mod shared_quorum_port;
mod start_scripts;

mod client {
    pub mod connections;
    mod dns_lookups;
    mod name_server;
    mod properties;
}

mod kerberos {
    mod kdc_topologies;
    mod logins;
}

mod sasl {
    mod clients;
    mod login_audit;
    mod quorum;
}

mod tls {
    mod clients;
    mod differential;
    mod findings;
    mod memory;
    mod ok_to_stop;
    mod pointer_names;
    mod port_changes;
    pub mod quorum;
    mod sides;
    mod stores;
    pub mod support;
}
