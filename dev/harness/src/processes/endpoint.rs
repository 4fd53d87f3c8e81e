//! What a client program needs in order to connect.

use std::process::Command;

/// A connect string, and the environment variables that give a program its credentials.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// The comma-separated addresses.
    pub servers: String,
    /// The program's further environment.
    pub variables: Vec<(&'static str, String)>,
}

impl Endpoint {
    /// An endpoint that needs no credentials.
    pub fn plain(servers: impl Into<String>) -> Endpoint {
        Endpoint { servers: servers.into(), variables: Vec::new() }
    }

    /// Sets the variables of `command`, and appends the connect string to its arguments.
    pub fn pass_to<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        command.envs(self.variables.iter().cloned()).arg(&self.servers)
    }
}
