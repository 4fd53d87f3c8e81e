//! Compatibility suites: Apache ZooKeeper and its clients against our server.
//!
//! Its own tests stand in modules called `harness`: by this name the gate runs them, once it has fetched what they need.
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
pub mod kind;
pub mod knife;
pub mod load;
pub mod measure;
pub mod network;
pub mod partner;
pub mod ports;
pub mod pulse;
pub mod script;
pub mod server;
pub mod shapes;
pub mod slow_disk;
pub mod small_disk;
pub mod strace;
pub mod strangers;
pub mod wires;

pub use dialogue::Dialogue;
pub use kind::{Kind, Release, class_path, java};
pub use partner::Partner;
pub use server::{Refusal, Server, Settings, four_letter_word};
