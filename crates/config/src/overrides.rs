//! Keys of `zoo.cfg` on the command line of a server for tests.
//!
//! A file tolerates mistakes because ZooKeeper does. These words have no such history, and a test
//! would pass with a setting that it has not asked for, so each mistake is an error.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use formats::properties::escape;

use crate::address::listen;
use crate::reports::diagnostics::{explain_unknown_key, why_without_effect};
use crate::settings::{Setting, Settings};
use crate::topics::sessions::{self, TICK_TIME};
use crate::{ConfigError, Dirs, HostEnv, Origin, ServerConfig, SystemProperties, table};

/// The beginnings of the keys that the command chooses, and the reason to refuse them.
const CHOSEN: [(&[&str], &str); 3] = [
    (&["dataDir", "dataLogDir"], "the command chooses the folder"),
    (
        &["clientPortAddress", "secureClientPort", "metricsProvider."],
        "the command chooses the ports and their addresses",
    ),
    (
        &["server.", "group", "weight", "peerType", "dynamicConfigFile", "standaloneEnabled"],
        "the members are those of `rookeeper ensemble --servers N --observers N`",
    ),
];

/// Like [`CHOSEN`], for an ensemble only. All its members get the same settings.
const CHOSEN_FOR_MEMBERS: [(&[&str], &str); 2] = [
    (
        &["admin.", "rookeeper.console", "observerMasterPort", "quorumListenOnAllIPs"],
        "the command chooses the ports and their addresses",
    ),
    (&["reconfigEnabled"], "it is always on, for `rookeeper cluster`"),
];

/// The rest of an ensemble's configuration, with which settings are checked. No port is opened.
const SOLE_MEMBER: [(&str, &str); 5] = [
    ("server.1", "127.0.0.1:1:2"),
    ("clientPort", "3"),
    ("standaloneEnabled", "false"),
    ("initLimit", "1"),
    ("syncLimit", "1"),
];

/// Settings whose keys are known, have an effect, and appear once.
#[derive(Debug, Clone, Default)]
pub struct Overrides(Vec<Setting>);

impl Overrides {
    /// Parses words of the form `KEY=VALUE`, for a standalone server or for all members.
    ///
    /// # Errors
    /// Returns an error for any other word, and for a key that would not take effect.
    pub fn parse(words: &[String], is_member: bool) -> Result<Overrides, ConfigError> {
        let mut overrides = Overrides::default();
        for word in words {
            // The word is not shown, because it may be the rest of a password.
            let (key, value) = word.split_once('=').ok_or_else(|| ConfigError::Missing {
                origin: Origin::CommandLine,
                key: "the value of a setting".into(),
                wanted: "write each as one word, such as tickTime=200".into(),
            })?;

            let setting = new_setting(key, value);
            if overrides.has(key) {
                return Err(setting.invalid("the key is given twice"));
            }
            // After a misspelled key, a password would not be recognized as one.
            check_key(key, is_member)
                .map_err(|problem| new_setting(key, "...").invalid(problem))?;
            overrides.0.push(setting);
        }
        Ok(overrides)
    }

    /// True if `key` is set.
    #[must_use]
    pub fn has(&self, key: &str) -> bool {
        self.0.iter().any(|setting| setting.key == key)
    }

    pub(crate) fn has_prefix(&self, prefix: &str) -> bool {
        self.0.iter().any(|setting| setting.key.starts_with(prefix))
    }

    /// Sets `key`, unless it is set.
    pub fn set_default(&mut self, key: &str, value: &str) {
        if !self.has(key) {
            self.0.push(new_setting(key, value));
        }
    }

    /// Checks the values before any member of an ensemble starts, and returns the tick in
    /// milliseconds.
    ///
    /// # Errors
    /// Returns an error for a value that a member would refuse, or replace by its default.
    pub fn check_for_members(&self, properties: SystemProperties) -> Result<u32, ConfigError> {
        let mut overrides = self.clone();
        for (key, value) in SOLE_MEMBER {
            overrides.set_default(key, value);
        }
        let settings = overrides.apply(Settings::without_file(properties))?;

        let dirs = Dirs::at(PathBuf::new(), &settings);
        let sessions = sessions::read(&settings, settings.number(&TICK_TIME))?;
        let (listen, ensemble) = listen(&settings, &dirs, &SoleMemberHost)?;
        ServerConfig::read(&settings, dirs, sessions, listen, ensemble)?;
        settings.check_overrides()?;
        Ok(sessions.tick_time_ms)
    }

    /// The settings as lines of a `zoo.cfg`.
    #[must_use]
    pub fn to_lines(&self) -> String {
        let line = |it: &Setting| format!("{}={}\n", it.key, escape(&it.value));
        self.0.iter().map(line).collect()
    }

    /// Rejects a `-D` flag that one of these settings would override.
    pub(crate) fn check_flags(&self, properties: &SystemProperties) -> Result<(), ConfigError> {
        for (name, flag) in properties.iter().filter(|(_, it)| it.origin == Origin::CommandLine) {
            if name.strip_prefix("zookeeper.").is_some_and(|key| self.has(key)) {
                return Err(flag.invalid("the key is given twice"));
            }
        }
        Ok(())
    }

    pub(crate) fn apply(&self, mut settings: Settings) -> Result<Settings, ConfigError> {
        self.0.iter().try_for_each(|setting| settings.add_override(setting.clone()))?;
        Ok(settings)
    }
}

