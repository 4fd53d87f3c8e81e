//! The text formats of Java and ZooKeeper that the server, the client and the commands share.
//!
//! - `connect_string`: separates the servers from the chroot.
//! - `properties`, `number`, `server_line`: Java's properties and numbers, and `server.N` lines.
//! - `srvr`, `member_report`, `usage`: the mode of a running server, and what Rookeeper adds.
//! - `finding`: what a check has found, with its id and its remedy.
//! - `text`: turns the bytes of a file into text.
//! - `yaml`: the trees of settings files and JMX rules.
//! - `escape`, `secrets`: make text safe to show, without control characters or passwords.
//! - `protection`: recognizes the keys that must not be ignored quietly.

#![no_std]

extern crate alloc;

pub mod connect_string;
pub mod escape;
#[cfg(feature = "member-report")]
pub mod finding;
#[cfg(feature = "member-report")]
pub mod member_report;
pub mod number;
pub mod properties;
pub mod protection;
#[cfg(feature = "member-report")]
pub mod rehearsal;
pub mod secrets;
pub mod server_line;
pub mod srvr;
pub mod text;
#[cfg(feature = "member-report")]
pub mod usage;
#[cfg(feature = "yaml")]
pub mod yaml;
