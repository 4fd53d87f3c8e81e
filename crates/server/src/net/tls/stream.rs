//! An established TLS connection.
//!
//! A write reports its plaintext as written only once all of its ciphertext is in the socket. So
//! the `SendBuffer` remains the only queue that callers know, and its limits and wake-ups work as
//! they do without TLS.

use std::cell::{Cell, RefCell};
use std::io::{self, BufRead, ErrorKind, IoSlice, Read, Write};

use bytes::{Buf, BytesMut};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tls::rustls::Connection;
use tokio::net::TcpStream;

use super::records::FrameCursor;

/// No further plaintext is encrypted ahead of the socket once there is this much, and no larger
/// piece at once.
const WRITE_BYTES_MAX: usize = 32 << 10;

/// The most frames that are encrypted ahead of the socket. rustls passes this many records to one
/// system call, and never shrinks its queue of them.
const WRITE_FRAMES_MAX: usize = 64;

/// The size of rustls's read buffer when it holds no large record, and of the smallest socket read.
const READ_BYTES_MIN: usize = 4 << 10;
const READ_BYTES_MAX: usize = 64 << 10;

/// The most ciphertext without plaintext that one read accepts, which is many times the largest
/// record. Otherwise a stream of empty records and key updates would occupy the thread.
const EMPTY_BYTES_MAX: usize = 256 << 10;

thread_local! {
    /// The target of every socket read, so that an idle connection needs no buffer of its own.
    static CIPHERTEXT: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_BYTES_MAX]);
    static IS_ENCRYPTION_DEFERRED: Cell<bool> = const { Cell::new(false) };
}

/// While it exists, this thread encrypts nothing: a TLS socket appears full, so the connection's
/// task takes over the write. The disk thread holds one, and so does a turn of the core.
pub(crate) struct DeferEncryption {
    was_deferred: bool,
}

impl DeferEncryption {
    pub(crate) fn on_this_thread() -> DeferEncryption {
        DeferEncryption { was_deferred: IS_ENCRYPTION_DEFERRED.replace(true) }
    }

    pub(crate) fn is_active() -> bool {
        IS_ENCRYPTION_DEFERRED.get()
    }
}

impl Drop for DeferEncryption {
    fn drop(&mut self) {
        IS_ENCRYPTION_DEFERRED.set(self.was_deferred);
    }
}

/// A socket with its TLS session.
pub(crate) struct TlsStream {
    pub(crate) socket: TcpStream,
    session: Mutex<Session>,
}

impl std::fmt::Debug for TlsStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TlsStream").field("socket", &self.socket).finish_non_exhaustive()
    }
}

struct Session {
    connection: Connection,
    /// Decrypted bytes that have not been read.
    received: BytesMut,
    /// True once the peer has sent `close_notify` or closed the socket.
    has_ended: bool,
    /// The length of the plaintext that is encrypted, but not yet reported as written.
    encrypted_bytes: usize,
    /// Set if each record must end with its frame.
    frames: Option<FrameCursor>,
}

impl TlsStream {
    /// Takes over a finished handshake, with any data that arrived together with its end.
    pub(super) fn new(socket: TcpStream, connection: Connection) -> io::Result<TlsStream> {
        Ok(TlsStream { socket, session: Mutex::new(Session::new(connection)?) })
    }

    /// Keeps each frame of the client protocol out of the records of other frames. Call this before
    /// the first write.
    pub(crate) fn end_records_with_frames(&self) {
        self.session.lock().frames = Some(FrameCursor::default());
    }

    /// The subject of the peer's certificate, if it sent one.
    pub(crate) fn peer_subject(&self) -> Option<String> {
        tls::peer_subject(&self.session.lock().connection)
    }