/// The host of [`SOLE_MEMBER`], whose only file is `myid`.
struct SoleMemberHost;

impl HostEnv for SoleMemberHost {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        path.ends_with("myid").then(|| b"1".to_vec()).ok_or(io::ErrorKind::NotFound.into())
    }

    fn resolve(&self, _host: &str) -> io::Result<IpAddr> {
        Err(io::ErrorKind::NotFound.into())
    }

    fn working_dir(&self) -> &Path {
        Path::new("")
    }
}

fn new_setting(key: &str, value: &str) -> Setting {
    Setting { key: key.to_owned(), value: value.trim().to_owned(), origin: Origin::CommandLine }
}

fn check_key(name: &str, is_member: bool) -> Result<(), String> {
    // A key with a `*` matches any suffix, also one that would end the key in a file.
    let is_plain = name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
    let Some(key) = table::find(name).filter(|_| is_plain) else {
        return Err(describe_unknown(name, is_member));
    };

    if name == "clientPort" {
        return Err("the command chooses the port".to_owned());
    }
    let mut chosen = CHOSEN.iter().chain(CHOSEN_FOR_MEMBERS.iter().filter(|_| is_member));
    if let Some((_, reason)) = chosen.find(|row| row.0.iter().any(|it| name.starts_with(it))) {
        return Err((*reason).to_owned());
    }

    why_without_effect(key, is_member)
        .map_or(Ok(()), |reason| Err(format!("it would have no effect: {reason}")))
}

fn describe_unknown(name: &str, is_member: bool) -> String {
    if let Some(key) = name.strip_prefix("zookeeper.").filter(|it| table::find(it).is_some()) {
        return format!("leave out the prefix: write {key}");
    }

    match (table::find_property(name), explain_unknown_key(name)) {
        (Some(_), _) if is_member => format!("it is a property; put -D{name} into SERVER_JVMFLAGS"),
        (Some(_), _) => format!("it is a property; write -D{name}"),
        (None, Some(hint)) => format!("it is not a known key; {hint}"),
        (None, None) => "it is not a known key".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CommandLine;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    fn temporary(arguments: &str) -> Result<ServerConfig, String> {
        let line = CommandLine::read(&words(arguments), |_| None).unwrap();
        ServerConfig::temporary(Path::new("/data"), &line).map_err(|error| error.to_string())
    }

    #[test]
    fn settings_replace_the_defaults_of_a_temporary_server() {
        let config = temporary("tickTime=100 maxClientCnxns=3 extendedTypesEnabled=false").unwrap();
        assert_eq!(config.sessions.min_session_timeout_ms, 200);
        assert_eq!(config.limits.max_client_cnxns, 3);
        assert!(!config.features.extended_types);
        assert_eq!(config.notices, []);

        assert_eq!(temporary("forceSync=no").unwrap().limits.max_client_cnxns, 0);
    }

    #[test]
    fn the_warning_for_a_key_as_a_property_names_the_operand() {
        let notices = temporary("-Dzookeeper.tickTime=200").unwrap().notices;
        assert!(notices[0].text.ends_with("write tickTime=VALUE, without -D"), "{notices:?}");
    }

    #[test]
    fn a_key_of_the_admin_server_turns_it_on() {
        assert_eq!(temporary("admin.serverPort=0").unwrap().http.admin.unwrap().port, 0);
        assert_eq!(temporary("tickTime=100").unwrap().http.admin, None);
    }

    #[test]
    fn the_value_of_a_misspelled_key_is_not_shown() {
        assert!(!temporary("ssl.keyStore.pasword=hunter2").unwrap_err().contains("hunter2"));
    }

    #[test]
    fn each_mistake_is_an_error() {
        for (arguments, problem) in [
            ("ticktime=1", "did you mean tickTime?"),
            ("zookeeper.snapCount=5", "write snapCount"),
            ("jute.maxbuffer=5", "write -Djute.maxbuffer"),
            ("tickTime=1 tickTime=2", "given twice"),
            ("-Dzookeeper.snapCount=5 snapCount=6", "given twice"),
            ("tickTime=1s", "without a unit"),
            ("tickTime=0", "from 1 to"),
            ("maxCnxns=lots", "write a number"),
            ("extendedTypesEnabled=yes", "write true or false"),
            ("forceSync=false", "write yes or no"),
            ("minSessionTimeout=9 maxSessionTimeout=8", "must not be above"),
            ("dataDir=/d", "chooses the folder"),
            ("clientPort=1", "chooses the port"),
            ("server.1=a:1:2", "--servers N"),
            ("syncLimit=2", "only to ensemble members"),
            ("zoo.cfg", "KEY=VALUE"),
        ] {
            let error = temporary(arguments).unwrap_err();
            assert!(error.contains(problem), "{arguments}: {error}");
        }
    }

    #[test]
    fn a_value_stays_on_its_line() {
        let overrides = Overrides::parse(&words("syncLimit=2 ssl.protocol=a\nb=\\"), true).unwrap();
        assert_eq!(overrides.to_lines(), "syncLimit=2\nssl.protocol=a\\u000ab=\\\\\n");
        assert!(Overrides::parse(&words("authProvider.1\ndataDir=x"), true).is_err());
    }
}
