//! An existing `zoo.cfg`. Invalid lines are skipped, because the server reports them.
//!
//! `config::ServerConfig` needs a complete and valid file. A plan reads files before they are that,
//! and a health check must not fail because the file of a running server has been edited.

use std::collections::BTreeMap;

use formats::properties::logical_lines;
use formats::server_line::{split_client, split_parts};
use formats::text::decode_latin1;

use crate::host::Host;

#[derive(Default, PartialEq, Eq)]
pub(crate) struct ZooCfg(BTreeMap<String, String>);

impl ZooCfg {
    pub(crate) fn parse(bytes: &[u8]) -> ZooCfg {
        let lines = logical_lines(&decode_latin1(bytes));
        ZooCfg(lines.iter().filter_map(|it| it.entry().ok()).map(|it| (it.key, it.value)).collect())
    }

    pub(crate) fn read(host: &dyn Host, path: &str) -> Option<ZooCfg> {
        host.read(path).map(|bytes| ZooCfg::parse(&bytes))
    }

    /// Returns the value of a key, unless it is empty.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(crate) fn has_value(&self, value: &str) -> bool {
        self.0.values().any(|it| it == value)
    }

    pub(crate) fn in_data_dir(&self, name: &str) -> String {
        format!("{}/{name}", self.get("dataDir").unwrap_or_default())
    }

    /// Returns `HOST:PORT` of the plaintext client port, for a client in the container.
    pub(crate) fn client_address(&self, host: &dyn Host) -> Option<String> {
        self.find_address(host, "clientPort", 0, "127.0.0.1")
    }

    /// Returns `HOST:PORT` of the secure client port, for a client in the container.
    pub(crate) fn secure_address(&self, host: &dyn Host) -> Option<String> {
        self.find_address(host, "secureClientPort", 1, "localhost")
    }

    /// Reads a client `part` of this server's line, or else `key`. `local` replaces a wildcard.
    fn find_address(&self, host: &dyn Host, key: &str, part: usize, local: &str) -> Option<String> {
        let dynamic = self.get("dynamicConfigFile").and_then(|path| ZooCfg::read(host, path));
        let id = self.get("dataDir").and_then(|dir| host.read_myid(dir)).unwrap_or_default();
        let line = dynamic.as_ref().unwrap_or(self).get(&format!("server.{id}"));

        let address = self.get(&format!("{key}Address")).unwrap_or_default();
        let (address, port) = match line.and_then(|line| split_parts(line).ok()?.1[part]) {
            Some(client) if client.contains(':') => split_client(client, |_| true).ok()?,
            Some(port) => (address, port),
            None => (address, self.get(key)?),
        };

        Some(match address.trim_matches(['[', ']']) {
            "" | "0.0.0.0" | "::" | "0:0:0:0:0:0:0:0" => format!("{local}:{port}"),
            address if address.contains(':') => format!("[{address}]:{port}"),
            address => format!("{address}:{port}"),
        })
    }
}
