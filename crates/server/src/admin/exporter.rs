//! The Prometheus endpoint. A new family is added to `Exporter::collect`.

use std::sync::Arc;

use metrics::{Family, Metrics, QuantileWindow, gauge, process_families, render_text};
use parking_lot::Mutex;

use super::lanes::Lane;
use super::own_gauges::own_gauges;
use super::status::StatusSlot;
use super::views::Mode;
use crate::clock::Clock;
use crate::config::Prometheus;
use crate::http::{Handler, Request, Response, StatusCode, respond, respond_text};

pub(super) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

#[derive(Clone)]
pub(crate) struct Exporter {
    metrics: Metrics,
    status: Arc<StatusSlot>,
    exports_process: bool,
    clock: Clock,
    started_ms: u64,
    window: Arc<Mutex<QuantileWindow>>,
}

impl Exporter {
    pub(crate) fn new(config: &Prometheus, metrics: Metrics, status: Arc<StatusSlot>) -> Exporter {
        let clock = Clock::start();
        let window = Arc::default();
        let started_ms = u64::try_from(clock.now().wall_ms).unwrap_or(0);
        let exports_process = config.exports_process;
        Exporter { metrics, status, exports_process, clock, started_ms, window }
    }

    /// Reads the registry that `mntr` reads and `srst` resets (C-111).
    fn collect(&self) -> Vec<Family> {
        let snapshot = self.metrics.snapshot();
        let total = self.metrics.distributions();
        let recent = self.window.lock().advance(total, self.clock.mono_ms());

        let mut families = snapshot.families(&recent);
        families.extend(self.metrics.own_families());
        families.extend(own_gauges(self.status.get().map(Arc::as_ref)));

        // As in Java, the gauges exist only while the server serves.
        if let Some(status) = self.status.get()
            && let Some(mode) = status.mode()
        {
            families.extend(snapshot.gauge_families(&status.gauges()));
            families.extend((mode == Mode::Follower).then(|| gauge("synced_observers", 0.0)));
        } else if let Some(status) = self.status.get() {
            // An expired certificate can be the reason why the member does not serve.
            families.extend(status.certificate_gauges().expiry_families());
        }

        if self.exports_process {
            families.extend(process_families(self.started_ms));
        }

        // The sort is stable, so an observer master's own `synced_observers` replaces the zero.
        families.sort_by(|a, b| a.name().cmp(b.name()));
        families.dedup_by(|a, b| a.name() == b.name());
        families
    }
}

impl Handler for Exporter {
    async fn handle(&self, request: Request) -> Response {
        if request.head.uri.path() != "/metrics" {
            return respond_text(StatusCode::NOT_FOUND, "not found; the metrics are at /metrics");
        }
        let names: Vec<String> = request.query("name[]").collect();
        let exporter = self.clone();
        let page = match Lane::Metrics.run(move || render_text(&exporter.collect(), &names)).await {
            Ok(page) => page.into_bytes(),
            Err(error) => return respond_text(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
        };
        respond(StatusCode::OK, CONTENT_TYPE, page.into())
    }
}
