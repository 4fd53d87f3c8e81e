//! Ensembles of real processes.
//!
//! These tests are fast and need only the build tools. `slow.rs` lists the others.

#![cfg(target_os = "linux")]

mod support;

mod elections {
    mod read_only;
    mod snapshots;
}

mod sync {
    mod handshakes;
    mod requests;
}
