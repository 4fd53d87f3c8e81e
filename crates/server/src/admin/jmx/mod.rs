//! The port of Prometheus's JMX exporter, without JMX: the user's rule file is applied to a table of
//! ZooKeeper's beans (`docs/operations/monitoring.md`).
//!
//! # Invariants
//! - An endpoint that the file protects is not served.
//! - The page has no path or client address, because the agent's need not have had any.
//! - The time of a scrape is bounded.

mod beans;

use std::sync::Arc;
use std::time::{Duration, Instant};

use metrics::jmx::{JmxRules, RULES_TIMEOUT, Repeated};
use metrics::{process_families, render_text};
use tokio::time::timeout;

use self::beans::BeanSource;
use super::exporter::CONTENT_TYPE;
use super::lanes::Lane;
use super::status::StatusCollector;
use crate::config::ServerConfig;
use crate::http::{Handler, Request, Response, StatusCode, respond, respond_text};

/// How long a scrape waits for the sizes of the directories. It goes on without them, so that a
/// stalled disk does not hide the series that show the stall.
const SIZES_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) struct JmxEndpoint {
    rules: Arc<JmxRules>,
    source: Arc<BeanSource>,
    repeated: Repeated,
}

impl JmxEndpoint {
    pub(crate) fn new(
        rules: JmxRules,
        config: &ServerConfig,
        status: Arc<StatusCollector>,
    ) -> Self {
        // A jar without a version in its name counts as a new one, so that no series is lost.
        let is_version_0 = config.http.jmx_exporter.as_ref().is_some_and(|it| it.is_version_0);
        let repeated = if is_version_0 { Repeated::KeepFirst } else { Repeated::KeepEach };

        let source = Arc::new(BeanSource::new(config, status));
        JmxEndpoint { rules: Arc::new(rules), source, repeated }
    }
}

impl Handler for JmxEndpoint {
    /// As in the agent's older versions, every other path has the series.
    async fn handle(&self, request: Request) -> Response {
        if request.head.uri.path() == "/-/healthy" {
            return respond_text(StatusCode::OK, "Exporter is Healthy.");
        }

        let status = self.source.status.clone();
        let sizes = timeout(SIZES_TIMEOUT, Lane::Files.run(move || status.sizes())).await;
        let sizes = sizes.ok().and_then(Result::ok);

        let names: Vec<String> = request.query("name[]").collect();
        let rules = self.rules.clone();
        let source = self.source.clone();
        let repeated = self.repeated;
        let page = Lane::JmxRules.run(move || {
            let process = process_families(source.started_ms.unsigned_abs());
            let deadline = Instant::now() + RULES_TIMEOUT;
            let families = rules.apply(&source.collect(sizes), process, repeated, deadline);
            families.map(|families| render_text(&families, &names))
        });

        match page.await {
            Ok(Ok(page)) => respond(StatusCode::OK, CONTENT_TYPE, page.into_bytes().into()),
            Ok(Err(error)) => respond_text(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
            Err(error) => respond_text(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
        }
    }
}
