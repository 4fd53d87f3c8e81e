//! The admin server and the Prometheus endpoint, beside Apache ZooKeeper, and the console's API.

mod access;
mod backup;
mod client_limits;
mod client_limits_libraries;
mod commands;
mod console_api;
mod console_memory;
mod console_proxy;
mod console_space;
mod dashboards;
mod divergence;
mod full_memory;
mod http;
mod jmx_exporter;
mod large_lists;
mod listings;
mod memory;
mod metrics;
mod operation_counts;
mod overload;
mod ports;
mod prometheus;
mod quorum_metrics;
mod reclaiming;
mod refusals;
mod support;
