//! The tests of the command line that are slow, or need more than the build tools.
//!
//! Those of `rookeeper cluster` are in `tests/ensemble/reconfig`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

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
}

mod ensemble {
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
    mod copies_beside_java;
    mod full_memory;
    mod leak;
}
