//! Starts the tasks that accept connections, and moves those of a member to its new addresses.

use std::mem;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::ServerId;
use node::zab::{ClientAddress, MemberAddress};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, spawn_local};

use super::listeners::{Acceptors, Binding, ListenerSet, PortKind};
use super::ports::CLIENT_BACKLOG;
use crate::client::acceptor::{Accepted, ClientPort, ConnectionLimiter, accept};
use crate::client::connection::ConnectionContext;
use crate::client::port_state::PortState;
use crate::client::secure::SecurePort;
use crate::client::startup_port::Waiting;
use crate::config::{ClientTls, Listen};
use crate::driver::links::PeerLinks;
use crate::driver::membership::MembershipView;
use crate::net::listen_address::ListenAddress;
use crate::net::tls::TlsEndpoint;
use crate::quorum::{
    PEER_BACKLOG, PeerAcceptors, Ports, QuorumTasks, find_shared_addresses, peer_addresses,
};
use crate::runtime::{Stage, closing};

/// What the acceptor of a client port needs.
#[derive(Clone)]
pub(super) struct ClientAcceptors {
    pub(super) listen: Listen,
    /// `client.portUnification`.
    pub(super) is_unified: bool,
    /// The settings for a secure port that a reconfiguration may add, or why there are none.
    pub(super) standby_tls: Option<Result<ClientTls, String>>,
    pub(super) limiter: Arc<ConnectionLimiter>,
    pub(super) context: Arc<ConnectionContext>,
    pub(super) workers: Vec<mpsc::Sender<Accepted>>,
    pub(super) stage: watch::Receiver<Stage>,
}

impl ClientAcceptors {
    fn spawn(&self, port: ClientPort, state: Arc<PortState>) -> JoinHandle<()> {
        let limiter = self.limiter.clone();
        let context = self.context.clone();
        spawn_local(accept(port, state, limiter, context, self.workers.clone(), self.stage.clone()))
    }

    /// Loads the stores on a server that has started without TLS for clients. Completes only once
    /// they are usable, and logs why they are not.
    async fn start_tls(&self) -> Arc<SecurePort> {
        let tls = match &self.standby_tls {
            Some(Ok(tls)) => tls,
            standby => {
                let error = standby.as_ref().and_then(|it| it.as_ref().err());
                tracing::error!(
                    error,
                    "cannot open the secure client port of this server's line; correct the ssl.* \
                     settings, and restart the server"
                );
                return std::future::pending().await;
            }
        };

        let report = |error: &str| {
            tracing::error!(
                error,
                "cannot open the secure client port of this server's line; retrying until the \
                 store is usable"
            );
        };
        let loaded = TlsEndpoint::load_once_usable(&tls.settings, report).await;

        let endpoint = self.context.services.tls.client.get_or_init(|| loaded).clone();
        spawn_local(endpoint.clone().reload_forever());
        Arc::new(SecurePort::new(endpoint, tls, &self.listen))
    }

    /// Serves all ports until the server closes. The plain client port, if any, is first in `ports`.
    pub(super) async fn run(self, ports: Vec<ClientPort>, member: Option<QuorumTasks>) {
        let Some(tasks) = member else {
            return ports.into_iter().for_each(|port| drop(self.spawn(port, Arc::default())));
        };

        let mut stage = self.stage.clone();
        tokio::select! {
            () = self.run_member(tasks, ports) => {}
            () = closing(&mut stage) => {}
        }
    }

