//! Tools for the data files of Rookeeper and Apache ZooKeeper: print logs and snapshots, repair and
//! truncate logs, and purge old files. Arguments, output and exit codes match ZooKeeper's toolkits.
//! [`backup`] writes and restores archives, and [`history`] reads past changes and states.
//! [`usage`] adds up the size of subtrees.

pub mod acl;
pub mod backup;
pub mod dates;
mod error;
mod escape;
pub mod history;
pub mod options;
mod owner;
mod progress;
mod purge;
mod records;
pub mod retention_file;
pub mod secrets;
mod snapshot;
mod terminal;
mod txnlog;
pub mod usage;

pub use anstyle::AnsiColor as Color;
pub use error::{CommandError, CommandResult};
pub use escape::{escape_bytes, escape_field, escape_json, escape_lines, escape_on_terminal};
pub use formats::text::{decode_text, is_utf16};
pub use owner::become_owner;
pub use progress::Progress;
pub use purge::purge;
pub use snapshot::{COMPARE as COMPARE_OPTIONS, compare, show as show_snapshot, summarize};
pub use terminal::{
    ClosedOutput, eprint_colored, eprint_if_terminal, eprint_line, is_output_closed,
    on_closed_output, paint, print_line, write_output,
};
pub use tree::{DigestScheme, IpRange};
pub use txnlog::{OPTIONS as TXNLOG_OPTIONS, run as txnlog};
