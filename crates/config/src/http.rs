//! The HTTP ports: the admin server (`admin.*`), the Prometheus endpoint (`metricsProvider.*`) and
//! the web console (`rookeeper.console*`).

use super::disclosed::Disclosed;
use super::error::ConfigError;
use super::notice::Notice;
use formats::number::{is_boolean, is_true};
use super::server_config::Listen;
use super::settings::{Setting, Settings};

const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
const ADMIN_PORT: u16 = 8080;
const METRICS_PORT: u16 = 7000;
const CONSOLE_PORT: u16 = 8180;

/// The HTTP ports. All are closed by default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Http {
    /// The admin server, if it is on.
    pub admin: Option<Admin>,
    /// The Prometheus endpoint, if it is on.
    pub prometheus: Option<Prometheus>,
    /// The web console, if it is on. The binary runs it.
    pub console: Option<WebConsole>,
}

/// The web console, which listens on loopback.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebConsole {
    /// `rookeeper.consolePort`; 0 lets the system choose.
    pub port: u16,
    /// `rookeeper.consoleReadOnly`.
    pub is_read_only: bool,
    /// `rookeeper.consoleAllowHosts`.
    pub allowed_hosts: Vec<String>,
}

/// The admin server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admin {
    /// `admin.serverAddress`.
    pub host: String,
    /// `admin.serverPort`; 0 lets the system choose.
    pub port: u16,
    /// `rookeeper.adminCheckHost`: `Host` must be `localhost` or an IP address.
    pub checks_host: bool,
    /// `admin.commandURL`, without a trailing slash.
    pub command_url: String,
    /// `admin.idleTimeout`.
    pub idle_timeout_ms: u32,
    /// The protocols of the port.
    pub scheme: Scheme,
    /// `admin.needClientAuth`: HTTPS clients need a trusted certificate.
    pub needs_client_auth: bool,
    /// `admin.rateLimiterIntervalInMS`.
    pub rate_limit_ms: u32,
    /// `admin.snapshot.enabled`.
    pub snapshot_enabled: bool,
    /// `admin.restore.enabled`.
    pub restore_enabled: bool,
    /// `rookeeper.restoreMaxBytes`: the limit on the body of `restore`.
    pub restore_bytes_max: u64,
    /// The settings that the commands show.
    pub disclosed: Disclosed,
}

/// The protocols of the admin port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scheme {
    /// Plaintext only.
    Http,
    /// `admin.forceHttps`: TLS only.
    Https,
    /// `admin.portUnification`: both.
    Unified,
}

/// The Prometheus endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prometheus {
    /// `metricsProvider.httpHost`.
    pub host: String,
    /// `metricsProvider.httpPort`; 0 lets the system choose.
    pub port: u16,
    /// `metricsProvider.exportJvmInfo`: export the `process_*` metrics.
    pub exports_process: bool,
}

impl Http {
    pub(crate) fn from_settings(
        settings: &mut Settings,
        listen: &Listen,
    ) -> Result<Http, ConfigError> {
        let admin = is_admin_on(settings).then(|| admin(settings, listen)).transpose()?;
        Ok(Http { admin, prometheus: prometheus(settings)?, console: console(settings, listen)? })
    }
}

/// With a `zoo.cfg`, the admin server is on only if one of its keys is set (C-104).
fn is_admin_on(settings: &mut Settings) -> bool {
    let Some(switch) = settings.property("zookeeper.admin.enableServer") else {
        let mut names = settings.properties().iter().map(|(name, _)| name);
        return settings.path().is_none() || names.any(|it| it.starts_with("zookeeper.admin."));
    };
    if !is_boolean(&switch.value) {
        settings.add_notice(switch.warning("read as true, as ZooKeeper does; write true or false"));
        return true;
    }
    is_true(&switch.value)
}

