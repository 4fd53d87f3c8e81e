//! Kafka's `zookeeper-server-start FILE`. It reads the file and the JVM variables, and no others.

use std::path::Path;

use super::context::{Action, Context};
use super::exports::export_kafka_flags;
use crate::Result;
use crate::host::User;
use crate::zoo_cfg::ZooCfg;

pub(super) fn decide(context: &Context<'_>, path: &str) -> Result {
    let host = context.host;
    let user = User::ZOOKEEPER;
    let file = ZooCfg::read(host, path).ok_or_else(|| {
        let remedy = "mount it, or run /etc/confluent/docker/run to use the variables";
        format!("{}; {remedy}", context.unreadable(path))
    })?;

    export_kafka_flags(context, true);
    // The server reads this one itself.
    let _ = context.variables.take("JVMFLAGS");
    for name in context.variables.unused() {
        context.warn(format!("{name} has no effect: zookeeper-server-start uses {path} as it is"));
    }

    if host.uid() != 0 {
        return Ok(());
    }

    // Confluent's older images run as root, and the later ones as uid 1000.
    let is_owner = |dir| {
        let files = Path::new(dir).join("version-2");
        let nearest = files.ancestors().find_map(|it| host.metadata(it.to_str()?));
        nearest.is_some_and(|it| it.owner == user.uid)
    };
    let owns_data = ["dataDir", "dataLogDir"].iter().filter_map(|key| file.get(key)).all(is_owner);
    match host.find_switch(user).filter(|_| owns_data) {
        Some(switch) => context.add(Action::Restart(user, switch)),
        None => {
            context.warn("the server runs as root; start the container with --user to avoid it")
        }
    }
    Ok(())
}
