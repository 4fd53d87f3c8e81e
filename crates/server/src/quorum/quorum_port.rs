//! The quorum port: accepts learners, connects to the leader, and reads packets from both.
//!
//! A link's task decodes packets and submits them to the driver. After SNAP it hands the stream to
//! the `SnapshotReceiver`. A learner stops reading from its leader while its log queue is full.

use std::io;
use std::mem;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use base::ServerId;
use bytes::{Buf, Bytes, BytesMut};
use engine::{Attempt, LiveSnapshot, explain_refusal};
use node::zab::{Input, Packet};
use node::{ForwardedRequest, PeerInput, PeerMessage, WrongProtocol};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use wire::{
    DecodeError, Inquiry, LearnerInfo, Limits, PacketKind, Packets, Pass, PeerRefusal, QuorumPacket,
};

use super::auth::{PeerAuth, reject_unexpected_sasl};
use super::directory::{Directory, describe};
use super::gate::{Claim, Gate};
use super::inquiry;
use super::setup::{UNLISTED_MAX, too_many_unlisted};
use super::snapshot::{REPORT_INTERVAL, SnapshotReceiver};
use super::sync::SyncSource;
use crate::driver::Driver;
use crate::driver::jobs::BackgroundJob;
use crate::driver::links::PeerLinks;
use crate::net::dialer::Endpoint;
use crate::net::link::Link;
use crate::net::transport::{READ_BYTES, Transport};

/// Backoff after each failed attempt to connect to the leader, which may not know yet that it was
/// elected. Java servers wait 200 ms for a better vote before they open their quorum port.
const RETRIES_MS: [u64; 9] = [5, 20, 50, 100, 100, 100, 200, 400, 800];

/// How long a link is still read after writing to it has ended. A leader that hands over
/// disconnects right after its last commits.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(10);

/// How long a learner is held for a hand-over to this server that may be in progress.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a paused observer's link checks whether the link to the leader has room again.
const RELAY_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// How long a link that always has input is read before the thread's other tasks run.
const READ_TIME_MAX: Duration = Duration::from_millis(2);

/// The role of the server at the other end of a link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PeerRole {
    Learner,
    /// An observer on the observer master port.
    Observer,
    /// A leader or an observer master.
    Leader,
}

impl PeerRole {
    /// Decodes the packet that follows the `previous` input of its link.
    fn message(
        self,
        packet: &QuorumPacket<'_>,
        previous: Option<&PeerInput>,
    ) -> Result<PeerMessage, DecodeError> {
        if packet.kind == PacketKind::Request as i32
            && let Some(PeerInput::Message(_, PeerMessage::Request(previous))) = previous
        {
            return ForwardedRequest::decode(packet, Some(previous)).map(PeerMessage::Request);
        }

        match self {
            PeerRole::Learner | PeerRole::Observer => PeerMessage::decode_from_learner(packet),
            PeerRole::Leader => PeerMessage::decode_from_leader(packet),
        }
    }
}

/// The state that the tasks of all links share.
pub(crate) struct QuorumContext {
    pub(crate) driver: Arc<Driver>,
    pub(crate) me: ServerId,
    pub(super) gate: Rc<Gate>,
    pub(super) directory: Rc<Directory>,
    pub(super) auth: Rc<PeerAuth>,
    /// The number of links to a leader that are still being read.
    pub(super) leader_links: watch::Sender<usize>,
    /// True while this server may be listening on a quorum address that it shares.
    pub(super) holds_shared_port: watch::Sender<bool>,
    pub(crate) limits: Limits,
    /// See [`SyncSource`].
    pub(crate) log_share: Option<u32>,
    /// `observerMasterPort`.
    pub(super) master_port: Option<u16>,
}

impl QuorumContext {
    fn has_room_for_unlisted(&self, peer: ServerId) -> bool {
        let view = self.directory.view.borrow().clone();
        let is_unlisted = |server| server != peer && !view.is_listed(server);
        let has_room = |links: &PeerLinks| links.count(is_unlisted) < UNLISTED_MAX;
        self.driver.links.as_ref().is_some_and(has_room)
    }