fn admin(settings: &mut Settings, listen: &Listen) -> Result<Admin, ConfigError> {
    // Several servers without a file may share a machine, but only one has the usual client port.
    let (host, port) = match settings.path() {
        Some(_) => ("0.0.0.0", ADMIN_PORT),
        None if listen.port == Listen::default().port => ("127.0.0.1", ADMIN_PORT),
        None => ("127.0.0.1", 0),
    };
    let get = |key: &str| settings.property(&format!("zookeeper.admin.{key}"));
    let scheme = match (strict_flag(get("forceHttps"))?, strict_flag(get("portUnification"))?) {
        (true, _) => Scheme::Https,
        (false, true) => Scheme::Unified,
        (false, false) => Scheme::Http,
    };
    let needs_client_auth = strict_flag(get("needClientAuth"))?;
    if let Some(setting) = get("needClientAuth").filter(|_| needs_client_auth)
        && scheme == Scheme::Http
    {
        return Err(setting.invalid("the port has no TLS; set admin.forceHttps=true"));
    }
    let is_default_port = settings.path().is_none()
        && scheme == Scheme::Http
        && get("serverAddress").or(get("serverPort")).is_none();
    let checks_host = match settings.property("zookeeper.rookeeper.adminCheckHost") {
        None => is_default_port,
        setting => strict_flag(setting)?,
    };
    Ok(Admin {
        checks_host,
        host: get("serverAddress").map_or_else(|| host.to_owned(), |setting| setting.value),
        port: get("serverPort").map_or(Ok(port), parse_port)?,
        command_url: get("commandURL").map_or_else(|| Ok("/commands".into()), parse_url)?,
        scheme,
        needs_client_auth,
        idle_timeout_ms: settings.at_least(1, "zookeeper.admin.idleTimeout", 30_000),
        rate_limit_ms: settings.at_least(0, "zookeeper.admin.rateLimiterIntervalInMS", 300_000),
        snapshot_enabled: settings.flag("zookeeper.admin.snapshot.enabled", true),
        restore_enabled: settings.flag("zookeeper.admin.restore.enabled", true),
        restore_bytes_max: settings
            .read("zookeeper.rookeeper.restoreMaxBytes", "a number of bytes", |it| it.parse().ok())
            .unwrap_or(16 << 30),
        disclosed: Disclosed::from_settings(settings),
    })
}

fn prometheus(settings: &mut Settings) -> Result<Option<Prometheus>, ConfigError> {
    let get = |key: &str| settings.in_file(&format!("metricsProvider.{key}"));
    let class = get("className").map(|setting| setting.value).unwrap_or_default();
    if class == PROMETHEUS {
        return Ok(Some(Prometheus {
            host: get("httpHost").map_or_else(|| "0.0.0.0".to_owned(), |setting| setting.value),
            port: get("httpPort").map_or(Ok(METRICS_PORT), parse_port)?,
            exports_process: get("exportJvmInfo").is_none_or(|setting| is_true(&setting.value)),
        }));
    }
    let unused = ["httpHost", "httpPort", "exportJvmInfo"].into_iter().filter_map(get);
    let unused = unused.map(|setting| setting.key).collect::<Vec<_>>().join(", ");
    if !unused.is_empty() {
        let text = format!("ignored: {unused} (metricsProvider.className is not {PROMETHEUS})");
        settings.add_notice(Notice::note(text));
    }
    if class.ends_with(".NullMetricsProvider") {
        let text = "ignored: metricsProvider.className (metrics are always collected)";
        settings.add_notice(Notice::note(text));
    }
    Ok(None)
}

/// With a `zoo.cfg`, the console is on only if its port is set (C-124).
fn console(settings: &mut Settings, listen: &Listen) -> Result<Option<WebConsole>, ConfigError> {
    let read_only = settings.property("zookeeper.rookeeper.consoleReadOnly");
    let is_read_only = strict_flag(read_only.clone())?;
    let hosts = settings.property("zookeeper.rookeeper.consoleAllowHosts");
    let allowed_hosts = hosts.as_ref().map(host_names).transpose()?.unwrap_or_default();
    let port = match settings.property("zookeeper.rookeeper.consolePort") {
        Some(setting) if setting.value == "off" => None,
        Some(setting) if !listen.has_plain_port => {
            return Err(setting.invalid("it needs clientPort; run rookeeper console --tls instead"));
        }
        Some(setting) => {
            let invalid = |_| setting.invalid("write a port from 0 to 65535, or off");
            Some(setting.value.parse().map_err(invalid)?)
        }
        None if settings.path().is_some() => None,
        None if listen.port == Listen::default().port => Some(CONSOLE_PORT),
        None => Some(0),
    };
    let options = [read_only.filter(|_| is_read_only), hosts];
    for setting in options.into_iter().flatten().filter(|_| port.is_none()) {
        let text = format!("ignored: {} (the console is off)", setting.key);
        settings.add_notice(Notice::note(text));
    }
    Ok(port.map(|port| WebConsole { port, is_read_only, allowed_hosts }))
}

