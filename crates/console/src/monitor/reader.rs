//! Asks one member for its figures: Rookeeper with `srvrusage`, and others with `srvr` and `mntr`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use formats::member_report::Question;
use ops::members::{Answer, Inspector, Members, Mode, Srvr, WordError};
use rookeeper_client::Server;
use tokio::time::Instant;

use super::reading::{Metrics, Reading};

/// How long a refused `mntr` is not repeated in the background. Java logs each refusal.
const MNTR_BACKOFF: Duration = Duration::from_secs(600);

/// Who wants a reading.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Demand {
    /// The timer.
    Background,
    /// A tab that shows the figures.
    Tab,
}

/// What a member's last answer has shown about its software and its whitelist.
#[derive(Clone, Copy, Default)]
struct Abilities {
    /// Only such a server is sent a suffix at once. Java may reset the connection for it.
    has_usage: bool,
    mntr_refused: Option<Instant>,
}

pub(super) struct Reader {
    inspector: Inspector,
    /// By address.
    abilities: RefCell<BTreeMap<String, Abilities>>,
}

impl Reader {
    pub(super) fn new(inspector: Inspector) -> Reader {
        Reader { inspector, abilities: RefCell::default() }
    }

    pub(super) async fn read(&self, server: &Server, demand: Demand) -> Reading {
        let address = server.to_string();
        let known = self.abilities.borrow().get(&address).copied().unwrap_or_default();

        let mut reading = self.read_state(server, known.has_usage).await;
        let mut learned = Abilities { has_usage: reading.usage.is_some(), mntr_refused: None };

        // Only a server that serves clients names its version, and answers `mntr`.
        if reading.usage.is_none() && reading.srvr.version.is_some() {
            let is_recent = |at: &Instant| at.elapsed() < MNTR_BACKOFF;
            let refused = known.mntr_refused.filter(is_recent);
            learned.mntr_refused = refused.filter(|_| demand == Demand::Background);

            if learned.mntr_refused.is_none() {
                self.add_mntr(server, &mut reading).await;
                learned.mntr_refused = reading.refuses_mntr.then(Instant::now);
            }
        }

        self.abilities.borrow_mut().insert(address.clone(), learned);
        reading.name.address = address;
        reading
    }

    /// Reads the reply of the console's own server, which has none once it has stopped.
    pub(super) fn parse_own(server: &Server, reply: Option<&str>) -> Reading {
        let answer = reply.and_then(|reply| Answer::parse(reply).ok());
        let mut reading = answer.and_then(of_answer).unwrap_or_else(|| of_mode(Mode::Down));
        reading.name.address = server.to_string();
        reading
    }

    /// Forgets the servers that are no members any more.
    pub(super) fn retain(&self, members: &Members) {
        let is_member = |address: &str| members.addresses().any(|it| it.1.to_string() == address);
        self.abilities.borrow_mut().retain(|address, _| is_member(address));
    }

    /// Sends `srvr`, with the suffix for the usage if the server is Rookeeper.
    async fn read_state(&self, server: &Server, has_usage: bool) -> Reading {
        if has_usage {
            match self.inspector.ask(server, Question::Usage).await.map(of_answer) {
                Ok(Some(reading)) => return reading,
                // Java may have taken the member's place.
                Ok(None) | Err(WordError::Unanswered(_)) => {}
                Err(error) => return of_mode(error.mode()),
            }
        }

        let srvr = match self.inspector.srvr(server).await {
            Ok(srvr) => srvr,
            Err(error) => return of_mode(error.mode()),
        };
        if srvr.is_rookeeper()
            && let Ok(answer) = self.inspector.ask(server, Question::Usage).await
            && let Some(reading) = of_answer(answer)
        {
            return reading;
        }
        Reading { srvr, ..Reading::default() }
    }

    async fn add_mntr(&self, server: &Server, reading: &mut Reading) {
        match self.inspector.mntr(server).await {
            Ok(mntr) => reading.metrics = Some(Metrics::of_mntr(&mntr)),
            Err(error) => reading.refuses_mntr = matches!(error, WordError::NotAllowed),
        }
    }
}

fn of_answer(answer: Answer) -> Option<Reading> {
    let Answer::Report(srvr, report) = answer else { return None };
    Some(Reading {
        srvr,
        metrics: report.usage.as_ref().map(Metrics::of_usage),
        process_bytes: report.usage.as_ref().and_then(|usage| usage.resident_bytes),
        usage: report.usage,
        ..Reading::default()
    })
}

fn of_mode(mode: Mode) -> Reading {
    Reading { srvr: Srvr { mode, ..Srvr::default() }, ..Reading::default() }
}
