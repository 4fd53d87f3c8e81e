//! Decides what the entry point does before it executes its command.
//!
//! # Invariants
//! - A refused start writes nothing, so a corrected variable takes effect at the next one.
//! - A variable that looks meant for ZooKeeper has an effect, or is named in a message.
//! - No message has a password.

mod adoption;
mod catalog;
mod configure;
mod confluent;
mod context;
mod defaults;
mod exports;
mod jaas;
mod kafka_start;
mod layout;
mod places;
mod provisional;
mod security;
mod settings;
#[cfg(test)]
mod tests;
mod translate;
mod users;
mod variables;

use context::Context;
pub(crate) use context::{Action, Environment};
use defaults::Image;
pub(crate) use jaas::parse_jaas;
use variables::Variables;

use crate::host::Host;
use crate::{Result, SCRIPTS, file_name};

pub(crate) struct Plan {
    /// The lines for the container's log.
    pub messages: Vec<String>,
    /// The steps in order, or the reason why the start is refused.
    pub actions: Result<Vec<Action>>,
}

/// Plans the start of `command`. `root` is the directory that stands for `/`, or is empty.
pub(crate) fn plan(
    host: &dyn Host,
    root: &str,
    environment: &Environment,
    command: &[String],
) -> Plan {
    collect(host, root, environment, |context| decide(context, command))
}

/// Plans `zookeeper-server-start` with the file at `path`.
pub(crate) fn plan_kafka_start(
    host: &dyn Host,
    root: &str,
    environment: &Environment,
    path: &str,
) -> Plan {
    collect(host, root, environment, |context| kafka_start::decide(context, path))
}

fn collect(
    host: &dyn Host,
    root: &str,
    environment: &Environment,
    decide: impl FnOnce(&Context<'_>) -> Result,
) -> Plan {
    let variables = Variables::read(host, environment);
    let context =
        Context { host, root, variables, actions: Vec::new().into(), messages: Vec::new().into() };
    let actions = decide(&context).map(|()| context.actions.take());
    Plan { messages: context.messages.take(), actions }
}

fn decide(context: &Context<'_>, command: &[String]) -> Result {
    let [path, operand] = [0, 1].map(|index| command.get(index).map_or("", String::as_str));
    let mentions = |text| command.iter().any(|word| word.contains(text));
    let (is_ours, starts_server) = match (file_name(path), operand) {
        ("rookeeper", "server") => (true, true),
        ("rookeeper", "doctor") => (true, false),
        ("zkServer.sh", _) => (true, operand.starts_with("start") || operand == "restart"),
        // Tools need no configuration, and the other images' scripts come back here.
        ("rookeeper" | "zkCli.sh" | "cub" | "dub" | "zookeeper-shell", _) => return Ok(()),
        _ if mentions("/etc/confluent/docker/run")
            || mentions("zookeeper-server-start")
            || context.host.is_same(path, &context.path(&format!("{SCRIPTS}/bitnami.sh"))) =>
        {
            return Ok(());
        }
        _ => (false, false),
    };

    let defaults = defaults::select(context);
    defaults::check_values(context, &defaults)?;
    // As in Bitnami's image, a wrapper script runs first, because it may set the variables.
    if !is_ours && defaults.image == Image::Bitnami && !mentions("/run.sh") {
        return Ok(());
    }

    let layout = layout::select(context, defaults, &provisional::discard_config(context))?;
    if !is_ours
        && layout.defaults.image == Image::Confluent
        && confluent::lacks_id(&context.variables)
    {
        return Ok(());
    }

    if is_ours && context.host.uid() == 0 && users::drop_root(context, &layout) {
        // The next pass repeats them.
        context.messages.take();
        return Ok(());
    }

    configure::configure(context, &layout, starts_server)
}
