//! Builds a [`ServerConfig`] from files and arguments.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use crate::address::listen;
use crate::host_env::{HostEnv, read_file};
use crate::jvm::agents;
use crate::reports::diagnostics::diagnostics;
use crate::reports::lost_settings::unread_settings;
use crate::reports::unread_protections::unread_protections;
use crate::reports::{newer_defaults::newer_defaults, unknown_protections::unknown_protections};
use crate::settings::{Setting, Settings};
use crate::topics::connections::{MAX_CLIENT_CNXNS, USUAL_PORT, WHITELIST};
use crate::topics::sessions::{self, TICK_TIME};
use crate::topics::{admin, directories::DATA_DIR, ensemble, prometheus};
use crate::{CommandLine, ConfigError, Dirs, Notice, Origin, Overrides, ServerConfig};

/// Purge interval for a server without any configuration. With a `zoo.cfg`, purging is opt-in.
const DEFAULT_PURGE_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The commands of `zkServer.sh`, which users also try as the name of a file.
const SCRIPT_WORDS: [&str; 5] = ["start", "start-foreground", "stop", "restart", "status"];

const ADMIN_SWITCH: &str = "zookeeper.admin.enableServer";

/// The defaults of a temporary server that differ from the usual ones.
const TEMPORARY_PROPERTIES: [(&str, &str); 4] = [
    (ADMIN_SWITCH, "false"),
    ("zookeeper.rookeeper.consolePort", "off"),
    ("zookeeper.extendedTypesEnabled", "true"),
    ("znode.container.checkIntervalMs", "1000"),
];

impl ServerConfig {
    /// Builds the configuration from the operands: a file, or
    /// `port dataDir [tickTime] [maxClientCnxns]`.
    ///
    /// # Errors
    /// Any [`ConfigError`].
    pub fn from_args(line: &CommandLine, env: &impl HostEnv) -> Result<Self, ConfigError> {
        match &line.operands[..] {
            [port] if port.parse::<u16>().is_ok() && env.read(Path::new(port)).is_err() => {
                Err(ConfigError::Usage(format!(
                    "{port} is not a file; to serve on this port, write --port before it, or the \
                     data directory after it"
                )))
            }
            [word]
                if SCRIPT_WORDS.contains(&word.as_str()) && env.read(Path::new(word)).is_err() =>
            {
                Err(ConfigError::Usage(format!(
                    "{word} is a command of zkServer.sh; `rookeeper server` runs until Ctrl-C, and \
                     `rookeeper status` shows its state"
                )))
            }
            [file] => Self::from_file(Path::new(file), line, env),
            [port, data_dir, rest @ ..] if rest.len() <= 2 => {
                from_operands(port, data_dir, rest, line, env)
            }
            words => {
                Err(ConfigError::Usage(format!("Invalid number of arguments: {}", words.len())))
            }
        }
    }

    /// Builds the configuration from a `zoo.cfg` and the command line's properties.
    ///
    /// # Errors
    /// Any [`ConfigError`].
    pub fn from_file(
        path: &Path,
        line: &CommandLine,
        env: &impl HostEnv,
    ) -> Result<Self, ConfigError> {
        let settings = Settings::from_file(path, &read_file(env, path)?, line.properties.clone())?;
        ensemble::check_quorum_keys(&settings)?;
        let dirs = Dirs::read(&settings, env)?;
        let sessions = sessions::read(&settings, settings.number(&TICK_TIME))?;
        prometheus::check_class(&settings)?;
        let (listen, ensemble) = listen(&settings, &dirs, env)?;
        let config = Self::read(&settings, dirs, sessions, listen, ensemble)?;
        crate::topics::log::check_java_logging(path, &settings, &config, env);
        admin::warn_if_implicit(&settings, &config);
        Ok(finish(config, settings, line))
    }

    /// Builds the configuration from system properties alone, for a first try: with a daily purge,
    /// TTL znodes, and the usual words of a health check for clients on this machine.
    ///
    /// # Errors
    /// Returns an error if a property is invalid.
    pub fn default_for(
        data_dir: &Path,
        port: u16,
        line: &CommandLine,
        env: &impl HostEnv,
    ) -> Result<Self, ConfigError> {
        let mut defaults = vec![("zookeeper.extendedTypesEnabled", "true")];
        // The usual admin port may belong to the server on the usual client port.
        defaults.extend((port != USUAL_PORT).then_some(("zookeeper.admin.serverPort", "0")));

        let settings = with_defaults(line, &defaults);
        let data_dir = env.working_dir().join(data_dir);
        let mut config = Self::standalone(&settings, None, port, data_dir, None)?;
        config.purge.interval = Some(DEFAULT_PURGE_INTERVAL);
        if settings.value(&WHITELIST).is_none() {
            config.whitelist = config.whitelist.with_loopback_words();
        }
        Ok(finish(config, settings, line))
    }

