//! Tells the other members that this one is loading its data, so that empty ones elect no leader
//! without it. The notification is an abstention, for which no other election waits.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use base::{Epoch, ServerId, Zxid};
use bytes::BytesMut;
use node::zab::{IdentityReport, Notification, State, Vote};
use tokio::sync::watch;
use tokio::task::{AbortHandle, LocalSet, spawn_local};
use wire::{Inquiry, Pass, Responder};

use super::auth::PeerAuth;
use super::directory::Directory;
use super::election_link::{dial_and_greet, frame_notification};
use super::election_port::read_greeting;
use super::inquiry;
use super::setup::{Ports, open_ports};
use crate::config::Ensemble;
use crate::driver::membership::MembershipView;
use crate::net::listener::accept_peers;
use crate::net::tls::peers::PeerTls;
use crate::net::transport::Transport;
use crate::runtime::{Stage, random_secret};

/// A shorter load ends well within the time that empty members give an absent one.
const DELAY: Duration = Duration::from_millis(300);

struct Announcer {
    ensemble: Ensemble,
    directory: Directory,
    auth: PeerAuth,
    /// It has no proof, because the secret is not loaded yet.
    pass: Pass,
    /// The task of each member's newest connection.
    tasks: RefCell<BTreeMap<ServerId, AbortHandle>>,
}

/// Serves the election port of a member until the future is dropped, which closes all connections.
pub(crate) async fn announce_loading(ensemble: Option<&Ensemble>, tls: &PeerTls) -> Infallible {
    tokio::time::sleep(DELAY).await;
    let (_stages, stage) = watch::channel(Stage::Serving);
    let announce = async {
        // The start reports a port that is in use.
        if let Some(ensemble) = ensemble
            && let Ok(ports) = open_ports(ensemble).await
            && let Ok(key) = random_secret()
        {
            Announcer::start(ensemble, tls, Pass::new(&key, false), ports, &stage);
        }
        std::future::pending().await
    };
    LocalSet::new().run_until(announce).await
}

impl Announcer {
    fn start(
        ensemble: &Ensemble,
        tls: &PeerTls,
        pass: Pass,
        ports: Ports,
        stage: &watch::Receiver<Stage>,
    ) {
        let view = MembershipView::at_start(ensemble);
        let auth = PeerAuth::new(ensemble);
        auth.set_members(ensemble.me(), &view);

        let (_, views) = watch::channel(view.clone());
        let directory = Directory::new(views, ensemble.connect_timeout(), tls.clone());
        let tasks = RefCell::default();
        let announcer =
            Rc::new(Announcer { ensemble: ensemble.clone(), directory, auth, pass, tasks });

        view.members().for_each(|(peer, _)| announcer.serve(peer, None));
        for (_, listener) in ports.election {
            let announcer = announcer.clone();
            let admit = move |transport| announcer.clone().admit(transport);
            spawn_local(accept_peers(listener, "election", stage.clone(), tls.clone(), admit));
        }
    }

    async fn admit(self: Rc<Self>, transport: Transport) -> io::Result<()> {
        let (greeting, mut rest) = read_greeting(&transport).await?;
        self.auth.accept_after_greeting(&transport, &mut rest).await?;
        if Inquiry::is_asker(greeting.server) {
            inquiry::read_question(&transport, rest).await?;
            let responder = Responder::new(self.pass.fingerprint(), self.ensemble.me());
            return inquiry::answer(&transport, responder).await;
        }

        // A server with a lower id only asks to be called.
        self.serve(greeting.server, (greeting.server > self.ensemble.me()).then_some(transport));
        Ok(())
    }

    fn serve(self: &Rc<Self>, peer: ServerId, inbound: Option<Transport>) {
        if peer == self.ensemble.me() || !self.directory.is_listed(peer) {
            return;
        }
        // After an error, a member that is looking connects again.
        let task = spawn_local(self.clone().notify(peer, inbound)).abort_handle();
        if let Some(previous) = self.tasks.borrow_mut().insert(peer, task) {
            previous.abort();
        }
    }

    /// Sends the notification, and discards the member's until it disconnects.
    async fn notify(self: Rc<Self>, peer: ServerId, inbound: Option<Transport>) -> io::Result<()> {
        let Announcer { ensemble, directory, auth, .. } = &*self;
        let me = ensemble.me();
        let endpoints = directory.endpoints(peer, |it| it.election_port);
        let is_kept = inbound.is_some() || me > peer;
        // A caller may be a stranger. A member that has called needs no pass.
        let pass = inbound.is_none().then_some(self.pass);
        let transport = match inbound {
            Some(transport) => transport,
            None => {
                dial_and_greet(directory, auth, me, ensemble.multi_address, &endpoints).await?.0.0
            }
        };

        if is_kept {
            let vote = Vote { epoch: Epoch::ZERO, zxid: Zxid::NONE, leader: me };
            let abstention = Notification { state: State::Looking, vote, round: 0 };
            let report = IdentityReport { is_loading: true, ..IdentityReport::default() };
            let frame = frame_notification(abstention, &ensemble.membership, Some(&report), pass);
            transport.write_all(frame).await?;
        }

        loop {
            transport.read_more(&mut BytesMut::new()).await?;
        }
    }
}
