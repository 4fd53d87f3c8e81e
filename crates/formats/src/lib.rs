//! The text formats of Java and ZooKeeper that the server, the client and the commands share.

#![no_std]

extern crate alloc;

pub mod number;
pub mod properties;
pub mod secrets;
pub mod server_line;
pub mod text;
