//! Jute: big-endian integers, length-prefixed strings, buffers and vectors, records as the plain
//! sequence of their fields.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

use ascii::AsciiStr;

/// A string field. Borrowed if the input is valid UTF-8. Otherwise owned, with U+FFFD for invalid
/// sequences, as in Java.
pub type Text<'a> = Cow<'a, str>;

/// A byte field; `None` is jute's null (length -1), which is not the same as empty.
pub type Buffer<'a> = Option<&'a [u8]>;

/// An error in decoding a record. Messages contain field kinds and numbers, but never data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The input ends inside a field.
    #[error("the record ends {missing} bytes too early")]
    Truncated {
        /// The number of bytes missing from the field.
        missing: usize,
    },
    /// A string's or buffer's length is negative (other than -1) or above the limit.
    #[error("Unreasonable length = {0}")]
    UnreasonableLength(i32),
    /// Null where a value is required.
    #[error("a required field is null")]
    Null,
    /// A create within a multi has a null ACL. Java fails on this during decoding.
    #[error("a create within a multi has no ACL")]
    NullAcl,
    /// An unknown enum value, such as an opcode, create mode or watch kind.
    #[error("invalid {what}: {value}")]
    Unknown {
        /// The kind of value expected.
        what: &'static str,
        /// The number read.
        value: i32,
    },
}

/// Size limits, from `jute.maxbuffer` and `zookeeper.jute.maxbuffer.extrasize`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Longest frame accepted from a client, in bytes (`jute.maxbuffer`).
    pub frame_bytes_max: u32,
    /// Longest string or buffer inside a record, in bytes.
    pub field_bytes_max: u32,
}

impl Limits {
    /// Java's default of `jute.maxbuffer`, in bytes.
    pub const DEFAULT_MAX_BUFFER: u32 = 0xf_ffff;

    /// Limits for the given `jute.maxbuffer` and extra size, which counts as at least 1024 bytes;
    /// the sum is capped at 2^31 - 1 as in Java (`BinaryInputArchive`).
    #[must_use]
    pub fn new(max_buffer: u32, extra: u32) -> Limits {
        let sum = u64::from(max_buffer) + u64::from(extra.max(1024));
        let cap = u64::from(i32::MAX.cast_unsigned());
        Limits {
            frame_bytes_max: max_buffer,
            field_bytes_max: u32::try_from(sum.min(cap)).unwrap_or(u32::MAX),
        }
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits::new(Self::DEFAULT_MAX_BUFFER, Self::DEFAULT_MAX_BUFFER)
    }
}

/// Reads fields from the front of a byte slice.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    field_bytes_max: u32,
}

impl<'a> Reader<'a> {
    /// Creates a reader over `bytes` that rejects fields above the size limit.
    #[must_use]
    pub fn new(bytes: &'a [u8], limits: Limits) -> Reader<'a> {
        Reader { rest: bytes, field_bytes_max: limits.field_bytes_max }
    }

    /// The unread bytes.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Reads one record.
    ///
    /// # Errors
    /// Returns a [`DecodeError`] if the record is malformed.
    #[inline]
    pub fn read<R: Record<'a>>(&mut self) -> Result<R, DecodeError> {
        R::read(self)
    }

    /// Consumes `expected` if the input continues with it. Returns whether it does.
    #[inline]
    pub(crate) fn skip(&mut self, expected: &[u8]) -> bool {
        self.rest.strip_prefix(expected).inspect(|rest| self.rest = rest).is_some()
    }

    #[inline]
    fn take(&mut self, len: usize) -> Result<&'a [u8], DecodeError> {
        match self.rest.split_at_checked(len) {
            Some((taken, rest)) => {
                self.rest = rest;
                Ok(taken)
            }
            None => Err(DecodeError::Truncated { missing: len - self.rest.len() }),
        }
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        match self.rest.split_first_chunk::<N>() {
            Some((taken, rest)) => {
                self.rest = rest;
                Ok(*taken)
            }
            None => Err(DecodeError::Truncated { missing: N - self.rest.len() }),
        }
    }

    /// Reads a length-prefixed buffer; `None` is null.
    ///
    /// # Errors
    /// Returns an error if the length is invalid or the input is too short.
    #[inline]
    pub fn buffer(&mut self) -> Result<Buffer<'a>, DecodeError> {
        let len: i32 = self.read()?;
        match u32::try_from(len) {
            Ok(n) if n <= self.field_bytes_max => Ok(Some(self.take(n as usize)?)),
            Err(_) if len == -1 => Ok(None),
            _ => Err(DecodeError::UnreasonableLength(len)),
        }
    }

    /// Reads a vector's element count; `None` is null. As in Java, any other negative count means
    /// empty. The count is untrusted, and must not size an allocation.
    fn count(&mut self) -> Result<Option<u32>, DecodeError> {
        let count: i32 = self.read()?;
        Ok((count != -1).then(|| u32::try_from(count).unwrap_or(0)))
    }
}

