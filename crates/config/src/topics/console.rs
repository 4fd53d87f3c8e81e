//! The web console inside a server.

use super::connections::{Listen, USUAL_PORT};
use super::prelude::*;

topic! { "Web console";
    /// Serve the [web console](../console.md) on this port of 127.0.0.1. 0 lets the system choose,
    /// which is the default with `rookeeper server PORT DATADIR` unless PORT is 2181.
    PORT: Port = property("rookeeper.consolePort").port("port, or `off`", 8180)
        .default_text("`off`; `{}` without a file");
    /// Host names of a reverse proxy under which browsers reach the console. It then needs
    /// `ROOKEEPER_CONSOLE_TOKEN`.
    ALLOW_HOSTS: Raw = property("rookeeper.consoleAllowHosts").raw("comma-separated names", "none");
    /// The console refuses every write.
    READ_ONLY: Strict = property("rookeeper.consoleReadOnly").strict();
}

/// The web console, which listens on loopback.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebConsole {
    pub port: u16,
    pub is_read_only: bool,
    pub allowed_hosts: Vec<String>,
    /// True for the console of a server without a `zoo.cfg`.
    pub is_for_development: bool,
}

/// With a `zoo.cfg`, the console is on only if its port is set (C-124).
pub(crate) fn read(
    settings: &Settings,
    listen: &Listen,
) -> Result<Option<WebConsole>, ConfigError> {
    let is_read_only = settings.get(&READ_ONLY)?;
    let hosts = settings.get(&ALLOW_HOSTS);
    let allowed_hosts = hosts.as_ref().map(host_names).transpose()?.unwrap_or_default();

    let port = match settings.find(&PORT) {
        Some(setting) if setting.value == "off" => None,
        Some(setting) if !listen.has_plain_port => {
            return Err(setting.invalid("it needs clientPort; run rookeeper console --tls instead"));
        }
        Some(setting) => {
            let invalid = |_| setting.invalid("write a port from 0 to 65535, or off");
            Some(setting.value.parse().map_err(invalid)?)
        }
        None if settings.path().is_some() => None,
        None if listen.port == USUAL_PORT => Some(PORT.default),
        None => Some(0),
    };

    let options = [settings.enabled(&READ_ONLY), hosts];
    for setting in options.into_iter().flatten().filter(|_| port.is_none()) {
        let text = format!("ignored: {} (the console is off)", setting.key);
        settings.add_notice(Notice::note(text));
    }

    Ok(port.map(|port| WebConsole {
        port,
        is_read_only,
        allowed_hosts,
        is_for_development: settings.path().is_none(),
    }))
}

fn host_names(setting: &Setting) -> Result<Vec<String>, ConfigError> {
    let names = setting.value.split(',').map(str::trim).filter(|name| !name.is_empty());
    if !names.clone().all(httpd::is_host_name) {
        return Err(setting.invalid("write host names without a scheme or port"));
    }
    Ok(names.map(str::to_owned).collect())
}
