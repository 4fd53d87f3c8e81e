//! The quorum port, where learners call, and how this server calls a leader.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::ServerId;
use bytes::{Bytes, BytesMut};
use node::zab::{Ensemble, Packet};
use node::{News, Said};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use wire::{DecodeError, LearnerInfo, Limits, PacketKind, Packets, QuorumPacket};

use super::dialer::configure;
use super::link::Link;
use super::links::{Attempt, Errand};
use super::setup::{Endpoint, UNLISTED_MAX};
use super::state::{Live, REPORT_INTERVAL, Taking};
use super::strangers::{Strangers, has_left};
use super::supply::Source;
use crate::foreign::Foreign;
use crate::hub::Hub;
use crate::server::Stage;

/// How long a caller may take to say so.
const GREETING_MS: u64 = 5_000;

/// How much is read at once, in bytes.
const READ_BYTES: usize = 64 << 10;

/// How long a leader that refuses is left alone: it may not know yet that it was elected. Java's wait 200 ms for a better one, and open
/// their port then.
const RETRIES_MS: [u64; 9] = [5, 20, 50, 100, 100, 100, 200, 400, 800];

/// How long a link is read on that takes nothing more. A leader that has handed over has hung up right behind its last commits.
const LAST_WORDS: Duration = Duration::from_millis(10);

/// Who is at the other end of a link.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Other {
    Learner,
    Leader,
}

impl Other {
    fn said(self, packet: &QuorumPacket<'_>) -> Result<Said, DecodeError> {
        match self {
            Other::Learner => Said::of_learner(packet),
            Other::Leader => Said::of_leader(packet),
        }
    }
}

/// What the tasks of all links share.
pub(crate) struct Quorum {
    pub(crate) hub: Arc<Hub>,
    pub(crate) me: ServerId,
    pub(crate) ensemble: Ensemble,
    /// True if servers that no `server.N` line names are refused.
    pub(super) is_strict: bool,
    pub(super) endpoints: BTreeMap<ServerId, Endpoint>,
    pub(crate) limits: Limits,
    pub(crate) taking: Arc<Taking>,
    /// See [`Source`].
    pub(crate) log_share: Option<u32>,
}

impl Quorum {
    fn has_room_for_unlisted(&self, caller: ServerId) -> bool {
        let is_unlisted = |server| server != caller && !self.ensemble.has(server);
        let has_room = |links: &super::Links| links.count(is_unlisted) < UNLISTED_MAX;
        !self.is_strict && self.hub.links.as_ref().is_some_and(has_room)
    }

    /// Whether a caller can be who it says.
    fn check(&self, caller: ServerId, observes: bool) -> Result<(), String> {
        let id = caller.0;
        if caller == self.me {
            Err(format!("its myid is {id}, like this server's"))
        } else if !self.ensemble.has(caller) && !self.has_room_for_unlisted(caller) {
            Err(format!("there is no line server.{id} here"))
        } else if observes && self.ensemble.quorum.is_voter(caller) {
            // Its promises would be counted, and it does not keep them.
            Err(format!("it observes, and the line server.{id} here says that it votes"))
        } else {
            Ok(())
        }
    }
}

/// Lets learners in until the server ends.
pub(crate) async fn accept_learners(
    listener: TcpListener,
    quorum: Rc<Quorum>,
    mut stage: watch::Receiver<Stage>,
) {
    let mut strangers = Strangers::default();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = stage.wait_for(|stage| *stage >= Stage::Closing) => return,
        };
        let Ok((socket, from)) = accepted else {
            sleep(Duration::from_millis(50)).await;
            continue;
        };
        let quorum = quorum.clone();
        strangers.admit(&tokio::task::spawn_local(async move {
            let patience = Duration::from_millis(GREETING_MS);
            let greeted = timeout(patience, greet(&quorum, &socket)).await;
            match greeted {
                Ok(Ok(greeting)) => {
                    tokio::task::spawn_local(teach(quorum, socket, greeting));
                }
                Ok(Err(error)) if has_left(&error) => {}
                Ok(Err(error)) => tracing::warn!(%from, %error, "refused on the quorum port"),
                Err(_) => tracing::warn!(%from, "refused on the quorum port: it says nothing"),
            }
        }));
    }
}