/// A type with a jute encoding.
pub trait Record<'a>: Sized {
    /// Reads the value from the front of `input`.
    ///
    /// # Errors
    /// Returns a [`DecodeError`] if the value is malformed.
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError>;

    /// Appends the value's jute encoding to `out`.
    fn write(&self, out: &mut Vec<u8>);
}

macro_rules! integer {
    ($($type:ty),*) => {$(
        impl<'a> Record<'a> for $type {
            fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
                Ok(<$type>::from_be_bytes(input.array()?))
            }
            fn write(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_be_bytes());
            }
        }
    )*};
}
integer!(i8, i32, u32, i64);

impl<'a> Record<'a> for bool {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(i8::read(input)? != 0)
    }
    fn write(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
}

impl<'a> Record<'a> for base::Zxid {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(base::Zxid(i64::read(input)?))
    }
    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
    }
}

impl<'a> Record<'a> for base::SessionId {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(base::SessionId(i64::read(input)?))
    }
    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
    }
}

pub(crate) fn write_len(len: usize, out: &mut Vec<u8>) {
    // A length above `i32::MAX` cannot be framed, and `end_frame` panics on such a message.
    i32::try_from(len).unwrap_or(i32::MAX).write(out);
}

impl<'a> Record<'a> for Buffer<'a> {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        input.buffer()
    }
    #[inline]
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            None => (-1i32).write(out),
            Some(bytes) => {
                write_len(bytes.len(), out);
                out.extend_from_slice(bytes);
            }
        }
    }
}

/// A string that may be null.
impl<'a> Record<'a> for Option<Text<'a>> {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(input.buffer()?.map(text))
    }
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            None => (-1i32).write(out),
            Some(text) => text.write(out),
        }
    }
}

/// A string that must not be null. All paths use this type (C-022).
impl<'a> Record<'a> for Text<'a> {
    #[inline]
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        input.buffer()?.map(text).ok_or(DecodeError::Null)
    }
    fn write(&self, out: &mut Vec<u8>) {
        Some(self.as_bytes()).write(out);
    }
}

/// A string in a record that outlives its input.
impl Record<'_> for String {
    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Text::read(input).map(Cow::into_owned)
    }

    fn write(&self, out: &mut Vec<u8>) {
        Some(self.as_bytes()).write(out);
    }
}

/// A vector; a null one reads as empty. Where the difference matters the field is `Option<Vec<_>>`.
impl<'a, R: Record<'a>> Record<'a> for Vec<R> {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(Option::<Vec<R>>::read(input)?.unwrap_or_default())
    }
    fn write(&self, out: &mut Vec<u8>) {
        write_len(self.len(), out);
        self.iter().for_each(|item| item.write(out));
    }
}

impl<'a, R: Record<'a>> Record<'a> for Option<Vec<R>> {
    fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let Some(count) = input.count()? else {
            return Ok(None);
        };
        // The count is untrusted, so grow as elements are read. Each consumes at least one input
        // byte.
        let mut items = Vec::with_capacity((count as usize).min(16));
        for _ in 0..count {
            items.push(R::read(input)?);
        }
        Ok(Some(items))
    }
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            None => (-1i32).write(out),
            Some(items) => items.write(out),
        }
    }
}

/// Decodes UTF-8 as Java does: each invalid sequence, including a whole encoded surrogate, becomes
/// one U+FFFD.
#[inline]
pub fn text(bytes: &[u8]) -> Text<'_> {
    // Nearly every string is short and ASCII, which takes a third of the time to check.
    match AsciiStr::from_ascii(bytes) {
        Ok(ascii) => Cow::Borrowed(ascii.as_str()),
        Err(_) => unicode_text(bytes),
    }
}

fn unicode_text(bytes: &[u8]) -> Text<'_> {
    match core::str::from_utf8(bytes) {
        Ok(valid) => Cow::Borrowed(valid),
        Err(_) => Cow::Owned(lossy(bytes)),
    }
}

fn lossy(mut bytes: &[u8]) -> String {
    let mut decoded = String::with_capacity(bytes.len());
    while let Err(bad) = core::str::from_utf8(bytes) {
        let (valid, rest) = bytes.split_at(bad.valid_up_to());
        decoded.push_str(core::str::from_utf8(valid).unwrap_or_default());
        decoded.push('\u{fffd}');

        let skip = match rest {
            [0xed, 0xa0..=0xbf, 0x80..=0xbf, ..] => 3,
            [0xed, 0xa0..=0xbf, ..] => 2,
            _ => bad.error_len().unwrap_or(rest.len()),
        };
        bytes = &rest[skip..];
    }

    decoded.push_str(core::str::from_utf8(bytes).unwrap_or_default());
    decoded
}

