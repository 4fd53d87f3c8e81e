//! Prints the warnings of the recipes and the client, which work in the background, on stderr.

use std::fmt::{self, Write};

use cli::recipes::report_without_blocking;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::Context;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{Layer, registry};

/// The commands report connection changes in their own words, and only if they last.
const DEFAULT_FILTER: &str = "rookeeper_recipes=warn,rookeeper_client::security=warn";

/// Starts printing. `RUST_LOG` counts only if it names these libraries, since it is usually meant
/// for the command that they run.
pub(crate) fn start() {
    let wanted = std::env::var("RUST_LOG").unwrap_or_default();
    let own = wanted.split(',').filter(|directive| directive.starts_with("rookeeper_"));
    let filter: Vec<&str> = [DEFAULT_FILTER].into_iter().chain(own).collect();
    let filter = filter.join(",").parse::<Targets>().or_else(|_| DEFAULT_FILTER.parse());

    // This fails only if the process has a subscriber already.
    let _ = registry().with(Printer.with_filter(filter.unwrap_or_default())).try_init();
}

struct Printer;

impl<S: Subscriber> Layer<S> for Printer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut line = Line::default();
        event.record(&mut line);
        report_without_blocking(&format!("{}{}", line.message, line.fields));
    }
}

#[derive(Default)]
struct Line {
    message: String,
    fields: String,
}

impl Visit for Line {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}
