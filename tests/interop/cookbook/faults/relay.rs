//! A relay between one program and a server. It can withhold a chosen reply, so that a fault
//! strikes while the program cannot know the outcome of its request.

use std::collections::HashMap;
use std::future::pending;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};

use anyhow::Result;
use harness::client::reader;
use harness::{ports, wait_until};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use wire::{ConnectResponse, Limits, OpCode, ReplyHeader, RequestHeader};

use crate::interop::cookbook::programs::DEADLINE;

/// The successful requests of one kind that contain a text, in their path or in their data.
#[derive(Clone, Copy, Debug)]
pub enum Pattern {
    Read(&'static str),
    Write(&'static str),
}

impl Pattern {
    fn matches(self, request: &Request) -> bool {
        let (is_write, text) = match self {
            Pattern::Read(text) => (false, text),
            Pattern::Write(text) => (true, text),
        };
        request.is_write == is_write && request.text.contains(text)
    }
}

struct Request {
    is_write: bool,
    text: String,
}

#[derive(Default)]
struct State {
    /// Where new connections go. While this is `None`, they are closed at once.
    server: Option<SocketAddr>,
    /// The number of the latest connection, counted from 1.
    latest: usize,
    /// The connections up to this number pass no more replies.
    last_muted: usize,
    trap: Option<Pattern>,
    answered: Vec<Request>,
    pings: usize,
    handshakes: Vec<ConnectResponse>,
}

impl State {
    fn mute(&mut self) {
        self.last_muted = self.latest;
        self.server = None;
    }
}

pub struct Relay {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
    connections: Arc<Mutex<JoinSet<Result<()>>>>,
    _runtime: Runtime,
}

impl Relay {
    pub fn start(server: SocketAddr) -> Result<Relay> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_io().build()?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::free(1)));
        let listener = runtime.block_on(TcpListener::bind(address))?;

        let state = Arc::new(Mutex::new(State { server: Some(server), ..State::default() }));
        let connections = Arc::new(Mutex::new(JoinSet::new()));
        runtime.spawn(accept(listener, state.clone(), connections.clone()));
        Ok(Relay { address, state, connections, _runtime: runtime })
    }

    /// Passes no more replies, and admits no connection until [`Relay::open`].
    pub fn mute(&self) {
        self.state().mute();
    }

    /// Mutes the relay just before the next reply to such a request.
    pub fn mute_at(&self, pattern: Pattern) {
        self.state().trap = Some(pattern);
    }

    pub fn wait_until_muted(&self) -> Result<()> {
        wait_until("a reply is withheld", DEADLINE, || Ok(self.state().server.is_none()))
    }

    /// Waits until the program has been sent the reply to such a request.
    pub fn wait_for_reply(&self, pattern: Pattern) -> Result<()> {
        wait_until(&format!("{pattern:?} is answered"), DEADLINE, || {
            Ok(self.state().answered.iter().any(|request| pattern.matches(request)))
        })
    }

    /// Waits for the next ping, which a client sends when it has nothing else to ask.
    pub fn wait_until_idle(&self) -> Result<()> {
        let pings = self.state().pings;
        wait_until("the program is idle", DEADLINE, || Ok(self.state().pings > pings))
    }

    /// Closes the connections.
    pub fn cut(&self) {
        self.connections.lock().unwrap().abort_all();
    }

    /// Sends new connections to `server`.
    pub fn open(&self, server: SocketAddr) {
        self.state().server = Some(server);
    }

    /// The servers' answers to the program's attempts to open or resume a session.
    pub fn handshakes(&self) -> Vec<ConnectResponse> {
        self.state().handshakes.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

async fn accept(
    listener: TcpListener,
    state: Arc<Mutex<State>>,
    connections: Arc<Mutex<JoinSet<Result<()>>>>,
) {
    while let Ok((client, _)) = listener.accept().await {
        let mut now = state.lock().unwrap();
        let Some(server) = now.server else { continue };
        now.latest += 1;

        let link = Link { number: now.latest, state: state.clone(), in_flight: Mutex::default() };
        connections.lock().unwrap().spawn(link.run(client, server));
    }
}

/// One connection.
struct Link {
    number: usize,
    state: Arc<Mutex<State>>,
    /// The unanswered requests, by xid.
    in_flight: Mutex<HashMap<i32, Request>>,
}

impl Link {
    async fn run(self, mut client: TcpStream, server: SocketAddr) -> Result<()> {
        let mut server = TcpStream::connect(server).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;

        // A four-letter word would pass for the length of a frame of gigabytes.
        let mut first = [0];
        client.peek(&mut first).await?;
        if first[0].is_ascii_alphabetic() {
            return Ok(copy_bidirectional(&mut client, &mut server).await.map(drop)?);
        }

        let (from_client, to_client) = client.split();
        let (from_server, to_server) = server.split();
        let outcome = tokio::select! {
            outcome = self.pass_requests(from_client, to_server) => outcome,
            outcome = self.pass_replies(from_server, to_client) => outcome,
        };

        // A muted connection does not pass on its end either.
        if self.number <= self.state.lock().unwrap().last_muted {
            pending::<()>().await;
        }
        outcome
    }

    async fn pass_requests(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> Result<()> {
        to.write_all(&read_frame(&mut from).await?).await?;

        loop {
            let frame = read_frame(&mut from).await?;
            let header: RequestHeader = reader(&frame[4..]).read()?;
            if header.op == OpCode::Ping.code() {
                self.state.lock().unwrap().pings += 1;
            }

            let request = Request {
                is_write: OpCode::from_code(header.op).is_some_and(OpCode::is_write),
                text: String::from_utf8_lossy(&frame).into_owned(),
            };
            self.in_flight.lock().unwrap().insert(header.xid, request);
            to.write_all(&frame).await?;
        }
    }

    async fn pass_replies(&self, mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) -> Result<()> {
        let frame = read_frame(&mut from).await?;
        let handshake = ConnectResponse::decode(&frame[4..], Limits::default())?;
        self.state.lock().unwrap().handshakes.push(handshake);
        to.write_all(&frame).await?;

        loop {
            let frame = read_frame(&mut from).await?;
            if !self.admit(reader(&frame[4..]).read()?) {
                return Ok(());
            }
            to.write_all(&frame).await?;
        }
    }

    /// Records a reply, and returns false if the program must not get it.
    fn admit(&self, reply: ReplyHeader) -> bool {
        let mut state = self.state.lock().unwrap();
        let request = self.in_flight.lock().unwrap().remove(&reply.xid);
        if let Some(request) = request.filter(|_| reply.err == 0) {
            match state.trap.take_if(|trap| trap.matches(&request)) {
                Some(_) => state.mute(),
                None => state.answered.push(request),
            }
        }
        self.number > state.last_muted
    }
}

/// Reads a frame, with its length.
async fn read_frame(from: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>> {
    let length = from.read_u32().await?;
    let mut frame = length.to_be_bytes().to_vec();
    frame.resize(4 + usize::try_from(length)?, 0);
    from.read_exact(&mut frame[4..]).await?;
    Ok(frame)
}