    /// A learner may read the commit that names this server as the successor before this server
    /// does. A follower would refuse it, and a new link from the former leader would even replace
    /// the one that carries the commit.
    async fn wait_for_hand_over(&self) {
        if self.directory.view.borrow().membership.pending.is_some() {
            let mut links = self.leader_links.subscribe();
            // After a timeout, the core refuses the learner.
            let _ = timeout(HAND_OVER_TIMEOUT, links.wait_for(|count| *count == 0)).await;
        }
    }

    /// A former leader would reach itself at its successor's address, if the two share it.
    async fn wait_for_port_release(&self) {
        let mut is_held = self.holds_shared_port.subscribe();
        // After a timeout, this server refuses its own connection.
        let _ = timeout(HAND_OVER_TIMEOUT, is_held.wait_for(|is_held| !is_held)).await;
    }

    /// Refuses a follower's request for a hand-over if a Java server is connected (C-108). Returns
    /// true if it has.
    fn refuse_restore_beside_java(&self, follower: &Link) -> bool {
        if !self.driver.links.as_ref().is_some_and(PeerLinks::has_java_peer) {
            return false;
        }
        tracing::warn!(server = follower.peer.0, "restore refused; the ensemble has a Java member");
        follower.append(|out| PeerMessage::HandOverRefused.write(self.me, out));
        follower.flush();
        true
    }

    /// Checks that a learner has come to the right port. A follower serves only observers, and only
    /// on the observer master port.
    fn check_port(
        &self,
        peer: ServerId,
        is_observer: bool,
        role: PeerRole,
    ) -> Result<(), &'static str> {
        let leader = self.driver.links.as_ref().and_then(|links| *links.followed.borrow());
        match role {
            PeerRole::Observer if !is_observer => Err("it is not an observer"),
            PeerRole::Observer if leader == Some(peer) => Err("it has the leader's id"),
            PeerRole::Learner if is_observer && leader.is_some() && self.master_port.is_some() => {
                Err("it is an observer, and this server is not the leader")
            }
            PeerRole::Observer | PeerRole::Learner | PeerRole::Leader => Ok(()),
        }
    }

    /// Checks that a connecting learner is the server that it claims to be, and may have the data.
    /// Only then does its link replace another, and the core learn of its epoch (C-243).
    async fn check_learner(
        &self,
        server: ServerId,
        pass: Option<Pass>,
        info: &PeerMessage,
        transport: &Transport,
    ) -> io::Result<()> {
        if server == self.me {
            return Err(io::Error::other(format!("its myid is {}, like this server's", server.0)));
        }

        let source = transport.socket().peer_addr()?.ip().to_canonical();
        let wants_secret =
            matches!(info, PeerMessage::Zab(Packet::LearnerInfo(it)) if it.knows_secret());
        let claim = Claim { server, source, pass, wants_data: true, wants_secret };
        if let Err(refusal) = self.gate.admit(claim).await {
            // A legacy server would not know the packet.
            if pass.is_some() {
                let mut packet = Vec::new();
                refusal.write(&mut packet);
                transport.write_all(packet).await?;
            }
            return Err(io::Error::other(explain_refusal(server, refusal)));
        }

        if !self.directory.is_listed(server) && !self.has_room_for_unlisted(server) {
            return Err(too_many_unlisted(server));
        }
        Ok(())
    }

    /// Records what the first packet of a leader or an observer master shows. Returns false if it
    /// refuses this server.
    fn record_admission(&self, leader: ServerId, packet: &QuorumPacket<'_>) -> bool {
        let Some(links) = &self.driver.links else { return false };
        let Some(refusal) = PeerRefusal::of_packet(packet) else {
            links.admission.record_own_admission();
            return true;
        };

        links.admission.record_own_refusal(leader, refusal);
        self.driver.submit([PeerInput::Zab(Input::DataClaimed(leader)).into()]);
        false
    }
}

