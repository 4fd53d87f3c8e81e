//! A TCP port forwarder, which hides from a client which server it reaches.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::Result;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

/// Forwards connections until it is dropped.
#[derive(Debug)]
pub struct PortForwarder {
    _runtime: Runtime,
}

impl PortForwarder {
    /// Forwards `port` of 127.0.0.1 to `target`.
    ///
    /// # Errors
    /// Returns an error if the port cannot be bound.
    pub fn start(port: u16, target: SocketAddr) -> Result<Self> {
        Self::with_filter(port, target, |_| true)
    }

    /// Like [`start`](Self::start), but closes a connection unless `admits` accepts its first bytes.
    ///
    /// # Errors
    /// Returns an error if the port cannot be bound.
    pub fn with_filter(
        port: u16,
        target: SocketAddr,
        admits: impl Fn(&[u8]) -> bool + Clone + Send + 'static,
    ) -> Result<Self> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_io().build()?;
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, port)))?;
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(client, target, admits.clone()));
            }
        });
        Ok(Self { _runtime: runtime })
    }
}

async fn forward(
    mut client: TcpStream,
    target: SocketAddr,
    admits: impl Fn(&[u8]) -> bool,
) -> Result<()> {
    let mut server = TcpStream::connect(target).await?;
    let mut first = [0; 16];
    let count = client.peek(&mut first).await?;
    if admits(&first[..count]) {
        copy_bidirectional(&mut client, &mut server).await?;
    }
    Ok(())
}
