//! The threads that serve HTTP. That of the admin server and the Prometheus endpoint starts before
//! the data is loaded, so that liveness probes are answered meanwhile. That of the JMX exporter
//! starts last, so that it can take no port from the server.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use metrics::Metrics;
use metrics::jmx::JmxRules;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;
use tokio::task::LocalSet;

use super::settings::schemes;
use crate::admin::commands::{AdminServer, Authorizer};
use crate::admin::exporter::Exporter;
use crate::admin::jmx::JmxEndpoint;
use crate::admin::status::{StatusCollector, StatusSlot};
use crate::config::{Admin, JmxExporter, Prometheus, Scheme, ServerConfig};
use crate::http::{Port, PortTls};
use crate::net::listen_address::ListenAddress;
use crate::net::tls::ServerTls;
use crate::runtime::single_threaded;

const METRICS_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The open ports. Dropping this closes them and their connections.
#[derive(Default)]
pub(super) struct HttpThreads {
    running: Vec<(oneshot::Sender<()>, JoinHandle<()>)>,
    pub(super) admin_address: Option<SocketAddr>,
    pub(super) metrics_address: Option<SocketAddr>,
}

impl HttpThreads {
    /// Opens the configured ports. Without any, there is no thread.
    pub(super) fn start(
        config: &ServerConfig,
        tls: &ServerTls,
        metrics: &Metrics,
        status: &Arc<StatusSlot>,
    ) -> io::Result<HttpThreads> {
        if config.http.admin.is_none() && config.http.prometheus.is_none() {
            return Ok(HttpThreads::default());
        }

        let runtime = single_threaded()?;
        let admin = config.http.admin.as_ref().map(|admin| {
            let authorizer = Authorizer {
                schemes: schemes(config),
                skip_acl: config.access.skip_acl,
                policy: config.access.policy.clone(),
            };
            let port = admin_port(admin, tls, metrics);
            let handler = AdminServer::new(admin.clone(), authorizer, status.clone());
            (runtime.block_on(port.open()), port, handler)
        });
        let admin_address =
            admin.as_ref().and_then(|(listener, ..)| listener.as_ref()?.local_addr().ok());

        let mut exporters = Vec::new();
        if let Some(prometheus) = &config.http.prometheus {
            let handler = Exporter::new(prometheus, metrics.clone(), status.clone());
            for port in metrics_ports(prometheus, tls, metrics) {
                exporters.push((runtime.block_on(port.open()), port, handler.clone()));
            }
        }
        let metrics_address =
            exporters.first().and_then(|(listener, ..)| listener.as_ref()?.local_addr().ok());

        let mut threads = HttpThreads { running: Vec::new(), admin_address, metrics_address };
        threads.spawn(runtime, move |tasks| {
            if let Some((listener, port, handler)) = admin {
                tasks.spawn_local(port.serve(listener, handler));
            }
            for (listener, port, handler) in exporters {
                tasks.spawn_local(port.serve(listener, handler));
            }
        })?;
        Ok(threads)
    }

    /// Opens the port of the JMX exporter, if a flag names one. A failure leaves it closed.
    pub(super) fn add_jmx_exporter(
        &mut self,
        config: &ServerConfig,
        status: &Arc<StatusCollector>,
    ) {
        if let Some(exporter) = &config.http.jmx_exporter
            && let Err(error) = self.open_jmx_port(exporter, config, status)
        {
            tracing::warn!(
                port = exporter.port,
                rules = ?exporter.rules,
                error = error.to_string(),
                "the port of the JMX exporter stays closed; its dashboards and alerts get no data"
            );
        }
    }

    fn open_jmx_port(
        &mut self,
        exporter: &JmxExporter,
        config: &ServerConfig,
        status: &Arc<StatusCollector>,
    ) -> io::Result<()> {
        let rules = JmxRules::load(&exporter.rules).map_err(io::Error::other)?;
        if let Some(warning) = rules.warning() {
            tracing::warn!(rules = ?exporter.rules, warning, "the JMX exporter ignores some keys");
        }

        let port = Port {
            name: "JMX exporter",
            path: "/metrics".into(),
            address: ListenAddress::new(exporter.host(), exporter.port),
            idle_timeout: METRICS_IDLE_TIMEOUT,
            tls: None,
        };
        let runtime = single_threaded()?;
        let listener = runtime.block_on(port.bind())?;

        let handler = JmxEndpoint::new(rules, config, status.clone());
        self.spawn(runtime, move |tasks| {
            tasks.spawn_local(port.serve(Some(listener), handler));
        })
    }

    fn spawn(
        &mut self,
        runtime: Runtime,
        start_tasks: impl FnOnce(&LocalSet) + Send + 'static,
    ) -> io::Result<()> {
        let (stop, stopped) = oneshot::channel();
        let thread = thread::Builder::new().name("http".into()).spawn(move || {
            let tasks = LocalSet::new();
            start_tasks(&tasks);

            // Nothing is ever sent; the sender is dropped.
            let _ = tasks.block_on(&runtime, stopped);
            drop(tasks);
            runtime.shutdown_background();
        })?;

        self.running.push((stop, thread));
        Ok(())
    }
}

impl Drop for HttpThreads {
    fn drop(&mut self) {
        for (stop, thread) in self.running.drain(..) {
            drop(stop);
            // A thread that panicked has already printed its message.
            let _ = thread.join();
        }
    }
}

fn admin_port(admin: &Admin, tls: &ServerTls, metrics: &Metrics) -> Port {
    let is_unified = admin.scheme == Scheme::Unified;
    assert_eq!(tls.admin.is_some(), admin.scheme != Scheme::Http, "HTTPS needs loaded stores");

    Port {
        name: "admin server",
        path: admin.command_url.clone(),
        address: ListenAddress::new(&admin.host, admin.port),
        idle_timeout: Duration::from_millis(admin.idle_timeout_ms.into()),
        tls: (tls.admin.clone()).map(|endpoint| PortTls {
            endpoint,
            login: tls.admin_login.clone(),
            is_unified,
            metrics: metrics.clone(),
        }),
    }
}

fn metrics_ports(prometheus: &Prometheus, tls: &ServerTls, metrics: &Metrics) -> Vec<Port> {
    let is_unified = prometheus.scheme == Scheme::Unified;
    assert_eq!(tls.metrics.is_some(), prometheus.scheme != Scheme::Http, "HTTPS needs stores");
    let secure = |endpoint| PortTls { endpoint, login: None, is_unified, metrics: metrics.clone() };
    let at = |port, tls| Port {
        name: "Prometheus endpoint",
        path: "/metrics".into(),
        address: ListenAddress::new(&prometheus.host, port),
        idle_timeout: METRICS_IDLE_TIMEOUT,
        tls,
    };

    let mut ports = vec![at(prometheus.port, tls.metrics.clone().map(secure))];
    ports.extend(prometheus.plain_port.map(|port| at(port, None)));
    ports
}
