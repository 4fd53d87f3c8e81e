//! Builds a [`ServerConfig`] from files and arguments.

use std::path::{Path, PathBuf};

use super::address::listen;
use super::command_line::CommandLine;
use super::diagnostics::diagnostics;
use super::error::ConfigError;
use super::host_env::{HostEnv, read_file};
use super::lost_settings::unread_settings;
use super::notice::Notice;
use super::origin::Origin;
use super::server_config::{Dirs, Listen, Purge, ServerConfig, Sessions};
use super::settings::{Setting, Settings};
use super::upgrade::upgrade_notes;

/// Purge interval for a server without any configuration. With a `zoo.cfg`, purging is opt-in.
const DEFAULT_PURGE_INTERVAL_HOURS: u32 = 24;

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
                    "{port} is not a file; to serve on this port, give the data directory after it"
                )))
            }
            [file] => Self::from_file(Path::new(file), line, env),
            [port, data_dir, rest @ ..] if rest.len() <= 2 => finish(
                from_operands(port, data_dir, rest, env)?,
                Settings::without_file(line.properties.clone()),
                line,
            ),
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
        let config = from_settings(&settings, env)?;
        finish(config, settings, line)
    }

    /// Builds the configuration from system properties alone: port 2181 and a daily purge.
    ///
    /// # Errors
    /// Returns an error if a property is invalid.
    pub fn default_for(
        data_dir: &Path,
        line: &CommandLine,
        env: &impl HostEnv,
    ) -> Result<Self, ConfigError> {
        let mut config =
            Self::with_defaults(None, Listen::default().port, env.working_dir().join(data_dir));
        config.purge.interval_hours = Some(DEFAULT_PURGE_INTERVAL_HOURS);
        finish(config, Settings::without_file(line.properties.clone()), line)
    }

/// Warns an operator who relies on `-Xmx`, unless a key or the system limits the memory.
pub fn heap_limit_warning(&self,
    line: &CommandLine,
    has_system_limit: impl FnOnce() -> bool,
) -> Option<Notice> {
    const TEXT: &str =
        "-Xmx does not limit this server, and no other limit is set; set rookeeper.memoryLimit";
    (line.has_heap_limit && self.memory_limit_bytes.is_none() && !has_system_limit())
        .then(|| Notice::warning(TEXT))
}
}

/// The last step of every constructor: applies the system properties and collects the notices.
fn finish(
    mut config: ServerConfig,
    mut settings: Settings,
    line: &CommandLine,
) -> Result<ServerConfig, ConfigError> {
    let diagnostics = diagnostics(&settings, config.ensemble.is_some());
    config.apply_properties(&mut settings)?;
    config.upgrade_notes = upgrade_notes(&settings, &config);
    let mut notices = std::mem::take(&mut config.notices);
    notices.extend(unread_settings(line, &settings));
    notices.extend(settings.into_notices());
    notices.extend(line.notices.iter().cloned());
    notices.extend(diagnostics);
    config.notices = notices;
    Ok(config)
}

fn from_operands(
    port: &str,
    data_dir: &str,
    rest: &[String],
    env: &impl HostEnv,
) -> Result<ServerConfig, ConfigError> {
    let word = |key: &str, value: &str| Setting {
        key: key.to_owned(),
        value: value.to_owned(),
        origin: Origin::CommandLine,
    };
    let number = |key: &str, value: &str| {
        value.parse::<i32>().map_err(|_| {
            word(key, value).invalid("write a whole number in decimal digits, at most 2147483647")
        })
    };
    let port =
        port.parse().map_err(|_| word("port", port).invalid("write a port from 0 to 65535"))?;
    if data_dir.trim().is_empty() {
        return Err(word("dataDir", data_dir).invalid("it is empty; name the data directory"));
    }
    let mut config = ServerConfig::with_defaults(None, port, env.working_dir().join(data_dir));
    config.limits.max_client_cnxns = 0;
    if let Some(tick) = rest.first() {
        let ticks = (number("tickTime", tick)?, word("tickTime", tick));
        config.sessions = sessions(Some(ticks), None, None)?;
    }
    if let Some(cnxns) = rest.get(1) {
        config.limits.max_client_cnxns =
            u32::try_from(number("maxClientCnxns", cnxns)?).unwrap_or(0);
    }
    Ok(config)
}

