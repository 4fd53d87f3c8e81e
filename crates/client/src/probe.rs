//! Four-letter words that the client sends on a separate connection, before it moves to a server.

use std::time::Duration;

use formats::srvr::Mode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::address::Server;
use crate::shared::Shared;

const ISRO_TIMEOUT: Duration = Duration::from_secs(1);
const SRVR_TIMEOUT: Duration = Duration::from_secs(5);

/// More than the lines of `srvr` up to `Mode`.
const SRVR_BYTES_MAX: u64 = 4096;

/// Returns true if the server is not in read-only mode.
pub(crate) async fn is_writable(shared: &Shared, server: &Server) -> bool {
    send(shared, server, b"isro", 2, ISRO_TIMEOUT).await == b"rw"
}

/// Returns true if the server is reachable and part of a quorum. Every server allows `srvr`.
pub(crate) async fn is_serving(shared: &Shared, server: &Server) -> bool {
    let response = send(shared, server, b"srvr", SRVR_BYTES_MAX, SRVR_TIMEOUT).await;
    Mode::of_reply(&String::from_utf8_lossy(&response)).is_some_and(|mode| mode.is_member())
}

/// Returns as much of the response as arrives in time.
async fn send(
    shared: &Shared,
    server: &Server,
    word: &[u8],
    bytes_max: u64,
    timeout: Duration,
) -> Vec<u8> {
    let mut response = Vec::new();
    let exchange = async {
        let mut transport =
            shared.security.open_without_sasl(&*shared.runtime, server).await.ok()?;
        transport.write_all(word).await.and(transport.flush().await).ok()?;
        transport.take(bytes_max).read_to_end(&mut response).await.ok()
    };

    tokio::select! {
        biased;
        _ = exchange => {}
        () = shared.runtime.sleep(timeout) => {}
    }
    response
}
