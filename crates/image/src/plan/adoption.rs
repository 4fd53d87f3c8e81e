//! Records that a data directory is served with the settings that 0.1.0 ignored.
//!
//! After a rollback, 0.1.0 serves the directory without them, and the record must lapse (C-202).
//! That release removes `myid.provisional` whenever it starts a server, so a record with text
//! counts only beside that file. An empty record always counts.

use super::context::{Action, Context};
use super::provisional::record_of;

const RECORD: &str = "container-settings.adopted";

fn paths(data_dir: &str) -> [String; 2] {
    [format!("{data_dir}/{RECORD}"), record_of(&format!("{data_dir}/myid"))]
}

pub(super) fn is_adopted(context: &Context<'_>, data_dir: &str) -> bool {
    let host = context.host;
    let [record, guard] = paths(data_dir);
    host.exists(&record)
        && (host.exists(&guard) || host.read(&record).is_none_or(|it| it.is_empty()))
}

/// Call this once `myid` is planned. Only empty files are required, because the volume may be full.
pub(super) fn record(context: &Context<'_>, data_dir: &str, starts_server: bool) {
    let [record, guard] = paths(data_dir);
    let create = |path| context.add(Action::Write { path, text: String::new(), is_private: false });
    if starts_server && context.host.read(&guard).is_some_and(|it| !it.is_empty()) {
        context.remove(&guard);
    }

    let writes_guard = |it: &Action| matches!(it, Action::Write { path, .. } if *path == guard);
    let has_guard = context.keeps(&guard) || context.actions.borrow().iter().any(writes_guard);
    if !has_guard {
        create(guard);
    }

    if !context.host.exists(&record) {
        create(record.clone());
    }
    context.add(Action::TryWrite(record, "This file counts only beside myid.provisional.\n"));
}
