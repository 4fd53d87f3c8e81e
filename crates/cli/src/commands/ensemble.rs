//! The `config` and `reconfig` commands.

use std::fs;

use serde_json::json;

use super::Command;
use crate::error::{PathContext, ShellError};
use crate::output::CommandOutput;
use crate::shell::Shell;
use tools::options::{ParsedArgs, flag, value};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("config", "[-c] [-w] [-s]", 0, config).with_options(&[
        flag("s", "Also print the stat"),
        flag("w", "Watch for the next change"),
        flag("c", "Print only the version and the connect string"),
    ]),
    Command::new("reconfig", RECONFIG, 0, reconfig).with_options(&[
        flag("s", "Also print the stat"),
        value("v", "required current config version"),
        value("file", "path of config file to parse for membership"),
        value("members", "comma-separated list of config strings for non-incremental reconfig"),
        value("add", "comma-separated list of config strings for new servers"),
        value("remove", "comma-separated list of server IDs to remove"),
    ]),
];

const RECONFIG: &str = "[-s] [-v version] [[-file path] | [-members serverID=host:port1:port2;port3[,...]*]] | \
    [-add serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]";

const PATH: &str = "/zookeeper/config";

fn config(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    let client = shell.client()?;
    let node = if args.has("w") {
        let (node, watch) = shell.wait(client.config_and_watch())?.for_path(PATH)?;
        shell.retain_watch(PATH, "DataWatchRemoved", watch);
        node
    } else {
        shell.wait(client.config())?.for_path(PATH)?
    };
    let text = String::from_utf8_lossy(&node.data);
    let shown = if args.has("c") { client_config(&text) } else { text.into_owned() };
    let value = json!({ "config": shown });
    shell.print_output(CommandOutput::new(shown, value).with_stat(&node.stat, args.has("s")));
    Ok(())
}

/// Formats the configuration version and the connect string, for `config -c`.
fn client_config(text: &str) -> String {
    let version = text.lines().find_map(|line| line.strip_prefix("version=")).unwrap_or_default();
    let address = |line: &str| {
        let (_, rest) = line.strip_prefix("server.")?.split_once('=')?;
        let (peer, client) = rest.split_once(';')?;
        let host = peer.split(':').next().unwrap_or_default();
        // A bare port or a wildcard address means the host of the quorum address.
        Some(match client.rsplit_once(':') {
            Some(("0.0.0.0", port)) => format!("{host}:{port}"),
            Some(_) => client.to_owned(),
            None => format!("{host}:{client}"),
        })
    };
    let addresses: Vec<String> = text.lines().filter_map(address).collect();
    format!("{version} {}", addresses.join(","))
}

fn reconfig(shell: &mut Shell, args: &ParsedArgs) -> Result<(), ShellError> {
    let client = shell.client()?;
    let fail = |text: &str| Err(ShellError::new(text));
    let is_bulk = args.has("file") || args.has("members");
    let is_incremental = args.has("add") || args.has("remove");
    if !is_bulk && !is_incremental {
        return fail(&format!("reconfig {RECONFIG}"));
    }
    let version = match args.value("v").map(|version| i64::from_str_radix(version, 16)) {
        None => -1,
        Some(Ok(version)) => version,
        Some(Err(_)) => return fail("-v must be followed by a long (configuration version)"),
    };
    if is_bulk && is_incremental {
        return fail(
            "Can't use -file or -members together with -add or -remove (mixing incremental and non-incremental modes is not allowed)",
        );
    }
    if args.has("file") && args.has("members") {
        return fail("Can't use -file and -members together (conflicting non-incremental modes)");
    }
    let lower = |option| args.value(option).map(str::to_lowercase);
    let (joining, leaving) = (lower("add"), lower("remove"));
    let members = match args.value("file") {
        Some(file) => Some(read_members_file(file)?),
        None => lower("members"),
    };
    let mut change = client.reconfigure().version(version);
    if let Some(joining) = &joining {
        change = change.joining(joining);
    }
    if let Some(leaving) = &leaving {
        change = change.leaving(leaving);
    }
    if let Some(members) = &members {
        change = change.members(members);
    }
    let node = shell.wait(change.into_future())?.for_path("")?;
    let text = String::from_utf8_lossy(&node.data);
    let output = CommandOutput::new(
        format!("Committed new configuration:\n{text}"),
        json!({ "config": text }),
    );
    shell.print_output(output.with_stat(&node.stat, args.has("s")));
    Ok(())
}

/// Returns the `server.N=` lines of a file.
fn read_members_file(file: &str) -> Result<String, ShellError> {
    let text = fs::read_to_string(file)
        .map_err(|error| ShellError::new(format!("Error processing {file}{error}")))?;
    let lines = text.lines().map(str::trim).filter(|line| line.starts_with("server."));
    Ok(lines.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_config_lists_version_and_addresses() {
        let config =
            "server.1=a:2888:3888:participant;0.0.0.0:2181\nserver.2=b:1:2;c:7\nversion=1f";
        assert_eq!(client_config(config), "1f a:2181,c:7");
        assert_eq!(client_config(""), " ");
    }
}
