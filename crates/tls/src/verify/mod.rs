//! The checks of a peer's certificate: path, usage, name and revocation, in that order.
//!
//! The checks that use the network come after the path, so only a certificate from a trusted
//! issuer can cause a lookup or name a URL.

pub(crate) mod constraints;
pub(crate) mod crl;
mod crl_cache;
mod download;
mod fetch;
pub(crate) mod names;
pub(crate) mod ocsp;
pub(crate) mod path;
pub(crate) mod policies;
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
pub(crate) use self::signature::is_signed_by;
use crate::certificate::{self, CertificateInfo, Side};
use crate::error::{Refusal, SUPPORTED_KEYS};

/// The size limit of a peer's certificates, as `jdk.tls.maxHandshakeMessageSize`.
const CHAIN_BYTES_MAX: usize = 32 << 10;

/// The verifier for one connection.
#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) trust: Arc<TrustStore>,
    pub(crate) name_check: Option<NameCheck>,
    pub(crate) revocation: Option<Arc<RevocationChecker>>,
    pub(crate) is_mandatory: bool,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        side: Side,
        now: UnixTime,
    ) -> Result<(), Refusal> {
        if intermediates.iter().chain([leaf]).map(|der| der.len()).sum::<usize>() > CHAIN_BYTES_MAX
        {
            return Err(Refusal("the peer's certificates are larger than 32 KiB".into()));
        }

        let parsed = certificate::parse(leaf).ok_or_else(malformed)?;
        let info = CertificateInfo::of(&parsed).ok_or_else(malformed)?;
        let refuse = |cause| Refusal(format!("certificate {:?} refused: {cause}", info.subject));
        let path =
            self.trust.build_path_from(parsed, &info, intermediates, side, now).map_err(refuse)?;
        if let Some(check) = &self.name_check {
            check.verify(&info).map_err(refuse)?;
        }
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
        let leaf = certificate::parse_without_extensions(leaf).ok_or_else(malformed)?;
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
            let cause = format!(
                "invalid handshake signature: the peer lacks its certificate's key, \
                 or the key is weak; use {SUPPORTED_KEYS}"
            );
            return Err(Refusal(cause).into());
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
