//! TLS, SASL and Kerberos, beside Apache ZooKeeper.

mod kerberos;
mod quorum_sasl;
