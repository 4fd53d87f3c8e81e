//! Accepts the connections of browsers.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use httpd::Service;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::spawn_local;

use crate::app::App;
use crate::limits::Limits;
use crate::socket::Socket;

const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Backoff after a failed accept, which usually means that no file descriptor is free.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

pub(crate) async fn serve(
    listener: std::net::TcpListener,
    https: Option<tls::Context>,
    limits: Limits,
    app: App,
) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    let service = Rc::new(Service::new(app, IDLE_TIMEOUT, limits.unsent_bytes));
    let slots = Arc::new(Semaphore::new(limits.connections));

    while let Ok(slot) = slots.clone().acquire_owned().await {
        let Ok((stream, peer)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        let tls = https.as_ref().map(|context| context.server_config(peer.ip())).transpose();
        let (Ok(tls), Ok(())) = (tls, stream.set_nodelay(true)) else { continue };

        let service = service.clone();
        spawn_local(async move {
            service.serve(&Socket::new(stream, tls), peer).await;
            drop(slot);
        });
    }
    Ok(())
}
