//! The client library and the recipes against a real Rookeeper server.
//!
//! Each test starts its own server. The tests that need Apache ZooKeeper or another client are in
//! `dev/compat/tests`.

#![cfg(target_os = "linux")]

mod client;
mod recipes;
mod temporary;