/// Reads the handshake of an inbound connection, and starts the task that serves the learner.
pub(super) async fn admit_learner(
    quorum: Rc<QuorumContext>,
    transport: Transport,
    role: PeerRole,
) -> io::Result<()> {
    let Some((link, message, remainder)) = read_handshake(&quorum, transport, role).await? else {
        return Ok(());
    };
    if !quorum.directory.is_listed(link.peer) {
        tracing::info!(
            server = link.peer.0,
            "admitting a server that no server.N line names; it has no vote"
        );
    }

    tokio::task::spawn_local(async move {
        let Some(links) = &quorum.driver.links else { return };
        links.add_pending(&link, message, &quorum.driver.inbox);
        quorum.driver.drive();
        serve(&quorum, link, role, remainder).await;
    });
    Ok(())
}

/// Returns a learner's link, its FOLLOWERINFO or OBSERVERINFO, and the bytes received after that.
/// Returns `None` after it has answered an inquiry.
async fn read_handshake(
    quorum: &QuorumContext,
    transport: Transport,
    role: PeerRole,
) -> io::Result<Option<(Arc<Link>, PeerMessage, BytesMut)>> {
    let mut received = BytesMut::new();
    quorum.auth.accept(&transport, &mut received).await?;

    loop {
        reject_unexpected_sasl(&received)?;
        if let Some(wrong_protocol) = WrongProtocol::detect(&received) {
            return Err(io::Error::other(wrong_protocol));
        }

        let run = Bytes::copy_from_slice(&received);
        let mut packets = Packets::new(&run, Limits::default());
        if let Some(packet) = packets.next_packet().map_err(io::Error::other)? {
            if Inquiry::is_packet(&packet) && role == PeerRole::Learner {
                return inquiry::answer(&transport, quorum.gate.responder()).await.map(|()| None);
            }

            let kind = PacketKind::from_code(packet.kind);
            if !matches!(kind, Some(PacketKind::FollowerInfo | PacketKind::ObserverInfo)) {
                return Err(io::Error::other("it sent no server id"));
            }

            let info = LearnerInfo::read_any(packet.data.unwrap_or_default());
            let LearnerInfo { server: learner, protocol, .. } = info.map_err(io::Error::other)?;
            if protocol < LearnerInfo::PROTOCOL {
                return Err(io::Error::other("it is a ZooKeeper before 3.4, too old to join"));
            }

            let is_follower = kind == Some(PacketKind::FollowerInfo);
            if role == PeerRole::Learner {
                quorum.wait_for_hand_over().await;
            }
            quorum.check_port(learner, !is_follower, role).map_err(io::Error::other)?;
            let message = PeerMessage::decode_from_learner(&packet).map_err(io::Error::other)?;
            quorum.check_learner(learner, Pass::of_packet(&packet), &message, &transport).await?;

            let link = Link::new(learner, transport);
            if packet.announces_extensions() {
                link.enable_extensions();
            }
            return Ok(Some((link, message, BytesMut::from(&run[packets.consumed()..]))));
        }

        if received.len() > READ_BYTES {
            return Err(io::Error::other("it sent no server id"));
        }
        transport.read_more(&mut received).await?;
    }
}

/// Runs a link's reader and writer until the link ends.
async fn serve(quorum: &QuorumContext, link: Arc<Link>, role: PeerRole, remainder: BytesMut) {
    let sending = async {
        link.run_writer().await;
        sleep(DRAIN_TIMEOUT).await;
    };
    let ended = tokio::select! {
        ended = read(quorum, &link, role, remainder) => ended,
        () = sending => Ok(()),
    };

    if let Some(links) = &quorum.driver.links {
        links.on_closed(&link, &quorum.driver.inbox);
        quorum.driver.drive();
    }
    link.finish().await;

    match ended {
        Err(error) if error.kind() == io::ErrorKind::Other => {
            tracing::warn!(server = link.peer.0, %error, "malformed packet from peer");
        }
        Err(error) => {
            tracing::info!(server = link.peer.0, %error, "peer link closed");
        }
        Ok(()) => {}
    }
}

/// Converts a decode error, adding the remedy if a field exceeds this server's `jute.maxbuffer`.
fn decode_error(error: DecodeError) -> io::Error {
    match error {
        DecodeError::UnreasonableLength(length) => io::Error::other(format!(
            "a field of {length} bytes: jute.maxbuffer must be the same on all servers"
        )),
        _ => io::Error::other(error),
    }
}

