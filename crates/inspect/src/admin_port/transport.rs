//! Runs ureq on a stream that is already connected, and has its own TLS and timeouts.

use std::fmt::Debug;
use std::io::{self, ErrorKind, Read, Write};
use std::sync::Mutex;

use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{self, Buffers, ConnectionDetails, LazyBuffers, NextTimeout};
use ureq::{Agent, Error};

/// A connection, with or without TLS.
pub trait Stream: Read + Write + Debug + Send + Sync {}

impl<T: Read + Write + Debug + Send + Sync> Stream for T {}

/// Returns an agent for one request on `stream`. To the agent, the scheme is always `http`.
pub(super) fn agent(config: Config, stream: Box<dyn Stream>, authorization: &str) -> Agent {
    let buffers = LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size());
    let transport =
        Transport { stream, buffers, header: format!("Authorization: {authorization}\r\n") };
    Agent::with_parts(config, Connected(Mutex::new(Some(transport))), NoLookup)
}

#[derive(Debug)]
struct NoLookup;

impl Resolver for NoLookup {
    fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        Ok(self.empty())
    }
}

#[derive(Debug)]
struct Connected(Mutex<Option<Transport>>);

impl transport::Connector for Connected {
    type Out = Transport;

    fn connect(&self, _: &ConnectionDetails, _: Option<()>) -> Result<Option<Transport>, Error> {
        Ok(self.0.lock().ok().and_then(|mut transport| transport.take()))
    }
}

#[derive(Debug)]
struct Transport {
    stream: Box<dyn Stream>,
    buffers: LazyBuffers,
    /// Inserted after the request line, because ureq refuses a password that is not ASCII.
    header: String,
}

impl transport::Transport for Transport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, _: NextTimeout) -> Result<(), Error> {
        let output = &self.buffers.output()[..amount];
        let header = std::mem::take(&mut self.header);
        let at = output.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        self.stream.write_all(&[&output[..at], header.as_bytes(), &output[at..]].concat())?;
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, _: NextTimeout) -> Result<bool, Error> {
        let amount = loop {
            match self.stream.read(self.buffers.input_append_buf()) {
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error)
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) =>
                {
                    return Err(
                        io::Error::other("timed out waiting for the server; see its log").into()
                    );
                }
                // Hide the kind: ureq takes a reset or truncated TLS for the end of the body.
                read => break read.map_err(io::Error::other)?,
            }
        };
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    fn is_open(&mut self) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_silent_server_is_reported_as_a_timeout() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        socket.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
        let agent = agent(Agent::config_builder().proxy(None).build(), Box::new(socket), "");
        let error = agent.get("http://localhost/").call().unwrap_err();
        assert!(error.to_string().contains("timed out waiting"), "{error}");
    }
}
