//! Signatures on certificates, CRLs and OCSP responses.

use aws_lc_rs::signature::{self as alg, UnparsedPublicKey, VerificationAlgorithm};
use x509_parser::prelude::{SubjectPublicKeyInfo, X509Certificate};
use x509_parser::public_key::PublicKey;

use crate::der::oid_text;
use crate::error::SUPPORTED_KEYS;

const RSA: &str = "1.2.840.113549.1.1.1";
const RSA_PSS: &str = "1.2.840.113549.1.1.10";
const P256: &str = "1.2.840.10045.3.1.7";
const P384: &str = "1.3.132.0.34";
const P521: &str = "1.3.132.0.35";
const ED25519: &str = "1.3.101.112";
const ECDSA_SHA1: &str = "1.2.840.10045.4.1";
const ECDSA_SHA256: &str = "1.2.840.10045.4.3.2";
const ECDSA_SHA384: &str = "1.2.840.10045.4.3.3";
const ECDSA_SHA512: &str = "1.2.840.10045.4.3.4";

/// The key type or curve, the signature's OID, and the algorithm. SHA-1 and 1024-bit issuers are
/// here because Java accepts them.
static ALGORITHMS: &[(&str, &str, &dyn VerificationAlgorithm)] = &[
    (RSA, "1.2.840.113549.1.1.5", &alg::RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY),
    (RSA, "1.2.840.113549.1.1.11", &alg::RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY),
    (RSA, "1.2.840.113549.1.1.12", &alg::RSA_PKCS1_2048_8192_SHA384),
    (RSA, "1.2.840.113549.1.1.13", &alg::RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY),
    (RSA, RSA_PSS, &alg::RSA_PSS_2048_8192_SHA256),
    (RSA, RSA_PSS, &alg::RSA_PSS_2048_8192_SHA384),
    (RSA, RSA_PSS, &alg::RSA_PSS_2048_8192_SHA512),
    (P256, ECDSA_SHA1, &alg::ECDSA_P256_SHA1_ASN1),
    (P256, ECDSA_SHA256, &alg::ECDSA_P256_SHA256_ASN1),
    (P256, ECDSA_SHA384, &alg::ECDSA_P256_SHA384_ASN1),
    (P256, ECDSA_SHA512, &alg::ECDSA_P256_SHA512_ASN1),
    (P384, ECDSA_SHA256, &alg::ECDSA_P384_SHA256_ASN1),
    (P384, ECDSA_SHA384, &alg::ECDSA_P384_SHA384_ASN1),
    (P384, ECDSA_SHA512, &alg::ECDSA_P384_SHA512_ASN1),
    (P521, ECDSA_SHA1, &alg::ECDSA_P521_SHA1_ASN1),
    (P521, ECDSA_SHA256, &alg::ECDSA_P521_SHA256_ASN1),
    (P521, ECDSA_SHA384, &alg::ECDSA_P521_SHA384_ASN1),
    (P521, ECDSA_SHA512, &alg::ECDSA_P521_SHA512_ASN1),
    (ED25519, ED25519, &alg::ED25519),
];

/// Whether `signature`, made with the algorithm `oid`, is `key`'s signature of `message`.
pub(super) fn is_valid(
    key: &SubjectPublicKeyInfo<'_>,
    oid: &str,
    message: &[u8],
    signature: &[u8],
) -> bool {
    algorithms(key, oid).any(|algorithm| {
        let key = UnparsedPublicKey::new(algorithm, &key.subject_public_key.data);
        key.verify(message, signature).is_ok()
    })
}

fn algorithms(
    key: &SubjectPublicKeyInfo<'_>,
    oid: &str,
) -> impl Iterator<Item = &'static dyn VerificationAlgorithm> {
    let curve = key.algorithm.parameters.as_ref().and_then(|any| any.as_oid().ok());
    let kind = match (oid_text(&key.algorithm.algorithm).as_str(), oid) {
        (RSA, _) | (RSA_PSS, RSA_PSS) => RSA.to_owned(),
        _ => oid_text(curve.as_ref().unwrap_or(&key.algorithm.algorithm)),
    };
    ALGORITHMS.iter().filter(move |entry| entry.0 == kind && entry.1 == oid).map(|entry| entry.2)
}

pub(crate) fn is_signed_by(subject: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> bool {
    let oid = &subject.signature_algorithm.algorithm;
    let message = subject.tbs_certificate.as_ref();
    let signature = &subject.signature_value.data;
    *oid == subject.tbs_certificate.signature.algorithm
        && is_valid(issuer.public_key(), &oid_text(oid), message, signature)
}

/// Says what is wrong with an issuer for which [`is_signed_by`] is false (C-171).
pub(super) fn describe_mismatch(
    subject: &X509Certificate<'_>,
    issuer: &X509Certificate<'_>,
) -> String {
    let key = issuer.public_key();
    let oid = oid_text(&subject.signature_algorithm.algorithm);
    let is_small = matches!(key.parsed(), Ok(PublicKey::RSA(rsa)) if rsa.modulus.len() < 256);

    if is_small || algorithms(key, &oid).next().is_none() {
        format!(
            "has a weak or unsupported key or signature algorithm ({oid}); \
             sign again with SHA-256 and a CA whose key is {SUPPORTED_KEYS}"
        )
    } else if oid == RSA_PSS {
        "has another key, or used unsupported RSA-PSS parameters; \
         sign again with SHA-256 and rsa_pss_saltlen:digest"
            .into()
    } else {
        "has another key".into()
    }
}