async fn read(
    quorum: &QuorumContext,
    link: &Arc<Link>,
    role: PeerRole,
    mut received: BytesMut,
) -> io::Result<()> {
    let mut spent = Duration::ZERO;
    let mut inputs = Vec::new();
    let mut awaits_admission = role == PeerRole::Leader;
    loop {
        let started = Instant::now();
        let mut packets = Packets::new(&received, quorum.limits);
        let mut is_snapshot_next = false;
        while !is_snapshot_next && let Some(packet) = packets.next_packet().map_err(decode_error)? {
            if mem::take(&mut awaits_admission) && !quorum.record_admission(link.peer, &packet) {
                return Ok(());
            }

            let message = role.message(&packet, inputs.last()).map_err(io::Error::other)?;
            super::invalid_membership::check_packet(link.peer, &packet, &message);
            if packet.announces_extensions() {
                link.enable_extensions();
            }

            match message {
                PeerMessage::HandOver if quorum.refuse_restore_beside_java(link) => continue,
                PeerMessage::HandOverRefused => {
                    quorum.driver.restore.is_refused.store(true, Ordering::Relaxed);
                }
                PeerMessage::Resync => tracing::warn!(
                    server = link.peer.0,
                    "this server's tree differs from the leader's; the leader's snapshot replaces \
                     it, and the old files are kept as `replaced.*`"
                ),
                _ => {}
            }

            is_snapshot_next = matches!(message, PeerMessage::Zab(Packet::Snap(_)));
            inputs.push(PeerInput::Message(link.peer, message));
        }

        received.advance(packets.consumed());
        link.stats.received.fetch_add(inputs.len() as u64, Ordering::Relaxed);

        if inputs.is_empty() && !received.is_empty() {
            inputs.push(PeerInput::Zab(Input::Receiving(link.peer)));
        }
        if !inputs.is_empty() && !quorum.driver.submit_from_link(link, inputs.drain(..)) {
            return Ok(());
        }
        if role == PeerRole::Leader {
            quorum.driver.ticks.handle_leader_input(quorum.driver.clock.mono_ms_at(started));
        }

        spent += started.elapsed();
        if spent >= READ_TIME_MAX {
            spent = Duration::ZERO;
            tokio::task::yield_now().await;
        }

        if is_snapshot_next {
            let position = link.wait_for_snapshot_request().await;
            let remainder = SnapshotReceiver { driver: quorum.driver.clone() }
                .receive(link, position, received.split().freeze())
                .await?;
            received.extend_from_slice(&remainder);
            if !received.is_empty() {
                continue;
            }
        }

        if role == PeerRole::Leader {
            // Only learners apply backpressure. A leader must read acknowledgments even while its
            // own disk is slow, and learners limit the requests that they forward.
            wait_for_disk(&quorum.driver, link).await;
        } else if role == PeerRole::Observer {
            // Several observers together could overflow the link to the leader.
            while quorum.driver.links.as_ref().is_some_and(PeerLinks::is_leader_link_full) {
                sleep(RELAY_POLL_INTERVAL).await;
            }
        }

        let more = link.transport.read_more(&mut received).await;
        more.map_err(|error| WrongProtocol::detect(&received).map_or(error, io::Error::other))?;
    }
}

/// Waits until the log queue has room. Meanwhile it reports to the core that the leader's pings are
/// unread.
async fn wait_for_disk(driver: &Driver, link: &Arc<Link>) {
    if driver.log.has_room() {
        return;
    }
    while !driver.log.has_room() && driver.submit_from_link(link, [PeerInput::Backpressure]) {
        // A timeout only repeats the report.
        let _ = timeout(REPORT_INTERVAL, driver.log.wait_for_room()).await;
    }
    // The link is read again, so silence counts from here.
    driver.submit_from_link(link, [PeerInput::Zab(Input::Receiving(link.peer))]);
}

