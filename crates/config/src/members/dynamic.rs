//! The files of a dynamic configuration: their names and contents, and how a start reads them.
//!
//! All lie beside `zoo.cfg`, wherever `dynamicConfigFile` pointed at first. The names and the
//! contents are ZooKeeper's, so either server starts from the files of the other.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::Zxid;
use formats::properties::{MalformedEscape, escape, remove_entries};
use node::zab::{ClientAddress, MemberAddress, Membership, QuorumConfig};

use crate::host_env::{HostEnv, read_file};
use crate::settings::{Setting, Settings};
use crate::topics::connections::{CLIENT_PORT, CLIENT_PORT_ADDRESS};
use crate::topics::membership::{DYNAMIC_FILE, GROUPS, PEER_TYPE, RECONFIG, SERVERS, WEIGHTS};
use crate::topics::tls::{SECURE_PORT, SECURE_PORT_ADDRESS};
use crate::{ConfigError, SystemProperties};

/// The files that a member with `reconfigEnabled` writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigFiles {
    /// The absolute path of `zoo.cfg`.
    pub main: PathBuf,
    /// True if `zoo.cfg` had the server lines itself at the start.
    pub is_static: bool,
    /// What the files hold at the start. A [`MemberRecord`](crate::MemberRecord) may supersede it.
    pub stored: Membership,
    /// The earlier lists that such a record would supersede.
    pub(crate) known: Vec<Arc<QuorumConfig>>,
}

impl ConfigFiles {
    /// Returns `None` without `reconfigEnabled`. `committed` is what `zoo.cfg` says.
    pub(crate) fn locate(
        settings: &Settings,
        committed: &Arc<QuorumConfig>,
        env: &impl HostEnv,
    ) -> Option<ConfigFiles> {
        let main = settings.path().filter(|_| settings.get(&RECONFIG))?;
        Some(ConfigFiles {
            main: env.working_dir().join(main).components().collect(),
            is_static: settings.get(&DYNAMIC_FILE).is_none(),
            stored: Membership { committed: committed.clone(), pending: None },
            known: Vec::new(),
        })
    }

    /// The copy of a static `zoo.cfg`.
    #[must_use]
    pub fn backup(&self) -> PathBuf {
        with_suffix(&self.main, ".bak")
    }

    /// The file of the pending configuration.
    #[must_use]
    pub fn pending(&self) -> PathBuf {
        with_suffix(&self.main, ".dynamic.next")
    }

    /// The file of the committed configuration with this version.
    #[must_use]
    pub fn committed(&self, version: Zxid) -> PathBuf {
        with_suffix(&self.main, &format!(".dynamic.{:x}", version.0))
    }
}

/// Appends to the file name of `path`.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// The `server`, `group` and `weight` lines of one file, and their version.
pub(crate) struct MemberLines {
    pub(crate) entries: Vec<Setting>,
    pub(crate) version: Zxid,
}

/// Reads the committed configuration from `zoo.cfg`, or from its `dynamicConfigFile`.
pub(crate) fn read_committed(
    settings: &Settings,
    env: &impl HostEnv,
) -> Result<MemberLines, ConfigError> {
    let mut entries: Vec<Setting> = settings.file_entries().collect();
    entries.retain(|setting| is_membership_key(&setting.key));

    let Some(dynamic) = settings.get(&DYNAMIC_FILE) else {
        return Ok(MemberLines { entries, version: Zxid::ZERO });
    };
    if let Some(setting) = entries.first() {
        return Err(
            setting.invalid(format!("it belongs in the dynamicConfigFile {}", dynamic.value))
        );
    }

    let path = env.working_dir().join(&dynamic.value);
    let entries = parse_entries(&path, &read_file(env, &path)?)?;
    let version = dynamic.value.rsplit_once('.').and_then(|(_, suffix)| parse_version(suffix));
    checked(entries, version.unwrap_or(Zxid::ZERO))
}

/// Reads the pending configuration. Returns `None` if there is none that is newer than `committed`.
pub(crate) fn read_pending(
    files: &ConfigFiles,
    committed: Zxid,
    env: &impl HostEnv,
) -> Result<Option<MemberLines>, ConfigError> {
    if files.is_static {
        return Ok(None);
    }

    let path = files.pending();
    let mut entries = match env.read(&path) {
        Ok(bytes) => parse_entries(&path, &bytes)?,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(ConfigError::Unreadable { path, error }),
    };

    let version = take_version(&mut entries)?;
    (version > committed).then(|| checked(entries, version)).transpose()
}

/// Removes the `version` line, and returns its value or else 0.
pub(super) fn take_version(entries: &mut Vec<Setting>) -> Result<Zxid, ConfigError> {
    let Some(setting) = entries.extract_if(.., |setting| setting.key == "version").next() else {
        return Ok(Zxid::ZERO);
    };
    parse_version(&setting.value)
        .ok_or_else(|| setting.invalid("write a zxid in hexadecimal digits, without 0x"))
}

pub(super) fn parse_entries(path: &Path, bytes: &[u8]) -> Result<Vec<Setting>, ConfigError> {
    Ok(Settings::from_file(path, bytes, SystemProperties::default())?.file_entries().collect())
}

pub(super) fn checked(entries: Vec<Setting>, version: Zxid) -> Result<MemberLines, ConfigError> {
    match entries.iter().find(|setting| !is_membership_key(&setting.key)) {
        Some(setting) if setting.key.is_empty() => Err(setting.invalid(crate::settings::NO_KEY)),
        Some(setting) => {
            Err(setting.invalid("a dynamic file may have only server, group and weight lines"))
        }
        None => Ok(MemberLines { entries, version }),
    }
}

