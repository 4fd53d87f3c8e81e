//! Starts the tasks that accept connections, and moves those of a member to its new addresses.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, spawn_local};

use super::listeners::{Acceptors, Binding, ListenerSet, PortKind};
use super::ports::CLIENT_BACKLOG;
use crate::client::acceptor::{Accepted, ClientPort, ConnectionLimiter, accept};
use crate::client::connection::ConnectionContext;
use crate::client::secure::SecurePort;
use crate::client::startup_port::Waiting;
use crate::config::Listen;
use crate::net::listen_address::ListenAddress;
use crate::quorum::{PEER_BACKLOG, PeerAcceptors, Ports, QuorumTasks, peer_addresses};
use crate::runtime::{Stage, closing};

/// What the acceptor of a client port needs.
pub(super) struct ClientAcceptors {
    pub(super) listen: Listen,
    pub(super) limiter: Arc<ConnectionLimiter>,
    pub(super) context: Arc<ConnectionContext>,
    pub(super) workers: Vec<mpsc::Sender<Accepted>>,
    pub(super) stage: watch::Receiver<Stage>,
}

impl ClientAcceptors {
    fn spawn(&self, port: ClientPort) -> JoinHandle<()> {
        let (limiter, context) = (self.limiter.clone(), self.context.clone());
        spawn_local(accept(port, limiter, context, self.workers.clone(), self.stage.clone()))
    }

    /// Serves all ports until the server closes. The plain client port, if any, is first in `ports`.
    pub(super) async fn run(self, ports: Vec<ClientPort>, member: Option<QuorumTasks>) {
        let mut ports = ports.into_iter();
        // The secure port is in no `server.N` line, so it never moves.
        let plain =
            if member.is_some() && self.listen.has_plain_port { ports.next() } else { None };
        ports.for_each(|port| drop(self.spawn(port)));
        if let Some(tasks) = member {
            let mut stage = self.stage.clone();
            tokio::select! {
                () = self.run_member(tasks, plain) => {}
                () = closing(&mut stage) => {}
            }
        }
    }

    async fn run_member(self, tasks: QuorumTasks, mut plain: Option<ClientPort>) {
        let (driver, limits) = (self.context.driver.clone(), self.context.settings.limits);
        let (tls, stage) = (self.context.services.tls.peers.clone(), self.stage.clone());
        let (peers, Ports { election, quorum }) = tasks.spawn(driver, tls, limits, stage);
        let (mut view, is_everywhere) = (peers.view(), peers.listens_everywhere);
        let (secure, waiting) = plain.as_mut().map_or_else(Default::default, |port| {
            (port.secure.clone(), mem::take(&mut port.waiting))
        });
        let Listen { ip, port, has_plain_port, .. } = self.listen;
        let mut set = ListenerSet::new(MemberAcceptors { clients: self, secure, waiting, peers });
        for (kind, listeners) in [(PortKind::Election, election), (PortKind::Quorum, quorum)] {
            listeners.into_iter().for_each(|(address, it)| set.add((kind, address), it));
        }
        let mut client = ip.map_or(ListenAddress::everywhere(port), |ip| {
            ListenAddress::new(&ip.to_string(), port)
        });
        if let Some(plain) = plain {
            set.add((PortKind::Client, client.clone()), plain.listener);
        }
        loop {
            let own = view.borrow_and_update().own.clone();
            let [election, quorum] = peer_addresses(&own, is_everywhere);
            let election = election.into_iter().map(|it| (PortKind::Election, it));
            let quorum = quorum.into_iter().map(|it| (PortKind::Quorum, it));
            let mut wanted: Vec<Binding> = election.chain(quorum).collect();
            match &own.client {
                Some(new) if has_plain_port => client = ListenAddress::new(&new.host, new.port),
                Some(new) => tracing::warn!(
                    port = new.port,
                    "this server's line has a plaintext client port; it opens at the next start"
                ),
                None => {}
            }
            wanted.extend(has_plain_port.then(|| (PortKind::Client, client.clone())));
            let changed = async { view.wait_for(|view| view.own != own).await.is_ok() };
            if !set.keep_until(&wanted, changed).await {
                return;
            }
        }
    }
}

/// The acceptors of the three ports in a `server.N` line.
struct MemberAcceptors {
    clients: ClientAcceptors,
    /// The TLS settings of the client port, if it serves TLS too.
    secure: Option<Arc<SecurePort>>,
    /// The connections that arrived during startup, for the first acceptor.
    waiting: Vec<Waiting>,
    peers: PeerAcceptors,
}

impl Acceptors for MemberAcceptors {
    fn backlog(&self, kind: PortKind) -> u32 {
        match kind {
            PortKind::Election | PortKind::Quorum => PEER_BACKLOG,
            PortKind::Client => self.clients.listen.backlog.unwrap_or(CLIENT_BACKLOG),
        }
    }

    fn spawn(&mut self, kind: PortKind, listener: TcpListener) -> JoinHandle<()> {
        match kind {
            PortKind::Election => self.peers.spawn_election(listener),
            PortKind::Quorum => self.peers.spawn_quorum(listener),
            PortKind::Client => {
                if let Ok(address) = listener.local_addr() {
                    let shown = &self.clients.context.status.client_port;
                    shown.store(address.port().into(), Ordering::Relaxed);
                }
                let (waiting, secure) = (mem::take(&mut self.waiting), self.secure.clone());
                self.clients.spawn(ClientPort { listener, waiting, secure })
            }
        }
    }
}
