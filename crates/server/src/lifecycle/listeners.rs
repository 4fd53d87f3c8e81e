//! Keeps a member's listeners on the addresses of its `server.N` line, as that line changes.
//!
//! # Invariants
//! - An address that is already bound is not bound again.
//! - An obsolete listener stays until its port has one of the new addresses, unless it is in the
//!   way of one (C-098).
//! - The plain client port closes as soon as it is not wanted, whatever becomes of the secure one.
//! - Connections outlive a move of their port. They end only with a port that is dropped.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::net::listen_address::{ListenAddress, Resolved};

/// The first and the longest backoff after a failed bind.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// The ports that a `server.N` line names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PortKind {
    Election,
    Quorum,
    Client,
    SecureClient,
}

impl PortKind {
    /// The port whose wanted addresses replace this port's. A secure client port that is no longer
    /// wanted gives way to the plain one.
    fn successor(self, wanted: &[Binding]) -> PortKind {
        let is_wanted = wanted.iter().any(|(kind, _)| *kind == self);
        match self {
            PortKind::SecureClient if !is_wanted => PortKind::Client,
            PortKind::Election | PortKind::Quorum | PortKind::Client | PortKind::SecureClient => {
                self
            }
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            PortKind::Election => "election",
            PortKind::Quorum => "quorum",
            PortKind::Client => "client",
            PortKind::SecureClient => "secure client",
        }
    }
}

/// One address of one port.
pub(super) type Binding = (PortKind, ListenAddress);

/// The tasks that accept connections.
pub(super) trait Acceptors {
    fn backlog(&self, kind: PortKind) -> u32;

    /// Starts a task that owns the listener.
    fn spawn(&mut self, kind: PortKind, listener: TcpListener) -> JoinHandle<()>;

    /// Reports that the last listener of a port is closed.
    fn handle_closed(&self, _kind: PortKind) {}

    /// Reports that a port has no listener, and is not wanted. This may repeat.
    fn handle_dropped(&mut self, _kind: PortKind) {}
}

struct Listener {
    binding: Binding,
    local: SocketAddr,
    task: JoinHandle<()>,
}

/// The open listeners. One set has all ports, because they may exchange their numbers.
pub(super) struct ListenerSet<A> {
    pub(super) acceptors: A,
    open: Vec<Listener>,
}

impl<A: Acceptors> ListenerSet<A> {
    pub(super) fn new(acceptors: A) -> ListenerSet<A> {
        ListenerSet { acceptors, open: Vec::new() }
    }

    /// Starts to accept connections on a bound listener.
    pub(super) fn add(&mut self, binding: Binding, listener: TcpListener) {
        // A socket that has no address can accept nothing.
        let Ok(local) = listener.local_addr() else { return };
        let task = self.acceptors.spawn(binding.0, listener);
        self.open.push(Listener { binding, local, task });
    }

    /// Closes the listeners of a port that are not wanted, without waiting for a successor.
    pub(super) async fn close_unwanted(&mut self, kind: PortKind, wanted: &[Binding]) {
        let is_unwanted = |it: &Listener| it.binding.0 == kind && !wanted.contains(&it.binding);
        self.close_former(is_unwanted).await;
    }

    /// Moves to the wanted addresses, and retries with a backoff until all are bound. Once
    /// `changed` completes, returns its result.
    pub(super) async fn keep_until<T>(
        &mut self,
        wanted: &[Binding],
        changed: impl Future<Output = T>,
    ) -> T {
        let mut changed = std::pin::pin!(changed);
        let mut backoff = BACKOFF_MIN;
        let mut logged = Vec::new();
        loop {
            let failures = self.reconcile(wanted).await;
            let has_failed = !failures.is_empty();

            // The first attempt may come just before another member releases the address.
            let failures = if backoff == BACKOFF_MIN { Vec::new() } else { failures };
            for ((kind, address), error) in failures.iter().filter(|it| !logged.contains(*it)) {
                let port = kind.name();
                tracing::error!(
                    port, %address, error,
                    "cannot listen on an address of this server's line; keeping the others and retrying"
                );
            }

            tokio::select! {
                result = &mut changed => return result,
                () = sleep(backoff), if has_failed => {}
            }
            logged = failures;
            backoff = (2 * backoff).min(BACKOFF_MAX);
        }
    }

