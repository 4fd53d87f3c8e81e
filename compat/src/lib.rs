//! Compatibility suites: Apache ZooKeeper and its clients against our server.
//!
//! The suites are the integration tests of this package; they need what `cargo xtask fetch` brings.

pub mod acknowledgement;
pub mod client;
pub mod configuration;
pub mod dialogue;
pub mod differential;
pub mod ensemble;
pub mod handmade;
pub mod image;
pub mod javac;
pub mod kind;
pub mod knife;
pub mod load;
pub mod measure;
pub mod network;
pub mod partner;
pub mod ports;
// `process` and `workspace` are links to the files of `xtask`. A dependency on that unpublished
// crate would make `cargo package --workspace` fail.
pub mod process;
pub mod pulse;
pub mod release;
pub mod script;
pub mod server;
pub mod shapes;
pub mod slow_disk;
pub mod small_disk;
pub mod strace;
pub mod strangers;
pub mod wires;
pub mod workspace;

pub use dialogue::Dialogue;
pub use kind::{Kind, Release, class_path, java};
pub use partner::Partner;
pub use server::{Refusal, Server, Settings, four_letter_word};
