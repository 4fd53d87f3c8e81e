//! Password-based encryption and integrity checks (RFC 7292 and RFC 8018). This file only selects
//! the algorithms, which come from libraries.

use std::num::NonZeroU32;

use aws_lc_rs::{aead, pbkdf2 as native};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use md5::Md5;
use pbkdf2::hmac::digest::block_api::BlockSizeUser;
use pbkdf2::hmac::digest::{Digest, FixedOutputReset};
use pbkdf2::hmac::{Mac, SimpleHmac};
use pbkdf2::pbkdf2_hmac;
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use pkcs12_aes::{Aes128, Aes192, Aes256};
use pkcs12_sha1::Sha1;
use pkcs12_sha2::{Sha224, Sha256, Sha384, Sha512, Sha512_224, Sha512_256};

use crate::der::{Element, SEQUENCE};

const PBES2: &str = "1.2.840.113549.1.5.13";
const PBKDF2: &str = "1.2.840.113549.1.5.12";
const SCRYPT: &str = "1.3.6.1.4.1.11591.4.11";
const HMAC_SHA1: &str = "1.2.840.113549.2.7";

/// Java's limit. It bounds the time that a damaged iteration count can take.
const ROUNDS_MAX: u32 = 5_000_000;

/// The limit on the product of scrypt's three costs. It allows 128 MiB of memory.
const SCRYPT_COST_MAX: u32 = 1 << 20;

/// Why protected content cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unreadable {
    WrongPassword,
    /// An unknown algorithm, or unusable parameters.
    Unsupported,
    Malformed,
}

use Unreadable::{Malformed, Unsupported, WrongPassword};

/// A password, in the encodings that key derivations take.
#[derive(Clone)]
pub(crate) struct Secret<'a> {
    pub(crate) text: &'a str,
    /// UTF-16BE with a terminator.
    pub(crate) wide: Vec<u8>,
    pub(crate) rounds_max: u32,
}

/// The parameters of a key derivation.
#[derive(Clone, Copy)]
struct Derivation<'a> {
    salt: &'a [u8],
    rounds: NonZeroU32,
}

/// A cipher. The arguments are the key, the IV and the ciphertext.
type Decrypt = fn(&[u8], &[u8], &[u8]) -> Result<Vec<u8>, Unreadable>;

