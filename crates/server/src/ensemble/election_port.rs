//! The election port: how members tell each other whom they vote for.
//!
//! Of two servers the one with the greater id keeps the connections that it has opened. The other one calls, says who it is, and is
//! called back. (`QuorumCnxManager`)

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::ServerId;
use node::zab::{Input, Notification};
use node::{News, notification};
use rustix::net::sockopt::set_tcp_user_timeout;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use wire::{
    ElectionGreeting, ElectionNotification, Frames, Limits, NOTIFICATION_BYTES_MAX, begin_frame,
    end_frame,
};

use super::setup::Addresses;
use super::strangers::{Strangers, has_left};
use crate::foreign::Foreign;
use crate::hub::Hub;
use crate::inbox::Message;
use crate::server::Stage;

/// How long a caller may take to say so.
const GREETING_MS: u64 = 5_000;

/// How long what was said may stay without a sign that it has come. After an outage of minutes the system would try again minutes later
/// only; on a new connection it is said at once.
const UNANSWERED_MS: u32 = 10_000;

/// Whose connections end sooner than this is left alone for twice as long each time, up to as long.
const REST: Duration = Duration::from_millis(100);

/// The first such rest. A process that ends still takes calls for a moment, and the member with the greater id calls again within it.
const REST_MIN: Duration = Duration::from_millis(10);

/// A member calls.
pub(crate) enum Call {
    /// On a connection that is to be kept; with what it has said behind its greeting.
    Kept(TcpStream, Vec<u8>),
    /// It wants to be called.
    Back,
}

/// Hands callers on to the tasks that [talk] to them, until the server ends.
pub(crate) async fn accept_calls(
    listener: TcpListener,
    me: ServerId,
    calls: BTreeMap<ServerId, mpsc::Sender<Call>>,
    mut stage: watch::Receiver<Stage>,
) {
    let (mut strangers, calls) = (Strangers::default(), Rc::new(calls));
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = stage.wait_for(|stage| *stage >= Stage::Closing) => return,
        };
        let Ok((mut socket, from)) = accepted else {
            sleep(REST).await;
            continue;
        };
        let calls = calls.clone();
        strangers.admit(&tokio::task::spawn_local(async move {
            let patience = Duration::from_millis(GREETING_MS);
            let greeted = timeout(patience, greet(&mut socket)).await;
            let refused = match greeted {
                Ok(Ok((caller, behind))) => match calls.get(&caller) {
                    Some(task) => {
                        let call =
                            if caller > me { Call::Kept(socket, behind) } else { Call::Back };
                        // Who calls so often has been heard.
                        let _ = task.try_send(call);
                        return;
                    }
                    None if caller == me => format!("its myid is {}, like this server's", me.0),
                    None => format!("there is no line server.{} here", caller.0),
                },
                Ok(Err(error)) if has_left(&error) => return,
                Ok(Err(error)) => error.to_string(),
                Err(_) => "it says nothing".to_owned(),
            };
            tracing::warn!(%from, "refused on the election port: {refused}");
        }));
    }
}

async fn greet(socket: &mut TcpStream) -> io::Result<(ServerId, Vec<u8>)> {
    let mut received = Vec::new();
    loop {
        if let Some((greeting, consumed)) =
            ElectionGreeting::read(&received).map_err(io::Error::other)?
        {
            return Ok((greeting.server, received.split_off(consumed)));
        }
        if socket.read_buf(&mut received).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if let Some(foreign) = Foreign::of(&received) {
            return Err(io::Error::other(foreign));
        }
    }
}

/// One member's side of all that is said between it and this server about elections.
pub(crate) struct Talk {
    pub(crate) hub: Arc<Hub>,
    pub(crate) me: ServerId,
    pub(crate) peer: ServerId,
    pub(crate) addresses: Addresses,
    /// The ensemble as text.
    pub(crate) config: Arc<str>,
    pub(crate) vote: watch::Receiver<Option<Notification>>,
    pub(crate) calls: mpsc::Receiver<Call>,
    /// Why the member could not be called last, as that was said: once, until there is another reason or none.
    pub(crate) unreachable: Option<String>,
    /// How long it was left alone when its last connection ended.
    pub(crate) rest: Duration,
}

/// Tells a member how this server votes, and hears how it does, until the server ends: then the member finds out at once that
/// nobody need wait for its vote.
pub(crate) async fn talk(talk: Talk, mut stage: watch::Receiver<Stage>) {
    tokio::select! {
        // Its last word is that it has no say any more.
        biased;
        () = keep_talking(talk) => {}
        _ = stage.wait_for(|stage| *stage >= Stage::Closing) => {}
    }
}

async fn keep_talking(mut talk: Talk) {
    let mut connection = None;
    loop {
        connection = match connection {
            Some((socket, received)) => talk.converse(socket, received).await,
            None => tokio::select! {
                call = talk.calls.recv() => match call {
                    Some(Call::Kept(socket, received)) => Some((socket, received)),
                    Some(Call::Back) => talk.call().await,
                    None => return,
                },
                changed = talk.vote.changed() => match changed {
                    Ok(()) => talk.call().await,
                    Err(_) => return,
                },
            },
        };
    }
}