/// Serves a learner until the link ends.
async fn teach(quorum: Rc<Quorum>, socket: TcpStream, greeting: Greeting) {
    let Greeting { learner, said, has_extensions, is_follower, behind } = greeting;
    let link = Link::new(learner, socket);
    if has_extensions {
        link.enable_extensions();
    }
    if is_follower {
        link.mark_follower();
    }
    if !quorum.ensemble.has(learner) {
        tracing::info!(
            server = learner.0,
            "admitting a server that no server.N line names; it has no vote"
        );
    }
    let Some(links) = &quorum.hub.links else { return };
    links.welcome(&link, said, quorum.hub.inbox());
    quorum.hub.attend_now();
    serve(&quorum, link, Other::Learner, behind).await;
}

/// Who calls, and the first thing that it says; with what has come behind that.
struct Greeting {
    learner: ServerId,
    said: Said,
    has_extensions: bool,
    is_follower: bool,
    behind: BytesMut,
}

async fn greet(quorum: &Quorum, socket: &TcpStream) -> io::Result<Greeting> {
    configure(socket)?;
    let mut received = BytesMut::new();
    loop {
        if let Some(foreign) = Foreign::of(&received) {
            return Err(io::Error::other(foreign));
        }
        let run = Bytes::copy_from_slice(&received);
        let mut packets = Packets::new(&run, Limits::default());
        if let Some(packet) = packets.next_packet().map_err(io::Error::other)? {
            let kind = PacketKind::from_code(packet.kind);
            if !matches!(kind, Some(PacketKind::FollowerInfo | PacketKind::ObserverInfo)) {
                return Err(io::Error::other("it does not say who it is"));
            }
            let info = LearnerInfo::read_any(packet.data.unwrap_or_default());
            let LearnerInfo { server: learner, protocol, .. } = info.map_err(io::Error::other)?;
            if protocol < LearnerInfo::PROTOCOL {
                return Err(io::Error::other("it is a ZooKeeper before 3.4, too old to join"));
            }
            let is_follower = kind == Some(PacketKind::FollowerInfo);
            quorum.check(learner, !is_follower).map_err(io::Error::other)?;
            let said = Said::of_learner(&packet).map_err(io::Error::other)?;
            let behind = BytesMut::from(&run[packets.consumed()..]);
            let has_extensions = packet.announces_extensions();
            return Ok(Greeting { learner, said, has_extensions, is_follower, behind });
        }
        if received.len() > READ_BYTES {
            return Err(io::Error::other("it does not say who it is"));
        }
        read_more(socket, &mut received).await?;
    }
}

