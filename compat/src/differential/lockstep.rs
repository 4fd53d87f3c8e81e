//! Two servers side by side, making the same moves.

use std::net::SocketAddr;

use anyhow::Result;
use wire::OpCode;

use super::client_driver::ClientDriver;
use super::generator::SLOTS;
use super::step::Step;
use super::transcript::{Observation, ObservationKind};

/// The judge and the server under test.
#[derive(Debug)]
pub struct Lockstep {
    /// The one that is right.
    pub reference: ClientDriver,
    /// The one that is tried.
    pub candidate: ClientDriver,
}

/// What both said to one step.
#[derive(Clone, Debug)]
pub struct StepResults {
    /// What the judge said.
    pub reference: Vec<Observation>,
    /// What the server under test said.
    pub candidate: Vec<Observation>,
}

impl StepResults {
    /// Whether they are the same.
    #[must_use]
    pub fn agree(&self) -> bool {
        let same = |(a, b): (&Observation, &Observation)| a.slot == b.slot && a.text == b.text;
        self.reference.len() == self.candidate.len()
            && self.reference.iter().zip(&self.candidate).all(same)
    }

    /// Both, line by line, those that differ marked.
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
                    format!("  both  {reference}\n")
                } else {
                    format!("! judge {reference}\n! tried {candidate}\n")
                }
            })
            .collect()
    }
}

impl Lockstep {
    /// Clients of both servers.
    #[must_use]
    pub fn new(reference: SocketAddr, candidate: SocketAddr) -> Lockstep {
        Lockstep {
            reference: ClientDriver::new(reference, SLOTS),
            candidate: ClientDriver::new(candidate, SLOTS),
        }
    }

    /// Makes a move on both and waits for its answers; `settled`, for all that it causes elsewhere too.
    ///
    /// # Errors
    /// When a server cannot be reached.
    pub fn play(&mut self, step: &Step, drain: bool) -> Result<StepResults> {
        let mut answers = StepResults {
            reference: self.reference.send(step)?,
            candidate: self.candidate.send(step)?,
        };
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

    /// Waits until all events that were caused so far have arrived.
    ///
    /// # Errors
    /// When a socket takes nothing more.
    pub fn drain_events(&mut self, answers: &mut StepResults) -> Result<()> {
        self.reference.send_pings()?;
        self.candidate.send_pings()?;
        self.reference.receive_pings(&mut answers.reference);
        self.candidate.receive_pings(&mut answers.candidate);
        Ok(())
    }
}

fn ends_session(step: &Step) -> bool {
    let close = OpCode::CloseSession.code();
    step.requests().iter().any(|request| request.op == close)
}

/// The nodes of a session go in the order of a set that has none: events of one transaction are put in order.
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
