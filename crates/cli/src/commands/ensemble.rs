//! config and reconfig.

use std::fs;

use serde_json::json;

use super::Command;
use crate::answer::Answer;
use crate::complaint::{About, Complaint};
use crate::shell::Shell;
use tools::options::{Given, flag, value};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("config", "[-c] [-w] [-s]", 0, config).with(&[
        flag("s", "Also print the stat"),
        flag("w", "Watch for the next change"),
        flag("c", "Print only the version and the connect string"),
    ]),
    Command::new("reconfig", RECONFIG, 0, reconfig).with(&[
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

fn config(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let node = if given.has("w") {
        let (node, watch) = shell.wait(client.config_and_watch())?.about(PATH)?;
        shell.keep(PATH, "DataWatchRemoved", watch);
        node
    } else {
        shell.wait(client.config())?.about(PATH)?
    };
    let text = String::from_utf8_lossy(&node.data);
    let shown = if given.has("c") { clients_view(&text) } else { text.into_owned() };
    let value = json!({ "config": shown });
    shell.answer(Answer::new(shown, value).with_stat(&node.stat, given.has("s")));
    Ok(())
}

/// The version, and where clients find each server.
fn clients_view(text: &str) -> String {
    let version = text.lines().find_map(|line| line.strip_prefix("version=")).unwrap_or_default();
    let address = |line: &str| {
        let (_, rest) = line.strip_prefix("server.")?.split_once('=')?;
        let (peer, client) = rest.split_once(';')?;
        let host = peer.split(':').next().unwrap_or_default();
        // A port alone, or one at all addresses, is to be found where the server is.
        Some(match client.rsplit_once(':') {
            Some(("0.0.0.0", port)) => format!("{host}:{port}"),
            Some(_) => client.to_owned(),
            None => format!("{host}:{client}"),
        })
    };
    let addresses: Vec<String> = text.lines().filter_map(address).collect();
    format!("{version} {}", addresses.join(","))
}

fn reconfig(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let complain = |text: &str| Err(Complaint::new(text));
    let is_whole = given.has("file") || given.has("members");
    let is_part = given.has("add") || given.has("remove");
    if !is_whole && !is_part {
        return complain(&format!("reconfig {RECONFIG}"));
    }
    let version = match given.value("v").map(|version| i64::from_str_radix(version, 16)) {
        None => -1,
        Some(Ok(version)) => version,
        Some(Err(_)) => return complain("-v must be followed by a long (configuration version)"),
    };
    if is_whole && is_part {
        return complain(
            "Can't use -file or -members together with -add or -remove (mixing incremental and non-incremental modes is not allowed)",
        );
    }
    if given.has("file") && given.has("members") {
        return complain(
            "Can't use -file and -members together (conflicting non-incremental modes)",
        );
    }
    let lower = |option| given.value(option).map(str::to_lowercase);
    let (joining, leaving) = (lower("add"), lower("remove"));
    let members = match given.value("file") {
        Some(file) => Some(members_of(file)?),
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
    let node = shell.wait(change.into_future())?.about("")?;
    let text = String::from_utf8_lossy(&node.data);
    let answer =
        Answer::new(format!("Committed new configuration:\n{text}"), json!({ "config": text }));
    shell.answer(answer.with_stat(&node.stat, given.has("s")));
    Ok(())
}

/// The lines of a file that name servers.
fn members_of(file: &str) -> Result<String, Complaint> {
    let text = fs::read_to_string(file)
        .map_err(|error| Complaint::new(format!("Error processing {file}{error}")))?;
    let lines = text.lines().map(str::trim).filter(|line| line.starts_with("server."));
    Ok(lines.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_told_where_servers_are() {
        let config =
            "server.1=a:2888:3888:participant;0.0.0.0:2181\nserver.2=b:1:2;c:7\nversion=1f";
        assert_eq!(clients_view(config), "1f a:2181,c:7");
        assert_eq!(clients_view(""), " ");
    }
}
