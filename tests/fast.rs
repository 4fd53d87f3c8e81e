//! The tests of real processes that are fast and need only the build tools. `slow.rs` lists the
//! others.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod release;

mod commands {
    mod bench;
    mod runbooks;

    mod common {
        mod completion;
        mod connection;
        mod contract;
        mod guesses;
        mod help;
        mod options;
        pub mod tls_ports;
    }

    mod data {
        mod backup;
        mod history;
        mod records;
        pub mod undo;
        mod undo_hints;
    }

    mod doctor {
        mod differences;
        mod missing_answers;
        mod remedy;
        mod report;
        mod tls_and_sasl;
        mod verdict;
    }

    mod ensemble {
        mod certs;
        mod findings;
        mod local_cluster;
        mod operators;
        mod session_logs;
        pub mod sessions_and_top;
        mod status;
        mod temporary;
        mod trace;
        pub mod unanswered;
    }

    mod shell {
        mod scripts;
    }

    mod subtrees {
        mod acls;
        mod applications;
        mod cleanup_undo;
        mod copies;
        mod import;
        pub mod interruptions;
        mod moves;
        mod partial_deletes;
        mod permissions;
        pub mod space;
        mod subcommands;
        mod whole_subtrees;
    }

    mod znodes {
        mod large_trees;
        mod operations;
        mod silent_changes;
    }
}

mod deploy {
    mod chart_members;
}

mod ensemble {
    mod support;

    mod elections {
        mod read_only;
        mod snapshots;
    }

    mod sync {
        mod handshakes;
        mod requests;
    }
}

mod library {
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
}

mod server {
    mod limits {
        mod quotas;
    }

    mod protocol {
        mod frames;
        mod keeper;
        mod ordering;
        mod trace;
    }
}
