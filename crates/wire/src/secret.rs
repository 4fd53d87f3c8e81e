//! The secret that the members of an ensemble share, and its text form for their files and links
//! (C-252).
//!
//! ```text
//! secret=5d0c2e9b…
//! passwords=secret
//! mark=127
//! ```

use alloc::format;
use alloc::string::String;
use core::fmt;

use hmac::{Hmac, Mac};
use sha2::Sha256;

use crate::password::Passwords;

/// A random key. A member proves its membership with it, and derives session passwords from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Secret([u128; 2]);

impl Secret {
    /// A key of these random bits.
    #[must_use]
    pub const fn new(bits: [u128; 2]) -> Secret {
        Secret(bits)
    }

    /// The HMAC of `message`. A tag that is made for one `purpose` is useless for another.
    #[must_use]
    pub fn sign(&self, purpose: &[u8], message: &[u8]) -> [u8; 32] {
        self.mac(purpose, message).finalize().into_bytes().into()
    }

    /// True if `tag` is the result of [`Secret::sign`]. It compares in constant time.
    #[must_use]
    pub fn verify(&self, purpose: &[u8], message: &[u8], tag: &[u8]) -> bool {
        self.mac(purpose, message).verify_slice(tag).is_ok()
    }

    /// Another key, from which this one cannot be computed. Each `label` gives a different one.
    #[must_use]
    pub fn derive(&self, label: &[u8]) -> Secret {
        let tag = self.sign(b"key", label);
        let half = |start: usize| u128::from_be_bytes(core::array::from_fn(|at| tag[start + at]));
        Secret([half(0), half(16)])
    }

    pub(crate) fn mac(&self, purpose: &[u8], message: &[u8]) -> Hmac<Sha256> {
        let key = self.0.map(u128::to_be_bytes);
        let mac = Hmac::new_from_slice(key.as_flattened()).expect("HMAC takes a key of any length");

        // The length keeps the end of a purpose from passing for the start of a message.
        let length = (purpose.len() as u64).to_be_bytes();
        mac.chain_update(length).chain_update(purpose).chain_update(message)
    }
}

/// Shows nothing of the key, so that no log has it.
impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// What each member stores, and takes from its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SecretRecord {
    /// The key.
    pub secret: Secret,
    /// Which session passwords are handed out.
    pub passwords: Passwords,
}

impl SecretRecord {
    /// The text form. It has the key, so it is no `Display`.
    #[must_use]
    pub fn to_text(&self) -> String {
        let [high, low] = self.secret.0;
        let passwords = match self.passwords {
            Passwords::Java => "java".into(),
            Passwords::Returning => "returning".into(),
            Passwords::Secret { mark } => format!("secret\nmark={mark}"),
        };
        format!("secret={high:032x}{low:032x}\npasswords={passwords}\n")
    }

    /// Reads the text form. Unknown keys are skipped, so that a later release can add some.
    #[must_use]
    pub fn parse(text: &str) -> Option<SecretRecord> {
        let find = |key| text.lines().find_map(|line| line.strip_prefix(key));

        let digits = find("secret=").filter(|digits| digits.len() == 64)?;
        let half = |range| u128::from_str_radix(digits.get(range)?, 16).ok();
        let secret = Secret([half(0..32)?, half(32..64)?]);

        let passwords = match find("passwords=")? {
            "java" => Passwords::Java,
            "returning" => Passwords::Returning,
            "secret" => Passwords::Secret { mark: find("mark=")?.parse().ok()? },
            _ => return None,
        };
        Some(SecretRecord { secret, passwords })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: Secret = Secret::new([1, 0xab << 120]);

    #[test]
    fn the_text_form_is_read_and_written_unchanged() {
        let key = "secret=00000000000000000000000000000001ab000000000000000000000000000000";
        for (passwords, lines) in [
            (Passwords::Java, "java"),
            (Passwords::Returning, "returning"),
            (Passwords::Secret { mark: 127 }, "secret\nmark=127"),
        ] {
            let record = SecretRecord { secret: SECRET, passwords };
            let text = format!("{key}\npasswords={lines}\n");

            assert_eq!(record.to_text(), text);
            assert_eq!(SecretRecord::parse(&format!("later=1\n{text}")), Some(record));
            assert_eq!(SecretRecord::parse(&text.replacen('0', "", 1)), None);
        }
    }

    #[test]
    fn a_tag_holds_only_for_its_key_purpose_and_message() {
        let tag = SECRET.sign(b"ab", b"c");

        assert!(SECRET.verify(b"ab", b"c", &tag));
        assert!(!SECRET.verify(b"a", b"bc", &tag));
        assert!(!SECRET.verify(b"ab", b"c", &tag[..16]));
        assert!(!Secret::new([1, 0]).verify(b"ab", b"c", &tag));
    }

    #[test]
    fn debug_output_lacks_the_key() {
        assert_eq!(format!("{SECRET:x?}"), "Secret(..)");
    }
}
