//! Executes each step on two servers in lockstep.

use std::net::SocketAddr;

use anyhow::Result;
use wire::{ErrorCode, OpCode};

use super::client_driver::ClientDriver;
use super::generator::SLOTS;
use super::step::{Handshake, Request, Step};
use super::transcript::{Observation, ObservationKind};

/// Drivers for the reference server and the server under test.
#[derive(Debug)]
pub struct Lockstep {
    /// Drives the reference server.
    pub reference: ClientDriver,
    /// Drives the server under test.
    pub candidate: ClientDriver,
}

/// Both servers' responses to one step.
#[derive(Clone, Debug)]
pub struct StepResults {
    /// The responses of the reference server.
    pub reference: Vec<Observation>,
    /// The responses of the server under test.
    pub candidate: Vec<Observation>,
}

impl StepResults {
    /// Returns true if both servers responded identically.
    #[must_use]
    pub fn agree(&self) -> bool {
        let same = |(a, b): (&Observation, &Observation)| a.slot == b.slot && a.text == b.text;
        self.reference.len() == self.candidate.len()
            && self.reference.iter().zip(&self.candidate).all(same)
    }

    /// Formats both responses line by line, marking the differences.
    #[must_use]
    pub fn side_by_side(&self) -> String {
        let line = |seen: Option<&Observation>| {
            seen.map_or_else(|| "nothing".into(), |seen| format!("#{} {}", seen.slot, seen.text))
        };
        (0..self.reference.len().max(self.candidate.len()))
            .map(|n| {
                let (reference, candidate) =
                    (line(self.reference.get(n)), line(self.candidate.get(n)));
                if reference == candidate {
                    format!("  both      {reference}\n")
                } else {
                    format!("! reference {reference}\n! candidate {candidate}\n")
                }
            })
            .collect()
    }
}

impl Lockstep {
    /// Creates drivers for both servers.
    #[must_use]
    pub fn new(reference: SocketAddr, candidate: SocketAddr) -> Lockstep {
        Lockstep {
            reference: ClientDriver::new(reference, SLOTS),
            candidate: ClientDriver::new(candidate, SLOTS),
        }
    }

    /// Executes a step on both servers and waits for its replies. If `drain` is set, also waits for
    /// its events on all connections.
    ///
    /// # Errors
    /// Returns an error if a server is unreachable.
    pub fn play(&mut self, step: &Step, drain: bool) -> Result<StepResults> {
        let mut answers = StepResults { reference: Vec::new(), candidate: Vec::new() };

        // Java drops the events that are still unsent when it closes a connection.
        if may_end_connection(step) {
            self.drain_events(&mut answers)?;
        }

        answers.reference.extend(self.reference.send(step)?);
        answers.candidate.extend(self.candidate.send(step)?);
        self.reference.receive(step, &mut answers.reference);
        self.candidate.receive(step, &mut answers.candidate);
        if drain || ends_session(step) {
            self.drain_events(&mut answers)?;
        }
        if ends_session(step) {
            sort_events(&mut answers.reference);
            sort_events(&mut answers.candidate);
        }
        Ok(answers)
    }

    /// Waits until all events triggered so far have arrived.
    ///
    /// # Errors
    /// Returns an error if a socket write fails.
    pub fn drain_events(&mut self, answers: &mut StepResults) -> Result<()> {
        self.reference.send_pings()?;
        self.candidate.send_pings()?;
        self.reference.receive_pings(&mut answers.reference);
        self.candidate.receive_pings(&mut answers.candidate);
        Ok(())
    }
}

/// True if the server may close a connection that the harness still reads.
fn may_end_connection(step: &Step) -> bool {
    let may_end = |request: &Request| {
        request.ends_connection(0) || request.ends_connection(ErrorCode::AuthFailed.code())
    };
    matches!(step, Step::Garbage { .. } | Step::Connect { how: Handshake::TakeOver, .. })
        || step.requests().iter().any(may_end)
}

fn ends_session(step: &Step) -> bool {
    let close = OpCode::CloseSession.code();
    step.requests().iter().any(|request| request.op == close)
}

/// Sorts the events of each transaction, because a session's ephemerals are deleted in unspecified
/// order.
pub fn sort_events(seen: &mut [Observation]) {
    let zxid = |observation: &Observation| match observation.kind {
        ObservationKind::Event(zxid) => Some(zxid),
        _ => None,
    };
    let together = |a: &Observation, b: &Observation| {
        a.slot == b.slot && zxid(a).is_some() && zxid(a) == zxid(b)
    };
    for run in seen.chunk_by_mut(together) {
        run.sort_by(|a, b| a.text.cmp(&b.text));
    }
}
