//! The metrics provider, which may be the Prometheus endpoint.

use formats::number::is_true;

use super::prelude::*;

topic! { "Prometheus endpoint";
    /// `org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider` opens the
    /// [endpoint](../operations/monitoring.md#prometheus).
    CLASS: Raw = file("metricsProvider.className").raw("class name", "none")
        .new_effect("the Prometheus endpoint opens an HTTP port")
        .when(|it| it.http.prometheus.is_some());
    /// Address to bind.
    HOST: Text = file("metricsProvider.httpHost").text("host", "0.0.0.0");
    /// Port to bind.
    PORT: Port = file("metricsProvider.httpPort").port("port", 7000);
    /// Export the `process_*` metrics. There are no `jvm_*` metrics.
    EXPORT_JVM_INFO: Text = file("metricsProvider.exportJvmInfo").text("boolean", "true");
}

pub const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";

/// The Prometheus endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prometheus {
    pub host: String,
    pub port: u16,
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
        return Ok(Some(Prometheus {
            host: settings.get(&HOST),
            port: settings.get(&PORT)?,
            exports_process: is_true(&settings.get(&EXPORT_JVM_INFO)),
        }));
    }
    let unused = [*HOST, *PORT, *EXPORT_JVM_INFO].into_iter().filter_map(|key| settings.find(&key));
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
