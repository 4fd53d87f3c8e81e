//! The client library and the recipes under faults, on ensembles and on Apache ZooKeeper.
//!
//! `tests/interop/recipes` has the recipes beside programs on other clients.

#![cfg(target_os = "linux")]

mod client {
    mod ensembles;
    mod examples;
}

mod recipes {
    mod faults;
    mod old_server;
}
