//! The commands of the admin server: their names, and what each requires.

use super::auth::Access;
use crate::admin::lanes::Lane;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Busiest,
    Configuration,
    ConnectionStatReset,
    Connections,
    Dirs,
    Dump,
    Environment,
    GetTraceMask,
    Hash,
    History,
    InitialConfiguration,
    IsReadOnly,
    LastSnapshot,
    Leader,
    Monitor,
    ObserverConnectionStatReset,
    Observers,
    Restore,
    Ruok,
    ServerStats,
    SetTraceMask,
    ShedConnections,
    Snapshot,
    StatReset,
    Stats,
    SystemProperties,
    VotingView,
    WatchSummary,
    Watches,
    WatchesByPath,
    ZabState,
}

/// Each command with its primary name and its aliases, sorted by the primary name.
pub(super) const COMMANDS: &[(Command, &str, &[&str])] = &[
    (Command::Busiest, "busiest", &[]),
    (Command::Configuration, "configuration", &["conf", "config"]),
    (Command::ConnectionStatReset, "connection_stat_reset", &["crst"]),
    (Command::Connections, "connections", &["cons"]),
    (Command::Dirs, "dirs", &[]),
    (Command::Dump, "dump", &[]),
    (Command::Environment, "environment", &["env", "envi"]),
    (Command::GetTraceMask, "get_trace_mask", &["gtmk"]),
    (Command::Hash, "hash", &[]),
    (Command::History, "history", &[]),
    (Command::InitialConfiguration, "initial_configuration", &["icfg"]),
    (Command::IsReadOnly, "is_read_only", &["isro"]),
    (Command::LastSnapshot, "last_snapshot", &["lsnp"]),
    (Command::Leader, "leader", &["lead"]),
    (Command::Monitor, "monitor", &["mntr"]),
    (Command::ObserverConnectionStatReset, "observer_connection_stat_reset", &["orst"]),
    (Command::Observers, "observers", &["obsr"]),
    (Command::Restore, "restore", &["rest"]),
    (Command::Ruok, "ruok", &[]),
    (Command::ServerStats, "server_stats", &["srvr"]),
    (Command::SetTraceMask, "set_trace_mask", &["stmk"]),
    (Command::ShedConnections, "shed_connections", &["shed"]),
    (Command::Snapshot, "snapshot", &["snap"]),
    (Command::StatReset, "stat_reset", &["srst"]),
    (Command::Stats, "stats", &["stat"]),
    (Command::SystemProperties, "system_properties", &["sysp"]),
    (Command::VotingView, "voting_view", &[]),
    (Command::WatchSummary, "watch_summary", &["wchs"]),
    (Command::Watches, "watches", &["wchc"]),
    (Command::WatchesByPath, "watches_by_path", &["wchp"]),
    (Command::ZabState, "zabstate", &[]),
];

impl Command {
    /// Looks up a name or an alias. Also returns the primary name.
    pub(super) fn find(name: &str) -> Option<(Command, &'static str)> {
        let found = COMMANDS.iter().find(|row| row.1 == name || row.2.contains(&name));
        found.map(|(command, primary, _)| (*command, *primary))
    }

    /// False for the commands that Java also runs without a quorum, and for `busiest`.
    pub(super) fn needs_serving(self) -> bool {
        use Command::{
            Busiest, Environment, GetTraceMask, Monitor, SetTraceMask, SystemProperties, ZabState,
        };
        !matches!(
            self,
            Busiest
                | Environment
                | GetTraceMask
                | Monitor
                | SetTraceMask
                | SystemProperties
                | ZabState
        )
    }

    /// The lane of a query that is too slow for the HTTP thread.
    pub(super) fn lane(self) -> Option<Lane> {
        match self {
            Command::Monitor => Some(Lane::Metrics),
            Command::Configuration
            | Command::Dirs
            | Command::LastSnapshot
            | Command::ServerStats => Some(Lane::Files),
            Command::Connections | Command::ConnectionStatReset | Command::Stats => {
                Some(Lane::Connections)
            }
            Command::Dump | Command::Watches | Command::WatchesByPath => Some(Lane::Paths),
            _ => None,
        }
    }

    pub(super) fn is_post(self) -> bool {
        matches!(self, Command::Restore | Command::ShedConnections)
    }

    /// The permission that the command needs; `None` if it needs no authentication.
    pub(super) fn access(self) -> Option<Access> {
        match self {
            Command::Snapshot => Some(Access::ReadAll),
            Command::History | Command::Restore | Command::ShedConnections => {
                Some(Access::Superuser)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_is_sorted_and_every_command_is_documented() {
        assert!(COMMANDS.is_sorted_by_key(|row| row.1));
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/admin-server.md");
        let page = std::fs::read_to_string(path).unwrap();
        for name in COMMANDS.iter().flat_map(|(_, name, aliases)| aliases.iter().chain([name])) {
            assert!(page.contains(&format!("`{name}`")), "{name}");
        }
    }
}
