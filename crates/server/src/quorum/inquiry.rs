//! Reaches a server at the address of its line, and learns who answers there.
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
use wire::{Fingerprint, Frames, Inquiry, InquiryAnswer, Limits, NOTIFICATION_BYTES_MAX};

use super::auth::PeerAuth;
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
    directory: Rc<Directory>,
    auth: Rc<PeerAuth>,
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

        let answer = timeout(INQUIRY_TIMEOUT, self.exchange(at)).await.ok().and_then(Result::ok);
        *last = Some((Instant::now(), answer));
        answer
    }

    async fn exchange(&self, at: &[Endpoint]) -> io::Result<InquiryAnswer> {
        let Inquirer { directory, auth, me, multi_address, .. } = self;
        let ((transport, mut received), _) =
            dial_and_greet(directory, auth, Inquiry::id_of(*me), *multi_address, at).await?;

        let mut question = Vec::new();
        Inquiry::write(&mut question);
        transport.write_all(question).await?;

        // An open port proves nothing, because a proxy accepts connections for a dead server too.
        loop {
            let mut frames = Frames::new(&received, Limits::new(NOTIFICATION_BYTES_MAX, 0));
            if let Some(payload) = frames.next_frame().map_err(io::Error::other)? {
                return InquiryAnswer::read(payload).ok_or(io::ErrorKind::InvalidData.into());
            }
            transport.read_more(&mut received).await?;
        }
    }
}

/// Answers an inquiry whose greeting has been read. The listener limits the time.
pub(super) async fn answer(transport: Transport, fingerprint: Fingerprint) -> io::Result<()> {
    let mut frame = Vec::new();
    InquiryAnswer::write(fingerprint, &mut frame);
    transport.write_all(frame).await?;

    // Closing before the question is read would reset the connection, and could lose the answer.
    while transport.read_more(&mut BytesMut::new()).await.is_ok() {}
    Ok(())
}
