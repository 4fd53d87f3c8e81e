//! The subcommands that back up and maintain data.

mod backup;
mod history;
mod purge;
mod restore;
mod undo;

pub use history::sync_server;

crate::common::family! {
    Backup(backup::Arguments),
    Restore(restore::Arguments),
    History(history::Arguments),
    Undo(undo::Arguments),
    Purge(purge::Arguments),
}
