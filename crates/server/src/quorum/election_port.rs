//! The election port, on which members exchange votes. The counterpart of `QuorumCnxManager`.
//!
//! Each pair of servers keeps one connection: the one opened by the server with the greater id. The
//! other server connects to request a callback, and keeps its own connection only if none comes.
//! Only the latest vote is sent, and it is resent on each new connection.
//!
//! A server that is not admitted at once is a [`Visitor`] first.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use base::ServerId;
use bytes::BytesMut;
use node::WrongProtocol;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_local;
use wire::{ElectionGreeting, Inquiry};

use super::directory::Directory;
use super::election_link::{ElectionLink, Inbound, LinkContext};
use super::inquiry;
use super::rehearsal::rehearse_forever;
use super::rival::identify;
use super::setup::{UNLISTED_MAX, too_many_unlisted};
use super::visitor::Visitor;
use crate::net::dialer::{Endpoint, is_wildcard};
use crate::net::listener::ConnectionTasks;
use crate::net::transport::Transport;
use crate::runtime::{Stage, closing};

/// Capacity of the queue of inbound connections for a peer's task.
const INBOUND_MAX: usize = 4;

/// How many addresses of a greeting are used.
const CLAIMED_MAX: usize = 8;

/// Accepts election connections, and keeps a task for each peer.
pub(super) struct ElectionPort {
    pub(super) context: Rc<LinkContext>,
    pub(super) stage: watch::Receiver<Stage>,
    /// The task of each peer.
    pub(super) peers: RefCell<BTreeMap<ServerId, mpsc::Sender<Inbound>>>,
}

impl ElectionPort {
    /// Starts a task for each member, now and after each change of the membership, and for each
    /// visitor.
    pub(super) fn start(self: &Rc<Self>, visitors: mpsc::Receiver<Visitor>) {
        spawn_local(self.clone().host_visitors(visitors));

        let port = self.clone();
        let mut view = self.context.directory.view.clone();
        view.mark_unchanged();
        port.update_members();
        spawn_local(async move {
            while view.changed().await.is_ok() {
                port.update_members();
            }
        });
    }

    async fn host_visitors(self: Rc<Self>, mut visitors: mpsc::Receiver<Visitor>) {
        let mut tasks = ConnectionTasks::default();
        while let Some(visitor) = visitors.recv().await {
            let source = visitor.caller.source;
            tasks.add(source, spawn_local(self.clone().host(visitor)).abort_handle());
        }
    }

    /// An error only ends the connection. A refusal is reported as a finding.
    async fn host(self: Rc<Self>, visitor: Visitor) -> io::Result<()> {
        let server = visitor.server;
        let mut stage = self.stage.clone();
        tokio::select! {
            call = visitor.serve(&self.context) => self.deliver(server, Inbound::Established(call?)),
            () = closing(&mut stage) => Ok(()),
        }
    }

    /// The task of a server that has left ends by itself.
    fn update_members(self: &Rc<Self>) {
        let LinkContext { directory, auth, gate, me, .. } = &*self.context;
        let view = directory.view.borrow().clone();
        directory.update_hosts();
        auth.set_members(*me, &view);
        gate.set_members(&view);
        for (peer, _) in view.members() {
            if peer != *me && !self.peers.borrow().contains_key(&peer) {
                self.start_peer(peer);
            }
        }
    }

    fn start_peer(self: &Rc<Self>, peer: ServerId) {
        let Some(links) = &self.context.driver.links else { return };
        let (sender, inbound) = mpsc::channel(INBOUND_MAX);
        self.peers.borrow_mut().insert(peer, sender);

        let port = self.clone();
        let mut stage = self.stage.clone();
        let mut link =
            ElectionLink::new(self.context.clone(), peer, links.subscribe_votes(peer), inbound);
        spawn_local(async move {
            let LinkContext { driver, gate, .. } = &*port.context;
            let Some(links) = &driver.links else { return };
            tokio::select! {
                // Send the last vote, which announces that this server abstains, before stopping.
                biased;
                () = link.run() => {}
                () = closing(&mut stage) => {}
                () = rehearse_forever(gate, &links.rehearsals, peer) => {}
            }

            port.peers.borrow_mut().remove(&peer);
            links.unsubscribe_votes(peer);
            links.rehearsals.forget(peer);
        });
    }

