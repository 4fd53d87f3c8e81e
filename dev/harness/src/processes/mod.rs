//! Starts servers and client programs as processes, connects to them and observes them.

pub use devtools::{process, workspace};

pub mod child_process;
pub mod failures;
pub mod runner;
pub mod wait;

// Servers.
mod class_archive;
pub mod dir_checksum;
pub mod kdc;
pub mod kind;
pub mod ports;
mod secret_file;
pub mod server;
pub mod server_conditions;
pub mod standalone;
pub mod status;
pub mod usage;

// Clients in this process.
pub mod availability_probe;
pub mod client;
pub mod http;

// Clients in other processes.
pub mod browser;
pub mod command_line;
pub mod curator_load;
pub mod endpoint;
pub mod foreign_client;
pub mod javac;
