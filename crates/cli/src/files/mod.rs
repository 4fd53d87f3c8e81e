//! Apache's toolkits, with the same arguments, output and exit codes.

mod records;
mod snapshot;
mod txnlog;

pub use snapshot::{COMPARE as COMPARE_OPTIONS, compare, show as show_snapshot, summarize};
pub use txnlog::{OPTIONS as TXNLOG_OPTIONS, run as txnlog};
