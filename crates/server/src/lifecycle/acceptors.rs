//! Starts the tasks that accept connections, and moves those of a member to its new addresses.

use std::mem;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use node::zab::MemberAddress;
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
    /// `client.portUnification`.
    pub(super) is_unified: bool,
    pub(super) limiter: Arc<ConnectionLimiter>,
    pub(super) context: Arc<ConnectionContext>,
    pub(super) workers: Vec<mpsc::Sender<Accepted>>,
    pub(super) stage: watch::Receiver<Stage>,
}

impl ClientAcceptors {
    fn spawn(&self, port: ClientPort) -> JoinHandle<()> {
        let limiter = self.limiter.clone();
        let context = self.context.clone();
        spawn_local(accept(port, limiter, context, self.workers.clone(), self.stage.clone()))
    }

    /// Serves all ports until the server closes. The plain client port, if any, is first in `ports`.
    pub(super) async fn run(self, ports: Vec<ClientPort>, member: Option<QuorumTasks>) {
        let Some(tasks) = member else {
            return ports.into_iter().for_each(|port| drop(self.spawn(port)));
        };

        let mut stage = self.stage.clone();
        tokio::select! {
            () = self.run_member(tasks, ports) => {}
            () = closing(&mut stage) => {}
        }
    }

    async fn run_member(self, tasks: QuorumTasks, mut ports: Vec<ClientPort>) {
        let driver = self.context.driver.clone();
        let limits = self.context.settings.limits;
        let tls = self.context.services.tls.peers.clone();
        let stage = self.stage.clone();
        let (peers, Ports { election, quorum }) = tasks.spawn(driver, tls, limits, stage);
        let mut view = peers.view();
        let is_everywhere = peers.listens_everywhere;

        let secure = ports.iter().find_map(|port| port.secure.clone());
        let waiting = ports.iter_mut().flat_map(|port| mem::take(&mut port.waiting)).collect();
        let has_tls = secure.is_some();
        let mut clients = initial_bindings(&self.listen);
        let mut set = ListenerSet::new(MemberAcceptors { clients: self, secure, waiting, peers });
        for (kind, listeners) in [(PortKind::Election, election), (PortKind::Quorum, quorum)] {
            listeners.into_iter().for_each(|(address, it)| set.add((kind, address), it));
        }
        for (binding, port) in clients.iter().zip(ports) {
            set.add(binding.clone(), port.listener);
        }

        let mut previous = view.borrow().own.clone();
        loop {
            let own = view.borrow_and_update().own.clone();
            let [election, quorum] = peer_addresses(&own, is_everywhere);
            let election = election.into_iter().map(|it| (PortKind::Election, it));
            let quorum = quorum.into_iter().map(|it| (PortKind::Quorum, it));
            let mut wanted: Vec<Binding> = election.chain(quorum).collect();

            follow_line(&mut clients, &previous, &own);
            previous.clone_from(&own);
            // The secure port is never opened without TLS.
            wanted.extend(clients.iter().filter(|it| has_tls || it.0 == PortKind::Client).cloned());
            if let Some(new) = own.secure_client.as_ref().filter(|_| !has_tls) {
                tracing::warn!(
                    port = new.port,
                    "this server's line has a secure client port, but the server started without \
                     TLS for clients; it serves only plaintext until it is restarted"
                );
            }

            let changed = async { view.wait_for(|view| view.own != own).await.is_ok() };
            if !set.keep_until(&wanted, changed).await {
                return;
            }
        }
    }
}

/// The client ports that the start has bound, with the plaintext one first.
fn initial_bindings(listen: &Listen) -> Vec<Binding> {
    let at = |ip: Option<IpAddr>, port| {
        ip.map_or(ListenAddress::everywhere(port), |ip| ListenAddress::new(&ip.to_string(), port))
    };
    let plain = listen.has_plain_port.then(|| (PortKind::Client, at(listen.ip, listen.port)));
    let secure = listen.secure.map(|it| (PortKind::SecureClient, at(it.ip, it.port)));
    plain.into_iter().chain(secure).collect()
}

/// Applies a change of this server's line to its client ports. A port that neither line names is
/// from `zoo.cfg`, and stays. So do both if the new line names none (C-096).
fn follow_line(clients: &mut Vec<Binding>, old: &MemberAddress, new: &MemberAddress) {
    if !new.has_client_port() {
        return;
    }

    let changes = old.clients().into_iter().zip(new.clients());
    for ((old, new), kind) in changes.zip([PortKind::Client, PortKind::SecureClient]) {
        if old.or(new).is_some() {
            clients.retain(|binding| binding.0 != kind);
            clients.extend(new.map(|it| (kind, ListenAddress::new(&it.host, it.port))));
        }
    }
}

/// The acceptors of the ports in a `server.N` line.
struct MemberAcceptors {
    clients: ClientAcceptors,
    /// The TLS settings of either client port, if one served TLS at the start.
    secure: Option<Arc<SecurePort>>,
    /// The connections that arrived during startup, for the first acceptor.
    waiting: Vec<Waiting>,
    peers: PeerAcceptors,
}

impl MemberAcceptors {
    /// Sets the number of a client port in `conf`.
    fn show_port(&self, kind: PortKind, port: i32) {
        let status = &self.clients.context.status;
        match kind {
            PortKind::Client => status.client_port.store(port, Ordering::Relaxed),
            PortKind::SecureClient => status.secure_client_port.store(port, Ordering::Relaxed),
            PortKind::Election | PortKind::Quorum => {}
        }
    }
}

impl Acceptors for MemberAcceptors {
    fn backlog(&self, kind: PortKind) -> u32 {
        match kind {
            PortKind::Election | PortKind::Quorum => PEER_BACKLOG,
            PortKind::Client | PortKind::SecureClient => {
                self.clients.listen.backlog.unwrap_or(CLIENT_BACKLOG)
            }
        }
    }

    fn spawn(&mut self, kind: PortKind, listener: TcpListener) -> JoinHandle<()> {
        match kind {
            PortKind::Election => self.peers.spawn_election(listener),
            PortKind::Quorum => self.peers.spawn_quorum(listener),
            PortKind::Client | PortKind::SecureClient => {
                if let Ok(address) = listener.local_addr() {
                    self.show_port(kind, address.port().into());
                }

                let is_unified = kind == PortKind::Client;
                let secure =
                    self.secure.as_deref().filter(|_| self.clients.is_unified || !is_unified);
                let secure = secure.map(|it| Arc::new(SecurePort { is_unified, ..it.clone() }));
                let waiting = mem::take(&mut self.waiting);
                self.clients.spawn(ClientPort { listener, waiting, secure })
            }
        }
    }

    fn handle_closed(&self, kind: PortKind) {
        self.show_port(kind, -1);
    }
}
