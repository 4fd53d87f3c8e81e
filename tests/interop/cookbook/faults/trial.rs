//! The servers of one trial, and the fault that its programs meet.

use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{ChildProcess, Kind, Outcome, Runner, Server, Settings, wait_for, wait_until};
use rustix::process::Signal;
use wire::ConnectResponse;

use super::relay::{Pattern, Relay};
use crate::interop::cookbook::programs::{self, DEADLINE, Language, Program};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    LostConnection,
    Expiry,
    /// The programs are connected to the leader, which is the worst case. They notice the silence
    /// only after two thirds of their session timeout.
    HungLeader,
}

/// What a fault did to a session. A busy machine can make a hung leader an expiry too.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Kept,
    Expired,
}

enum Servers {
    One(Box<Server>),
    Three(Ensemble),
}

pub struct Trial {
    page: String,
    pub fault: Fault,
    servers: Servers,
}

/// A program that reaches the servers through a relay.
pub struct Subject {
    pub program: Program,
    pub relay: Relay,
    is_java: bool,
}

impl Deref for Subject {
    type Target = Program;

    fn deref(&self) -> &Program {
        &self.program
    }
}

impl DerefMut for Subject {
    fn deref_mut(&mut self) -> &mut Program {
        &mut self.program
    }
}

impl Trial {
    pub fn new(page: &str, fault: Fault) -> Result<Trial> {
        let servers = if fault == Fault::HungLeader {
            Servers::Three(
                Ensemble::of(&vec![Kind::rookeeper(); 3])
                    .settings(|it| Settings::new(it))
                    .start()?,
            )
        } else {
            Servers::One(Box::new(Server::plain(Kind::rookeeper())?))
        };
        Ok(Trial { page: page.to_owned(), fault, servers })
    }

    /// Starts the page's program with these space-separated arguments.
    pub fn start(&self, language: Language, arguments: &str) -> Result<Subject> {
        self.spawn(programs::command(&self.page, language, arguments)?, None)
    }

    /// Starts the page's program, and returns once the reply to such a request is withheld.
    pub fn start_until(&self, language: Language, arguments: &str, at: Pattern) -> Result<Subject> {
        self.spawn(programs::command(&self.page, language, arguments)?, Some(at))
    }

    /// Starts `command`. With a `trap`, returns once the reply to such a request is withheld.
    pub fn spawn(&self, mut command: Command, trap: Option<Pattern>) -> Result<Subject> {
        let relay = Relay::start(self.server()?)?;
        if let Some(pattern) = trap {
            relay.mute_at(pattern);
        }

        command.env("ROOKEEPER_SERVER", relay.address.to_string());
        let program = Program(ChildProcess::start(&mut command)?);
        if trap.is_some() {
            relay.wait_until_muted()?;
        }
        Ok(Subject { program, relay, is_java: command.get_program() == "java" })
    }

    /// Lets the fault strike the programs, and waits until each has reached a server again or has
    /// exited.
    pub fn strike<const N: usize>(&mut self, subjects: [&mut Subject; N]) -> Result<[Fate; N]> {
        let handshakes = subjects.each_ref().map(|subject| {
            subject.relay.mute();
            subject.relay.handshakes()
        });

        let hung = self.hang_leader()?;
        let server = self.server_without(hung)?;
        for (subject, handshakes) in subjects.iter().zip(&handshakes) {
            if self.fault == Fault::Expiry {
                Session::end(server, handshakes.last().context("the program has no session")?)?;
            }
            if hung.is_none() {
                subject.relay.cut();
            }
            subject.relay.open(server);
        }

        let mut fates = [Fate::Expired; N];
        for ((subject, before), fate) in subjects.into_iter().zip(handshakes).zip(&mut fates) {
            *fate = wait_for("the program reconnects", DEADLINE, || subject.find_fate(&before))?;
        }

        if let (Servers::Three(ensemble), Some(hung)) = (&mut self.servers, hung) {
            ensemble[hung].signal(Signal::CONT)?;
            ensemble.wait_for_mode(hung, "follower")?;
        }
        Ok(fates)
    }

