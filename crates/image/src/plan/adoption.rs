//! Records that a data directory is served with the settings that 0.1.0 ignored.
//!
//! An empty record always counts (C-202). Releases up to 0.4.0 wrote one with text, which counts
//! only beside `myid.provisional`: 0.1.0 removed that file whenever it served the directory again.

use super::context::{Action, Context};
use super::provisional::record_of;

const RECORD: &str = "container-settings.adopted";

fn record_in(data_dir: &str) -> String {
    format!("{data_dir}/{RECORD}")
}

pub(super) fn is_adopted(context: &Context<'_>, data_dir: &str) -> bool {
    let host = context.host;
    let record = record_in(data_dir);
    let has_guard = host.exists(&record_of(&format!("{data_dir}/myid")));
    host.exists(&record) && (has_guard || host.read(&record).is_none_or(|it| it.is_empty()))
}

/// Call this before `myid.provisional` is removed. The record is empty, so it fits on a full volume.
pub(super) fn record(context: &Context<'_>, data_dir: &str) {
    let path = record_in(data_dir);
    if !context.host.exists(&path) {
        context.add(Action::Write { path, text: String::new(), is_private: false });
    } else if context.host.read(&path).is_some_and(|it| !it.is_empty()) {
        // A private file is replaced and not opened, so the old one may be another user's.
        context.write_private(path, String::new());
    }
}

/// Servers that run without the settings may be standalone, and must not be merged later.
pub(super) fn remove_record(context: &Context<'_>, data_dir: &str) {
    context.remove(&record_in(data_dir));
}