    async fn run_member(self, tasks: QuorumTasks, mut ports: Vec<ClientPort>) {
        let driver = self.context.driver.clone();
        let Some(links) = &driver.links else { return };
        let limits = self.context.settings.limits;
        let tls = self.context.services.tls.peers.clone();
        let stage = self.stage.clone();
        let (peers, Ports { election, quorum }) = tasks.spawn(driver.clone(), tls, limits, stage);

        let secure = ports.iter().find_map(|port| port.secure.clone());
        let waiting = ports.iter_mut().flat_map(|port| mem::take(&mut port.waiting)).collect();
        let clients = initial_bindings(&self.listen);
        let acceptors =
            MemberAcceptors { clients: self, secure, waiting, peers, states: Vec::new() };

        let mut set = ListenerSet::new(acceptors);
        for (kind, listeners) in [(PortKind::Election, election), (PortKind::Quorum, quorum)] {
            listeners.into_iter().for_each(|(address, it)| set.add((kind, address), it));
        }
        for (binding, port) in clients.iter().zip(ports) {
            set.add(binding.clone(), port.listener);
        }

        MemberPorts { set, clients, shared: Vec::new() }.follow_membership(links).await;
    }
}

/// Decides which addresses a member listens on.
struct MemberPorts {
    set: ListenerSet<MemberAcceptors>,
    /// The client ports, from this server's line and from `zoo.cfg`.
    clients: Vec<Binding>,
    /// The quorum addresses that another member has too.
    shared: Vec<ListenAddress>,
}

impl MemberPorts {
    async fn follow_membership(mut self, links: &PeerLinks) {
        let mut views = self.set.acceptors.peers.view();
        let mut elected = links.elected.subscribe();
        let mut view = views.borrow_and_update().clone();
        self.update_shared(links.me, &view).await;

        loop {
            let is_elected = *elected.borrow_and_update();
            let wanted = self.wanted(&view.own, is_elected);
            self.hold_shared_port(is_elected, &wanted).await;

            let has_shared = !self.shared.is_empty();
            let is_secure = self.clients.iter().any(|it| it.0 == PortKind::SecureClient);
            let needs_tls = is_secure && self.set.acceptors.secure.is_none();
            let clients = self.set.acceptors.clients.clone();
            let changed = async {
                tokio::select! {
                    Ok(()) = views.changed() => None,
                    Ok(()) = elected.changed(), if has_shared => None,
                    port = clients.start_tls(), if needs_tls => Some(port),
                    else => std::future::pending().await,
                }
            };
            if let Some(port) = self.set.keep_until(&wanted, changed).await {
                self.set.acceptors.secure = Some(port);
            }

            let new = views.borrow_and_update().clone();
            if new != view {
                follow_line(&mut self.clients, &clients.listen, &view.own, &new.own);
                self.update_shared(links.me, &new).await;
                view = new;
            }
        }
    }

    async fn update_shared(&mut self, me: ServerId, view: &MembershipView) {
        let is_everywhere = self.set.acceptors.peers.listens_everywhere;
        let shared = find_shared_addresses(me, view, is_everywhere).await;
        for address in shared.iter().filter(|it| !self.shared.contains(it)) {
            tracing::info!(
                %address,
                "another member has this quorum address too; it opens only while this one leads"
            );
        }

        // An address that this server has left is still the other member's, so it must not stay
        // open until the new one is bound.
        let [_, own] = peer_addresses(&view.own, is_everywhere);
        if self.shared.iter().any(|address| !own.contains(address)) {
            let own = Vec::from_iter(own.into_iter().map(|it| (PortKind::Quorum, it)));
            self.set.close_unwanted(PortKind::Quorum, &own).await;
        }
        self.shared = shared;
    }

    fn wanted(&self, own: &MemberAddress, is_elected: bool) -> Vec<Binding> {
        let acceptors = &self.set.acceptors;
        let [election, mut quorum] = peer_addresses(own, acceptors.peers.listens_everywhere);
        quorum.retain(|address| is_elected || !self.shared.contains(address));

        // The secure port is never opened without TLS.
        let has_tls = acceptors.secure.is_some();
        let clients = self.clients.iter().filter(|it| has_tls || it.0 == PortKind::Client);

        let election = election.into_iter().map(|it| (PortKind::Election, it));
        let quorum = quorum.into_iter().map(|it| (PortKind::Quorum, it));
        election.chain(quorum).chain(clients.cloned()).collect()
    }

