//! The tests of real processes that are slow, or need more than the build tools. `fast.rs` lists
//! the others.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod commands {
    mod common {
        mod first_start;
        pub mod terminal;
    }

    mod data {
        mod past_states;
        mod undo_workloads;
    }

    mod doctor {
        mod acl_schemes;
        mod charsets;
        mod migration;
        mod newest_release;
        mod shared_port;
        mod unlisted;
    }

    mod ensemble {
        mod cluster;
        mod divergence;
        mod local_ensemble;
        mod sessions_beside_java;
    }

    mod files {
        mod interruptions;
        mod toolkits;
    }

    mod recipes {
        mod elections;
        mod events;
        mod kazoo;
        mod subcommands;
        mod usability;
    }

    mod shell {
        pub mod session;
        mod subtree;
        mod terminal;
        mod transcript;
    }

    mod subtrees {
        mod acls_beside_java;
        mod beside_clients;
        mod copies_beside_java;
        mod full_memory;
        mod leak;
    }
}

mod console {
    pub mod api;
    mod browser;
    mod history;
    mod memory;
    mod monitor;
    mod proxy;
    mod space;
    mod subtrees;
    mod trace;
}

mod deploy {
    mod archive;
    mod chart_templates;
    mod guides;
    mod image_variables;
    mod server_script;
}

mod ensemble {
    mod deployments;
    mod history;
    mod partitions;
    mod reconfig;
    mod support;

    mod elections {
        mod addresses;
        mod peers;
        mod strangers;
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
        mod progress;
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
}

mod interop {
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
}

mod library {
    mod client {
        mod ensembles;
        mod examples;
    }

    mod recipes {
        mod faults;
        mod old_server;
    }
}

mod security {
    mod audit;
    mod file_modes;
    mod initial_owner;
    mod loopback;
    mod newest_release;
    mod observer_master;
    mod operators;
    mod schemes;
    mod shared_quorum_port;
    mod start_scripts;

    mod client {
        pub mod connections;
        mod dns_lookups;
        mod name_server;
        mod properties;
    }

    mod kerberos {
        mod kdc_topologies;
        mod logins;
    }

    mod sasl {
        mod clients;
        mod login_audit;
        mod quorum;
    }

    mod tls {
        mod clients;
        mod differential;
        mod findings;
        mod memory;
        mod ok_to_stop;
        mod pointer_names;
        mod port_changes;
        pub mod quorum;
        mod sides;
        mod stores;
        pub mod support;
    }
}

mod server {
    mod data_directory;
    mod known_faults;

    mod admin {
        mod access;
        mod backup;
        mod commands;
        pub mod http;
        mod listings;
        mod names;
        mod ports;
        mod words;
    }

    mod disk {
        mod crash;
        mod failures;
        mod fuzzy;
        mod log_files;
        mod snapshots;
        mod txn_history;
    }

    mod limits {
        pub mod bad_clients;
        pub mod client_limits;
        mod floods;
        mod large_lists;
        mod libraries;
        mod overload;
        pub mod refusals;
    }

    mod memory {
        mod full_memory;
        mod greedy_clients;
        mod growth;
        pub mod large_results;
        mod reclaiming;
        mod shares;
    }

    mod metrics {
        mod dashboards;
        mod jmx_exporter;
        mod operation_counts;
        mod prometheus;
        mod quorum;
        mod values;
    }

    mod protocol {
        mod acls;
        mod transactions;
        mod versions;
        mod watches;
    }

    mod sessions {
        mod clock;
        mod faults;
        mod lifecycle;
        mod local_and_global;
        mod passwords;
    }

    mod startup {
        mod containers;
        mod failures;
        mod secrets;
        mod shutdown;
        mod systemd;
    }
}
