//! Rookeeper beside Apache ZooKeeper, and with other clients and applications.

#![cfg(target_os = "linux")]

mod charsets;
mod cookbook;
mod counters;
mod cross_open;
mod differential;
mod matrix;
mod migration;
mod old_servers;
mod tutorial;

mod clickhouse {
    mod cleanup;
    mod client;
    mod multis;
}

mod clients {
    mod c;
    mod java;
    mod kazoo;
    mod node;
}

mod recipes {
    mod curator;
    mod dubbo;
    mod kazoo;
    mod pairs;
    mod sharing;
    mod spring;
}
