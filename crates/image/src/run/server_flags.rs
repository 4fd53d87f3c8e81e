//! Gives a command of `docker exec` the JVM flags that the entry point has set for the server.

use std::process::{Command, ExitCode};

use super::server::Server;
use super::system::System;
use super::{exec, variable};
use crate::SCRIPTS;
use crate::host::Host;

const VARIABLES: [&str; 2] = ["SERVER_JVMFLAGS", "JAVA_TOOL_OPTIONS"];

/// In the image, runs this program again with the flags of the container's server. Returns `None`
/// if there is nothing to add, and an exit code if the restart fails.
#[must_use]
pub fn restart_with_server_flags() -> Option<ExitCode> {
    let system = System { root: "", scripts: SCRIPTS };
    let program = format!("{SCRIPTS}/rookeeper");
    let server = system.is_same("/proc/self/exe", &program).then(|| Server::find(&system))??;
    if let Some(mut again) = server.restart_as_owner(&system) {
        return Some(exec(&mut again));
    }

    let environment = server.read_environment(&system)?;
    let changes = Vec::from_iter(VARIABLES.into_iter().filter_map(|name| {
        let flags = environment.split('\0').find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        Some((name, merge(flags?, &variable(name).unwrap_or_default())?))
    }));

    let arguments = std::env::args_os().skip(1);
    (!changes.is_empty()).then(|| exec(Command::new(program).args(arguments).envs(changes)))
}

/// Returns the new value of a variable. Flags that only this command has come last, and so win.
fn merge(server: &str, own: &str) -> Option<String> {
    let has = |all: &str, part: &str| {
        part.is_empty() || format!(" {all} ").contains(&format!(" {part} "))
    };
    match (has(own, server), has(server, own)) {
        (true, _) => None,
        (false, true) => Some(server.into()),
        (false, false) => Some(format!("{server} {own}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_of_the_server_are_added_once() {
        for (server, own, expected) in [
            ("", "-Da=1", None),
            ("-Da=1", "", Some("-Da=1")),
            ("-Da=1 -Da=2", "-Da=1", Some("-Da=1 -Da=2")),
            ("-Da=10", "-Da=1", Some("-Da=10 -Da=1")),
        ] {
            assert_eq!(merge(server, own).as_deref(), expected);
            assert_eq!(merge(server, expected.unwrap_or(own)), None);
        }
    }
}
