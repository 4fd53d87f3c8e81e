//! TLS, SASL and Kerberos, beside Apache ZooKeeper.

mod tls;
mod tls_stores;
mod tls_support;
