//! A `zoo.cfg` or `myid` that is written for a command other than the server is provisional: that
//! command may set variables, and run the entry point again. A checksum beside the file records
//! this.

use sha2::{Digest, Sha256};

use super::context::{Action, Context};
use super::places::BITNAMI_CONF;
use super::{catalog, confluent};
use crate::zoo_cfg::ZooCfg;
use crate::{FALLBACK_CONF, file_name};

pub(super) fn record_of(path: &str) -> String {
    format!("{path}.provisional")
}

/// The output of `sha256sum`, which 0.1.0 stored.
fn checksum(bytes: &[u8]) -> String {
    format!("{:x}  -\n", Sha256::digest(bytes))
}

/// Writes a file. Its checksum is as private as the file, which may hold passwords.
pub(super) fn write(
    context: &Context<'_>,
    path: &str,
    text: &str,
    is_private: bool,
    is_final: bool,
) {
    context.add(Action::Write { path: path.into(), text: text.into(), is_private });
    if !is_final {
        // The time of the record counts, so an equal one is replaced too.
        let path = record_of(path);
        context.remove(&path);
        context.add(Action::Write { path, text: checksum(text.as_bytes()), is_private });
    }
}

/// True if the file is marked and unchanged, and no server has written since.
pub(super) fn is_provisional(context: &Context<'_>, path: &str, data_dir: &str) -> bool {
    let host = context.host;
    let record = record_of(path);
    let dir = format!("{data_dir}/version-2");
    let Some((bytes, marked)) = host.read(path).zip(host.metadata(&record)) else { return false };
    let is_newer = |name: &String| {
        host.metadata(&format!("{dir}/{name}")).is_none_or(|it| it.modified > marked.modified)
    };
    host.read_text(&record) == Some(checksum(&bytes))
        && (!host.exists(&dir) || host.list(&dir).is_ok_and(|names| !names.iter().any(is_newer)))
}

/// A file that this user cannot remove stays in effect, and is reported like any other.
pub(super) fn discard(context: &Context<'_>, path: &str) {
    context.remove(path);
    context.remove(&record_of(path));
}

/// Discards each provisional `zoo.cfg`, and returns the official image's configuration directory.
pub(super) fn discard_config(context: &Context<'_>) -> String {
    let mut official = context.official_conf();
    let is_setting = |name| {
        (catalog::find(name).is_some() || confluent::is_variable(name))
            && !["ZOO_CONF_DIR", "ZOO_LOG_DIR", "JVMFLAGS"].contains(&name)
            && !confluent::FLAG_VARIABLES.contains(&name)
    };
    // Without variables of its own, a container uses the file of its init container.
    if !context.variables.names().any(is_setting) {
        return official;
    }

    let own = context.variables.get("ZOO_CONF_DIR").map(String::from);
    for dir in own.into_iter().chain([official.clone(), context.path(BITNAMI_CONF)]) {
        let path = format!("{dir}/zoo.cfg");
        let file = ZooCfg::read(context.host, &path).unwrap_or_default();
        if !is_provisional(context, &path, file.get("dataDir").unwrap_or_default()) {
            continue;
        }

        // This file is written again anyway, and may name the members of a reconfiguration.
        if file_name(&dir) == FALLBACK_CONF {
            context.add(Action::Export("ZOOCFGDIR", None));
            official = context.path("/conf");
        } else {
            discard(context, &path);
        }
    }
    official
}
