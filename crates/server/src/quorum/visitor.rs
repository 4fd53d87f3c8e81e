//! Serves an election connection until the server at its other end is admitted (C-243).
//!
//! A visitor gets replies, so that an empty member learns of the ensemble and founds no second one.
//!
//! # Invariant
//! A visitor's votes and lists never reach the core, and its connection never touches the link of
//! the member whose id it claims.

use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::time::Duration;

use base::ServerId;
use bytes::{Buf, BytesMut};
use engine::{Caller, Ground};
use node::zab::{Input, State};
use node::{PeerInput, decode_notification};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use wire::{ElectionNotification, Frames, Limits, NOTIFICATION_BYTES_MAX, Pass};

use super::election_link::{LinkContext, WRITE_TIMEOUT, claims_data, frame_notification};
use super::gate::Claim;
use super::rival::Call;
use crate::net::transport::Transport;

/// The delay of each reply. A member is usually admitted within it, and two servers that are both
/// looking would otherwise answer each other in a busy loop.
const REPLY_DELAY: Duration = Duration::from_millis(100);

/// The pause before a refused visitor is checked again. Its name may resolve by then.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);

/// An election connection to a server that is not known to be a member.
pub(super) struct Visitor {
    /// The id that it claims.
    pub(super) server: ServerId,
    pub(super) caller: Caller,
    pub(super) transport: Transport,
    /// The bytes received after the handshake.
    pub(super) received: BytesMut,
}

impl Visitor {
    pub(super) fn claim(&self, pass: Option<Pass>) -> Claim {
        let source = self.caller.source;
        Claim { server: self.server, source, pass, wants_data: false, wants_secret: false }
    }

    pub(super) fn into_call(self, ground: Ground) -> Call {
        Call { caller: self.caller, transport: self.transport, received: self.received, ground }
    }

    /// Answers votes until the server is admitted. The call then begins with its last vote.
    pub(super) async fn serve(mut self, context: &LinkContext) -> io::Result<Call> {
        // Only a vote shows whether the server has a pass.
        let claim = Cell::new(None);
        let mut admission = pin!(wait_for_admission(context, &claim));
        let mut last_frame = BytesMut::new();

        // A member that calls back may have no vote to send before it has got one. A server with a
        // lower id votes first: a clone would otherwise find the leader, and displace the member.
        let mut reply_at = (self.server > context.me).then(|| Instant::now() + REPLY_DELAY);

        let ground = loop {
            if let Some(vote) = self.take_last_vote(&mut last_frame)? {
                if let Some(ground) = context.gate.admit_at_once(self.claim(vote.pass)) {
                    break ground;
                }

                claim.set(Some(self.claim(vote.pass)));
                self.record_signs_of_ensemble(context, &vote);
                if decode_notification(&vote).state == State::Looking {
                    reply_at.get_or_insert(Instant::now() + REPLY_DELAY);
                }
            }

            tokio::select! {
                biased;
                ground = &mut admission, if claim.get().is_some() => break ground,
                () = sleep_until(reply_at.unwrap_or_else(Instant::now)), if reply_at.is_some() => {
                    reply_at = None;
                    self.reply(context).await?;
                }
                read = self.transport.read_more(&mut self.received) => read?,
            }
        };

        last_frame.extend_from_slice(&self.received);
        self.received = last_frame;
        Ok(self.into_call(ground))
    }

    /// Consumes the complete frames. Returns the last vote, and keeps its bytes in `last_frame`.
    fn take_last_vote(
        &mut self,
        last_frame: &mut BytesMut,
    ) -> io::Result<Option<ElectionNotification>> {
        let mut frames = Frames::new(&self.received, Limits::new(NOTIFICATION_BYTES_MAX, 0));
        let mut last = None;
        let mut start = 0;
        while let Some(payload) = frames.next_frame().map_err(io::Error::other)? {
            if let Ok(vote) = ElectionNotification::read(payload) {
                *last_frame = BytesMut::from(&self.received[start..frames.consumed()]);
                last = Some(vote);
            }
            start = frames.consumed();
        }

        self.received.advance(start);
        Ok(last)
    }

    /// The visitor may be a member whose name does not resolve yet. So an empty server believes it
    /// where that only makes it wait.
    fn record_signs_of_ensemble(&self, context: &LinkContext, vote: &ElectionNotification) {
        if claims_data(vote) {
            context.driver.submit([PeerInput::Zab(Input::DataClaimed(self.server)).into()]);
        }
        context.record_ensemble_in(vote);
    }

    /// Sends this server's current vote, without a pass.
    async fn reply(&self, context: &LinkContext) -> io::Result<()> {
        let (notification, identity) = {
            let state = context.driver.lock();
            (state.engine.core.notification(), state.engine.core.identity_report())
        };
        let Some(notification) = notification else { return Ok(()) };

        let membership = context.directory.view.borrow().membership.clone();
        let frame = frame_notification(notification, &membership, identity.as_ref(), None);
        timeout(WRITE_TIMEOUT, self.transport.write_all(frame)).await?
    }
}

/// Checks the latest claim until it is admitted.
async fn wait_for_admission(context: &LinkContext, claim: &Cell<Option<Claim>>) -> Ground {
    loop {
        if let Some(claim) = claim.get()
            && let Ok(ground) = context.gate.admit(claim).await
        {
            return ground;
        }
        sleep(RECHECK_INTERVAL).await;
    }
}