fn from_settings(settings: &Settings, env: &impl HostEnv) -> Result<ServerConfig, ConfigError> {
    check_quorum_keys(settings)?;
    let mut notices = Vec::new();
    let dirs = dirs(settings, env, &mut notices)?;
    let number = |key| settings.number_in_file(key);
    let sessions =
        sessions(number("tickTime"), number("minSessionTimeout"), number("maxSessionTimeout"))?;
    check_metrics_provider(settings)?;
    let (listen, ensemble) = listen(settings, &dirs, env, &mut notices)?;
    let mut config = ServerConfig::with_defaults(listen.ip, listen.port, dirs.data_dir.clone());
    config.listen = listen;
    config.ensemble = ensemble;
    config.dirs = dirs;
    config.sessions = sessions;
    config.purge = purge(settings, &mut notices);
    if let Some((cnxns, _)) = number("maxClientCnxns") {
        config.limits.max_client_cnxns = u32::try_from(cnxns).unwrap_or(0);
    }
    config.notices = notices;
    Ok(config)
}

/// Checks the ensemble keys that ZooKeeper validates on a standalone server too.
fn check_quorum_keys(settings: &Settings) -> Result<(), ConfigError> {
    if let Some((algorithm, setting)) = settings.number_in_file("electionAlg")
        && algorithm != 3
    {
        return Err(
            setting.invalid("there is only one election algorithm; write 3 or leave the key out")
        );
    }
    if let Some(setting) = settings.in_file("peerType")
        && !["participant", "observer"].iter().any(|role| setting.value.eq_ignore_ascii_case(role))
    {
        return Err(setting.invalid("write participant or observer"));
    }
    Ok(())
}