/// Starts each background job that the core requests.
pub(crate) async fn run_jobs(quorum: Rc<QuorumContext>, mut jobs: mpsc::Receiver<BackgroundJob>) {
    while let Some(job) = jobs.recv().await {
        match job {
            BackgroundJob::Connect(leader, attempt) => {
                tokio::task::spawn_local(follow(quorum.clone(), leader, attempt));
            }
            BackgroundJob::ConnectToMaster(master, attempt) => {
                tokio::task::spawn_local(observe(quorum.clone(), master, attempt));
            }
            BackgroundJob::SyncLearner { to, since, comparison, is_in_epoch, view } => {
                // Dropping this releases the view, even if the thread cannot be spawned.
                let state = LiveSnapshot::new(&quorum.driver.shared, view);
                spawn_transfer(&quorum, move |it| {
                    it.sync_learner(state, (since, is_in_epoch), comparison, to)
                });
            }
            BackgroundJob::SendLog { to, since, upto } => {
                spawn_transfer(&quorum, move |it| it.send_backlog(since, upto, to));
            }
        }
    }
}

fn spawn_transfer(quorum: &QuorumContext, run: impl FnOnce(SyncSource<'_>) + Send + 'static) {
    let driver = quorum.driver.clone();
    let log_share = quorum.log_share;
    let run = move || run(SyncSource { driver: &driver, log_share });
    if let Err(error) = std::thread::Builder::new().name("state".into()).spawn(run) {
        tracing::error!(%error, "failed to spawn snapshot transfer thread");
    }
}

/// Connects to the leader, with retries, and runs the link until it ends.
async fn follow(quorum: Rc<QuorumContext>, leader: ServerId, attempt: Attempt) {
    let driver = &quorum.driver;
    let Some(links) = &driver.links else { return };

    quorum.wait_for_port_release().await;

    let endpoints = || quorum.directory.endpoints(leader, |peer| peer.quorum_port);
    let mut last_error = None;
    for backoff_ms in RETRIES_MS {
        if !links.is_current_attempt(attempt) {
            return;
        }
        match connect(&quorum, &endpoints()).await {
            Ok(connected) => return learn(&quorum, leader, attempt, connected).await,
            Err(error) => {
                last_error = Some(error);
                sleep(Duration::from_millis(backoff_ms)).await;
            }
        }
    }

    if let Some(error) = last_error {
        let address = describe(&endpoints());
        tracing::warn!(server = leader.0, address, %error, "cannot connect to leader's quorum port");
    }
    links.on_connect_failed(leader, attempt, &driver.inbox);
    driver.drive();
}

/// Connects to an observer master, and runs the link until it ends. There is no retry, because the
/// core tries the next master.
async fn observe(quorum: Rc<QuorumContext>, master: ServerId, attempt: Attempt) {
    let driver = &quorum.driver;
    let (Some(links), Some(port)) = (&driver.links, quorum.master_port) else { return };

    let endpoints = quorum.directory.endpoints(master, |_| port);
    match connect(&quorum, &endpoints).await {
        Ok(connected) => learn(&quorum, master, attempt, connected).await,
        Err(error) => {
            let address = describe(&endpoints);
            tracing::warn!(server = master.0, address, %error, "cannot connect to observer master");
            links.on_connect_failed(master, attempt, &driver.inbox);
            driver.drive();
        }
    }
}

/// Runs a new link to a leader or an observer master, unless the attempt is obsolete.
async fn learn(
    quorum: &QuorumContext,
    from: ServerId,
    attempt: Attempt,
    (transport, received): (Transport, BytesMut),
) {
    let driver = &quorum.driver;
    let link = Link::new(from, transport);
    link.set_pass(quorum.gate.pass_for(from));
    if driver.links.as_ref().is_some_and(|it| it.on_connected(&link, attempt, &driver.inbox)) {
        driver.drive();
        quorum.leader_links.send_modify(|count| *count += 1);
        serve(quorum, link, PeerRole::Leader, received).await;
        quorum.leader_links.send_modify(|count| *count -= 1);
    }
}

/// Opens a connection to a quorum port. Returns it with the bytes received after authentication.
async fn connect(quorum: &QuorumContext, to: &[Endpoint]) -> io::Result<(Transport, BytesMut)> {
    let (transport, to) = quorum.directory.dial(to).await?;
    let received = quorum.auth.initiate(&transport, to.host.name()).await?;
    Ok((transport, received))
}