type Connection = (TcpStream, Vec<u8>);

impl Talk {
    /// Calls the member. The connection is kept if this server's id is the greater one; otherwise the member calls back.
    async fn call(&mut self) -> Option<Connection> {
        match self.try_call().await {
            Ok(socket) => {
                if self.unreachable.take().is_some() {
                    tracing::info!(server = self.peer.0, "the member can be reached again");
                }
                (self.me > self.peer).then(|| (socket, Vec::new()))
            }
            Err(error) => {
                let why = error.to_string();
                if self.unreachable.as_ref() != Some(&why) {
                    let address = self.addresses.election(self.peer);
                    tracing::warn!(server = self.peer.0, address, %error, "a member cannot be reached on its election port");
                }
                self.unreachable = Some(why);
                self.tell(Input::Unreachable(self.peer));
                None
            }
        }
    }

    async fn try_call(&self) -> io::Result<TcpStream> {
        let mut socket = self.addresses.call_election_port(self.peer).await?;
        let addresses = vec![self.addresses.election(self.me)];
        let mut greeting = Vec::new();
        ElectionGreeting { server: self.me, addresses }.write(&mut greeting);
        socket.write_all(&greeting).await?;
        Ok(socket)
    }

    fn tell(&self, input: Input<node::Entry>) {
        self.hub.tell([Message::News(News::Agreement(input))]);
    }

    /// Says and hears whatever comes. Returns the next connection, if there is one at once.
    async fn converse(&mut self, mut socket: TcpStream, received: Vec<u8>) -> Option<Connection> {
        let begun = Instant::now();
        match self.exchange(&mut socket, received).await {
            Ok(next) => return next,
            Err(error) if error.kind() == io::ErrorKind::Other => {
                tracing::warn!(server = self.peer.0, %error, "what it says about elections cannot be read");
            }
            // It is gone, or has called anew.
            Err(_) => {}
        }
        self.rest = match begun.elapsed() < REST {
            true => (2 * self.rest).clamp(REST_MIN, REST),
            false if self.me < self.peer => REST_MIN,
            false => Duration::ZERO,
        };
        match timeout(self.rest, self.calls.recv()).await {
            Ok(Some(Call::Kept(socket, received))) => Some((socket, received)),
            // Perhaps it is gone: then nobody need wait for it.
            Ok(_) | Err(_) => self.call().await,
        }
    }

    async fn exchange(
        &mut self,
        socket: &mut TcpStream,
        mut received: Vec<u8>,
    ) -> io::Result<Option<Connection>> {
        // A second vote must not wait until the first is acknowledged, which takes 40 ms where nothing is answered.
        socket.set_nodelay(true)?;
        set_tcp_user_timeout(&*socket, UNANSWERED_MS)?;
        // It may have forgotten what it was told on the last connection.
        self.vote.mark_changed();
        let begun = Instant::now();
        loop {
            self.hear(&mut received)?;
            tokio::select! {
                biased;
                call = self.calls.recv() => match call {
                    Some(Call::Kept(socket, received)) => return Ok(Some((socket, received))),
                    // It has lost its end of this connection, unless it called before that was made.
                    Some(Call::Back) if begun.elapsed() > REST => return Ok(self.call().await),
                    Some(Call::Back) => {}
                    None => return Ok(None),
                },
                changed = self.vote.changed() => {
                    changed.map_err(io::Error::other)?;
                    self.say(socket).await?;
                }
                read = socket.read_buf(&mut received) => {
                    if read? == 0 {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
            }
        }
    }

    async fn say(&mut self, socket: &mut TcpStream) -> io::Result<()> {
        let Some(said) = *self.vote.borrow_and_update() else { return Ok(()) };
        let Notification { state, vote, round } = said;
        let notification = ElectionNotification {
            state: state as i32,
            leader: vote.leader,
            zxid: vote.zxid,
            round,
            peer_epoch: vote.epoch,
            config: Some(self.config.to_string()),
        };
        let mut frame = Vec::new();
        let start = begin_frame(&mut frame);
        notification.write(&mut frame);
        end_frame(&mut frame, start);
        let patience = Duration::from_millis(GREETING_MS);
        timeout(patience, socket.write_all(&frame)).await.map_err(io::Error::other)?
    }

    /// Takes the notifications that have come.
    fn hear(&self, received: &mut Vec<u8>) -> io::Result<()> {
        let mut frames = Frames::new(received, Limits::new(NOTIFICATION_BYTES_MAX, 0));
        let unreadable =
            |error| Foreign::of(received).map_or_else(|| io::Error::other(error), io::Error::other);
        while let Some(payload) = frames.next_frame().map_err(unreadable)? {
            match ElectionNotification::read(payload) {
                Ok(said) => self.tell(Input::Notified(self.peer, notification(&said))),
                Err(error) => {
                    tracing::warn!(server = self.peer.0, %error, "a notification is left out");
                }
            }
        }
        received.drain(..frames.consumed());
        Ok(())
    }
}
