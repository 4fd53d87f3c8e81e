//! The client library and the recipes against one real server.
//!
//! These tests are fast and need only the build tools. `slow.rs` lists the others.

#![cfg(target_os = "linux")]

mod temporary;

mod client {
    mod one_server;
}

mod recipes {
    mod behavior;
    mod errors;
    mod examples;
    mod interface;
    mod recovery;
    mod scale;
}
