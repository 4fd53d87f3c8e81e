//! Warnings about peers that connect from an address that their certificates do not name (C-170).

use std::collections::HashSet;

use parking_lot::Mutex;
use tls::NameCheck;
use tokio::task::spawn_blocking;

use super::stream::TlsStream;

/// Bounds the memory, the lookups and the warnings over the life of a server.
const CHECKS_MAX: usize = 256;

/// The checks that have run, each with the names of its certificate.
#[derive(Debug, Default)]
pub(super) struct NameWarnings(Mutex<HashSet<(NameCheck, String)>>);

impl NameWarnings {
    /// Checks each peer and certificate once, in the background, so that DNS delays no election.
    pub(super) fn check(&self, stream: &TlsStream, check: NameCheck) {
        let Some(info) = stream.peer_certificate() else { return };
        let names = format!("{:?}", (&info.common_name, &info.dns_names, &info.addresses));
        let mut checked = self.0.lock();
        if checked.len() >= CHECKS_MAX || !checked.insert((check.clone(), names)) {
            return;
        }

        spawn_blocking(move || {
            if let Err(cause) = check.verify(&info) {
                tracing::warn!(
                    subject = info.subject,
                    %cause,
                    "accepted a connection whose certificate names another host; issue one with the \
                     member's address, or set ssl.quorum.clientHostnameVerification=false"
                );
            }
        });
    }
}
