//! Reaches a server at the address of its line, and learns who answers there. Admission and
//! rehearsals both ask that.
//!
//! # Invariant
//! An inquiry replaces no link, counts in no election and raises no epoch, whichever release
//! answers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::{Duration, Instant};

use base::ServerId;
use bytes::BytesMut;
use tokio::sync::Mutex;
use tokio::time::timeout;
use wire::{Frames, Inquiry, InquiryAnswer, Limits, NOTIFICATION_BYTES_MAX, Responder};

use super::auth::{PeerAuth, reject_unexpected_sasl};
use super::directory::Directory;
use super::election_link::dial_and_greet;
use crate::config::MultiAddress;
use crate::net::dialer::Endpoint;
use crate::net::transport::Transport;

/// The limit on an inquiry. It is shorter than that on the handshake which waits for it.
const INQUIRY_TIMEOUT: Duration = Duration::from_secs(3);

/// When the last inquiry about a server has ended, and its result. It is locked during the next.
type LastInquiry = Mutex<Option<(Instant, Option<InquiryAnswer>)>>;

pub(super) struct Inquirer {
    pub(super) directory: Rc<Directory>,
    pub(super) auth: Rc<PeerAuth>,
    me: ServerId,
    multi_address: MultiAddress,
    /// The servers about which a task is asking.
    running: RefCell<BTreeMap<ServerId, Rc<LastInquiry>>>,
}

impl Inquirer {
    pub(super) fn new(
        directory: Rc<Directory>,
        auth: Rc<PeerAuth>,
        me: ServerId,
        multi_address: MultiAddress,
    ) -> Inquirer {
        Inquirer { directory, auth, me, multi_address, running: RefCell::default() }
    }

    /// Asks at the election endpoints of `server`. Returns `None` if no server answers.
    ///
    /// Tasks that ask at once share one inquiry. So a flood of callers is not passed on, and a
    /// legacy server, which keeps one connection for each id, closes none before its answer.
    pub(super) async fn ask(&self, server: ServerId, at: &[Endpoint]) -> Option<InquiryAnswer> {
        let started = Instant::now();
        let shared = {
            let mut running = self.running.borrow_mut();
            running.retain(|_, last| Rc::strong_count(last) > 1);
            running.entry(server).or_default().clone()
        };

        let mut last = shared.lock().await;
        if let Some((_, answer)) = last.filter(|(ended, _)| *ended >= started) {
            return answer;
        }

        let answer = timeout(INQUIRY_TIMEOUT, self.ask_election_port(at, false)).await;
        let answer = answer.ok().and_then(Result::ok);
        *last = Some((Instant::now(), answer));
        answer
    }

    /// Makes one inquiry. With `asks_back`, the server rehearses in return. The caller limits the
    /// time.
    pub(super) async fn ask_election_port(
        &self,
        at: &[Endpoint],
        asks_back: bool,
    ) -> io::Result<InquiryAnswer> {
        let Inquirer { directory, auth, me, multi_address, .. } = self;
        let ((transport, received), _) =
            dial_and_greet(directory, auth, Inquiry::id_of(*me), *multi_address, at).await?;

        let mut question = Vec::new();
        Inquiry::write(asks_back, &mut question);
        exchange(&transport, question, received).await
    }

    /// Asks a server that has answered at its election port. The caller limits the time.
    pub(super) async fn ask_quorum_port(&self, at: &[Endpoint]) -> io::Result<InquiryAnswer> {
        let (transport, endpoint) = self.directory.dial(at).await?;
        let received = self.auth.initiate(&transport, endpoint.host.name()).await?;

        let mut question = Vec::new();
        Inquiry::write_packet(&mut question);
        exchange(&transport, question, received).await
    }
}

/// An open port proves nothing, because a proxy accepts connections for a dead server too.
async fn exchange(
    transport: &Transport,
    question: Vec<u8>,
    received: BytesMut,
) -> io::Result<InquiryAnswer> {
    transport.write_all(question).await?;
    let answer = read_frame(transport, received, InquiryAnswer::read).await?;
    answer.ok_or_else(|| io::Error::other("the answer is not that of a member"))
}

/// Reads the question that follows an asker's greeting. Returns true if it asks back. The listener
/// limits the time.
pub(super) async fn read_question(transport: &Transport, received: BytesMut) -> io::Result<bool> {
    read_frame(transport, received, Inquiry::asks_back).await
}

/// Answers an inquiry. Its question must have been read, or the close would reset the connection.
pub(super) async fn answer(transport: &Transport, responder: Responder) -> io::Result<()> {
    let mut frame = Vec::new();
    responder.write(&mut frame);
    transport.write_all(frame).await
}

async fn read_frame<T>(
    transport: &Transport,
    mut received: BytesMut,
    parse: fn(&[u8]) -> T,
) -> io::Result<T> {
    loop {
        reject_unexpected_sasl(&received)?;
        let mut frames = Frames::new(&received, Limits::new(NOTIFICATION_BYTES_MAX, 0));
        if let Some(payload) = frames.next_frame().map_err(io::Error::other)? {
            return Ok(parse(payload));
        }
        transport.read_more(&mut received).await?;
    }
}
