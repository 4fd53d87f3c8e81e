//! Tools for a server's files, ours or Apache's: they tell what is in a log or a snapshot, mend and cut logs, and remove what is not needed any
//! more. Arguments, output and exit codes are those of ZooKeeper's toolkits.

pub mod dates;
mod escape;
pub mod options;
mod purge;
mod records;
mod snapshot;
mod terminal;
mod txnlog;

pub use escape::{escape_field, escape_lines, escape_on_terminal};
pub use purge::purge;
pub use snapshot::{compare, show as show_snapshot, summarize};
pub use terminal::{Colour, Failure, Progress, complain, mention, say};
pub use txnlog::run as txnlog;
