//! Validation and splitting of znode paths.

use core::fmt;

use bstr::ByteSlice;

/// The reason that a path is invalid. Messages match Java's `PathUtils.validatePath`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathError {
    /// The empty string.
    Empty,
    /// Does not start with a slash.
    NotAbsolute,
    /// Ends with a slash and is not the root.
    TrailingSlash,
    /// The path has an invalid character or component.
    At {
        /// The error message.
        reason: &'static str,
        /// The position in UTF-16 code units, as in Java.
        index: usize,
    },
}

impl fmt::Display for PathError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PathError::Empty => f.write_str("Path length must be > 0"),
            PathError::NotAbsolute => f.write_str("Path must start with / character"),
            PathError::TrailingSlash => f.write_str("Path must not end with / character"),
            PathError::At { reason, index } => write!(f, "{reason} @{index}"),
        }
    }
}

/// Validates a path.
///
/// # Errors
/// Returns the first problem found.
pub fn validate(path: &str) -> Result<(), PathError> {
    match path.as_bytes() {
        [] => return Err(PathError::Empty),
        [b'/'] => return Ok(()),
        [b'/', .., b'/'] => return Err(PathError::TrailingSlash),
        [b'/', ..] => {}
        _ => return Err(PathError::NotAbsolute),
    }
    if is_plain(path.as_bytes()) { Ok(()) } else { validate_slowly(path) }
}

/// The fast path: true for printable ASCII in which no component is empty or starts with a dot.
fn is_plain(bytes: &[u8]) -> bool {
    // A window holds one vector, and the byte that follows it.
    const LANES: usize = 16;
    let Some(last) = bytes.last_chunk::<{ LANES + 1 }>() else { return is_plain_part(bytes) };
    let mut rest = bytes;
    while let Some(window) = rest.first_chunk::<{ LANES + 1 }>() {
        if !is_plain_part(window) {
            return false;
        }
        rest = &rest[LANES..];
    }
    is_plain_part(last)
}

/// Checks all but the first byte. It does not short-circuit, so that the loop vectorizes.
#[inline(always)]
fn is_plain_part(bytes: &[u8]) -> bool {
    let is_bad = |(before, byte): (&u8, &u8)| {
        (byte.wrapping_sub(0x20) >= 0x5f) | ((*before == b'/') & (byte | 1 == b'/'))
    };
    !bytes.iter().zip(&bytes[1..]).fold(false, |found, pair| found | is_bad(pair))
}

fn validate_slowly(path: &str) -> Result<(), PathError> {
    let mut index = 1;
    for name in path[1..].split('/') {
        for character in name.chars() {
            let reason = match character {
                '\0' => Some("null character not allowed"),
                '\u{1}'..='\u{1f}'
                | '\u{7f}'..='\u{9f}'
                | '\u{e000}'..='\u{f8ff}'
                | '\u{fff0}'..='\u{10ffff}' => Some("invalid character"),
                _ => None,
            };
            if let Some(reason) = reason {
                return Err(PathError::At { reason, index });
            }
            index += character.len_utf16();
        }

        // Java reports the position of the second slash, or of the last dot.
        let wrong = match name {
            "" => Some(("empty node name specified", index)),
            "." | ".." => Some(("relative paths not allowed", index - 1)),
            _ => None,
        };
        if let Some((reason, index)) = wrong {
            return Err(PathError::At { reason, index });
        }

        index += 1;
    }
    Ok(())
}

/// Splits a path into its parent and its last component. Returns `None` for the root and for a
/// string without a slash.
#[must_use]
pub fn split(path: &str) -> Option<(&str, &str)> {
    let slash = path.as_bytes().rfind_byte(b'/')?;
    match (&path[..slash], &path[slash + 1..]) {
        ("", "") => None,
        ("", name) => Some(("/", name)),
        parent_and_name => Some(parent_and_name),
    }
}

/// True if `path` is `root` or one of its descendants.
#[must_use]
pub fn is_within(path: &str, root: &str) -> bool {
    let rest = path.strip_prefix(root.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The path at the start of most request and transaction bodies. It is not validated, so use it
/// only for metrics and prefetching.
#[must_use]
pub fn leading(body: &[u8]) -> Option<&[u8]> {
    let (len, rest) = body.split_first_chunk::<4>()?;
    rest.get(..u32::from_be_bytes(*len) as usize)
}

/// Like [`leading`], but for a multi it is the path of the first operation.
#[must_use]
pub fn first_of(op: crate::OpCode, body: &[u8]) -> Option<&[u8]> {
    /// An operation's type, a flag and an error code.
    const MULTI_HEADER_BYTES: usize = 9;
    let is_multi =
        op.is_multi() || matches!(op, crate::OpCode::MultiRead | crate::OpCode::KeeperMultiRead);
    leading(body.get(if is_multi { MULTI_HEADER_BYTES } else { 0 }..)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_paths() {
        for path in ["/", "/a", "/a/b c", "/...", "/.a", "/a/..b", "/é", "/\u{ffef}", "/\u{a0}"] {
            assert_eq!(validate(path), Ok(()), "{path:?}");
        }
    }

    #[test]
    fn invalid_paths() {
        let at = |reason, index| Err(PathError::At { reason, index });
        assert_eq!(validate(""), Err(PathError::Empty));
        assert_eq!(validate("a"), Err(PathError::NotAbsolute));
        assert_eq!(validate("/a/"), Err(PathError::TrailingSlash));
        assert_eq!(validate("/a//b"), at("empty node name specified", 3));
        assert_eq!(validate("/a/../b"), at("relative paths not allowed", 4));
        assert_eq!(validate("/."), at("relative paths not allowed", 1));
        assert_eq!(validate("/a\0b"), at("null character not allowed", 2));
        for odd in ["/\u{1}", "/\u{7f}", "/\u{9f}", "/\u{e000}", "/\u{fff0}", "/\u{1f600}"] {
            assert_eq!(validate(odd), at("invalid character", 1), "{odd:?}");
        }
    }

    #[test]
    fn fast_path_finds_a_problem_at_any_position() {
        for (before, after) in (0..40).flat_map(|before| (0..40).map(move |after| (before, after)))
        {
            let path =
                |part| alloc::format!("/a{}{part}{}a", "b".repeat(before), "c".repeat(after));
            assert!(is_plain(path("/ ~.").as_bytes()));
            for part in ["//", "/.", "\u{1f}", "\u{7f}", "é"] {
                assert!(!is_plain(path(part).as_bytes()), "{}", path(part));
            }
        }
    }

    #[test]
    fn paths_are_split_into_components() {
        assert_eq!(split("/"), None);
        assert_eq!(split("/a"), Some(("/", "a")));
        assert_eq!(split("/a/b"), Some(("/a", "b")));
    }
}