async fn read_more(socket: &TcpStream, received: &mut BytesMut) -> io::Result<()> {
    loop {
        socket.readable().await?;
        received.reserve(READ_BYTES);
        match socket.try_read_buf(received) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(_) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
}

/// Reads from a link, and sends what it did not take at once, until it ends.
async fn serve(quorum: &Quorum, link: Arc<Link>, other: Other, behind: BytesMut) {
    let sending = async {
        link.keep_sending().await;
        sleep(LAST_WORDS).await;
    };
    let ended = tokio::select! {
        ended = read(quorum, &link, other, behind) => ended,
        () = sending => Ok(()),
    };
    if let Some(links) = &quorum.hub.links {
        links.ended(&link, quorum.hub.inbox());
        quorum.hub.attend_now();
    }
    link.close();
    match ended {
        Err(error) if error.kind() == io::ErrorKind::Other => {
            tracing::warn!(server = link.peer.0, %error, "what another member sends cannot be read");
        }
        Err(error) => {
            tracing::info!(server = link.peer.0, %error, "the link to another member has ended");
        }
        Ok(()) => {}
    }
}

/// Says what to do about a packet that is too long for this server alone.
fn unreadable(error: DecodeError) -> io::Error {
    match error {
        DecodeError::UnreasonableLength(length) => io::Error::other(format!(
            "a field of {length} bytes: jute.maxbuffer has to be as great here as it is there"
        )),
        _ => io::Error::other(error),
    }
}

async fn read(
    quorum: &Quorum,
    link: &Arc<Link>,
    other: Other,
    mut received: BytesMut,
) -> io::Result<()> {
    loop {
        let run = received.split().freeze();
        let mut packets = Packets::new(&run, quorum.limits);
        let mut news = Vec::new();
        let mut is_state_next = false;
        while !is_state_next && let Some(packet) = packets.next_packet().map_err(unreadable)? {
            let said = other.said(&packet).map_err(io::Error::other)?;
            if packet.announces_extensions() {
                link.enable_extensions();
            }
            is_state_next = matches!(said, Said::Zab(Packet::Snap(_)));
            news.push(News::Said(link.peer, said));
        }
        let behind = run.slice(packets.consumed()..);
        if !news.is_empty() && !quorum.hub.hear(link, news) {
            return Ok(());
        }
        if is_state_next {
            let ticket = link.wanted_state().await;
            let behind = quorum.taking.clone().take(link, ticket, behind).await?;
            received.extend_from_slice(&behind);
            if !received.is_empty() {
                continue;
            }
        } else {
            received.extend_from_slice(&behind);
        }
        if other == Other::Leader {
            // Learners' acknowledgements have to be heard while this server's own disk is slow; what they pass on they bound themselves.
            wait_for_disk(&quorum.hub, link).await;
        }
        let more = read_more(&link.socket, &mut received).await;
        more.map_err(|error| Foreign::of(&received).map_or(error, io::Error::other))?;
    }
}

/// Waits until the log has room. Meanwhile the core is told that the leader's pings go unread.
async fn wait_for_disk(hub: &Hub, link: &Arc<Link>) {
    while !hub.log.has_room() && hub.hear(link, [News::Backpressure]) {
        // A timeout only repeats the report.
        let _ = timeout(REPORT_INTERVAL, hub.log.room()).await;
    }
}

/// Does what the brain has ordered and what takes longer.
pub(crate) async fn run_errands(quorum: Rc<Quorum>, mut errands: mpsc::UnboundedReceiver<Errand>) {
    while let Some(errand) = errands.recv().await {
        let started = match errand {
            Errand::Connect(leader, attempt) => {
                tokio::task::spawn_local(follow(quorum.clone(), leader, attempt));
                Ok(())
            }
            Errand::Supply { to, since, view } => {
                // Its view ends with it, even if there is no thread.
                let state = Live::of(&quorum.hub, view);
                let (directory, log_share) = (quorum.taking.directory.clone(), quorum.log_share);
                in_background(move || {
                    Source { directory: &directory, log_share }.supply(state, since, to);
                })
            }
            Errand::Retire(tree) => in_background(move || drop(tree)),
        };
        if let Err(error) = started {
            tracing::error!(%error, "no thread for a state");
        }
    }
}

fn in_background(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name("state".into()).spawn(work).map(|_| ())
}

/// Calls a leader, and learns from it until the link ends.
async fn follow(quorum: Rc<Quorum>, leader: ServerId, attempt: Attempt) {
    let hub = &quorum.hub;
    let (Some(links), Some(endpoint)) = (&hub.links, quorum.endpoints.get(&leader)) else { return };
    let mut why = None;
    for rest_ms in RETRIES_MS {
        if !links.is_wanted(attempt) {
            return;
        }
        match endpoint.host.connect(endpoint.quorum_port).await {
            Ok(socket) => {
                let link = Link::new(leader, socket);
                if links.connected(&link, attempt, hub.inbox()) {
                    hub.attend_now();
                    serve(&quorum, link, Other::Leader, BytesMut::new()).await;
                }
                return;
            }
            Err(error) => {
                why = Some(error);
                sleep(Duration::from_millis(rest_ms)).await;
            }
        }
    }
    if let Some(error) = why {
        let address = endpoint.host.with_port(endpoint.quorum_port);
        tracing::warn!(server = leader.0, address, %error, "the leader cannot be reached on its quorum port");
    }
    links.not_connected(leader, attempt, hub.inbox());
    hub.attend_now();
}
