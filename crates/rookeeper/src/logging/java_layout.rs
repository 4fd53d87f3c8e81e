//! The layout of Apache ZooKeeper's log: `%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n`.

use std::fmt;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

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
        context: &FmtContext<'_, S, N>,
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
        context.format_fields(out.by_ref(), event)?;
        writeln!(out)
    }
}
