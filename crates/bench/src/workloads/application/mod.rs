//! Loads that imitate how an application uses ZooKeeper.

mod model;
mod request;

mod clickhouse;
mod kafka;

use std::time::{Duration, Instant};

use self::clickhouse::ClickHouse;
use self::kafka::Kafka;
use self::model::{Expectation, Model, UNEXPECTED_EVENT};
use self::request::{Opcodes, Request};
use crate::error::BenchError;
use crate::mix::Operation;
use crate::protocol::connection::{Connection, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::target::Target;
use crate::report::Report;
use crate::report::recorder::ProgressFn;
use crate::workloads::load::{Limit, check_concurrency};
use crate::workloads::phase::{PhaseConfig, Workload, run_phase};
use crate::workloads::subtree::{create_numbered, in_new_subtree, remove};

/// Outstanding requests while the initial znodes are created. One connection is used, so that
/// parents precede their children.
const INITIAL_OUTSTANDING: usize = 256;
/// The most partitions, or parts of all tables.
const ITEMS_MAX: usize = 100_000_000;
/// The type of the watch event `NodeDataChanged`.
const DATA_CHANGED: i32 = 3;

/// An application, with the size of its metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Application {
    /// Versioned sets, reads and watches of partition states, in Kafka's layout.
    Kafka {
        /// The number of partitions of all topics.
        partitions: u32,
    },
    /// Inserts into ClickHouse's replicated tables, with one table per connection.
    ClickHouse {
        /// The number of parts, blocks and log entries that each table keeps.
        parts: u32,
    },
}

/// Parameters of an application's load, which is a closed loop.
#[derive(Debug, Clone)]
pub struct ApplicationLoad {
    /// The servers to connect to.
    pub target: Target,
    /// The application to imitate.
    pub application: Application,
    /// Sessions, each on its own connection.
    pub connections: usize,
    /// Requests that each connection keeps outstanding.
    pub outstanding: usize,
    /// The measured time.
    pub duration: Duration,
    /// Initial period whose requests are excluded from the report.
    pub warm_up: Duration,
}

/// Creates the application's znodes below `/bench`, measures its load, and removes the znodes. A
/// multi counts as one operation.
///
/// # Errors
/// Returns a [`BenchError`] if any reply or event is wrong. The znodes then remain on the server.
pub fn run_application(
    load: &ApplicationLoad,
    on_progress: ProgressFn<'_>,
) -> Result<Report, BenchError> {
    let ApplicationLoad { ref target, connections, outstanding, warm_up, .. } = *load;
    check_concurrency(connections, outstanding)?;

    let (name, model) = new_model(load.application, connections)?;
    let root = create_numbered(target, name, "")?;
    let mut workload = ModelWorkload { model, request: Request::new(&root), initial: Some(0) };

    let measured = in_new_subtree(target, &root, || {
        let config = PhaseConfig::unlimited("filling", 1, INITIAL_OUTSTANDING);
        run_phase(target, &config, &mut workload, on_progress)?;
        workload.initial = None;
        let unlimited = PhaseConfig::unlimited("measuring", connections, outstanding);
        let config = PhaseConfig { limit: Limit::Time(load.duration), warm_up, ..unlimited };
        run_phase(target, &config, &mut workload, on_progress)
    })?;

    remove(target, &root, on_progress)?;
    Ok(Report::new(format!("{name} {connections}x{outstanding}"), root, measured, &Operation::ALL))
}

fn new_model(
    application: Application,
    connections: usize,
) -> Result<(&'static str, Box<dyn Model>), BenchError> {
    match application {
        Application::Kafka { partitions } => {
            if !(connections..=ITEMS_MAX).contains(&(partitions as usize)) {
                return Err(BenchError::InvalidLoad(
                    "there must be at least one partition per connection, and at most 100 million",
                ));
            }
            Ok(("kafka", Box::new(Kafka::new(partitions, connections))))
        }
        Application::ClickHouse { parts } => {
            if !(1..=ITEMS_MAX / connections).contains(&(parts as usize)) {
                return Err(BenchError::InvalidLoad(
                    "each table must have a part, and all tables at most 100 million",
                ));
            }
            Ok(("clickhouse", Box::new(ClickHouse::new(parts, connections))))
        }
    }
}

/// Sends a model's requests. The model is a trait object, so that the binary has one copy of the
/// event loop for all applications and both phases.
struct ModelWorkload {
    model: Box<dyn Model>,
    request: Request,
    /// The number of the next initial request, or `None` once the initial znodes exist.
    initial: Option<u32>,
}

impl Workload for ModelWorkload {
    /// An initial request has no expectation, and only has to succeed.
    type Tag = (Opcodes, Option<Expectation>);

    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<Self::Tag>,
        since: Instant,
    ) -> bool {
        let expected = match &mut self.initial {
            Some(number) => {
                if !self.model.build_initial(*number, &mut self.request) {
                    return false;
                }
                *number += 1;
                None
            }
            None => Some(self.model.build_next(index, &mut self.request)),
        };

        let (opcode, opcodes, body) = self.request.finish();
        connection.request(opcode, (opcodes, expected), since, |e| e.bytes(body));
        true
    }

    fn handle_reply(&mut self, _: usize, reply: Reply<'_, Self::Tag>) -> Result<(), BenchError> {
        let (opcodes, expected) = reply.tag;
        let operation = expected.map_or(Operation::Create, |it| it.operation).name();
        reply.check_ok(operation)?;
        let results = opcodes.decode(reply.body, operation)?;
        let verdict = expected.map_or(Ok(()), |expected| self.model.check(expected, &results));
        verdict.map_err(|what| BenchError::WrongReply { operation, what })
    }

    fn handle_event(&mut self, index: usize, mut event: Decoder<'_>) -> Result<(), BenchError> {
        let kind = event.int()?;
        let _state = event.int()?;
        let path = event.buffer()?;
        let verdict = match self.request.relative(path) {
            Some(path) if kind == DATA_CHANGED => self.model.handle_event(index, path),
            _ => Err(UNEXPECTED_EVENT),
        };
        verdict.map_err(|what| BenchError::WrongReply { operation: "watch", what })
    }

    fn kind(&self, (_, expected): &Self::Tag) -> usize {
        expected.map_or(0, |it| it.operation.index())
    }
}
