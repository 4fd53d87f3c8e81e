//! TLS, SASL and Kerberos, beside Apache ZooKeeper.

mod client_ports;
mod client_properties;
mod client_sasl;
mod dns_lookups;
mod kdc_topologies;
mod kerberos;
mod login_audit;
mod name_server;
mod newest_release;
mod observer_master;
mod our_client;
mod pointer_names;
mod quorum_sasl;
mod shared_quorum_port;
mod start_scripts;
mod tls;
mod tls_differential;
mod tls_memory;
mod tls_quorum;
mod tls_sides;
mod tls_stores;
mod tls_support;