    /// Builds the configuration of a server for tests: a free port of the loopback address, no HTTP
    /// ports, no limit per client, and TTL znodes that expire promptly. Properties override these,
    /// and so do the operands, which are [`Overrides`].
    ///
    /// # Errors
    /// Returns an error if a property or an operand is invalid.
    pub fn temporary(data_dir: &Path, line: &CommandLine) -> Result<Self, ConfigError> {
        if line.operands.first().is_some_and(|operand| !operand.contains('=')) {
            let text = "--temporary takes no file or port, but settings as KEY=VALUE, such as \
                        tickTime=200, and -D properties";
            return Err(ConfigError::Usage(text.to_owned()));
        }

        let mut overrides = Overrides::parse(&line.operands, false)?;
        overrides.check_flags(&line.properties)?;
        overrides.set_default(MAX_CLIENT_CNXNS.name, "0");
        // As in a file, such a key turns the admin server on, and so is not ignored.
        if overrides.has_prefix("admin.") && line.properties.get(ADMIN_SWITCH).is_none() {
            overrides.set_default(admin::ENABLE.name, "true");
        }

        let settings = overrides.apply(with_defaults(line, &TEMPORARY_PROPERTIES))?;
        let loopback = Some(Ipv4Addr::LOCALHOST.into());
        let tick = settings.number(&TICK_TIME);
        let config = Self::standalone(&settings, loopback, 0, data_dir.to_owned(), tick)?;
        settings.check_overrides()?;

        // An agent in the variables of a test is that of the application.
        Ok(finish(config, settings, &CommandLine { agents: Vec::new(), ..line.clone() }))
    }

    /// Warns an operator who relies on `-Xmx`, unless a key or the system limits the memory.
    pub fn heap_limit_warning(
        &self,
        line: &CommandLine,
        has_system_limit: impl FnOnce() -> bool,
    ) -> Option<Notice> {
        const TEXT: &str =
            "-Xmx does not limit this server, and no other limit is set; set rookeeper.memoryLimit";
        (line.has_heap_limit && self.memory_limit_bytes.is_none() && !has_system_limit())
            .then(|| Notice::warning(TEXT))
    }
}

/// The `-D` flags that give a server with a file the defaults of a temporary one. They leave out
/// the properties of `line`, which they would override.
#[must_use]
pub fn temporary_flags(line: &CommandLine) -> Vec<String> {
    let unset = TEMPORARY_PROPERTIES.iter().filter(|(name, _)| line.properties.get(name).is_none());
    unset.map(|(name, value)| format!("-D{name}={value}")).collect()
}

/// The properties of the command line, and those of `defaults` that it does not set.
fn with_defaults(line: &CommandLine, defaults: &[(&str, &str)]) -> Settings {
    let mut properties = line.properties.clone();
    for &(name, value) in defaults {
        if properties.get(name).is_none() {
            properties.set(name, value, Origin::CommandLine);
        }
    }
    Settings::without_file(properties)
}

/// The last step of every constructor: collects the notices.
fn finish(mut config: ServerConfig, settings: Settings, line: &CommandLine) -> ServerConfig {
    crate::topics::history::warn_if_unused(&settings, &config);
    let diagnostics = diagnostics(&settings, config.ensemble.is_some());
    config.newer_defaults = newer_defaults(&settings, &config);
    config.unknown_protections = unknown_protections(&settings);
    config.unread_protections = unread_protections(line, &settings, &config);
    let unread = unread_settings(line, &settings);
    let of_agents = agents::configure(line, &mut config);

    config.notices =
        [unread, settings.into_notices(), line.notices.clone(), of_agents, diagnostics].concat();
    config
}

