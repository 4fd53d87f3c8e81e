//! Gathers what [`Applicant::decide`] needs to know about a caller, on any of the peer ports, and
//! makes this server's own pass (C-243).
//!
//! # Invariant
//! A caller with the secret, or at a known address of its line, is admitted without any I/O.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::{ServerId, Zxid};
use engine::{Applicant, Ground, Line};
use node::zab::{MemberAddress, QuorumConfig};
use tokio::time::timeout;
use wire::{ElectionNotification, InquiryAnswer, Pass, PeerRefusal, Responder, Secret};

use super::auth::PeerAuth;
use super::directory::Directory;
use super::inquiry::Inquirer;
use crate::config::Ensemble;
use crate::driver::Driver;
use crate::driver::membership::MembershipView;
use crate::net::dialer::{Endpoint, look_up_again};

/// How long a caller waits for name lookups. It is short, because an inquiry may admit the caller.
const LOOKUP_WAIT: Duration = Duration::from_millis(100);

/// What a caller says about itself, and where it calls from.
#[derive(Clone, Copy)]
pub(super) struct Claim {
    pub(super) server: ServerId,
    pub(super) source: IpAddr,
    pub(super) pass: Option<Pass>,
    /// As in [`Applicant`].
    pub(super) wants_data: bool,
    /// As in [`Applicant`].
    pub(super) wants_secret: bool,
}

pub(super) struct Gate {
    driver: Arc<Driver>,
    directory: Rc<Directory>,
    pub(super) inquirer: Inquirer,
    /// True if this server's quorum port is open only while it leads.
    pub(super) shares_quorum_port: Cell<bool>,
    me: ServerId,
    /// Random for this process.
    process_key: Secret,
    /// `rookeeper.strictMembership`.
    is_strict: bool,
    /// `reconfigEnabled`.
    is_dynamic: bool,
    /// The committed and the pending configuration in each admitted voter's last vote, as text.
    lists: RefCell<BTreeMap<ServerId, [Option<String>; 2]>>,
    /// The last line of each server that has been a member since the start.
    past_lines: RefCell<BTreeMap<ServerId, MemberAddress>>,
}

impl Gate {
    pub(super) fn new(
        ensemble: &Ensemble,
        driver: Arc<Driver>,
        directory: Rc<Directory>,
        auth: Rc<PeerAuth>,
        process_key: Secret,
    ) -> Gate {
        let me = ensemble.me();
        Gate {
            driver,
            inquirer: Inquirer::new(directory.clone(), auth, me, ensemble.multi_address),
            shares_quorum_port: Cell::new(false),
            directory,
            me,
            process_key,
            is_strict: ensemble.strict_membership,
            is_dynamic: ensemble.files.is_some(),
            lists: RefCell::default(),
            past_lines: RefCell::default(),
        }
    }

    /// The pass that this server shows to `peer`.
    pub(super) fn pass_for(&self, peer: ServerId) -> Pass {
        let was_admitted = self.driver.links.as_ref().is_some_and(|it| it.admission.was_admitted());
        let pass = Pass::new(&self.process_key, was_admitted);
        self.driver.secret().map_or(pass, |secret| pass.signed(&secret, self.me, peer))
    }

    /// This process's answer to an inquiry.
    pub(super) fn responder(&self) -> Responder {
        let identity =
            self.driver.links.as_ref().and_then(|it| it.identity.lock().as_ref()?.identity);
        let quorum_port = self.directory.view.borrow().own.peers.first().map(|it| it.quorum_port);

        Responder {
            fingerprint: Pass::new(&self.process_key, false).fingerprint(),
            server: self.me,
            ensemble: identity.filter(|it| it.is_committed).map(|it| it.id.0),
            shared_quorum_port: quorum_port.filter(|_| self.shares_quorum_port.get()),
            dials_tls: self.directory.tls.dialing().is_some(),
            logs_in: self.inquirer.auth.logs_in(),
        }
    }

    /// Records the members, so that a removed one can still be recognized.
    pub(super) fn set_members(&self, view: &MembershipView) {
        let lines = view.members().map(|(server, line)| (server, line.clone()));
        self.past_lines.borrow_mut().extend(lines);
        self.lists.borrow_mut().retain(|server, _| view.is_voter(*server));
    }

    /// Records the lists in the vote of an admitted server.
    pub(super) fn record_vote(&self, from: ServerId, vote: &ElectionNotification) {
        if self.directory.view.borrow().is_voter(from) {
            let lists = [vote.config.clone(), vote.pending_config.clone()];
            self.lists.borrow_mut().insert(from, lists);
        }
    }