    /// Returns the addresses that could not be bound, with their errors.
    async fn reconcile(&mut self, wanted: &[Binding]) -> Vec<(Binding, String)> {
        // Plaintext ends first, so that it does not depend on any other bind (C-240).
        if wanted.iter().all(|(kind, _)| *kind != PortKind::Client) {
            self.close_unwanted(PortKind::Client, wanted).await;
            self.acceptors.handle_dropped(PortKind::Client);
        }

        let mut failures = Vec::new();
        for binding in wanted {
            if !self.is_open(binding)
                && let Err(error) = self.bind(binding, wanted).await
            {
                failures.push((binding.clone(), error.to_string()));
            }
        }

        let moved: Vec<_> = wanted.iter().filter(|it| self.is_open(it)).map(|it| it.0).collect();
        let is_replaced = |it: &Listener| {
            moved.contains(&it.binding.0.successor(wanted)) && is_obsolete(it, wanted)
        };
        self.close_former(is_replaced).await;

        let mut kinds = wanted.iter().chain(self.open.iter().map(|it| &it.binding)).map(|it| it.0);
        if !kinds.any(|kind| kind == PortKind::SecureClient) {
            self.acceptors.handle_dropped(PortKind::SecureClient);
        }

        failures
    }

    async fn close_former(&mut self, select: impl Fn(&Listener) -> bool) {
        for ((kind, address), _) in self.close(select).await {
            tracing::info!(port = kind.name(), %address, "closed a former address of this server");
        }
    }

    fn is_open(&self, binding: &Binding) -> bool {
        self.open.iter().any(|listener| listener.binding == *binding)
    }

    async fn bind(&mut self, binding: &Binding, wanted: &[Binding]) -> io::Result<()> {
        let (kind, address) = binding;
        let resolved = address.resolve().await?;
        let is_same = |it: &&mut Listener| it.binding.0 == *kind && resolved.is_served_by(it.local);
        if let Some(same) = self.open.iter_mut().find(is_same) {
            if is_obsolete(same, wanted) {
                same.binding = binding.clone();
            }
            return Ok(());
        }

        let backlog = self.acceptors.backlog(*kind);
        let mut bound = resolved.bind(backlog);
        if bound.as_ref().is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
            let is_in_the_way =
                |it: &Listener| it.local.port() == address.port && is_obsolete(it, wanted);
            let closed = self.close(is_in_the_way).await;
            bound = resolved.bind(backlog);
            if bound.is_err() {
                closed.into_iter().for_each(|(binding, local)| self.reopen(binding, local));
            }
        }

        self.add(binding.clone(), bound?);
        tracing::info!(port = kind.name(), %address, "listening on a new address of this server");
        Ok(())
    }

    fn reopen(&mut self, binding: Binding, local: SocketAddr) {
        match Resolved::FirstOf(vec![local]).bind(self.acceptors.backlog(binding.0)) {
            Ok(listener) => self.add(binding, listener),
            Err(error) => tracing::error!(address = %local, %error, "cannot reopen a listener"),
        }
    }

    /// Closes the selected listeners. Their addresses are free on return.
    async fn close(&mut self, select: impl Fn(&Listener) -> bool) -> Vec<(Binding, SocketAddr)> {
        let selected: Vec<_> = self.open.extract_if(.., |it| select(it)).collect();
        let mut closed = Vec::new();
        for Listener { binding, local, task } in selected {
            task.abort();
            // The task has dropped its socket, whatever its result.
            let _ = task.await;

            if self.open.iter().all(|it| it.binding.0 != binding.0) {
                self.acceptors.handle_closed(binding.0);
            }
            closed.push((binding, local));
        }
        closed
    }
}

