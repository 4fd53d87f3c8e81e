//! Errors of settings and stores, and the causes of failed handshakes.

use std::path::PathBuf;
use std::sync::Arc;

use rustls::AlertDescription::{HandshakeFailure, InternalError, ProtocolVersion};
use rustls::{CertificateError, OtherError};

/// The remedy for an unusable key (C-062).
pub(crate) const SUPPORTED_KEYS: &str =
    "RSA with 2048 to 8192 bits, EC on P-256, P-384 or P-521, or Ed25519";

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
    let remedy = || {
        format!(
            "both sides need a common version (TLS 1.2 or 1.3), a suite with ECDHE and GCM or \
             ChaCha20, and keys that are {SUPPORTED_KEYS}"
        )
    };
    match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(cause)) => cause.to_string(),
        rustls::Error::NoCertificatesPresented => {
            format!(
                "the peer sent no certificate; it needs one from a trusted issuer, \
             whose key is {SUPPORTED_KEYS}"
            )
        }
        rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => {
            "the peer does not speak TLS".into()
        }
        rustls::Error::PeerIncompatible(_) => {
            format!("no common protocol version, cipher suite or key type ({error}); {}", remedy())
        }
        // rustls has no variant for a key resolver that finds no key for the peer's suites.
        rustls::Error::General(text) if text == "no server certificate chain resolved" => {
            format!("no common cipher suite or key type; {}", remedy())
        }
        // Java reports an internal error if it cannot sign with any scheme that is offered.
        rustls::Error::AlertReceived(HandshakeFailure | InternalError | ProtocolVersion) => {
            format!("{error}; the peer's log has the cause; {}", remedy())
        }
        _ => error.to_string(),
    }
}
