//! TLS and SASL on the connections of a load.

use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::sync::Arc;

use sasl::{ClientLogin, Initiator, Service};
use tls::rustls::{self, ClientConnection};

use crate::error::BenchError;
use crate::protocol::read_buffer::ReadBuffer;

/// How the connections to one server are secured.
#[derive(Debug, Clone, Default)]
pub struct ServerSecurity {
    /// The TLS settings, and the name that the server's certificate must have.
    pub tls: Option<(Arc<tls::Context>, String)>,
    /// The SASL login, and the server's Kerberos principal.
    pub sasl: Option<(ClientLogin, String)>,
}

impl ServerSecurity {
    pub(crate) fn start_tls(&self, peer: IpAddr) -> Result<Option<Box<TlsLayer>>, BenchError> {
        let Some((context, host)) = &self.tls else { return Ok(None) };
        let mut connection = context.connect(host, peer).map_err(tls_failure)?;
        // The depth of the pipeline bounds the output.
        connection.set_buffer_limit(None);
        Ok(Some(Box::new(TlsLayer { connection, records: ReadBuffer::new(1024) })))
    }

    /// Only the first call for a server waits for the KDC.
    pub(crate) fn start_sasl(&self) -> Result<Option<Box<SaslExchange>>, BenchError> {
        let Some((login, server)) = &self.sasl else { return Ok(None) };
        let (initiator, token) = login.initiator(Service::Client, server).map_err(sasl_failure)?;
        Ok(Some(Box::new(SaslExchange { initiator, unsent: Some(token) })))
    }
}

/// A SASL exchange in progress.
pub(crate) struct SaslExchange {
    pub(crate) initiator: Initiator,
    pub(crate) unsent: Option<Vec<u8>>,
}

/// The TLS state of a connection.
pub(crate) struct TlsLayer {
    connection: ClientConnection,
    /// Received records. rustls itself would read only 4 KiB per system call.
    records: ReadBuffer,
}

impl TlsLayer {
    /// Encrypts all of `output`, and writes as much as the socket accepts.
    pub(crate) fn send(&mut self, output: &mut Vec<u8>, socket: &mut impl Write) -> io::Result<()> {
        self.connection.writer().write_all(output)?;
        output.clear();

        while self.connection.wants_write() {
            match self.connection.write_tls(socket) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Decrypts what has arrived into `input`. Returns false at the end of the stream.
    pub(crate) fn receive(
        &mut self,
        input: &mut ReadBuffer,
        socket: &mut impl Read,
    ) -> Result<bool, BenchError> {
        let is_open = self.records.fill(socket);
        let mut records = self.records.take_all();
        while !records.is_empty() {
            self.connection.read_tls(&mut records)?;
            self.connection.process_new_packets().map_err(tls_failure)?;
            if !input.fill(&mut self.connection.reader())? {
                return Ok(false);
            }
        }
        Ok(is_open?)
    }
}

fn tls_failure(error: rustls::Error) -> BenchError {
    BenchError::Security(format!("TLS failed: {}", tls::describe(&error)))
}

pub(crate) fn sasl_failure(error: sasl::Error) -> BenchError {
    BenchError::Security(format!("SASL failed: {error}"))
}
