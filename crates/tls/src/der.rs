//! A view of DER elements, over x509-parser's ASN.1 library.

use x509_parser::asn1_rs::{Any, FromDer, Header, Length, Oid, Tag, ToDer};

/// Bounds the memory that the fields of one element take.
const FIELDS_MAX: usize = 1024;

/// One element: identifier, length and content.
#[derive(Clone, Copy)]
pub(crate) struct Element<'a> {
    pub(crate) raw: &'a [u8],
    pub(crate) content: &'a [u8],
}

impl<'a> Element<'a> {
    /// Parses bytes that hold exactly one element.
    pub(crate) fn parse(mut bytes: &'a [u8]) -> Option<Self> {
        Self::take(&mut bytes).filter(|_| bytes.is_empty())
    }

    fn take(bytes: &mut &'a [u8]) -> Option<Self> {
        let (rest, any) = Any::from_der(bytes).ok()?;
        Some(Self { raw: bytes.split_off(..bytes.len() - rest.len())?, content: any.data })
    }

    /// The first byte, which has the class and the tag.
    pub(crate) fn identifier(self) -> u8 {
        self.raw.first().copied().unwrap_or_default()
    }

    /// The elements that the content consists of.
    pub(crate) fn fields(self) -> Option<Vec<Self>> {
        let (mut rest, mut fields) = (self.content, Vec::new());
        while !rest.is_empty() && fields.len() < FIELDS_MAX {
            fields.push(Self::take(&mut rest)?);
        }
        rest.is_empty().then_some(fields)
    }

    /// The element that an explicit tag or an octet string wraps.
    pub(crate) fn inner(self) -> Option<Self> {
        Self::parse(self.content)
    }

    pub(crate) fn decode<T: FromDer<'a>>(self) -> Option<T> {
        T::from_der(self.raw).ok().map(|parsed| parsed.1)
    }

    /// An object identifier in dotted form.
    pub(crate) fn oid(self) -> Option<String> {
        self.decode().map(|oid| oid_text(&oid)).filter(|text| !text.is_empty())
    }
}

/// The dotted form of an object identifier. It is empty for an absurdly long one, whose conversion
/// would take quadratic time.
pub(crate) fn oid_text(oid: &Oid<'_>) -> String {
    if oid.as_bytes().len() > 128 { String::new() } else { oid.to_id_string() }
}

/// Encodes an element of the universal class.
pub(crate) fn encode(tag: Tag, content: &[u8]) -> Vec<u8> {
    let header = Header::new_simple(tag).with_length(Length::Definite(content.len()));
    let header = header.with_constructed(tag == Tag::Sequence || tag == Tag::Set);
    Any::new(header, content).to_der_vec().expect("a definite length can be written to a vector")
}