    /// Admits a caller if that needs no I/O.
    pub(super) fn admit_at_once(&self, claim: Claim) -> Option<Ground> {
        let (line, endpoints) = self.find_line(claim.server);
        let ground = self.decide(claim, line, &endpoints, None).ok()?;
        self.record_verdict(claim, None);
        Some(ground)
    }

    /// Admits or refuses a caller, if need be after name lookups and an inquiry at its line.
    pub(super) async fn admit(&self, claim: Claim) -> Result<Ground, PeerRefusal> {
        let (line, endpoints) = self.find_line(claim.server);
        let decide = |answer| self.decide(claim, line, &endpoints, answer);

        let mut verdict = decide(None);
        if verdict.is_err() {
            // Its name may have a new address. A slow lookup goes on, and serves the next call.
            let members =
                if line == Line::Member { Vec::new() } else { self.members(claim.source) };
            let _ = timeout(LOOKUP_WAIT, look_up_again(&[&endpoints[..], &members].concat())).await;
            verdict = decide(None);
        }
        if verdict == Err(PeerRefusal::NotAtLine) {
            verdict = decide(self.inquirer.ask(claim.server, &endpoints).await);
        }

        // An unlisted server is reported where it asks for data. Only the leader knows whether it
        // is invited. So is a caller without a pass, which may be a member that has yet to admit
        // this server.
        let is_certain = claim.pass.is_some() && verdict != Err(PeerRefusal::Unlisted);
        if claim.wants_data || verdict.is_ok() || is_certain {
            self.record_verdict(claim, verdict.err());
        }
        verdict
    }

    fn record_verdict(&self, claim: Claim, refusal: Option<PeerRefusal>) {
        if let Some(links) = &self.driver.links {
            links.admission.record_caller((claim.server, claim.source), refusal);
        }
    }

    fn decide(
        &self,
        Claim { server, source, pass, wants_data, wants_secret }: Claim,
        line: Line,
        endpoints: &[Endpoint],
        answer: Option<InquiryAnswer>,
    ) -> Result<Ground, PeerRefusal> {
        let has_source = |all: &[Endpoint]| all.iter().any(|it| it.host.resolves_to(source));
        let is_signed = |(pass, secret): (Pass, Secret)| pass.is_signed(&secret, server, self.me);

        let applicant = Applicant {
            line,
            wants_data,
            wants_secret,
            pass,
            has_secret: pass.zip(self.driver.secret()).is_some_and(is_signed),
            is_at_line: has_source(endpoints),
            is_at_member: has_source(&self.members(source)),
            answer,
        };
        let verdict = applicant.decide();
        if self.is_strict { verdict } else { verdict.or(Ok(Ground::Unchecked)) }
    }

    /// The members whose address admits an unlisted server that calls from `source`. A proxy in
    /// front of this server passes on every call from loopback, so this server's own line counts
    /// for such a call only if it is the only one.
    fn members(&self, source: IpAddr) -> Vec<Endpoint> {
        let view = self.directory.view.borrow();
        let has_others = view.members().any(|(server, _)| server != self.me);
        let counts = |server| server != self.me || !source.is_loopback() || !has_others;

        let lines = view.members().filter(|(server, _)| counts(*server));
        lines.flat_map(|(_, line)| self.endpoints_of(line)).collect()
    }

    /// The line for an id, and its election endpoints.
    fn find_line(&self, server: ServerId) -> (Line, Vec<Endpoint>) {
        if self.directory.is_listed(server) {
            return (Line::Member, self.directory.endpoints(server, |it| it.election_port));
        }

        if let Some(line) = self.driver.invited(server).or_else(|| self.find_in_lists(server)) {
            return (Line::Named, self.endpoints_of(&line));
        }

        match self.past_lines.borrow().get(&server) {
            Some(line) => (Line::Former, self.endpoints_of(line)),
            None => (Line::Unknown, Vec::new()),
        }
    }

    /// The line for an id in a voter's list. A voter sends no vote while it has a leader, so its
    /// last list may still name a server that a reconfiguration has removed since.
    fn find_in_lists(&self, server: ServerId) -> Option<MemberAddress> {
        let own = self.directory.view.borrow().membership.committed.version;
        let is_ordered = self.is_dynamic && own > Zxid::ZERO;

        let texts = self.lists.borrow();
        let lists = texts.values().flatten().flatten().flat_map(|text| QuorumConfig::parse(text));
        let mut current = lists.filter(|list| !is_ordered || list.version > own);
        current.find_map(|mut list| list.addresses.remove(&server))
    }

    fn endpoints_of(&self, line: &MemberAddress) -> Vec<Endpoint> {
        line.peers.iter().map(|it| self.directory.endpoint(&it.host, it.election_port)).collect()
    }
}
