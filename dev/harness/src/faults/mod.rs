//! Injects faults into the network, the clients and the disk of a real server.

// Between servers.
pub mod delay_line;
pub mod network;
pub mod partitions;
pub mod port_forwarder;
pub mod quorum_proxy;

// Between a client and a server.
pub mod bad_clients;
pub mod connection_cutter;

// On disk.
pub mod fixtures;
pub mod slow_disk;
pub mod small_disk;
pub mod strace;
