//! Prints a past znode as `rookeeper get` does, and a past subtree as `rookeeper export` does.

use command::{CommandError, CommandResult, eprint_line, print_line};
use formats::escape::escape_json;
use inspect::history::{Point, State, Znode};
use ops::NodeContent;
use ops::subtree::{Counters, copy_recorded, export};
use serde_json::json;
use tree::Owner;

use crate::common::output::print_data;

pub(super) fn print_znode(path: &str, znode: &Znode, at: Point, is_json: bool) {
    if !is_json {
        return print_data(znode.data.as_deref().unwrap_or_default());
    }

    let length = i32::try_from(znode.data.as_ref().map_or(0, Vec::len)).unwrap_or(i32::MAX);
    let mut stat = ops::stat_json(&znode.stat.shown(znode.owner().client_visible(), length, 0));
    // These two depend on the children, which were not read.
    if let Some(stat) = stat.as_object_mut() {
        stat.retain(|key, _| key != "cversion" && key != "numChildren");
    }

    let mut json = json!(NodeContent::new(path, znode.data.as_deref()));
    json["acl"] = znode.acl.iter().map(inspect::acl::text).collect();
    json["stat"] = stat;
    json["counter"] = json!(znode.stat.cversion);
    json["at"] = json!(at);
    print_line(&escape_json(&json.to_string()));
}

pub(super) fn print_export(root: &str, state: State, counters: Counters) -> CommandResult {
    let owners = || state.znodes.values().map(Znode::owner);
    let ephemerals = owners().filter(|it| matches!(it, Owner::Session(_))).count();
    let expiring = owners().filter(|it| matches!(it, Owner::Container | Owner::Ttl(_))).count();

    let copy = copy_recorded(root, state.znodes, counters);
    if copy.is_empty() {
        return Err(CommandError::new(format!("{root} was ephemeral; leave out --recursive")));
    }
    let (text, notice) = export::format(&copy)?;
    print_line(&text);

    let skipped = (ephemerals > 0).then(|| format!("ephemeral znodes left out: {ephemerals}"));
    let changed = (expiring > 0)
        .then(|| format!("TTL and container znodes exported as persistent: {expiring}"));
    for note in [skipped, changed, notice].into_iter().flatten() {
        eprint_line(&format!("note: {note}"));
    }
    Ok(())
}
