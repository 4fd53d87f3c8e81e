//! Errors of settings and stores, and the causes of failed handshakes.

use std::path::PathBuf;
use std::sync::Arc;

use rustls::{CertificateError, OtherError};

/// Why TLS cannot be set up. The message names the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A setting is missing or has an unusable value.
    #[error("{key}: {problem}")]
    Setting {
        /// The property, without `zookeeper.`.
        key: String,
        /// What is wrong, and the remedy.
        problem: String,
    },
    /// A store or a password file is unusable.
    #[error("cannot use {} ({key}): {problem}", path.display())]
    File {
        /// The property that names the file, without `zookeeper.`.
        key: String,
        /// The file.
        path: PathBuf,
        /// What is wrong, and the remedy.
        problem: String,
    },
}

/// Why a peer's certificate is refused.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Refusal(pub(crate) String);

impl From<Refusal> for rustls::Error {
    fn from(refusal: Refusal) -> Self {
        Self::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(refusal))))
    }
}

/// Returns the cause of a failed handshake, in words for an operator.
pub fn describe(error: &rustls::Error) -> String {
    match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(cause)) => cause.to_string(),
        rustls::Error::NoCertificatesPresented => {
            "the peer sent no certificate; it has none, or none from a trusted issuer".into()
        }
        rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => {
            "the peer does not speak TLS".into()
        }
        rustls::Error::PeerIncompatible(_) => {
            format!("no common protocol version, cipher suite or key type ({error})")
        }
        _ => error.to_string(),
    }
}