    /// Releases the shared quorum addresses for the next leader, unless that is this server.
    async fn hold_shared_port(&mut self, is_elected: bool, wanted: &[Binding]) {
        let has_shared = !self.shared.is_empty();
        if has_shared && !is_elected {
            self.set.close_unwanted(PortKind::Quorum, wanted).await;
        }
        self.set.acceptors.peers.set_shared_port(has_shared, is_elected);
    }
}

/// The addresses of a client port that is configured with `ip`.
fn client_bindings(listen: &Listen, kind: PortKind, ip: Option<IpAddr>, port: u16) -> Vec<Binding> {
    let at = |ip: Option<IpAddr>| {
        ip.map_or(ListenAddress::everywhere(port), |ip| ListenAddress::new(&ip.to_string(), port))
    };
    listen.ips_for(ip).into_iter().map(|ip| (kind, at(ip))).collect()
}

/// The client ports that the start has bound, in its order.
fn initial_bindings(listen: &Listen) -> Vec<Binding> {
    let plain = listen.has_plain_port.then_some((PortKind::Client, listen.ip, listen.port));
    let secure = listen.secure.map(|it| (PortKind::SecureClient, it.ip, it.port));
    let ports = plain.into_iter().chain(secure);
    ports.flat_map(|(kind, ip, port)| client_bindings(listen, kind, ip, port)).collect()
}

/// The addresses of a client port in this server's line.
fn line_bindings(listen: &Listen, kind: PortKind, client: &ClientAddress) -> Vec<Binding> {
    let address = ListenAddress::new(&client.host, client.port);
    if address == ListenAddress::everywhere(client.port) {
        return client_bindings(listen, kind, None, client.port);
    }
    vec![(kind, address)]
}

/// Applies a change of this server's line to its client ports. A port that neither line names is
/// from `zoo.cfg`, and stays. So do both if the new line names none (C-096).
fn follow_line(
    clients: &mut Vec<Binding>,
    listen: &Listen,
    old: &MemberAddress,
    new: &MemberAddress,
) {
    if !new.has_client_port() {
        return;
    }

    let changes = old.clients().into_iter().zip(new.clients());
    for ((old, new), kind) in changes.zip([PortKind::Client, PortKind::SecureClient]) {
        if old.or(new).is_some() {
            clients.retain(|binding| binding.0 != kind);
            clients.extend(new.into_iter().flat_map(|it| line_bindings(listen, kind, it)));
        }
    }

    let is_tls_only = new.client.is_none() && old != new;
    if let Some((_, address)) = clients.iter().find(|it| is_tls_only && it.0 == PortKind::Client) {
        tracing::warn!(
            %address,
            "plaintext is still served, because zoo.cfg has clientPort; remove it, and restart the \
             server"
        );
    }
}

/// The acceptors of the ports in a `server.N` line.
struct MemberAcceptors {
    clients: ClientAcceptors,
    /// The TLS settings of either client port, once the stores are loaded.
    secure: Option<Arc<SecurePort>>,
    /// The connections that arrived during startup, for the first acceptor.
    waiting: Vec<Waiting>,
    peers: PeerAcceptors,
    /// The state of each client port that has been opened, until it is dropped.
    states: Vec<(PortKind, Arc<PortState>)>,
}

impl MemberAcceptors {
    fn port_state(&mut self, kind: PortKind) -> Arc<PortState> {
        if let Some((_, state)) = self.states.iter().find(|it| it.0 == kind) {
            return state.clone();
        }

        let state = Arc::<PortState>::default();
        self.states.push((kind, state.clone()));
        state
    }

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
                let state = self.port_state(kind);
                self.clients.spawn(ClientPort { listener, waiting, secure }, state)
            }
        }
    }

    fn handle_closed(&self, kind: PortKind) {
        self.show_port(kind, -1);
    }

    fn handle_dropped(&mut self, kind: PortKind) {
        for (_, state) in self.states.extract_if(.., |it| it.0 == kind) {
            tracing::info!(port = kind.name(), "closing the connections of a dropped port");
            state.close_connections(&self.clients.context.driver);
        }
    }
}
