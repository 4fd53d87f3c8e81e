//! One server: its protocol and its limits.
//!
//! These tests are fast and need only the build tools. `slow.rs` lists the others.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod installation {
    mod chart_members;
}

mod limits {
    mod quotas;
}

mod protocol {
    mod frames;
    mod keeper;
    mod ordering;
}
