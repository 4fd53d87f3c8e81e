//! The checks of a peer's certificate: path, usage, name and revocation, in that order.
//!
//! The checks that use the network come after the path, so only a certificate from a trusted
//! issuer can cause a lookup or name a URL.

pub(crate) mod fetch;
pub(crate) mod names;
pub(crate) mod ocsp;
pub(crate) mod path;
pub(crate) mod revocation;
mod signature;

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use self::names::NameCheck;
use self::path::TrustStore;
use self::revocation::RevocationChecker;
pub(crate) use self::signature::is_issued_by;
use crate::certificate::{self, CertificateInfo, Side};
use crate::error::Refusal;

/// The verifier for one connection.
#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) trust: Arc<TrustStore>,
    pub(crate) name_check: NameCheck,
    pub(crate) revocation: Option<Arc<RevocationChecker>>,
    pub(crate) is_mandatory: bool,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        side: Side,
        now: UnixTime,
    ) -> Result<(), Refusal> {
        let info = CertificateInfo::parse(leaf).ok_or_else(malformed)?;
        let refuse = |cause| Refusal(format!("certificate {:?} refused: {cause}", info.subject));
        let path = self.trust.build_path(leaf, intermediates, side, now).map_err(refuse)?;
        self.name_check.verify(&info).map_err(refuse)?;
        match &self.revocation {
            Some(checker) => checker.check(&path, now.as_secs().cast_signed()).map_err(refuse),
            None => Ok(()),
        }
    }

    /// Checks against the bare public key, because rustls's own functions reject version 1.
    fn verify_handshake(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
        is_tls13: bool,
    ) -> Result<HandshakeSignatureValid, Error> {
        let leaf = certificate::parse(leaf).ok_or_else(malformed)?;
        let key = SubjectPublicKeyInfoDer::from(leaf.public_key().raw);
        let is_valid = if is_tls13 {
            verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms).is_ok()
        } else {
            let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| malformed())?;
            let schemes = self.algorithms.mapping.iter().filter(|entry| entry.0 == signed.scheme);
            let mut algorithms = schemes.flat_map(|entry| entry.1);
            algorithms.any(|&with| key.verify_signature(with, message, signed.signature()).is_ok())
        };
        if !is_valid {
            let cause = "invalid handshake signature: the peer lacks its certificate's key, \
                         or has an RSA key of less than 2048 bits";
            return Err(Refusal(cause.into()).into());
        }
        Ok(HandshakeSignatureValid::assertion())
    }
}

fn malformed() -> Refusal {
    Refusal("the peer's certificate is malformed".into())
}

/// The methods that rustls's two verifier traits have in common.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            leaf: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.verify_handshake(message, leaf, signed, false)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            leaf: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.verify_handshake(message, leaf, signed, true)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(leaf, intermediates, Side::Server, now)?;
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for Verifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.trust.hints()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify(leaf, intermediates, Side::Client, now)?;
        Ok(ClientCertVerified::assertion())
    }

    signature_methods!();
}