impl<'a> Secret<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        let wide = text.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect();
        Self { text, wide, rounds_max: ROUNDS_MAX }
    }

    /// Decrypts one ASN.1 element. `algorithm` is an `AlgorithmIdentifier`.
    pub(super) fn decrypt(
        &self,
        algorithm: Element<'_>,
        data: &[u8],
    ) -> Result<Vec<u8>, Unreadable> {
        let (oid, parameters) = algorithm.typed_value().ok_or(Malformed)?;
        let parameters = parameters.fields().ok_or(Unsupported)?;
        let decrypt_pkcs12 = |key_bytes, decrypt: Decrypt| {
            let with = self.parse_derivation(&parameters)?;
            let key = self.derive::<Sha1>(with, Pkcs12KeyType::EncryptionKey, key_bytes)?;
            decrypt(&key, &self.derive::<Sha1>(with, Pkcs12KeyType::Iv, 8)?, data)
        };

        let plain = match oid.as_str() {
            PBES2 => self.decrypt_pbes2(&parameters, data),
            "1.2.840.113549.1.12.1.3" => decrypt_pkcs12(24, decrypt_cbc::<des::TdesEde3>),
            "1.2.840.113549.1.12.1.5" => decrypt_pkcs12(16, decrypt_cbc::<rc2::Rc2>),
            "1.2.840.113549.1.12.1.6" => decrypt_pkcs12(5, decrypt_cbc::<rc2::Rc2>),
            "1.2.840.113549.1.5.3" => {
                let Derivation { salt, rounds } = self.parse_derivation(&parameters)?;
                let first = Md5::digest([self.text.as_bytes(), salt].concat());
                let derived = (1..rounds.get()).fold(first, |hash, _| Md5::digest(hash));
                let (key, iv) = derived.split_at(8);
                decrypt_cbc::<des::Des>(key, iv, data)
            }
            _ => Err(Unsupported),
        }?;

        // One wrong password in 256 yields valid padding.
        match Element::parse_ber(&plain) {
            Some(element) if element.raw.len() == plain.len() => Ok(plain),
            _ => Err(WrongPassword),
        }
    }

    /// Decrypts PKCS#8's `EncryptedPrivateKeyInfo`.
    pub(super) fn decrypt_key(&self, info: Element<'_>) -> Result<Vec<u8>, Unreadable> {
        let [algorithm, data] = info.fields().ok_or(Malformed)?[..] else { return Err(Malformed) };
        self.decrypt(algorithm, &data.octets().ok_or(Malformed)?)
    }

    fn decrypt_pbes2(&self, fields: &[Element<'_>], data: &[u8]) -> Result<Vec<u8>, Unreadable> {
        let [kdf, cipher] = fields else { return Err(Malformed) };
        let (cipher, iv) = cipher.typed_value().ok_or(Malformed)?;
        let (key_bytes, decrypt): (_, Decrypt) = match cipher.as_str() {
            "2.16.840.1.101.3.4.1.2" => (16, decrypt_cbc::<Aes128>),
            "2.16.840.1.101.3.4.1.22" => (24, decrypt_cbc::<Aes192>),
            "2.16.840.1.101.3.4.1.42" => (32, decrypt_cbc::<Aes256>),
            "2.16.840.1.101.3.4.1.6" => (16, decrypt_gcm),
            "2.16.840.1.101.3.4.1.46" => (32, decrypt_gcm),
            "1.2.840.113549.3.7" => (24, decrypt_cbc::<des::TdesEde3>),
            _ => return Err(Unsupported),
        };

        let (kdf, parameters) = kdf.typed_value().ok_or(Unsupported)?;
        let derive = match kdf.as_str() {
            PBKDF2 => Self::derive_pbkdf2,
            SCRYPT => Self::derive_scrypt,
            _ => return Err(Unsupported),
        };

        let mut key = vec![0; key_bytes];
        derive(self, &parameters.fields().ok_or(Malformed)?, &mut key)?;
        decrypt(&key, iv.content, data)
    }

    fn derive_scrypt(&self, parameters: &[Element<'_>], key: &mut [u8]) -> Result<(), Unreadable> {
        let [salt, n, r, p, ..] = parameters else { return Err(Malformed) };
        let [Some(n), Some(r), Some(p)] = [n, r, p].map(|cost| cost.decode::<u32>()) else {
            return Err(Unsupported);
        };
        let cost = n.saturating_mul(r).saturating_mul(p);
        if !n.is_power_of_two() || cost > self.rounds_max.min(SCRYPT_COST_MAX) {
            return Err(Unsupported);
        }
        let log_n = u8::try_from(n.ilog2()).map_err(|_| Unsupported)?;
        let costs = scrypt::Params::new(log_n, r, p).map_err(|_| Unsupported)?;
        scrypt::scrypt(self.text.as_bytes(), salt.content, &costs, key).map_err(|_| Unsupported)
    }

    fn derive_pbkdf2(&self, parameters: &[Element<'_>], key: &mut [u8]) -> Result<(), Unreadable> {
        let Derivation { salt, rounds } = self.parse_derivation(parameters)?;
        let hmac = match parameters.iter().find(|field| field.identifier() == SEQUENCE) {
            Some(algorithm) => algorithm.first_oid().ok_or(Malformed)?,
            None => HMAC_SHA1.into(),
        };

        let text = self.text.as_bytes();
        let mut derive = |algorithm| native::derive(algorithm, rounds, salt, text, key);
        match hmac.as_str() {
            HMAC_SHA1 => derive(native::PBKDF2_HMAC_SHA1),
            "1.2.840.113549.2.9" => derive(native::PBKDF2_HMAC_SHA256),
            "1.2.840.113549.2.10" => derive(native::PBKDF2_HMAC_SHA384),
            "1.2.840.113549.2.11" => derive(native::PBKDF2_HMAC_SHA512),
            // aws-lc-rs has no PBKDF2 with truncated hashes.
            "1.2.840.113549.2.8" => pbkdf2_hmac::<Sha224>(text, salt, rounds.get(), key),
            "1.2.840.113549.2.12" => pbkdf2_hmac::<Sha512_224>(text, salt, rounds.get(), key),
            "1.2.840.113549.2.13" => pbkdf2_hmac::<Sha512_256>(text, salt, rounds.get(), key),
            _ => return Err(Unsupported),
        }
        Ok(())
    }

    /// Checks PKCS12's `MacData` over `data`.
    pub(super) fn verify_mac(&self, mac: Element<'_>, data: &[u8]) -> Result<(), Unreadable> {
        let fields = mac.fields().ok_or(Malformed)?;
        let (info, parameters) = fields.split_first().ok_or(Malformed)?;
        let [hash, sum] = info.fields().ok_or(Malformed)?[..] else { return Err(Malformed) };

        let verify = match hash.first_oid().ok_or(Malformed)?.as_str() {
            "1.3.14.3.2.26" => Self::verify_hmac::<Sha1>,
            "2.16.840.1.101.3.4.2.1" => Self::verify_hmac::<Sha256>,
            "2.16.840.1.101.3.4.2.2" => Self::verify_hmac::<Sha384>,
            "2.16.840.1.101.3.4.2.3" => Self::verify_hmac::<Sha512>,
            "2.16.840.1.101.3.4.2.4" => Self::verify_hmac::<Sha224>,
            "2.16.840.1.101.3.4.2.5" => Self::verify_hmac::<Sha512_224>,
            "2.16.840.1.101.3.4.2.6" => Self::verify_hmac::<Sha512_256>,
            _ => return Err(Unsupported),
        };
        verify(self, self.parse_derivation(parameters)?, data, sum.content)
    }

    fn verify_hmac<D: Digest + FixedOutputReset + BlockSizeUser>(
        &self,
        with: Derivation<'_>,
        data: &[u8],
        sum: &[u8],
    ) -> Result<(), Unreadable> {
        let key = self.derive::<D>(with, Pkcs12KeyType::Mac, <D as Digest>::output_size())?;
        let hmac = SimpleHmac::<D>::new_from_slice(&key).map_err(|_| Unsupported)?;
        hmac.chain_update(data).verify_slice(sum).map_err(|_| WrongPassword)
    }

    fn derive<D: Digest + FixedOutputReset + BlockSizeUser>(
        &self,
        with: Derivation<'_>,
        kind: Pkcs12KeyType,
        length: usize,
    ) -> Result<Vec<u8>, Unreadable> {
        derive_key::<D>(&self.wide, with.salt, kind, with.rounds.get().cast_signed(), length)
            .map_err(|_| Unsupported)
    }

    /// Reads a salt and an iteration count, which is 1 if it is absent.
    fn parse_derivation<'d>(&self, fields: &[Element<'d>]) -> Result<Derivation<'d>, Unreadable> {
        let salt = fields.first().ok_or(Malformed)?.content;
        let rounds = fields.get(1).map_or(Some(1), |rounds| rounds.decode::<u32>());
        let rounds = rounds.filter(|rounds| *rounds <= self.rounds_max).and_then(NonZeroU32::new);
        Ok(Derivation { salt, rounds: rounds.ok_or(Unsupported)? })
    }
}

