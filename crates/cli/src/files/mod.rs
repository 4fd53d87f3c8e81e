//! Apache's toolkits, with the same arguments, output and exit codes. They open no session, so
//! they still work when no server starts.

mod read_setting;
mod records;
mod snapshot;
mod txnlog;

pub use snapshot::COMPARE as COMPARE_OPTIONS;
pub use txnlog::OPTIONS as TXNLOG_OPTIONS;

crate::common::family! {
    Txnlog(txnlog::Txnlog),
    Snapshot(snapshot::Snapshot),
    SnapshotDiff(snapshot::SnapshotDiff),
    SnapshotSum(snapshot::SnapshotSum),
    #[command(hide = true)] ReadSetting(read_setting::Arguments),
}

// A toolkit parses these itself, with the errors of Apache's. A doc comment would become its help.
#[derive(clap::Args)]
struct ToolArguments {
    /// The arguments of the corresponding ZooKeeper script.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}
