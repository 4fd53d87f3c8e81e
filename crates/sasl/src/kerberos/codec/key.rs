//! Keys of the AES encryption types (RFC 3962 and RFC 8009).

use kerbcore::types::{EncryptedData, EncryptionKey};
use kerbcore::{KerberosKey, gss};

use crate::{Error, Result, bail};

/// The supported encryption types, in Java's order of preference.
pub(crate) const ENCTYPES: [i32; 4] = [18, 17, 20, 19];

/// Fails with the remedy unless the type is supported and among `permitted`.
pub(crate) fn check_enctype(enctype: i32, permitted: &[i32]) -> Result<()> {
    let name = match enctype {
        17..=20 if permitted.contains(&enctype) => return Ok(()),
        17..=20 => bail!(
            "encryption type {enctype} is not among {permitted:?}; add it to permitted_enctypes in \
             krb5.conf"
        ),
        1..=3 => "DES",
        16 => "triple DES",
        23 | 24 => "RC4",
        25 | 26 => "Camellia",
        _ => "unknown",
    };
    bail!("encryption type {enctype} ({name}) is not supported; {}", Key::REMEDY)
}

/// A long-term key or a session key.
#[derive(Clone)]
pub(crate) struct Key(pub(super) KerberosKey);

impl Key {
    /// What to do about an account that has no supported key.
    pub(crate) const REMEDY: &str = "give the account AES keys (in Active Directory, set \
        msDS-SupportedEncryptionTypes to 24), export its keytab again, and get new tickets";

    /// Returns a key, unless its type is not among `permitted` or its length is wrong.
    pub(crate) fn new(enctype: i32, bytes: &[u8], permitted: &[i32]) -> Result<Self> {
        check_enctype(enctype, permitted)?;
        let key = KerberosKey::from_i32(enctype, bytes.into());
        key.map(Self).map_err(|error| Error::new(error.to_string()))
    }

    pub(crate) fn from_sent(sent: &EncryptionKey, permitted: &[i32]) -> Result<Self> {
        Self::new(sent.keytype, &sent.keyvalue, permitted).map_err(|it| it.context("session key"))
    }

    pub(super) fn to_sent(&self) -> EncryptionKey {
        EncryptionKey { keytype: self.enctype(), keyvalue: self.bytes().into() }
    }

    pub(crate) fn enctype(&self) -> i32 {
        self.0.enctype().to_i32()
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.0.key()
    }

    pub(crate) fn encrypt(&self, usage: u32, plain: &[u8]) -> EncryptedData {
        EncryptedData { etype: self.enctype(), kvno: None, cipher: self.0.encrypt(usage, plain) }
    }

    /// Returns `None` unless the ciphertext is authentic.
    pub(crate) fn decrypt(&self, usage: u32, cipher: &[u8]) -> Option<Vec<u8>> {
        self.0.decrypt(usage, cipher).ok()
    }

    pub(crate) fn checksum(&self, usage: u32, data: &[u8]) -> Vec<u8> {
        self.0.checksum(usage, data)
    }

    /// Returns the data of an authentic, encrypted wrap token.
    pub(crate) fn unseal(&self, token: &[u8]) -> Option<Vec<u8>> {
        gss::unwrap(&self.0, token).ok()
    }
}
