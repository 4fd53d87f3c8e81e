//! The observer master port (`observerMasterPort`), which is open only while this server follows.
//! Its links are those of the quorum port, with the same TLS and SASL.

use std::rc::Rc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::quorum_port::{PeerRole, QuorumContext, admit_learner};
use super::setup::PEER_BACKLOG;
use crate::driver::membership::MembershipView;
use crate::net::listen_address::ListenAddress;
use crate::net::listener::accept_peers;
use crate::runtime::{Stage, closing};

/// Backoff after a failed bind.
const BIND_RETRY: Duration = Duration::from_secs(1);

pub(super) struct MasterPort {
    pub(super) quorum: Rc<QuorumContext>,
    pub(super) port: u16,
    /// `quorumListenOnAllIPs`.
    pub(super) listens_everywhere: bool,
    pub(super) stage: watch::Receiver<Stage>,
}

impl MasterPort {
    /// Opens and closes the port as this server's role and hosts change, until shutdown.
    pub(super) async fn run(self: Rc<MasterPort>) {
        let Some(links) = &self.quorum.driver.links else { return };
        let mut followed = links.followed.subscribe();
        let mut stage = self.stage.clone();
        let mut view = self.quorum.directory.view.clone();

        loop {
            let addresses = self.addresses(&view.borrow());
            let mut listeners = JoinSet::new();
            if followed.borrow_and_update().is_some() {
                for address in &addresses {
                    listeners.spawn_local(self.clone().listen(address.clone()));
                }
            }

            tokio::select! {
                Ok(()) = followed.changed() => {}
                Ok(_) = view.wait_for(|view| self.addresses(view) != addresses) => {}
                () = closing(&mut stage) => return,
            }
            listeners.shutdown().await;
        }
    }

    fn addresses(&self, view: &MembershipView) -> Vec<ListenAddress> {
        let mut addresses = Vec::new();
        for peer in &view.own.peers {
            let address = match self.listens_everywhere {
                true => ListenAddress::everywhere(self.port),
                false => ListenAddress::new(&peer.host, self.port),
            };
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        addresses
    }

    async fn listen(self: Rc<MasterPort>, address: ListenAddress) {
        let listener = bind(&address).await;
        let quorum = self.quorum.clone();
        tracing::info!(%address, "serving observers on observerMasterPort");
        let tls = quorum.directory.tls.clone();
        let admit = move |transport| admit_learner(quorum.clone(), transport, PeerRole::Observer);
        accept_peers(listener, "observer master", self.stage.clone(), tls, admit).await;
    }
}

/// Retries until the address is bound. The server keeps following meanwhile (C-100).
async fn bind(address: &ListenAddress) -> TcpListener {
    let mut logged = None;
    loop {
        match address.resolve().await.and_then(|resolved| resolved.bind(PEER_BACKLOG)) {
            Ok(listener) => return listener,
            Err(error) if logged.replace(error.kind()) != Some(error.kind()) => tracing::error!(
                %address, %error,
                "cannot bind observerMasterPort; retrying, and serving no observers until then"
            ),
            Err(_) => {}
        }
        sleep(BIND_RETRY).await;
    }
}