    /// Reads the greeting of an inbound connection, and passes the connection to the task of the
    /// peer that opened it, or of a visitor.
    pub(super) async fn admit(self: Rc<Self>, transport: Transport) -> io::Result<()> {
        let LinkContext { directory, auth, gate, visitors, me, driver, .. } = &*self.context;
        let (greeting, mut rest) = read_greeting(&transport).await?;

        let initiator = greeting.server;
        let is_request = initiator < *me;
        let identify_caller =
            || identify(&transport, initiator, greeting.addresses.clone(), directory);
        let call_back = || {
            let claimed = claimed_endpoints(&greeting, directory);
            self.deliver(initiator, Inbound::CallbackRequest(identify_caller()?, claimed))
        };

        // With optional SASL, `accept` waits to see whether the caller begins an exchange. A caller
        // without SASL sends nothing while it waits for the callback, so the callback goes first.
        if is_request && !auth.is_required() {
            call_back()?;
        }
        auth.accept_after_greeting(&transport, &mut rest).await?;
        if is_request && auth.is_required() {
            call_back()?;
        }

        if Inquiry::is_asker(initiator) {
            let asks_back = inquiry::read_question(&transport, rest).await?;
            if let Some(links) = driver.links.as_ref().filter(|_| asks_back) {
                links.rehearsals.request();
            }
            return inquiry::answer(&transport, gate.responder()).await;
        }
        if initiator == *me {
            let reason = format!("its myid is {}, like this server's", initiator.0);
            return Err(io::Error::other(reason));
        }

        let caller = identify_caller()?;
        let listed = directory.endpoints(initiator, |peer| peer.election_port);
        directory.tls.check_caller(&transport, listed.iter().map(|it| it.host.name()))?;

        // A request becomes a link only if its server votes on it, for lack of a callback.
        let visitor = Visitor { server: initiator, caller, transport, received: rest };
        if !is_request && let Some(ground) = gate.admit_at_once(visitor.claim(None)) {
            return self.deliver(initiator, Inbound::Established(visitor.into_call(ground)));
        }

        // If the queue is full, the server calls again.
        let _ = visitors.try_send(visitor);
        Ok(())
    }

    /// Passes a call to the peer's task. An unlisted server gets a task too, so that it finds the
    /// leader.
    fn deliver(self: &Rc<Self>, peer: ServerId, call: Inbound) -> io::Result<()> {
        if !self.peers.borrow().contains_key(&peer) {
            let is_unlisted = |id: &&ServerId| !self.context.directory.is_listed(**id);
            let unlisted = self.peers.borrow().keys().filter(is_unlisted).count();
            if is_unlisted(&&peer) && unlisted >= UNLISTED_MAX {
                return Err(too_many_unlisted(peer));
            }
            self.start_peer(peer);
        }

        if let Some(task) = self.peers.borrow().get(&peer) {
            // A full queue already holds a connection from this peer.
            let _ = task.try_send(call);
        }
        Ok(())
    }
}

/// The addresses in a greeting. As in Java, a wildcard is ignored: it would lead to this machine.
fn claimed_endpoints(greeting: &ElectionGreeting, directory: &Directory) -> Vec<Endpoint> {
    let endpoint = |address: &String| {
        let (host, port) = address.rsplit_once(':')?;
        port.parse().ok().filter(|_| !is_wildcard(host)).map(|port| directory.endpoint(host, port))
    };
    greeting.addresses.iter().filter_map(endpoint).take(CLAIMED_MAX).collect()
}

pub(super) async fn read_greeting(
    transport: &Transport,
) -> io::Result<(ElectionGreeting, BytesMut)> {
    let mut received = BytesMut::new();
    loop {
        if let Some((greeting, consumed)) =
            ElectionGreeting::read(&received).map_err(io::Error::other)?
        {
            return Ok((greeting, received.split_off(consumed)));
        }

        transport.read_more(&mut received).await?;
        if let Some(protocol) = WrongProtocol::detect(&received) {
            return Err(io::Error::other(protocol));
        }
    }
}
