//! The metrics provider, which may be the Prometheus endpoint.

use std::cell::RefCell;

use formats::number::is_true;

use super::prelude::*;
use super::tls::check_jvm_restrictions;
use crate::Scheme;

topic! { "Prometheus endpoint";
    /// `org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider` opens the
    /// [endpoint](../operations/monitoring.md#prometheus).
    CLASS: Raw = file("metricsProvider.className").raw("class name", "none");
    /// Address to bind.
    HOST: Text = file("metricsProvider.httpHost").text("host", "0.0.0.0");
    /// Port for HTTP. With `metricsProvider.httpsPort`, it opens only if it is set.
    PORT: Port = file("metricsProvider.httpPort").port("port", 7000);
    /// Port for HTTPS. If it equals `metricsProvider.httpPort`, it serves both.
    HTTPS_PORT: Port = file("metricsProvider.httpsPort").port("port", 0).default_text("none");
    /// Require a trusted certificate from HTTPS clients.
    NEED_AUTH: Strict = file("metricsProvider.ssl.need.client.auth").strict().default_text("true");
    /// Ask HTTPS clients for a certificate, if none is required.
    WANT_AUTH: Strict = file("metricsProvider.ssl.want.client.auth").strict().default_text("true");
    /// For HTTPS: `keyStore.*`, `trustStore.*`, `enabledProtocols` and `ciphersuites`, as for
    /// [client ports](../operations/tls.md#settings).
    SSL: Raw = file("metricsProvider.ssl.*").only(is_tls_key).raw("various", "none");
    /// Export the `process_*` metrics. There are no `jvm_*` metrics.
    EXPORT_JVM_INFO: Text = file("metricsProvider.exportJvmInfo").text("boolean", "true");
}

pub const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";

/// The Prometheus endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prometheus {
    pub host: String,
    pub port: u16,
    /// The protocols of `port`.
    pub scheme: Scheme,
    /// A second port, for HTTP, if `port` serves only HTTPS.
    pub plain_port: Option<u16>,
    pub exports_process: bool,
}

/// Rejects an unknown class, as ZooKeeper does, so that a typo is noticed.
pub(crate) fn check_class(settings: &Settings) -> Result<(), ConfigError> {
    const KNOWN: [&str; 3] = [
        "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider",
        "org.apache.zookeeper.metrics.impl.NullMetricsProvider",
        PROMETHEUS,
    ];
    match settings.get(&CLASS) {
        Some(setting) if !KNOWN.contains(&setting.value.as_str()) => Err(setting.invalid(format!(
            "no such metrics provider; write one of {}, or leave the key out",
            KNOWN.join(", ")
        ))),
        _ => Ok(()),
    }
}

