//! The null server: an upper bound on the performance of a real server.
//!
//! It does only unavoidable work. It parses frames, assigns sessions and answers reads with a
//! constant. It appends writes to a preallocated file and calls fdatasync once per event loop
//! iteration (group commit). It stores no znodes, so a load against it must not check values.

mod client;
mod log;
mod responder;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use mio::{Events, Interest, Poll, Token, Waker};

use self::client::Client;
use self::log::Log;
use self::responder::{Effect, Responder};
use crate::error::BenchError;
use crate::protocol::encoder::Encoder;
use crate::protocol::frame::EVENT_XID;

const LISTENER: Token = Token(usize::MAX);
const WAKER: Token = Token(usize::MAX - 1);

/// Configuration of a null server.
#[derive(Debug, Clone)]
pub struct NullSettings {
    /// The listen address. With port 0, the system chooses a port.
    pub address: SocketAddr,
    /// The directory of the log file.
    pub dir: PathBuf,
    /// Length of the value that every read returns, in bytes.
    pub value_bytes: usize,
}

/// A server that speaks the client protocol but stores no znodes.
pub struct NullServer {
    poll: Poll,
    listener: mio::net::TcpListener,
    clients: Vec<Option<Client>>,
    free: Vec<usize>,
    log: Log,
    responder: Responder,
    /// Clients whose output waits for this iteration's fsync.
    waiting: Vec<usize>,
    stop: Arc<AtomicBool>,
    waker: Arc<Waker>,
}

/// Stops a null server from another thread.
#[derive(Clone)]
pub struct NullStopper {
    stop: Arc<AtomicBool>,
    waker: Arc<Waker>,
}

impl NullStopper {
    /// Makes [`NullServer::serve`] return after its current iteration.
    ///
    /// # Errors
    /// Returns an error if the event loop cannot be woken.
    pub fn stop(&self) -> Result<(), BenchError> {
        self.stop.store(true, Ordering::Release);
        Ok(self.waker.wake()?)
    }
}

impl NullServer {
    /// Binds the listener and creates the log file.
    ///
    /// # Errors
    /// Returns an error if the address is in use or the file cannot be written.
    pub fn bind(settings: &NullSettings) -> Result<Self, BenchError> {
        let listener = TcpListener::bind(settings.address)?;
        // The standard library uses a backlog of 128; a burst of sessions needs more.
        rustix::net::listen(&listener, 4096).map_err(io::Error::from)?;
        listener.set_nonblocking(true)?;

        let poll = Poll::new()?;
        let mut listener = mio::net::TcpListener::from_std(listener);
        poll.registry().register(&mut listener, LISTENER, Interest::READABLE)?;
        let waker = Arc::new(Waker::new(poll.registry(), WAKER)?);

        Ok(Self {
            poll,
            listener,
            clients: Vec::new(),
            free: Vec::new(),
            log: Log::create(&settings.dir)?,
            responder: Responder::new(settings.value_bytes),
            waiting: Vec::new(),
            stop: Arc::default(),
            waker,
        })
    }

    /// Returns the listen address.
    ///
    /// # Errors
    /// Returns an error if the socket's address cannot be read.
    pub fn address(&self) -> Result<SocketAddr, BenchError> {
        Ok(self.listener.local_addr()?)
    }

    /// Returns a handle that stops the server.
    #[must_use]
    pub fn stopper(&self) -> NullStopper {
        NullStopper { stop: Arc::clone(&self.stop), waker: Arc::clone(&self.waker) }
    }

    /// Serves until stopped.
    ///
    /// # Errors
    /// Returns an error if writing the log or a system call fails. A client's error only closes its
    /// connection.
    pub fn serve(&mut self) -> Result<(), BenchError> {
        let mut events = Events::with_capacity(4096);
        while !self.stop.load(Ordering::Acquire) {
            match self.poll.poll(&mut events, None) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                other => other?,
            }

            for event in &events {
                match event.token() {
                    LISTENER => self.accept()?,
                    WAKER => {}
                    Token(slot) => self.handle_client(slot),
                }
            }

            self.log.sync()?;
            while let Some(slot) = self.waiting.pop() {
                self.send(slot);
            }
        }
        Ok(())
    }

    fn accept(&mut self) -> Result<(), BenchError> {
        loop {
            match self.listener.accept() {
                Ok((mut socket, _)) => {
                    socket.set_nodelay(true)?;
                    let slot = self.free.pop().unwrap_or(self.clients.len());
                    let interest = Interest::READABLE | Interest::WRITABLE;
                    self.poll.registry().register(&mut socket, Token(slot), interest)?;
                    if slot == self.clients.len() {
                        self.clients.push(None);
                    }
                    self.clients[slot] = Some(Client::new(socket));
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Handles all buffered requests of a client. Replies to writes are sent after this iteration's
    /// fsync.
    fn handle_client(&mut self, slot: usize) {
        let Some(client) = self.clients.get_mut(slot).and_then(Option::as_mut) else { return };
        let open = client.receive();

        let mut writes = false;
        let mut changed = None;
        while let Ok(Some(effect)) = client.handle_next(&mut self.responder, &mut self.log) {
            match effect {
                Effect::Read => {}
                Effect::Write => writes = true,
                Effect::Changed(path) => {
                    writes = true;
                    changed = Some(path);
                }
            }
        }

        if !open || client.is_broken() {
            return self.drop_client(slot);
        }

        if writes {
            self.waiting.push(slot);
        } else {
            self.send(slot);
        }
        if let Some(path) = changed {
            self.trigger_watches(&path);
        }
    }

    /// Queues an event for each client that watches `path`, to be sent once the change is durable.
    fn trigger_watches(&mut self, path: &[u8]) {
        for (slot, client) in self.clients.iter_mut().enumerate() {
            let Some(client) = client else { continue };
            if !client.fires(path) {
                continue;
            }

            Encoder::new(client.output()).frame(|e| {
                e.int(EVENT_XID);
                e.long(-1);
                e.int(0);
                e.int(3);
                e.int(3);
                e.buffer(path);
            });
            self.waiting.push(slot);
        }
    }

    fn send(&mut self, slot: usize) {
        let Some(client) = self.clients.get_mut(slot).and_then(Option::as_mut) else { return };
        if client.send().is_err() || client.is_finished() {
            self.drop_client(slot);
        }
    }

    fn drop_client(&mut self, slot: usize) {
        if self.clients[slot].take().is_some() {
            self.free.push(slot);
        }
    }
}
