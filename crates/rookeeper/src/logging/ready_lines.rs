//! The lines of Java's log that test fixtures and start scripts wait for (C-201).

use std::net::{Ipv4Addr, SocketAddr};

use config::ServerConfig;

/// Logs the lines, which must follow the loading of the data. A member does not wait for a quorum,
/// because the waiting programs start one member after another.
pub(crate) fn log(config: &ServerConfig, client: SocketAddr, admin: Option<SocketAddr>) {
    if let Some((settings, address)) = config.http.admin.as_ref().zip(admin) {
        let ip = address.ip();
        let ip = if ip.is_unspecified() { Ipv4Addr::UNSPECIFIED.into() } else { ip };
        let port = address.port();
        let url = &settings.command_url;
        tracing::info!("Started AdminServer on address {ip}, port {port} and command URL {url}");
    }

    if client.ip().is_unspecified() {
        // Java's spelling depends on the image and its version, and programs match either.
        tracing::info!("binding to port /0.0.0.0:{}", client.port());
        tracing::info!("binding to port 0.0.0.0/0.0.0.0:{}", client.port());
    } else {
        tracing::info!("binding to port /{client}");
    }

    // In an ensemble, this line would claim that the member leads.
    if config.ensemble.is_none() {
        let reconfig = config.features.reconfig;
        tracing::info!("PrepRequestProcessor (sid:0) started, reconfigEnabled={reconfig}");
    }

    let audit = if config.audit.is_some() { "enabled" } else { "disabled" };
    tracing::info!("ZooKeeper audit is {audit}.");
}
