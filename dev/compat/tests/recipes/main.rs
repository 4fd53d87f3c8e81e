//! The recipes on the command line, under faults, and together with programs on other clients.
//!
//! The `library` test of the `rookeeper` package tests each recipe by itself.

mod clickhouse;
mod commands;
mod curator;
mod dubbo;
mod events;
mod faults;
mod kazoo;
mod leak;
mod old_server;
mod sharing;
mod spring;
mod usability;

use compat::library::recipes::{
    block_on, eventually, expect, sessions, sessions_on, start, test_bed, within,
};