    /// The certificates that the peer has sent, leaf first.
    pub(super) fn peer_chain(&self) -> Vec<tls::rustls::pki_types::CertificateDer<'static>> {
        self.session.lock().connection.peer_certificates().unwrap_or_default().to_vec()
    }

    /// The peer's certificate, if it sent one.
    pub(super) fn peer_certificate(&self) -> Option<tls::CertificateInfo> {
        tls::CertificateInfo::parse(self.session.lock().connection.peer_certificates()?.first()?)
    }

    /// The number of decrypted bytes that wait to be read.
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.session.lock().received.len()
    }

    /// True if a read can succeed only once the socket is readable.
    pub(crate) fn needs_socket(&self) -> bool {
        let session = self.session.lock();
        session.received.is_empty() && !session.has_ended
    }

    /// Reads without blocking. Returns 0 at the end of the stream.
    pub(crate) fn try_read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut received = self.try_fill(buffer.len())?;
        let len = received.len().min(buffer.len());
        received.copy_to_slice(&mut buffer[..len]);
        if received.is_empty() {
            *received = BytesMut::new();
        }
        Ok(len)
    }

    /// Like [`TlsStream::try_read`], but appends all that is decrypted to `buffer`.
    pub(crate) fn try_read_buf(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        let received = std::mem::take(&mut *self.try_fill(READ_BYTES_MAX)?);
        buffer.extend_from_slice(&received);
        Ok(received.len())
    }

    /// Returns the decrypted bytes, of which there are none only at the end of the stream.
    fn try_fill(&self, wanted: usize) -> io::Result<MappedMutexGuard<'_, BytesMut>> {
        let mut session = self.session.lock();
        CIPHERTEXT.with_borrow_mut(|ciphertext| {
            let ciphertext = &mut ciphertext[..wanted.clamp(READ_BYTES_MIN, READ_BYTES_MAX)];
            session.fill(ciphertext, |buffer| crate::net::socket::try_read(&self.socket, buffer))
        })?;
        Ok(MutexGuard::map(session, |session| &mut session.received))
    }

    /// Writes without blocking. After `WouldBlock`, the next call must start with the same bytes.
    pub(crate) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        if DeferEncryption::is_active() {
            return Err(ErrorKind::WouldBlock.into());
        }

        let mut session = self.session.lock();
        if session.encrypted_bytes == 0 {
            session.encrypted_bytes = session.encrypt(bytes)?;
        }
        assert!(session.encrypted_bytes <= bytes.len(), "a blocked write was not repeated");

        match write_records(&mut session.connection, &self.socket)? {
            true => Ok(std::mem::take(&mut session.encrypted_bytes)),
            false => Err(ErrorKind::WouldBlock.into()),
        }
    }

    /// Sends `close_notify` if that is possible at once.
    pub(crate) fn notify_close(&self) {
        if !DeferEncryption::is_active() {
            let connection = &mut self.session.lock().connection;
            connection.send_close_notify();
            // The connection is closed anyway.
            let _ = write_records(connection, &self.socket);
        }
    }
}

impl Session {
    fn new(mut connection: Connection) -> io::Result<Session> {
        // `encrypt` bounds the output itself. At its own limit, rustls would cut a piece short.
        connection.set_buffer_limit(None);
        let mut session = Session {
            connection,
            received: BytesMut::new(),
            has_ended: false,
            encrypted_bytes: 0,
            frames: None,
        };

        session.take_plaintext()?;
        session.shrink_read_buffer();
        Ok(session)
    }

    /// Encrypts a start of `bytes`, and returns its length. Each piece gets records of its own.
    fn encrypt(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut len = 0;
        for _ in 0..WRITE_FRAMES_MAX {
            if len == bytes.len() || len >= WRITE_BYTES_MAX {
                break;
            }

            let rest = &bytes[len..];
            let piece = match &mut self.frames {
                Some(frames) => frames.take(rest, WRITE_BYTES_MAX),
                None => &rest[..rest.len().min(WRITE_BYTES_MAX)],
            };
            self.connection.writer().write_all(piece)?;
            len += piece.len();
        }
        Ok(len)
    }

    /// Reads through the buffer `ciphertext` until there is plaintext or the stream has ended.
    fn fill(
        &mut self,
        ciphertext: &mut [u8],
        mut read: impl FnMut(&mut [u8]) -> io::Result<usize>,
    ) -> io::Result<()> {
        let mut read_bytes = 0;
        while self.received.is_empty() && !self.has_ended {
            if read_bytes > EMPTY_BYTES_MAX {
                let problem = "the peer sent too many TLS records without data";
                return Err(io::Error::new(ErrorKind::InvalidData, problem));
            }

            let len = read(ciphertext)?;
            read_bytes += len;
            match len {
                0 => self.has_ended = true,
                len => self.decrypt(&ciphertext[..len])?,
            }
        }
        Ok(())
    }