fn decrypt_cbc<C: BlockCipherDecrypt + KeyInit>(
    key: &[u8],
    iv: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, Unreadable> {
    let cipher = C::new_from_slice(key).map_err(|_| Unsupported)?;
    let mode = cbc::Decryptor::inner_iv_slice_init(cipher, iv).map_err(|_| Unsupported)?;
    mode.decrypt_padded_vec::<Pkcs7>(data).map_err(|_| WrongPassword)
}

/// AES-GCM as the `pkcs5` crate writes it: a bare nonce, and the tag after the ciphertext.
fn decrypt_gcm(key: &[u8], nonce: &[u8], data: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let algorithm = if key.len() == 16 { &aead::AES_128_GCM } else { &aead::AES_256_GCM };
    let key = aead::UnboundKey::new(algorithm, key).map_err(|_| Unsupported)?;
    let nonce = aead::Nonce::try_assume_unique_for_key(nonce).map_err(|_| Unsupported)?;
    let mut buffer = data.to_vec();
    let plain = aead::LessSafeKey::new(key).open_in_place(nonce, aead::Aad::empty(), &mut buffer);
    plain.map(|plain| plain.to_vec()).map_err(|_| WrongPassword)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scrypt_with_aes_gcm_decrypts_within_the_cost_limit() {
        // N=16, r=1 and p=1; AES-256. Python's `cryptography` has encrypted an ASN.1 NULL.
        let kdf = b"\x30\x20\x06\x09\x2b\x06\x01\x04\x01\xda\x47\x04\x0b\
            \x30\x13\x04\x08saltsalt\x02\x01\x10\x02\x01\x01\x02\x01\x01";
        let cipher = b"\x30\x19\x06\x09\x60\x86\x48\x01\x65\x03\x04\x01\x2e\x04\x0ctwelve bytes";
        let data = b"\xf2\xb2\x0f\x70\x36\x55\x2b\xb3\xca\x9d\xe5\xa3\xd4\x25\x86\x4b\xfa\x99";
        let fields = [Element::parse(kdf).unwrap(), Element::parse(cipher).unwrap()];
        let decrypt = |secret: Secret<'_>| secret.decrypt_pbes2(&fields, data);
        assert_eq!(decrypt(Secret::new("changeit")), Ok(vec![5, 0]));
        assert_eq!(decrypt(Secret::new("other")), Err(WrongPassword));
        assert_eq!(decrypt(Secret { rounds_max: 15, ..Secret::new("changeit") }), Err(Unsupported));
    }
}
