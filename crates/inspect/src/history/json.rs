//! The JSON forms of the types of `base` and `wire`, for `#[serde(with)]`.

use std::borrow::Cow;
use std::sync::Arc;

use base::{SessionId, Zxid};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use wire::{Acl, Id, StatPersisted};

/// A 64-bit id. It is a string, because many JSON readers round large numbers.
pub(super) trait Hex: Copy {
    fn from_bits(bits: i64) -> Self;
    fn bits(self) -> i64;
}

impl Hex for i64 {
    fn from_bits(bits: i64) -> Self {
        bits
    }

    fn bits(self) -> i64 {
        self
    }
}

impl Hex for Zxid {
    fn from_bits(bits: i64) -> Self {
        Zxid(bits)
    }

    fn bits(self) -> i64 {
        self.0
    }
}

impl Hex for SessionId {
    fn from_bits(bits: i64) -> Self {
        SessionId(bits)
    }

    fn bits(self) -> i64 {
        self.0
    }
}

pub(super) mod hex {
    use super::*;

    pub(in crate::history) fn serialize<S: Serializer>(
        id: &impl Hex,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_str(&format_args!("{:#x}", id.bits()))
    }

    pub(in crate::history) fn deserialize<'de, T: Hex, D: Deserializer<'de>>(
        input: D,
    ) -> Result<T, D::Error> {
        let bits = u64::from_str_radix(String::deserialize(input)?.trim_start_matches("0x"), 16);
        Ok(T::from_bits(bits.map_err(D::Error::custom)?.cast_signed()))
    }
}

pub(super) mod data {
    use super::*;

    #[derive(Serialize, Deserialize)]
    #[serde(rename_all = "lowercase")]
    enum Encoded<'a> {
        Text(Cow<'a, str>),
        Base64(String),
        Null(bool),
    }

    pub(crate) fn serialize<S: Serializer>(
        data: &Option<Vec<u8>>,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        let Some(bytes) = data else { return Encoded::Null(true).serialize(out) };
        match str::from_utf8(bytes) {
            Ok(text) if !text.contains('\0') => Encoded::Text(text.into()).serialize(out),
            _ => Encoded::Base64(BASE64.encode(bytes)).serialize(out),
        }
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<Option<Vec<u8>>, D::Error> {
        match Encoded::deserialize(input)? {
            Encoded::Text(text) => Ok(Some(text.into_owned().into_bytes())),
            Encoded::Base64(text) => BASE64.decode(text).map(Some).map_err(D::Error::custom),
            Encoded::Null(_) => Ok(None),
        }
    }
}

pub(super) mod acl {
    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Entry<'a> {
        scheme: Cow<'a, str>,
        id: Cow<'a, str>,
        perms: i32,
    }

    pub(crate) fn serialize<S: Serializer>(acl: &[Acl<'_>], out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(acl.iter().map(|Acl { perms, id }| Entry {
            scheme: id.scheme().into(),
            id: id.name().into(),
            perms: *perms,
        }))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<Arc<[Acl<'static>]>, D::Error> {
        let entries = Vec::<Entry<'static>>::deserialize(input)?.into_iter();
        Ok(entries.map(|it| Acl { perms: it.perms, id: Id::new(it.scheme, it.id) }).collect())
    }
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "StatPersisted")]
pub(super) struct Stat {
    #[serde(with = "hex")]
    czxid: Zxid,
    #[serde(with = "hex")]
    mzxid: Zxid,
    ctime: i64,
    mtime: i64,
    version: i32,
    #[serde(rename = "counter")]
    cversion: i32,
    aversion: i32,
    #[serde(with = "hex")]
    ephemeral_owner: i64,
    #[serde(with = "hex")]
    pzxid: Zxid,
}