fn parse_version(text: &str) -> Option<Zxid> {
    i64::from_str_radix(text, 16).ok().filter(|version| *version >= 0).map(Zxid)
}

fn is_membership_key(key: &str) -> bool {
    [SERVERS, GROUPS, WEIGHTS].iter().any(|it| it.matches_pattern(key))
}

/// The content of a dynamic file: sorted lines without a final newline. The version of a committed
/// configuration is in the name of its file instead.
pub fn format_dynamic(config: &QuorumConfig, has_version: bool) -> String {
    let text = config.to_text();
    let lines = text.lines().filter(|line| has_version || !line.starts_with("version="));
    let mut lines: Vec<String> = lines.map(escape).collect();
    lines.sort_unstable();
    lines.join("\n")
}

/// What becomes of the two keys of a client port when `zoo.cfg` is rewritten.
#[derive(Clone, Copy)]
pub enum ClientKeys<'a> {
    /// The keys stay as they are.
    Keep,
    /// This server's line has a client address, with which the keys could conflict.
    Remove,
    /// This server's line has lost its client address, and the keys take it over.
    Set(&'a ClientAddress),
}

/// The keys take a port over only if the new line has no client port at all (C-096). A line that
/// names only the other port closes this one.
#[must_use]
pub fn plan_client_keys<'a>(old: &'a MemberAddress, new: &MemberAddress) -> [ClientKeys<'a>; 2] {
    std::array::from_fn(|port| match (old.clients()[port], new.clients()[port]) {
        (None, None) => ClientKeys::Keep,
        (Some(lost), None) if !new.has_client_port() => ClientKeys::Set(lost),
        _ => ClientKeys::Remove,
    })
}

/// Returns `zoo.cfg` without its membership, and with `dynamic_file` named in the last line. All
/// other lines keep their bytes, comments too (C-096). `client_keys` is for the plaintext and the
/// secure port.
pub fn rewrite_main(
    old: &[u8],
    dynamic_file: &str,
    client_keys: [ClientKeys<'_>; 2],
) -> Result<Vec<u8>, MalformedEscape> {
    let old = crate::windows_paths::prepare(old, |_, _| {});
    let ports = [
        ([CLIENT_PORT.name, CLIENT_PORT_ADDRESS.name], client_keys[0]),
        ([SECURE_PORT.name, SECURE_PORT_ADDRESS.name], client_keys[1]),
    ];
    let mut text = remove_entries(&old, |key| {
        ports.iter().any(|(names, keys)| names.contains(&key) && !matches!(keys, ClientKeys::Keep))
            || is_membership_key(key)
            || [DYNAMIC_FILE.name, PEER_TYPE.name].contains(&key)
    })?;

    for ([port_key, host_key], keys) in ports {
        if let ClientKeys::Set(ClientAddress { host, port }) = keys {
            text.extend(format!("{port_key}={port}\n{host_key}={}\n", escape(host)).bytes());
        }
    }
    text.extend(format!("{}={}\n", DYNAMIC_FILE.name, escape(dynamic_file)).bytes());
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Properties;

    fn rewrite(old: &str, client_keys: ClientKeys<'_>) -> String {
        String::from_utf8(rewrite_main(old.as_bytes(), "/d", [client_keys; 2]).unwrap()).unwrap()
    }

    #[test]
    fn a_final_ctrl_z_is_named_as_the_cause() {
        let entries = parse_entries(Path::new("dynamic"), b"server.1=a:1:2\r\n\x1a").unwrap();
        assert!(checked(entries, Zxid::ZERO).is_err_and(|it| it.to_string().contains("Ctrl-Z")));
    }

    /// C-096
    #[test]
    fn a_rewrite_removes_only_the_membership() {
        let old = "# ticks\r\ntickTime : 5\r\nserver.1=a:\\\n  1:2\ndynamicConfigFile=/old\n\
            peerType=observer\ngroup.1=1\nweight.1=1\nclientPort=1\nclientPortAddress=a\n\
            clientPortListenBacklog=9\nrookeeper.memoryLimit=1g\nssl.keyStore.password=a\\\\b";
        let (head, keys) = ("# ticks\r\ntickTime : 5\r\n", "clientPort=1\nclientPortAddress=a\n");
        let tail = "clientPortListenBacklog=9\nrookeeper.memoryLimit=1g\n\
            ssl.keyStore.password=a\\\\b\ndynamicConfigFile=/d\n";
        assert_eq!(rewrite(old, ClientKeys::Keep), [head, keys, tail].concat());
        assert_eq!(rewrite(old, ClientKeys::Remove), [head, tail].concat());
    }

    #[test]
    fn the_last_line_is_not_swallowed_or_misread() {
        let path = "/数 a\\b/zoo.cfg.dynamic.1";
        for old in ["a=1\\", "a=1\\\n", "a=1\\\r", "a=1\\\r\n", "a=1\n# b", "a=1\n\\"] {
            let new = rewrite_main(old.as_bytes(), path, [ClientKeys::Keep; 2]).unwrap();
            let new = Properties::parse(&new).unwrap();
            let values: Vec<_> = new.entries().iter().map(|entry| &entry.value).collect();
            assert_eq!(values, ["1", path], "{old:?}");
        }
    }
}
