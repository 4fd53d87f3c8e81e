//! TLS, SASL and Kerberos, beside Apache ZooKeeper.

mod kerberos;
mod quorum_sasl;
mod tls;
mod tls_stores;
mod tls_support;