/// Rejects an unknown class, as ZooKeeper does, so that a typo is noticed.
fn check_metrics_provider(settings: &Settings) -> Result<(), ConfigError> {
    const KNOWN: [&str; 3] = [
        "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider",
        "org.apache.zookeeper.metrics.impl.NullMetricsProvider",
        "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    ];
    match settings.in_file("metricsProvider.className") {
        Some(setting) if !KNOWN.contains(&setting.value.as_str()) => Err(setting.invalid(format!(
            "no such metrics provider; write one of {}, or leave the key out",
            KNOWN.join(", ")
        ))),
        _ => Ok(()),
    }
}

fn dirs(
    settings: &Settings,
    env: &impl HostEnv,
    notices: &mut Vec<Notice>,
) -> Result<Dirs, ConfigError> {
    let data_dir = match directory(settings, "dataDir", env, notices)? {
        Some(dir) => dir,
        None => {
            return Err(settings.missing("dataDir", "write dataDir=/a/directory/for/snapshots"));
        }
    };
    let data_log_dir =
        directory(settings, "dataLogDir", env, notices)?.unwrap_or_else(|| data_dir.clone());
    Ok(Dirs { data_dir, data_log_dir, autocreate: true })
}

fn directory(
    settings: &Settings,
    key: &str,
    env: &impl HostEnv,
    notices: &mut Vec<Notice>,
) -> Result<Option<PathBuf>, ConfigError> {
    let Some(setting) = settings.in_file(key) else {
        return Ok(None);
    };
    if setting.value.is_empty() {
        return Err(setting.invalid("write the path of a directory"));
    }
    let path = Path::new(&setting.value);
    let absolute = env.working_dir().join(path);
    if path.is_relative() && !setting.value.starts_with("./") {
        notices.push(setting.warning(format!(
            "a relative path, taken as {}; start it with ./ if that is intended",
            absolute.display()
        )));
    }
    Ok(Some(absolute))
}

type Number = Option<(i32, Setting)>;

fn sessions(tick: Number, min: Number, max: Number) -> Result<Sessions, ConfigError> {
    let tick_time_ms = match &tick {
        None => Sessions::default().tick_time_ms,
        Some((ticks, setting)) => u32::try_from(*ticks)
            .ok()
            .filter(|ticks| {
                *ticks > 0
                    && ticks.checked_mul(20).is_some_and(|product| i32::try_from(product).is_ok())
            })
            .ok_or_else(|| setting.invalid("write milliseconds from 1 to 107374182"))?,
    };
    let or_ticks = |number: &Number, ticks: u32| match number {
        Some((value, _)) if *value != -1 => u32::try_from(*value).unwrap_or(0),
        _ => ticks * tick_time_ms,
    };
    let min_session_timeout_ms = or_ticks(&min, 2);
    let max_session_timeout_ms = or_ticks(&max, 20);
    if min_session_timeout_ms > max_session_timeout_ms
        && let Some((_, setting)) = max.or(min)
    {
        return Err(setting.invalid(format!(
            "minSessionTimeout ({min_session_timeout_ms} ms) must not be above maxSessionTimeout ({max_session_timeout_ms} ms)"
        )));
    }
    Ok(Sessions { tick_time_ms, min_session_timeout_ms, max_session_timeout_ms })
}

fn purge(settings: &Settings, notices: &mut Vec<Notice>) -> Purge {
    let minimum = Purge::default().snap_retain_count;
    let mut purge = Purge::default();
    if let Some((count, setting)) = settings.number_in_file("autopurge.snapRetainCount") {
        purge.snap_retain_count = u32::try_from(count).unwrap_or(0).max(minimum);
        if i64::from(count) < i64::from(minimum) {
            notices.push(
                setting.warning(format!("{minimum} snapshots are kept, which is the minimum")),
            );
        }
    }
    let hours = settings.number_in_file("autopurge.purgeInterval").map(|(hours, _)| hours);
    purge.interval_hours =
        hours.and_then(|hours| u32::try_from(hours).ok()).filter(|hours| *hours > 0);
    purge
}

#[cfg(test)]
mod tests {
    use super::super::host_env::FakeEnv;
    use super::*;

    fn read(text: &'static str) -> ServerConfig {
        let line = CommandLine::default();
        ServerConfig::from_file(Path::new("/zoo.cfg"), &line, &FakeEnv(text)).expect("good")
    }

    #[test]
    fn a_minimal_file_leaves_every_default() {
        let expect = ServerConfig::with_defaults(None, 2181, "/data".into());
        assert_eq!(read("dataDir=/data\nclientPort=2181"), expect);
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
        assert_eq!(config.purge, Purge { snap_retain_count: 5, interval_hours: Some(24) });
        assert_eq!(config.notices, []);
    }

    #[test]
    fn port_and_directory_alone_set_no_limit_per_client() {
        let line =
            CommandLine { operands: vec!["0".into(), "data".into()], ..CommandLine::default() };
        let config = ServerConfig::from_args(&line, &FakeEnv("")).expect("good");
        assert_eq!((config.listen.port, config.limits.max_client_cnxns), (0, 0));
        assert_eq!(config.dirs.data_log_dir, Path::new("/srv/data"));
    }

    #[test]
    fn only_a_server_without_configuration_purges_by_itself() {
        let line = CommandLine::default();
        let config =
            ServerConfig::default_for(Path::new("data"), &line, &FakeEnv("")).expect("good");
        assert_eq!(config.purge.interval_hours, Some(DEFAULT_PURGE_INTERVAL_HOURS));
        assert_eq!((config.listen.port, config.limits.max_client_cnxns), (2181, 60));
        assert_eq!(read("dataDir=/data\nclientPort=2181").purge.interval_hours, None);
    }

    #[test]
    fn xmx_gets_a_warning_unless_another_limit_is_set() {
        let warns = |flags: &str, has_system_limit: bool| {
            let variable = |name: &str| (name == "JVMFLAGS").then(|| flags.to_owned());
            let line = CommandLine::read(&[], variable).expect("known flags");
            let config = ServerConfig::default_for(Path::new("data"), &line, &FakeEnv(""));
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
            ServerConfig::from_args(&CommandLine::default(), &FakeEnv("")).expect_err("no words");
        assert!(error.to_string().contains("Usage: rookeeper server"));
    }
}
