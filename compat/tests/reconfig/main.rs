//! Dynamic reconfiguration of ensembles of real processes.
//!
//! A scenario takes its servers from `Kind::under_test`, so `ROOKEEPER_JUDGE=java` checks its
//! expectations against Apache ZooKeeper.

mod admission;
mod hand_over;
mod harness;
mod multi_address;

use compat::{Kind, Release};

const JAVA: Kind = Kind::Java(Release::V3_9);
