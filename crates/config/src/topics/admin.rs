//! The admin server.

use formats::number::{is_boolean, is_true};

use super::connections::USUAL_PORT;
use super::prelude::*;
use crate::{Disclosed, Listen};

topic! { "Admin server";
    /// Run the [admin server](admin-server.md). `false`, `no`, `off` and `0` close it. If it opens
    /// without `true`, the server warns.
    ENABLE: Raw = property("admin.enableServer")
        .raw("boolean", "true if another admin key is set, or there is no file");
    /// Address to bind.
    ADDRESS: Text = property("admin.serverAddress").text("host", "0.0.0.0")
        .default_text("`{}`; 127.0.0.1 without a file");
    /// Port to bind; 0 lets the system choose, which is the default with `rookeeper server PORT
    /// DATADIR` unless PORT is 2181.
    PORT: Port = property("admin.serverPort").port("port", 8080);
    /// Prefix of the commands' URLs.
    COMMAND_URL: Text = property("admin.commandURL").text("path", "/commands");
    /// Close a connection that sends no request, or makes no progress, for this long.
    IDLE_TIMEOUT: Number = property("admin.idleTimeout").number("ms", 30_000).min(1);
    /// Serve only HTTPS, with the `ssl.quorum.*` stores.
    FORCE_HTTPS: Strict = property("admin.forceHttps").strict();
    /// Serve both HTTP and HTTPS.
    UNIFICATION: Strict = property("admin.portUnification").strict();
    /// Require a certificate that `ssl.quorum.trustStore` trusts from HTTPS clients.
    CLIENT_AUTH: Strict = property("admin.needClientAuth").strict();
    /// Enable the `snapshot` command.
    SNAPSHOT: Flag = property("admin.snapshot.enabled").flag(true);
    /// Enable the `restore` command.
    RESTORE: Flag = property("admin.restore.enabled").flag(true);
    /// Minimum time between two `restore` commands. For `snapshot` it is a thousandth of that, as
    /// in Java.
    RATE_LIMIT: Number = property("admin.rateLimiterIntervalInMS").number("ms", 300_000);
    /// Refuse requests whose `Host` is neither `localhost` nor an IP address, which stops DNS
    /// rebinding.
    CHECK_HOST: Strict = property("rookeeper.adminCheckHost").strict()
        .default_text("true without a file, unless an address, a port or HTTPS is set");
    /// Limit on the body of `restore`. Half of the free space in `dataDir` is a limit too.
    RESTORE_MAX_BYTES: Typed<u64> = property("rookeeper.restoreMaxBytes")
        .custom("bytes", 16 << 30, bytes).default_text("16 GiB (`{}`)");
}

/// Any key with this prefix turns the admin server on, even an unknown one.
const PREFIX: &str = "zookeeper.admin.";

/// The admin server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admin {
    pub host: String,
    pub port: u16,
    pub checks_host: bool,
    /// Without a trailing slash.
    pub command_url: String,
    pub idle_timeout_ms: u32,
    pub scheme: Scheme,
    pub needs_client_auth: bool,
    pub rate_limit_ms: u32,
    pub snapshot_enabled: bool,
    pub restore_enabled: bool,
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

/// With a `zoo.cfg`, the admin server is on only if one of its keys is set (C-104).
pub(crate) fn is_on(settings: &Settings) -> bool {
    let Some(switch) = settings.get(&ENABLE) else {
        let mut names = settings.properties().iter().map(|(name, _)| name);
        return settings.path().is_none() || names.any(|it| it.starts_with(PREFIX));
    };
    let is_off = means_off(&switch.value);
    if is_off && !is_boolean(&switch.value) {
        let text = "the admin port stays closed, but ZooKeeper 3.9 opens it; write false";
        settings.add_notice(switch.warning(text));
    }
    !is_off
}

/// Quotes or a comment after the word do not hide what its author meant.
fn means_off(value: &str) -> bool {
    let word = value.split(|it: char| !it.is_ascii_alphanumeric()).find(|it| !it.is_empty());
    word.is_some_and(|word| {
        ["false", "no", "off", "0"].iter().any(|it| word.eq_ignore_ascii_case(it))
    })
}

/// Warns of an admin port that ZooKeeper 3.10 would keep closed, and names the key that opens it.
pub(crate) fn warn_if_implicit(settings: &Settings, config: &ServerConfig) {
    let Some(Admin { host, port, .. }) = &config.http.admin else { return };
    let switch = settings.get(&ENABLE);
    if switch.as_ref().is_some_and(|it| is_true(&it.value)) {
        return;
    }

    let mut keys = settings.properties().iter().filter(|(name, _)| name.starts_with(PREFIX));
    let cause = match switch.as_ref().or_else(|| keys.next().map(|(_, setting)| setting)) {
        Some(Setting { origin, key, .. }) => format!("{origin}: {key}"),
        None => "`server PORT DATADIR`".to_owned(),
    };
    let prefix = if settings.path().is_some() { "" } else { "-Dzookeeper." };
    settings.add_notice(Notice::warning(format!(
        "{cause} opens the admin port on {host}:{port}, which ZooKeeper 3.10 keeps closed; set \
         {prefix}admin.enableServer=true to keep it, or false to close it"
    )));
}

pub(crate) fn read(settings: &Settings, listen: &Listen) -> Result<Admin, ConfigError> {
    // Several servers without a file may share a machine, but only one has the usual client port.
    let (host, port) = match settings.path() {
        Some(_) => (ADDRESS.default, PORT.default),
        None => ("127.0.0.1", if listen.port == USUAL_PORT { PORT.default } else { 0 }),
    };

    let scheme = match (settings.get(&FORCE_HTTPS)?, settings.get(&UNIFICATION)?) {
        (true, _) => Scheme::Https,
        (false, true) => Scheme::Unified,
        (false, false) => Scheme::Http,
    };
    if let Some(setting) = settings.enabled(&CLIENT_AUTH).filter(|_| scheme == Scheme::Http) {
        return Err(setting.invalid("the port has no TLS; set admin.forceHttps=true"));
    }

    let is_default_port = settings.path().is_none()
        && scheme == Scheme::Http
        && settings.find(&ADDRESS).or(settings.find(&PORT)).is_none();
    Ok(Admin {
        needs_client_auth: settings.get(&CLIENT_AUTH)?,
        checks_host: settings.get_or(&CHECK_HOST, Ok(is_default_port))?,
        host: settings.get_or(&ADDRESS, host.into()),
        port: settings.get_or(&PORT, Ok(port))?,
        command_url: command_url(settings)?,
        scheme,
        idle_timeout_ms: settings.get(&IDLE_TIMEOUT),
        rate_limit_ms: settings.get(&RATE_LIMIT),
        snapshot_enabled: settings.get(&SNAPSHOT),
        restore_enabled: settings.get(&RESTORE),
        restore_bytes_max: settings.get(&RESTORE_MAX_BYTES),
        disclosed: Disclosed::from_settings(settings),
    })
}

fn bytes(key: &Typed<u64>, settings: &Settings) -> u64 {
    settings.parse(key, "a number of bytes", |text| text.parse().ok()).unwrap_or(key.default)
}

fn command_url(settings: &Settings) -> Result<String, ConfigError> {
    let Some(setting) = settings.find(&COMMAND_URL) else { return Ok(COMMAND_URL.default.into()) };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte);
    if !setting.value.starts_with('/') || !setting.value.bytes().all(is_plain) {
        return Err(setting.invalid("write a path of letters, digits and -._~, such as /commands"));
    }
    Ok(setting.value.trim_end_matches('/').to_owned())
}