fn from_operands(
    port: &str,
    data_dir: &str,
    rest: &[String],
    line: &CommandLine,
    env: &impl HostEnv,
) -> Result<ServerConfig, ConfigError> {
    let word = |key: &str, value: &str| Setting {
        key: key.to_owned(),
        value: value.to_owned(),
        origin: Origin::CommandLine,
    };
    let number = |key: &str, value: &str| {
        value.parse::<i32>().map(|number| (number, word(key, value))).map_err(|_| {
            word(key, value).invalid("write a whole number in decimal digits, at most 2147483647")
        })
    };

    let port =
        port.parse().map_err(|_| word("port", port).invalid("write a port from 0 to 65535"))?;
    if data_dir.trim().is_empty() {
        return Err(word(DATA_DIR.name, data_dir).invalid("it is empty; name the data directory"));
    }
    let tick = rest.first().map(|tick| number(TICK_TIME.name, tick)).transpose()?;
    let cnxns = rest.get(1).map(|cnxns| number(MAX_CLIENT_CNXNS.name, cnxns)).transpose()?;

    let settings = Settings::without_file(line.properties.clone());
    let data_dir = env.working_dir().join(data_dir);
    let mut config = ServerConfig::standalone(&settings, None, port, data_dir, tick)?;
    config.limits.max_client_cnxns = cnxns.map_or(0, |(cnxns, _)| cnxns.max(0).unsigned_abs());
    admin::warn_if_implicit(&settings, &config);
    Ok(finish(config, settings, line))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Purge, Sessions, fixtures::FakeEnv};

    fn read(text: &str) -> ServerConfig {
        crate::fixtures::config(1, text, "").expect("good")
    }

    #[test]
    fn a_minimal_file_leaves_every_default() {
        let expect = ServerConfig::with_defaults(None, 2181, "/data".into());
        let config = read("dataDir=/data\nclientPort=2181");
        assert_eq!(ServerConfig { newer_defaults: Vec::new(), ..config }, expect);
    }

    #[test]
    fn reads_the_keys_of_the_file() {
        let config = read(
            "dataDir=./data\ndataLogDir=/logs\nclientPort=2182\nclientPortAddress=[::1]\ntickTime=1000\n\
             minSessionTimeout=500\nmaxClientCnxns=7\nclientPortListenBacklog=128\n\
             autopurge.snapRetainCount=5\nautopurge.purgeInterval=24",
        );
        assert_eq!(config.dirs.data_dir, Path::new("/srv/./data"));
        assert_eq!(config.dirs.data_log_dir, Path::new("/logs"));
        assert_eq!((config.listen.ip, config.listen.port), ("::1".parse().ok(), 2182));
        assert_eq!(config.listen.backlog, Some(128));
        assert_eq!(config.limits.max_client_cnxns, 7);
        let Sessions { tick_time_ms, min_session_timeout_ms, max_session_timeout_ms } =
            config.sessions;
        assert_eq!(
            (tick_time_ms, min_session_timeout_ms, max_session_timeout_ms),
            (1_000, 500, 20_000)
        );
        assert_eq!(
            config.purge,
            Purge { snap_retain_count: 5, interval: Some(Duration::from_secs(24 * 3600)) }
        );
        assert_eq!(config.notices, []);
    }

    #[test]
    fn port_and_directory_alone_set_no_limit_per_client() {
        let line =
            CommandLine { operands: vec!["0".into(), "data".into()], ..CommandLine::default() };
        let config = ServerConfig::from_args(&line, &FakeEnv(&[])).expect("good");
        assert_eq!((config.listen.port, config.limits.max_client_cnxns), (0, 0));
        assert_eq!(config.dirs.data_log_dir, Path::new("/srv/data"));
    }

    #[test]
    fn only_a_server_without_configuration_purges_by_itself() {
        let line = CommandLine::default();
        let config =
            ServerConfig::default_for(Path::new("data"), 2181, &line, &FakeEnv(&[])).expect("good");
        assert_eq!(config.purge.interval, Some(DEFAULT_PURGE_INTERVAL));
        assert_eq!((config.listen.port, config.limits.max_client_cnxns), (2181, 60));
        assert_eq!(read("dataDir=/data\nclientPort=2181").purge.interval, None);
    }

    #[test]
    fn only_a_server_without_operands_has_ttls_and_more_words_for_loopback() {
        let allows_mntr = |config: &ServerConfig, client: &str| {
            config.whitelist.for_client(client.parse().unwrap()).allows(crate::Word::Mntr)
        };
        let plain = |flags: &[&str]| {
            let words = Vec::from_iter(flags.iter().map(|it| (*it).to_owned()));
            let line = CommandLine::read(&words, |_| None).unwrap();
            ServerConfig::default_for(Path::new("data"), 2182, &line, &FakeEnv(&[])).unwrap()
        };

        let config = plain(&[]);
        assert!(config.features.extended_types && config.notices.is_empty());
        assert!(allows_mntr(&config, "::1") && allows_mntr(&config, "::ffff:127.0.0.1"));
        assert!(!allows_mntr(&config, "192.0.2.1"));

        let flags =
            ["-Dzookeeper.4lw.commands.whitelist=ruok", "-Dzookeeper.extendedTypesEnabled=false"];
        let operands = vec!["2182".into(), "data".into()];
        let line = CommandLine { operands, ..CommandLine::default() };
        for config in [plain(&flags), ServerConfig::from_args(&line, &FakeEnv(&[])).unwrap()] {
            assert!(!config.features.extended_types && !allows_mntr(&config, "127.0.0.1"));
        }
    }

    #[test]
    fn xmx_gets_a_warning_unless_another_limit_is_set() {
        let warns = |flags: &str, has_system_limit: bool| {
            let variable = |name: &str| (name == "JVMFLAGS").then(|| flags.to_owned());
            let line = CommandLine::read(&[], variable).expect("known flags");
            let config = ServerConfig::default_for(Path::new("data"), 2181, &line, &FakeEnv(&[]));
            config.expect("good").heap_limit_warning(&line, || has_system_limit).is_some()
        };
        assert!(warns("-Xmx1g", false));
        assert!(!warns("-Xmx1g", true));
        assert!(!warns("-Xmx1g -Dzookeeper.rookeeper.memoryLimit=1g", false));
        assert!(!warns("-Xms1g", false));
    }

    #[test]
    fn no_arguments_shows_usage() {
        let error =
            ServerConfig::from_args(&CommandLine::default(), &FakeEnv(&[])).expect_err("no words");
        assert!(error.to_string().contains("Usage: rookeeper server"));
    }
}
