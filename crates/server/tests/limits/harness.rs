//! An in-process server and a raw protocol client for the tests.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use base::{SessionId, Zxid};
use server::Server;
use server::config::{ServerConfig, Whitelist};
use tempfile::TempDir;
use wire::{
    AuthPacket, ConnectRequest, CreateRequest, Limits, OpCode, Reader, Record, ReplyHeader,
    RequestHeader, SetDataRequest, WatchRequest,
};

/// The timeout for anything that a test waits for.
pub const DEADLINE: Duration = Duration::from_secs(30);

/// A running server with a temporary data directory. Dropping it stops the server and removes the
/// data.
pub struct TestServer {
    server: Option<Server>,
    pub address: SocketAddr,
    _data: TempDir,
}

impl TestServer {
    /// Starts a server whose default configuration is modified by `change`.
    pub fn new(change: impl FnOnce(&mut ServerConfig)) -> TestServer {
        let data = tempfile::tempdir().unwrap();
        let ip = Ipv4Addr::LOCALHOST.into();
        let mut config = ServerConfig::with_defaults(Some(ip), 0, data.path().to_owned());
        config.whitelist = Whitelist::parse(Some("*"), false);
        config.txn_log.pre_alloc_kb = 64;
        change(&mut config);
        let server = Server::start(&config, &|| ()).unwrap();
        TestServer { address: server.address(), server: Some(server), _data: data }
    }

    /// Opens a connection without a handshake.
    pub fn open(&self) -> Client {
        let socket = TcpStream::connect(self.address).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        socket.set_write_timeout(Some(DEADLINE)).unwrap();
        Client { socket, out: Vec::new(), xid: 0 }
    }

    /// Opens a connection with a new session.
    pub fn client(&self) -> Client {
        let mut client = self.open();
        assert!(client.handshake(), "no session");
        client
    }

    /// Sends a four-letter word and returns the response.
    pub fn word(&self, word: &str) -> String {
        let mut client = self.open();
        client.socket.write_all(word.as_bytes()).unwrap();
        let mut answer = String::new();
        client.socket.read_to_string(&mut answer).unwrap();
        answer
    }

    /// The value of a metric in `mntr`.
    pub fn metric(&self, name: &str) -> i64 {
        let answer = self.word("mntr");
        let mut lines =
            answer.lines().filter_map(|line| line.strip_prefix("zk_")?.split_once('\t'));
        lines.find(|(key, _)| *key == name).unwrap().1.parse().unwrap()
    }

    /// Repeats a four-letter word until `find` matches the response.
    pub fn wait_for_word<T>(&self, word: &str, find: impl Fn(&str) -> Option<T>) -> T {
        let end = Instant::now() + DEADLINE;
        loop {
            let answer = self.word(word);
            if let Some(found) = find(&answer) {
                return found;
            }
            assert!(Instant::now() < end, "never came to pass in {word}: {answer}");
        }
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        if let Some(server) = self.server.take() {
            server.stop();
        }
    }
}

/// A reply or a watch event.
#[derive(Debug)]
pub struct Reply {
    pub header: ReplyHeader,
    pub body: Vec<u8>,
}

impl Reply {
    /// The data of a `getData` reply.
    pub fn data(&self) -> &[u8] {
        let len = u32::from_be_bytes(*self.body.first_chunk().unwrap()) as usize;
        &self.body[4..4 + len]
    }
}

/// A client socket with a buffer of requests to send together.
pub struct Client {
    pub socket: TcpStream,
    out: Vec<u8>,
    xid: i32,
}

impl Client {
    /// Requests a session. Returns true if the server responds.
    pub fn handshake(&mut self) -> bool {
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 30_000,
            session: SessionId::NONE,
            password: Some(&[0; 16]),
            read_only: Some(false),
        };
        let start = wire::begin_frame(&mut self.out);
        request.write(&mut self.out);
        wire::end_frame(&mut self.out, start);
        self.flush();
        self.frame().is_some()
    }

    /// Clones the socket, for use by another thread.
    pub fn duplicate(&self) -> Client {
        Client { socket: self.socket.try_clone().unwrap(), out: Vec::new(), xid: 0 }
    }

    /// Buffers a request and returns its xid.
    pub fn queue(&mut self, op: OpCode, body: impl FnOnce(&mut Vec<u8>)) -> i32 {
        self.xid += 1;
        let start = wire::begin_frame(&mut self.out);
        RequestHeader { xid: self.xid, op: op.code() }.write(&mut self.out);
        body(&mut self.out);
        wire::end_frame(&mut self.out, start);
        self.xid
    }

    pub fn queue_create(&mut self, path: &str, data: &[u8]) {
        let world = wire::Acl { perms: 31, id: wire::Id::new("world", "anyone") };
        let (op, path) = (OpCode::Create, path.into());
        let (data, acl) = (Some(data), Some(vec![world]));
        let request = CreateRequest { op, path, data, acl, flags: 0, ttl_ms: 0 };
        self.queue(op, |out| request.write(out));
    }

    pub fn queue_set(&mut self, path: &str, data: &[u8]) -> i32 {
        let request = SetDataRequest { path: path.into(), data: Some(data), version: -1 };
        self.queue(OpCode::SetData, |out| request.write(out))
    }

    pub fn queue_get(&mut self, path: &str) -> i32 {
        let request = WatchRequest { path: path.into(), watch: false };
        self.queue(OpCode::GetData, |out| request.write(out))
    }

    pub fn queue_auth(&mut self, name: &str) {
        let packet =
            AuthPacket { kind: 0, scheme: Some("digest".into()), auth: Some(name.as_bytes()) };
        self.queue(OpCode::Auth, |out| packet.write(out));
    }

    /// Sends the buffered requests.
    pub fn flush(&mut self) {
        // If the server has closed the connection, the next read shows it.
        let _ = self.socket.write_all(&self.out);
        self.out.clear();
    }

    /// Reads the next reply. Returns `None` if the server has closed the connection.
    pub fn reply(&mut self) -> Option<Reply> {
        let frame = self.frame()?;
        let mut input = Reader::new(&frame, Limits::default());
        Some(Reply { header: input.read().unwrap(), body: input.rest().to_vec() })
    }

    /// Sends the buffered requests and asserts that the next reply is a success.
    pub fn expect_ok(&mut self) -> Reply {
        self.flush();
        let reply = self.reply().unwrap();
        assert_eq!(reply.header.err, 0);
        reply
    }

    fn frame(&mut self) -> Option<Vec<u8>> {
        let mut len = [0; 4];
        self.fill(&mut len)?;
        let mut payload = vec![0; u32::from_be_bytes(len) as usize];
        self.fill(&mut payload)?;
        Some(payload)
    }

    /// Returns `None` if the connection has closed. Panics on a read timeout.
    fn fill(&mut self, bytes: &mut [u8]) -> Option<()> {
        match self.socket.read_exact(bytes) {
            Ok(()) => Some(()),
            Err(error) => {
                let waited = std::io::ErrorKind::WouldBlock;
                assert_ne!(error.kind(), waited, "no answer in time");
                None
            }
        }
    }
}
