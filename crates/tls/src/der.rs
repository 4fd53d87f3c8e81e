//! A view of DER and BER elements, over x509-parser's ASN.1 library.

use x509_parser::asn1_rs::{Any, FromBer, FromDer, Header, Length, Oid, Tag, ToDer};

/// Bounds the memory that the fields of one element take.
const FIELDS_MAX: usize = 1024;

/// Bounds the recursion into a string whose segments have segments.
const SEGMENT_DEPTH_MAX: usize = 4;

/// The bit of an identifier that marks content made of elements.
const CONSTRUCTED: u8 = 0x20;

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const EXPLICIT_0: u8 = 0xa0;
pub(crate) const EXPLICIT_1: u8 = 0xa1;

/// One element: identifier, length and content.
#[derive(Clone, Copy)]
pub(crate) struct Element<'a> {
    pub(crate) raw: &'a [u8],
    pub(crate) content: &'a [u8],
    /// Whether the elements inside may use BER.
    is_ber: bool,
}

impl<'a> Element<'a> {
    /// Parses bytes that hold exactly one element.
    pub(crate) fn parse(mut bytes: &'a [u8]) -> Option<Self> {
        Self::take(&mut bytes, false).filter(|_| bytes.is_empty())
    }

    /// Parses the DER element that `bytes` starts with.
    pub(crate) fn first(mut bytes: &'a [u8]) -> Option<Self> {
        Self::take(&mut bytes, false)
    }

    /// Parses the BER element that `bytes` starts with.
    pub(crate) fn parse_ber(mut bytes: &'a [u8]) -> Option<Self> {
        Self::take(&mut bytes, true)
    }

    fn take(bytes: &mut &'a [u8], is_ber: bool) -> Option<Self> {
        let (rest, any) = if is_ber { Any::from_ber(bytes) } else { Any::from_der(bytes) }.ok()?;
        Some(Self { raw: bytes.split_off(..bytes.len() - rest.len())?, content: any.data, is_ber })
    }

    /// The first byte, which has the class and the tag.
    pub(crate) fn identifier(self) -> u8 {
        self.raw.first().copied().unwrap_or_default()
    }

    /// The elements that the content consists of.
    pub(crate) fn fields(self) -> Option<Vec<Self>> {
        let mut items = self.items();
        let fields: Option<_> = items.by_ref().take(FIELDS_MAX).collect();
        fields.filter(|_| items.next().is_none())
    }

    /// The elements of a list of any length. A malformed one is `None`, and is the last.
    pub(crate) fn items(self) -> impl Iterator<Item = Option<Self>> {
        let mut rest = self.content;
        std::iter::from_fn(move || {
            let item = (!rest.is_empty()).then(|| Self::take(&mut rest, self.is_ber))?;
            if item.is_none() {
                rest = &[];
            }
            Some(item)
        })
    }

    /// The fields of a sequence of an object identifier and one value.
    pub(crate) fn typed_value(self) -> Option<(String, Self)> {
        let [kind, value] = self.fields()?[..] else { return None };
        Some((kind.oid()?, value))
    }

    /// The object identifier that a sequence starts with.
    pub(crate) fn first_oid(self) -> Option<String> {
        self.items().next()??.oid()
    }

    /// The bytes of a string, which BER may split into segments.
    pub(crate) fn octets(self) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        self.append_octets(&mut bytes, SEGMENT_DEPTH_MAX).map(|()| bytes)
    }

    fn append_octets(self, bytes: &mut Vec<u8>, depth_left: usize) -> Option<()> {
        if self.identifier() & CONSTRUCTED == 0 {
            bytes.extend_from_slice(self.content);
            return Some(());
        }
        let depth_left = depth_left.checked_sub(1)?;
        self.items().try_for_each(|segment| segment?.append_octets(bytes, depth_left))
    }

    /// The element that an explicit tag or an octet string wraps.
    pub(crate) fn inner(self) -> Option<Self> {
        self.items().next()?.filter(|inner| inner.raw.len() == self.content.len())
    }

    /// Decodes the element. `T` must not be `bool`: asn1-rs 0.7 panics if such an element is empty.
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
