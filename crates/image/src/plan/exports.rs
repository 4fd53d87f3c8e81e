//! The variables that the entry point sets for its command.

use sasl::Jaas;

use super::catalog::LOG_LEVEL;
use super::confluent::FLAG_VARIABLES;
use super::context::{Action, Context};
use super::defaults::Image;
use super::layout::Layout;
use super::translate::WORDS_OF_3_4;
use crate::JAAS_FILE;

/// A `java.env` may replace `JVMFLAGS`, and leaves this variable alone.
const PROPERTIES: &str = "JAVA_TOOL_OPTIONS";

const OWNER_FLAG: &str = "-Dzookeeper.rookeeper.initialOwner=";

pub(super) fn export_properties(
    context: &Context<'_>,
    layout: &Layout,
    jaas_file: Option<&str>,
    owner: Option<&str>,
) {
    let mut inherited = context.variables.join(&[PROPERTIES]);
    let mut flags = Vec::new();
    // The name of a pod may resolve long after its start.
    if layout.defaults.image == Image::Bitnami {
        flags.push("-Dzookeeper.electionPortBindRetry=0".to_owned());
    }
    if is_log_of_3_4(context, layout) {
        context
            .note("the data has no snapshot yet, as with ZooKeeper 3.4; replaying the whole log");
        flags.push("-Dzookeeper.snapshot.trust.empty=true".to_owned());
    }

    let lacks_words =
        layout.existing.as_ref().is_some_and(|it| it.get("4lw.commands.whitelist").is_none());
    if lacks_words
        && layout.is_adopted
        && context.wurstmeister_dirs("conf").contains(&layout.conf_dir)
    {
        flags.push(format!("-Dzookeeper.4lw.commands.whitelist={WORDS_OF_3_4}"));
    }

    if let Some(file) = jaas_file {
        // The file of an earlier pass through the entry point may be elsewhere.
        let flag = format!("-D{}=", Jaas::PROPERTY);
        let is_earlier = |it: &&str| it.starts_with(&flag) && it.ends_with(JAAS_FILE);
        if let Some(earlier) = inherited.split('\'').find(is_earlier) {
            inherited = inherited.replace(&format!("'{earlier}'"), "");
        }
        flags.push(format!("'{flag}{file}'"));
    }

    // The variables of an earlier pass may have named another user.
    if let Some(earlier) = inherited.split('\'').skip(1).find(|it| it.starts_with(OWNER_FLAG)) {
        inherited = inherited.replace(&format!("'{earlier}'"), "");
        context.export(PROPERTIES, inherited.trim());
    }
    flags.extend(owner.map(|user| format!("'{OWNER_FLAG}{user}'")));

    if !flags.is_empty() {
        context.export(PROPERTIES, format!("{} {inherited}", flags.join(" ")).trim_end());
    }
    if let Some(flags) = context.variables.take("JVMFLAGS") {
        context.export("JVMFLAGS", flags);
    }
}

/// True for data of an image with ZooKeeper 3.4 that has no snapshot, and a log from its first
/// transaction. Later versions write a snapshot first, so there its absence means a loss.
fn is_log_of_3_4(context: &Context<'_>, Layout { data_dir, log_dir, .. }: &Layout) -> bool {
    let host = context.host;
    context.secondary_dirs().contains(data_dir)
        && !host.has_files(data_dir, "snapshot.")
        && ["1", "100000001"].iter().any(|it| host.exists(&format!("{log_dir}/version-2/log.{it}")))
}

/// Passes `KAFKA_OPTS` and the like to the server, which warns of an `-Xmx` among them.
pub(super) fn export_kafka_flags(context: &Context<'_>, starts_server: bool) {
    let mut names = vec!["SERVER_JVMFLAGS"];
    for name in FLAG_VARIABLES.into_iter().filter(|it| context.variables.take(it).is_some()) {
        context.note(format!("{name} takes effect, as a part of SERVER_JVMFLAGS"));
        names.push(name);
        // The server would report the variable as unread.
        if starts_server {
            context.add(Action::Export(name, None));
        }
    }

    if names.len() > 1 {
        context.export("SERVER_JVMFLAGS", &context.variables.join(&names));
    }
}

pub(super) fn export_log_level(context: &Context<'_>, image: Image) {
    let variables = &context.variables;
    let name = match image {
        Image::Confluent if !variables.has("ZOO_LOG_LEVEL") => "ZOOKEEPER_LOG4J_ROOT_LOGLEVEL",
        _ => "ZOO_LOG_LEVEL",
    };
    let level = match variables.take(name).map(|level| LOG_LEVEL.normalize(name, level)) {
        Some(Ok(level)) => level.replace("all", "trace").replace("fatal", "error"),
        Some(Err(reason)) => return context.warn(format!("{name} has no effect: {reason}")),
        None => return,
    };

    match variables.get("RUST_LOG") {
        Some(own) if own != level => context.warn(format!("{name} has no effect: RUST_LOG is set")),
        _ => context.export("RUST_LOG", &level),
    }
}
