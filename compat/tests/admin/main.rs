//! The admin server and the Prometheus endpoint, beside Apache ZooKeeper.

mod backup;
mod commands;
mod http;
mod ports;
mod prometheus;
mod support;
