//! The syntax of an `x509` ACL id: a distinguished name that Java's `X500Principal` accepts, which
//! is a mix of RFC 1779 and RFC 2253. Ids are compared as text, so nothing is decoded.

const KEYWORDS: &str = "C CN DC DNQ DNQUALIFIER EMAIL EMAILADDRESS GENERATION GIVENNAME INITIALS \
                        IP L O OU S SERIALNUMBER ST STREET SURNAME T UID";

/// The characters that may follow a backslash. Outside quotes a space may too.
const ESCAPED: &[u8] = b",=\n+<>#;\\\"";

const SEPARATORS: [char; 3] = [',', ';', '+'];
const BLANKS: [char; 2] = [' ', '\n'];

/// True if `text` is a distinguished name. The empty name is one.
pub(super) fn is_valid(text: &str) -> bool {
    if text.is_empty() {
        return true;
    }

    let mut rest = text;
    while let Some(after) = skip_attribute(rest) {
        match after.strip_prefix(SEPARATORS) {
            Some(next) => rest = next,
            None => return after.is_empty(),
        }
    }
    false
}

/// Returns the text after the leading `type=value`.
fn skip_attribute(text: &str) -> Option<&str> {
    let (kind, value) = text.split_once('=')?;
    if !is_attribute_type(kind.trim_matches(|it| it <= ' ')) {
        return None;
    }

    let value = value.trim_start_matches(BLANKS);
    let rest = if let Some(hex) = value.strip_prefix('#') {
        let rest = hex.trim_start_matches(|it: char| it.is_ascii_hexdigit());
        let digits = hex.len() - rest.len();
        // The shortest DER value has a tag and a length.
        (digits >= 4 && digits.is_multiple_of(2)).then_some(rest)?
    } else if let Some(quoted) = value.strip_prefix('"') {
        skip_string(quoted, true)?.strip_prefix('"')?
    } else {
        skip_string(value, false)?
    };

    Some(rest.trim_start_matches(BLANKS))
}

fn is_attribute_type(text: &str) -> bool {
    let oid = match text.split_at_checked(4) {
        Some((prefix, oid)) if prefix.eq_ignore_ascii_case("OID.") => oid,
        Some(_) | None => text,
    };

    let is_number = |arc: &str| !arc.is_empty() && arc.bytes().all(|it| it.is_ascii_digit());
    let has_root_arc = matches!(oid.split_once('.'), Some(("0" | "1" | "2", _)));
    let is_oid = has_root_arc && oid.split('.').all(is_number);
    is_oid || KEYWORDS.split(' ').any(|keyword| keyword.eq_ignore_ascii_case(text))
}

/// Returns the text from the closing quote or the next separator on.
fn skip_string(text: &str, is_quoted: bool) -> Option<&str> {
    let mut rest = text.as_bytes();
    loop {
        rest = match rest {
            [b'\\', high, low, rest @ ..]
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                rest
            }
            [b'\\', b' ', rest @ ..] if !is_quoted => rest,
            [b'\\', escaped, rest @ ..] if ESCAPED.contains(escaped) => rest,
            [b'\\', ..] => return None,
            [b'"', ..] if is_quoted => break,
            [b',' | b';' | b'+', ..] if !is_quoted => break,
            [_, rest @ ..] => rest,
            [] => break,
        };
    }

    text.get(text.len() - rest.len()..)
}

#[cfg(test)]
mod tests {
    use super::is_valid;

    /// The verdicts are those of JDK 17.
    #[test]
    fn names_are_accepted_as_in_java() {
        for name in [
            "",
            "CN=",
            "CN=app,O=Rook,C=DE",
            "cn = a, O=b; OU=c+UID=d",
            "CN=Jürgen,O=Rook\\, Inc.",
            "CN=\\ a\\=b\\00\\ ",
            "CN=a=b",
            "CN=\"a, b\" ,O=c",
            "1.2.840.113549.1.9.1=#16086140622e74657374,CN=a",
            "oid.2.5.4.5=42",
            "EMAILADDRESS=a@b.test",
        ] {
            assert!(is_valid(name), "{name}");
        }
        for name in [
            "app",
            " ",
            "=a",
            "CN=a,",
            "CN=a,b",
            "CN=a+",
            "NAME=a",
            "CN=a\\",
            "CN=\\q",
            "CN=\\4",
            "CN=\"a",
            "CN=\"a\"b",
            "CN=#",
            "CN=#130",
            "CN=#zz",
            "1=a",
            "3.1=a",
            "1..2=a",
        ] {
            assert!(!is_valid(name), "{name}");
        }
    }
}
