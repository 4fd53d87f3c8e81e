//! What the log, `doctor` and the admin server say about a configuration.

pub mod diagnostics;
pub mod disclosed;
pub mod lost_settings;
pub mod newer_defaults;
pub mod pitfalls;
pub mod unknown_protections;
pub mod unread_protections;