fn host_names(setting: &Setting) -> Result<Vec<String>, ConfigError> {
    let names = setting.value.split(',').map(str::trim).filter(|name| !name.is_empty());
    if !names.clone().all(httpd::is_host_name) {
        return Err(setting.invalid("write host names without a scheme or port"));
    }
    Ok(names.map(str::to_owned).collect())
}

/// A misspelled value must not turn a protection off.
fn strict_flag(setting: Option<Setting>) -> Result<bool, ConfigError> {
    match setting {
        Some(setting) if !is_boolean(&setting.value) => Err(setting.invalid("write true or false")),
        setting => Ok(setting.is_some_and(|setting| is_true(&setting.value))),
    }
}

fn parse_port(setting: Setting) -> Result<u16, ConfigError> {
    setting.value.parse().map_err(|_| setting.invalid("write a port from 0 to 65535"))
}

fn parse_url(setting: Setting) -> Result<String, ConfigError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte);
    if !setting.value.starts_with('/') || !setting.value.bytes().all(is_plain) {
        return Err(setting.invalid("write a path of letters, digits and -._~, such as /commands"));
    }
    Ok(setting.value.trim_end_matches('/').to_owned())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::SystemProperties;

    fn read(text: &str) -> Result<Http, String> {
        let (path, properties) = (Path::new("zoo.cfg"), SystemProperties::default());
        let mut settings = Settings::from_file(path, text.as_bytes(), properties).unwrap();
        Http::from_settings(&mut settings, &Listen::default()).map_err(|error| error.to_string())
    }

    fn address(http: Http) -> Option<String> {
        http.admin.map(|admin| format!("{}:{}", admin.host, admin.port))
    }

    /// C-104
    #[test]
    fn a_file_opens_the_admin_port_only_with_an_admin_key() {
        for (text, expect) in [
            ("", None),
            ("admin.enableServer=false\nadmin.serverPort=9", None),
            ("admin.enableServer=true", Some("0.0.0.0:8080")),
            ("admin.serverPort=9", Some("0.0.0.0:9")),
        ] {
            assert_eq!(address(read(text).unwrap()).as_deref(), expect, "{text}");
        }
    }

    #[test]
    fn without_a_file_the_admin_port_is_on_loopback() {
        for (port, expect) in [(2181, "127.0.0.1:8080"), (2182, "127.0.0.1:0")] {
            let mut settings = Settings::without_file(SystemProperties::default());
            let http = Http::from_settings(&mut settings, &Listen { port, ..Listen::default() });
            assert_eq!(address(http.unwrap()).unwrap(), expect);
        }
    }

    /// C-124
    #[test]
    fn a_file_opens_the_console_only_with_its_key() {
        let port = |http: Http| http.console.map(|console| console.port);
        assert_eq!(port(read("rookeeper.consoleReadOnly=true").unwrap()), None);
        assert_eq!(port(read("rookeeper.consolePort=off").unwrap()), None);
        assert_eq!(port(read("rookeeper.consolePort=9").unwrap()), Some(9));
        let mut settings = Settings::without_file(SystemProperties::default());
        let http = Http::from_settings(&mut settings, &Listen::default());
        assert_eq!(port(http.unwrap()), Some(8180));
    }

    #[test]
    fn invalid_values_are_refused() {
        for (text, remedy) in [
            ("admin.serverPort=80000", "write a port"),
            ("rookeeper.consolePort=on", "or off"),
            ("rookeeper.consoleReadOnly=yes", "write true or false"),
            ("rookeeper.consoleAllowHosts=a,b:80", "without a scheme or port"),
            ("admin.commandURL=commands", "write a path"),
            ("admin.commandURL=/a\"b", "write a path"),
            ("admin.forceHttps=yes", "write true or false"),
            ("admin.needClientAuth=true", "set admin.forceHttps=true"),
            (
                &format!("metricsProvider.className={PROMETHEUS}\nmetricsProvider.httpPort=x"),
                "port",
            ),
        ] {
            assert!(read(text).unwrap_err().contains(remedy), "{text}");
        }
    }
}
