//! The layout of Apache ZooKeeper's log: `%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n`.
//!
//! Patterns for that log expect Java's words right after the last dash. So the field `phrase`,
//! which has those words, begins the message.

use std::fmt;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::field::VisitOutput;
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

const PHRASE: &str = "phrase";

pub(super) struct JavaLayout {
    /// Empty for a standalone server.
    myid: String,
    zone: TimeZone,
}

impl JavaLayout {
    pub(super) fn new(myid: Option<i64>) -> JavaLayout {
        JavaLayout {
            myid: myid.map(|id| id.to_string()).unwrap_or_default(),
            zone: TimeZone::system(),
        }
    }
}

impl<S, N> FormatEvent<S, N> for JavaLayout
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut out: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let statement = event.metadata();
        let thread = std::thread::current();
        write!(
            out,
            "{} [myid:{}] - {:<5} [{}:{}@{}] - ",
            self.zone.to_datetime(Timestamp::now()).strftime("%Y-%m-%d %H:%M:%S,%3f"),
            self.myid,
            statement.level().as_str(),
            thread.name().unwrap_or("thread"),
            statement.target().rsplit("::").next().unwrap_or_default(),
            statement.line().unwrap_or_default(),
        )?;

        let mut phrase = Phrase(None);
        event.record(&mut phrase);
        if let Phrase(Some(phrase)) = phrase {
            write!(out, "{phrase}; ")?;
        }

        let mut others = WithoutPhrase(DefaultVisitor::new(out.by_ref(), true));
        event.record(&mut others);
        others.0.finish()?;
        writeln!(out)
    }
}

/// Finds the phrase of an event.
struct Phrase(Option<String>);

impl Visit for Phrase {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == PHRASE {
            self.0 = Some(value.to_owned());
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

/// Writes the message and the other fields as the text format does.
struct WithoutPhrase<'a>(DefaultVisitor<'a>);

impl Visit for WithoutPhrase<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() != PHRASE {
            self.0.record_str(field, value);
        }
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        self.0.record_error(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.record_debug(field, value);
    }
}