    /// Pauses the leader, if the trial has one.
    fn hang_leader(&mut self) -> Result<Option<u16>> {
        let Servers::Three(ensemble) = &mut self.servers else { return Ok(None) };
        let leader = ensemble.leader()?;
        ensemble[leader].signal(Signal::STOP)?;
        Ok(Some(leader))
    }

    /// The leader, or the only server.
    fn server(&self) -> Result<SocketAddr> {
        self.server_without(None)
    }

    fn server_without(&self, hung: Option<u16>) -> Result<SocketAddr> {
        let ensemble = match &self.servers {
            Servers::One(server) => return Ok(server.addr()),
            Servers::Three(ensemble) => ensemble,
        };

        // A paused server would let the question time out.
        wait_for("a server leads", DEADLINE, || {
            let mut running = ensemble.ids().into_iter().filter(|id| Some(*id) != hung);
            let leader = running.find(|id| ensemble.mode(*id).as_deref() == Some("leader"));
            Ok(leader.map(|id| ensemble.addr(id)))
        })
    }

    /// Runs a `rookeeper` command that must succeed, and that no fault strikes.
    pub fn command(&self, arguments: &str) -> Result<Outcome> {
        let mut command = Runner::rookeeper();
        command.args(arguments.split_whitespace());
        Ok(command.env("ROOKEEPER_SERVER", self.server()?.to_string()).run().expect_exit(0))
    }

    /// Waits until `path` exists and has this many children.
    pub fn wait_for_children(&self, path: &str, count: usize) -> Result<()> {
        self.wait_until(&format!("{path} has {count} children"), |session| {
            session.children(path, false).is_ok_and(|children| children.len() == count)
        })
    }

    /// Waits until the data of `path` contains `text`.
    pub fn wait_for_data(&self, path: &str, text: &str) -> Result<()> {
        self.wait_until(&format!("{path} contains {text:?}"), |session| {
            let data = session.get_data(path, false).map(|(data, _)| data.unwrap_or_default());
            data.is_ok_and(|data| String::from_utf8_lossy(&data).contains(text))
        })
    }

    fn wait_until(&self, what: &str, is_true: impl Fn(&mut Session) -> bool) -> Result<()> {
        let mut session = Session::open(self.server()?, 30_000)?;
        wait_until(what, DEADLINE, || {
            // An error of the connection must not pass for a missing znode.
            session.ping()?;
            Ok(is_true(&mut session))
        })?;
        session.close()
    }
}

impl Subject {
    /// Returns what has become of the session since these handshakes, once the program knows.
    fn find_fate(&mut self, before: &[ConnectResponse]) -> Result<Option<Fate>> {
        let has_exited = self.program.0.has_exited()?;
        for answer in &self.relay.handshakes()[before.len()..] {
            if answer.timeout_ms == 0 {
                return Ok(Some(Fate::Expired));
            }
            if before.iter().any(|it| it.session == answer.session) {
                return Ok(Some(Fate::Kept));
            }
            // After a long outage Java gives up its session, and Rust opens a second one beside it.
            if self.is_java {
                return Ok(Some(Fate::Expired));
            }
        }
        Ok(has_exited.then_some(Fate::Expired))
    }

    /// Ends the input, and checks that the program prints `line` and succeeds.
    pub fn finish_with(self, line: &str) -> Result<()> {
        let output = self.finish()?;
        ensure!(output.lines().any(|it| it == line), "{line:?} is not printed:\n{output}");
        Ok(())
    }

    /// Ends the input, waits for a successful exit, and returns the whole output.
    pub fn finish(self) -> Result<String> {
        self.program.finish()
    }

    /// Ends the input, and checks that the program fails with an error that contains `text`.
    pub fn fail_with(self, text: &str) -> Result<()> {
        let (status, output) = self.program.0.finish()?;
        ensure!(!status.success() && output.contains(text), "{status}:\n{output}");
        Ok(())
    }
}
