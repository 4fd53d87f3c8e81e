//! An ensemble that a console serves, and its place in the console's URLs.

use ops::ClientSettings;

use crate::host::{HostFiles, HostStatus};

/// The URL path under which each named ensemble has a folder.
pub(crate) const FOLDERS: &str = "/ensembles/";

/// How the console reaches one ensemble.
#[derive(Default)]
pub struct Ensemble {
    /// The name in the page's header and URL. A console's only ensemble needs none.
    pub name: Option<String>,
    /// The connect string of the servers.
    pub servers: String,
    /// TLS and SASL for the connections to the servers.
    pub settings: ClientSettings,
    /// The members' admin ports, which serve their history.
    pub admin_ports: Vec<inspect::history::Server>,
    /// The files of servers on this machine. Every tab gets the history that no ACL hides from it.
    pub directories: Vec<inspect::history::Directory>,
    /// The status of the server in this process. `servers` must name that one and no other.
    pub host_status: Option<Box<dyn HostStatus>>,
    /// The files of that server.
    pub host_files: Option<HostFiles>,
    /// True for the servers of `rookeeper server` and `rookeeper ensemble`, if they listen only on
    /// loopback.
    pub is_local_only: bool,
    /// Refuse every write.
    pub is_read_only: bool,
}

impl Ensemble {
    /// True if the console has a key or SASL credentials for these servers, or is an operator.
    pub(crate) fn has_identity(&self) -> bool {
        let security = &self.settings.security;
        let has_key = security.tls().is_some_and(|it| it.context().settings().key_store.is_some());
        has_key || security.sasl().is_some() || self.settings.local.is_some()
    }

    /// The URL path of the page as a browser encodes it, without the final slash.
    pub(crate) fn folder(&self) -> String {
        let Some(name) = &self.name else { return String::new() };
        let encode = |byte: u8| {
            if byte.is_ascii() { char::from(byte).to_string() } else { format!("%{byte:02X}") }
        };
        format!("{FOLDERS}{}", name.bytes().map(encode).collect::<String>())
    }
}
