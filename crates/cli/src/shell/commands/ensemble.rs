//! The `config` and `reconfig` commands.

use std::fs;
use std::path::Path;

use command::options::{ParsedArgs, flag, value};
use command::{CommandError, CommandResult};
use ops::PathContext;
use rookeeper_client::Member;
use serde_json::json;

use super::Command;
use crate::common::output::CommandOutput;
use crate::recipes::settings_file::{self, Format};
use crate::shell::Shell;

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

fn config(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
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

/// Formats the configuration version and the connect string, for `config -c`. Each address is one
/// that a client can use (C-090).
fn client_config(text: &str) -> String {
    let version = text.lines().find_map(|line| line.strip_prefix("version=")).unwrap_or_default();
    let address = |line: &str| Some(line.parse::<Member>().ok()?.client_address()?.to_string());
    let addresses: Vec<String> = text.lines().filter_map(address).collect();
    format!("{version} {}", addresses.join(","))
}

fn reconfig(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let fail = |text: &str| Err(CommandError::new(text));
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
    let joining = lower("add");
    let leaving = lower("remove");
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

fn read_members_file(file: &str) -> CommandResult<String> {
    let bytes = fs::read(file).map_err(|error| error.to_string());
    let members = bytes.and_then(|bytes| parse_members(&bytes));
    members.map_err(|error| CommandError::new(format!("Error processing {file}{error}")))
}

/// Returns the server, group and weight lines of a properties file. Any other key but `version` is
/// an error, because skipping a misspelled line would remove that member.
fn parse_members(bytes: &[u8]) -> Result<String, String> {
    let file = settings_file::parse(Path::new(""), bytes, Some(Format::Properties))?;
    let mut lines = Vec::new();
    for (key, value) in file.settings.iter().filter(|(key, _)| key != "version") {
        if !["server.", "group", "weight"].iter().any(|prefix| key.starts_with(prefix)) {
            return Err(format!("Unrecognised parameter: {key}"));
        }
        lines.push(format!("{key}={}", value.trim()));
    }
    Ok(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    // C-090
    #[test]
    fn client_config_lists_version_and_addresses() {
        let config =
            "server.1=a:2888:3888:participant;0.0.0.0:2181\nserver.2=b:1:2;c:7\nversion=1f";
        assert_eq!(client_config(config), "1f a:2181,c:7");
        assert_eq!(client_config(""), " ");
        assert_eq!(client_config("server.1=[::1]:1:2;[::]:3\nversion=0"), "0 [::1]:3");
    }

    #[test]
    fn members_file_keeps_groups_and_rejects_unknown_keys() {
        let file = b"# list\nserver.1 = a\\:1\\:2 \ngroup.1=1\nweight.1=2\nversion=5\n";
        assert_eq!(parse_members(file).unwrap(), "server.1=a:1:2\ngroup.1=1\nweight.1=2");
        assert_eq!(parse_members(b"sever.1=a:1:2").unwrap_err(), "Unrecognised parameter: sever.1");
    }
}