    fn decrypt(&mut self, mut ciphertext: &[u8]) -> io::Result<()> {
        self.received.reserve(ciphertext.len());
        while !ciphertext.is_empty() && !self.has_ended {
            self.has_ended = self.connection.read_tls(&mut ciphertext)? == 0;
            let processed = self.connection.process_new_packets();
            processed.map_err(|it| io::Error::new(ErrorKind::InvalidData, tls::describe(&it)))?;
            self.take_plaintext()?;
        }
        self.shrink_read_buffer();
        Ok(())
    }

    fn take_plaintext(&mut self) -> io::Result<()> {
        let mut reader = self.connection.reader();
        loop {
            let len = match reader.fill_buf() {
                Ok([]) => break,
                Ok(chunk) => {
                    self.received.extend_from_slice(chunk);
                    chunk.len()
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error),
            };
            reader.consume(len);
        }

        self.has_ended = true;
        Ok(())
    }

    /// rustls frees the space of a large record only when it next prepares to read.
    fn shrink_read_buffer(&mut self) {
        struct NotReady;
        impl Read for NotReady {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(ErrorKind::WouldBlock.into())
            }
        }
        let _ = self.connection.read_tls(&mut NotReady);
    }
}

/// Writes the pending records. Returns true if the socket took them all.
pub(super) fn write_records(connection: &mut Connection, socket: &TcpStream) -> io::Result<bool> {
    while connection.wants_write() {
        match connection.write_tls(&mut NonBlocking(socket)) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            written => written?,
        };
    }
    Ok(true)
}

/// Gives rustls the `std::io` view of a socket.
pub(super) struct NonBlocking<'s>(pub(super) &'s TcpStream);

impl Read for NonBlocking<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, chunks: &[IoSlice<'_>]) -> io::Result<usize> {
        match chunks {
            // `send` is cheaper than `writev`.
            [only] => self.0.try_write(only),
            _ => self.0.try_write_vectored(chunks),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tls::rustls::crypto::aws_lc_rs::default_provider;
    use tls::rustls::version::TLS13;
    use tls::rustls::{
        ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection,
    };

    use super::*;

    fn take_records(connection: &mut Connection) -> Vec<u8> {
        let mut records = Vec::new();
        while connection.wants_write() {
            connection.write_tls(&mut records).unwrap();
        }
        records
    }

    /// Reads from a peer that sends this many session tickets, which carry no data, and then data.
    fn read_after_tickets(tickets: usize) -> io::Result<BytesMut> {
        let own = rcgen::generate_simple_self_signed(["peer".to_owned()]).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(own.cert.der().clone()).unwrap();
        let provider = Arc::new(default_provider());
        let client = ClientConfig::builder_with_provider(provider.clone());
        let client = client.with_protocol_versions(&[&TLS13]).unwrap();
        let client = client.with_root_certificates(roots).with_no_client_auth();
        let server = ServerConfig::builder_with_provider(provider);
        let server = server.with_protocol_versions(&[&TLS13]).unwrap().with_no_client_auth();
        let mut server =
            server.with_single_cert(vec![own.cert.into()], own.signing_key.into()).unwrap();
        server.send_tls13_tickets = tickets;
        // rustls limits a run of records that each end within a message, so these are small.
        server.max_fragment_size = Some(32);
        let client = ClientConnection::new(Arc::new(client), "peer".try_into().unwrap()).unwrap();
        let mut from = Connection::from(client);
        let mut to = Connection::from(ServerConnection::new(Arc::new(server)).unwrap());
        for _ in 0..3 {
            to.read_tls(&mut &take_records(&mut from)[..]).unwrap();
            to.process_new_packets().unwrap();
            (from, to) = (to, from);
        }
        let mut records = take_records(&mut from);
        from.writer().write_all(b"data").unwrap();
        records.extend(take_records(&mut from));
        let (mut session, mut unread) = (Session::new(to)?, &records[..]);
        session.fill(&mut [0; READ_BYTES_MIN], |buffer| unread.read(buffer))?;
        Ok(session.received)
    }

    #[test]
    fn a_read_gives_up_on_too_many_records_without_data() {
        assert_eq!(read_after_tickets(500).unwrap(), b"data"[..]);
        let error = read_after_tickets(3000).unwrap_err();
        assert!(error.to_string().contains("without data"), "{error}");
    }
}