pub(crate) fn read(settings: &Settings) -> Result<Option<Prometheus>, ConfigError> {
    let class = settings.value(&CLASS).unwrap_or_default();
    if class == PROMETHEUS {
        let http = read_port(settings, &PORT)?;
        let (port, scheme) = match read_port(settings, &HTTPS_PORT)? {
            None => (settings.get(&PORT)?, Scheme::Http),
            Some(https) if http == Some(https) => (https, Scheme::Unified),
            Some(https) => (https, Scheme::Https),
        };
        return Ok(Some(Prometheus {
            host: settings.get(&HOST),
            port,
            scheme,
            plain_port: http.filter(|_| scheme == Scheme::Https),
            exports_process: is_true(&settings.get(&EXPORT_JVM_INFO)),
        }));
    }

    let unused = [*HOST, *PORT, *HTTPS_PORT, *EXPORT_JVM_INFO]
        .into_iter()
        .filter_map(|key| settings.find(&key));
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

/// The keys are those of a client port, but Java has no store for one side here.
fn is_tls_key(key: &str) -> bool {
    key.strip_prefix("metricsProvider.ssl.").is_some_and(|name| {
        let is_for_one_side = name.starts_with("client.") || name.starts_with("server.");
        !is_for_one_side && tls::property_names().any(|known| known == name)
    })
}

/// Port -1 means not set, as in ZooKeeper.
fn read_port(settings: &Settings, key: &Port) -> Result<Option<u16>, ConfigError> {
    settings.value(key).filter(|value| value != "-1").map(|_| settings.get(key)).transpose()
}

/// Reads the settings of HTTPS if it is on (ZOOKEEPER-4798), and warns of those without an effect.
pub(crate) fn read_tls(
    settings: &Settings,
    endpoint: Option<&Prometheus>,
) -> Result<Option<tls::Settings>, ConfigError> {
    let keys = settings.file_entries().map(|setting| setting.key);
    let unused = RefCell::new(keys.filter(|key| SSL.matches_pattern(key)).collect::<Vec<_>>());
    let get = |key: &str| {
        unused.borrow_mut().retain(|it| it != key);
        settings.in_file(key).map(|setting| setting.value)
    };
    let is_on = endpoint.is_some_and(|it| it.scheme != Scheme::Http);
    let parsed = is_on.then(|| parse_tls(settings, &get)).transpose()?;

    let unused = unused.into_inner().join(", ");
    if !unused.is_empty() {
        let remedy =
            if is_on { "check the store's location" } else { "set metricsProvider.httpsPort" };
        settings.add_notice(Notice::warning(format!("no effect: {unused}; {remedy}")));
    }
    Ok(parsed)
}

fn parse_tls(
    settings: &Settings,
    get: &dyn Fn(&str) -> Option<String>,
) -> Result<tls::Settings, ConfigError> {
    check_jvm_restrictions(settings, "metricsProvider.ssl.", |key| get(key).is_some())?;
    let is_on = |key: &Strict| get(key.name).map_or(Ok(true), |_| settings.get(key));
    let client_auth = match (is_on(&NEED_AUTH)?, is_on(&WANT_AUTH)?) {
        (true, _) => "need",
        (false, true) => "want",
        (false, false) => "none",
    };

    // The other keys are those of a client port, with a prefix.
    let property = |key: &str| match key {
        "ssl.clientAuth" => Some(client_auth.to_owned()),
        _ => Some(format!("metricsProvider.{key}"))
            .filter(|it| is_tls_key(it))
            .and_then(|it| get(&it)),
    };
    let parsed = tls::Settings::parse(tls::Purpose::ClientPort, &property).map_err(|error| {
        let (tls::Error::Setting { key, problem } | tls::Error::File { key, problem, .. }) = error;
        let key = format!("metricsProvider.{key}");
        let problem = problem.replace("ssl.clientAuth=none", &format!("{}=false", NEED_AUTH.name));
        match settings.in_file(&key) {
            Some(setting) => setting.invalid(problem),
            None => settings.missing(&key, problem.trim_start_matches("not set; ")),
        }
    })?;

    for notice in &parsed.notices {
        settings.add_notice(Notice::warning(format!("Prometheus endpoint: {notice}")));
    }
    Ok(parsed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_keys(keys: &str) -> Result<ServerConfig, String> {
        let lines = format!(" className={PROMETHEUS} {keys}").replace(' ', "\nmetricsProvider.");
        crate::fixtures::config(1, &format!("dataDir=/d\nclientPort=1{lines}"), "")
    }

    #[test]
    fn https_opens_no_plain_port_unless_one_is_set() {
        let stores = "ssl.keyStore.location=/k ssl.trustStore.location=/t";
        for (ports, expected) in [
            ("httpsPort=9", (9, Scheme::Https, None)),
            ("httpsPort=9 httpPort=-1", (9, Scheme::Https, None)),
            ("httpsPort=9 httpPort=8", (9, Scheme::Https, Some(8))),
            ("httpsPort=9 httpPort=9", (9, Scheme::Unified, None)),
            ("httpsPort=-1", (7000, Scheme::Http, None)),
        ] {
            let it = read_keys(&format!("{ports} {stores}")).unwrap().http.prometheus.unwrap();
            assert_eq!((it.port, it.scheme, it.plain_port), expected, "{ports}");
        }
    }

    #[test]
    fn https_needs_a_key_and_by_default_a_client_certificate() {
        assert!(read_keys("httpsPort=9").unwrap_err().contains("metricsProvider.ssl.keyStore"));

        let keys = "httpsPort=9 ssl.keyStore.location=/k";
        assert!(read_keys(keys).unwrap_err().contains("need.client.auth=false"));
        let config = read_keys(&format!("{keys} ssl.need.client.auth=false")).unwrap();
        assert_eq!(config.tls.metrics.unwrap().client_auth, tls::ClientAuth::Want);
    }
}