fn is_obsolete(listener: &Listener, wanted: &[Binding]) -> bool {
    wanted.iter().any(|(kind, _)| *kind == listener.binding.0.successor(wanted))
        && !wanted.contains(&listener.binding)
}

#[cfg(test)]
mod tests {
    use super::PortKind::{Client, Election, Quorum, SecureClient};
    use super::*;

    /// Counts the listeners that it was given.
    struct Idle(usize);

    impl Acceptors for Idle {
        fn backlog(&self, _: PortKind) -> u32 {
            8
        }

        fn spawn(&mut self, _: PortKind, listener: TcpListener) -> JoinHandle<()> {
            self.0 += 1;
            tokio::spawn(async move {
                let _listener = listener;
                std::future::pending().await
            })
        }
    }

    async fn open(kinds: &[PortKind]) -> (ListenerSet<Idle>, Vec<u16>) {
        let (mut set, mut ports) = (ListenerSet::new(Idle(0)), Vec::new());
        for kind in kinds {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let port = listener.local_addr().unwrap().port();
            set.add(at(*kind, "127.0.0.1", port), listener);
            ports.push(port);
        }
        (set, ports)
    }

    fn at(kind: PortKind, host: &str, port: u16) -> Binding {
        (kind, ListenAddress::new(host, port))
    }

    fn bindings(set: &ListenerSet<Idle>) -> Vec<Binding> {
        set.open.iter().map(|listener| listener.binding.clone()).collect()
    }

    #[tokio::test]
    async fn another_name_for_the_same_address_is_not_bound_again() {
        let (mut set, ports) = open(&[Client, Quorum]).await;
        assert_eq!(set.reconcile(&[at(Client, "localhost", ports[0])]).await, []);
        assert_eq!((set.acceptors.0, set.open.len()), (2, 2));
    }

    /// C-098. macOS has only one loopback address.
    #[cfg(not(target_os = "macos"))]
    #[tokio::test]
    async fn the_old_address_stays_until_the_new_one_is_free() {
        let (mut set, ports) = open(&[Client]).await;
        let taken = TcpListener::bind(("127.0.0.2", ports[0])).await.unwrap();
        let wanted = [at(Client, "127.0.0.2", ports[0])];
        assert_eq!(set.reconcile(&wanted).await.len(), 1);
        assert_eq!(bindings(&set), [at(Client, "127.0.0.1", ports[0])]);
        drop(taken);
        assert_eq!(set.reconcile(&wanted).await, []);
        assert_eq!(bindings(&set), wanted);
    }

    #[tokio::test]
    async fn two_ports_can_exchange_their_numbers() {
        let (mut set, ports) = open(&[Election, Quorum]).await;
        let wanted = [at(Election, "127.0.0.1", ports[1]), at(Quorum, "127.0.0.1", ports[0])];
        assert_eq!(set.reconcile(&wanted).await, []);
        assert_eq!(bindings(&set), wanted);
    }

    #[tokio::test]
    async fn only_the_secure_client_port_waits_for_its_successor() {
        let (mut set, ports) = open(&[Client, SecureClient]).await;
        assert_eq!(set.reconcile(&[]).await, []);
        assert_eq!(bindings(&set), [at(SecureClient, "127.0.0.1", ports[1])]);

        let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let wanted = [at(Client, "127.0.0.1", taken.local_addr().unwrap().port())];
        assert_eq!(set.reconcile(&wanted).await.len(), 1);
        assert_eq!(bindings(&set), [at(SecureClient, "127.0.0.1", ports[1])]);

        drop(taken);
        assert_eq!(set.reconcile(&wanted).await, []);
        assert_eq!(bindings(&set), wanted);
    }
}
