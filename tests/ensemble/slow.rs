//! The tests of ensembles that are slow, or need more than the build tools.

#![cfg(target_os = "linux")]

mod deployments;
mod history;
mod partitions;
mod reconfig;
mod support;

mod elections {
    mod addresses;
    mod peers;
}

mod failover {
    mod curator;
    mod heavy_clients;
    mod held_connections;
    pub mod kills;
    mod leases;
    mod logs;
    mod outages;
    mod pipelines;
    mod reads;
}

mod identity {
    mod backups;
    mod remedies;
    pub mod restores;
    mod volumes;
    mod walk;
}

mod sync {
    mod catch_up;
    mod digests;
    pub mod given_up;
    mod java_leader;
    mod resync;
}