/// Declares records: structs that are encoded as their fields in order.
macro_rules! records {
    ($($(#[$meta:meta])* pub struct $name:ident $(<$lt:lifetime>)? {
        $($(#[$field_meta:meta])* pub $field:ident : $type:ty,)*
    })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name $(<$lt>)? {
            $($(#[$field_meta])* pub $field: $type,)*
        }
        records!(@impl $name $(<$lt>)? { $($field,)* });
    )*};
    (@impl $name:ident <$lt:lifetime> { $($field:ident,)* }) => {
        impl<$lt> $crate::jute::Record<$lt> for $name<$lt> {
            records!(@body $lt { $($field,)* });
        }
    };
    (@impl $name:ident { $($field:ident,)* }) => {
        impl<'a> $crate::jute::Record<'a> for $name {
            records!(@body 'a { $($field,)* });
        }
    };
    (@body $lt:lifetime { $($field:ident,)* }) => {
        #[inline]
        fn read(input: &mut $crate::jute::Reader<$lt>) -> Result<Self, $crate::jute::DecodeError> {
            Ok(Self { $($field: input.read()?,)* })
        }
        fn write(&self, out: &mut alloc::vec::Vec<u8>) {
            $($crate::jute::Record::write(&self.$field, out);)*
        }
    };
}

/// Declares enums that are encoded as a tag, followed by the variant's fields.
macro_rules! tagged_records {
    ($($(#[$meta:meta])* pub enum $name:ident {
        $($(#[$variant_meta:meta])* $tag:literal => $variant:ident {
            $($(#[$field_meta:meta])* $field:ident: $type:ty,)*
        })*
    })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        pub enum $name {
            $($(#[$variant_meta])* $variant { $($(#[$field_meta])* $field: $type,)* },)*
        }

        impl Record<'_> for $name {
            fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                match input.read()? {
                    $($tag => Ok($name::$variant { $($field: input.read()?,)* }),)*
                    value => Err(DecodeError::Unknown { what: "message", value }),
                }
            }

            fn write(&self, out: &mut Vec<u8>) {
                match self {
                    $($name::$variant { $($field,)* } => {
                        i32::write(&$tag, out);
                        $($field.write(out);)*
                    })*
                }
            }
        }
    )*};
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    fn read<'a, R: Record<'a>>(bytes: &'a [u8]) -> Result<R, DecodeError> {
        Reader::new(bytes, Limits::new(16, 1024)).read()
    }

    fn bytes<'a>(value: &impl Record<'a>) -> Vec<u8> {
        let mut out = Vec::new();
        value.write(&mut out);
        out
    }

    #[test]
    fn null_and_empty_are_different() {
        assert_eq!(read::<Buffer>(&[0xff, 0xff, 0xff, 0xff]), Ok(None));
        assert_eq!(read::<Buffer>(&[0, 0, 0, 0]), Ok(Some(&[][..])));
        assert_eq!(read::<Option<Vec<i32>>>(&[0xff; 4]), Ok(None));
        assert_eq!(read::<Option<Vec<i32>>>(&[0xff, 0xff, 0xff, 0xfe]), Ok(Some(vec![])));
        assert_eq!(bytes(&None::<Text>), [0xff; 4]);
    }

    #[test]
    fn lengths_are_validated_before_use() {
        assert_eq!(
            read::<Buffer>(&[0x7f, 0, 0, 0]),
            Err(DecodeError::UnreasonableLength(0x7f00_0000))
        );
        assert_eq!(
            read::<Buffer>(&[0xff, 0xff, 0xff, 0xfe]),
            Err(DecodeError::UnreasonableLength(-2))
        );
        assert_eq!(read::<Text>(&[0, 0, 0, 9, b'x']), Err(DecodeError::Truncated { missing: 8 }));
        assert_eq!(read::<Vec<i64>>(&[0x7f, 0, 0, 0]), Err(DecodeError::Truncated { missing: 8 }));
        assert_eq!(read::<i32>(&[1]), Err(DecodeError::Truncated { missing: 3 }));
    }

    /// Java encodes such a character as two surrogates, which no decoder restores (C-038).
    #[test]
    fn supplementary_characters_round_trip() {
        assert_eq!(read::<Text>(&bytes(&Text::from("a😀"))), Ok(Text::from("a😀")));
        let written = [0, 0, 0, 7, b'a', 0xed, 0xa0, 0xbd, 0xed, 0xb8, 0x80];
        assert_eq!(read::<Text>(&written), Ok(Text::from("a\u{fffd}\u{fffd}")));
    }

    #[test]
    fn a_truncated_surrogate_becomes_one_replacement_character() {
        let read_text = |text: &[u8]| {
            let mut bytes = u32::try_from(text.len()).unwrap().to_be_bytes().to_vec();
            bytes.extend_from_slice(text);
            read::<Text>(&bytes).unwrap().into_owned()
        };
        assert_eq!(read_text(&[b'a', 0xed, 0xa0, b'b']), "a\u{fffd}b");
        assert_eq!(read_text(&[b'a', 0xed, 0xa0]), "a\u{fffd}");
        assert_eq!(read_text(&[0xed, 0xbf, 0xc3, 0xa9]), "\u{fffd}é");
    }

    #[test]
    fn vectors_keep_their_order() {
        let value = vec![Text::from("x"), Text::from("")];
        assert_eq!(read::<Vec<Text>>(&bytes(&value)), Ok(value));
    }
}
