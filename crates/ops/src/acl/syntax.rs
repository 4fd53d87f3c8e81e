//! Parsing of ACLs in the shell's syntax, `scheme:id:cdrwa,...`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use formats::secrets::redact;
use inspect::acl::{PERMISSION_LETTERS, letters};
use rookeeper_client::{Acl, Id};

/// The lengths of the hashes that a server's `digestAlg` can yield: MD5, SHA-1, SHA-2 and SHA-3.
const HASH_BYTES: [usize; 6] = [16, 20, 28, 32, 48, 64];

/// Parses `scheme:id:cdrwa,...`. Like Apache's shell, reports and skips malformed entries.
pub fn parse(text: &str, report: fn(&str)) -> Vec<Acl<'static>> {
    text.split(',').filter_map(|entry| parse_entry(entry, report)).collect()
}

/// True if [`parse`] skips nothing.
#[must_use]
pub fn is_well_formed(text: &str) -> bool {
    text.split(',').all(|entry| parse_entry_strictly(entry).is_ok())
}

/// Parses one entry, and rejects a malformed one.
pub(crate) fn parse_entry_strictly(text: &str) -> Result<Acl<'static>, String> {
    let mut is_valid = true;
    let entry = parse_entry(text, |_| is_valid = false).filter(|_| is_valid);
    entry.ok_or_else(|| {
        format!("the ACL entry {:?} does not have the form scheme:id:cdrwa", redact(text))
    })
}

/// Parses one entry, and rejects one that is malformed or can match no client.
pub fn parse_usable_entry(text: &str) -> Result<Acl<'static>, String> {
    let entry = parse_entry_strictly(text)?;
    unusable_digest(&entry).map_or(Ok(entry), Err)
}

/// Parses `scheme:id:cdrwa,...`, and rejects what [`parse`] would skip or what can match no client.
pub fn parse_strictly(text: &str) -> Result<Vec<Acl<'static>>, String> {
    split_entries(text).into_iter().map(parse_usable_entry).collect()
}

/// Like [`parse_strictly`], for the ACL of znodes that are in use. It also rejects a name after
/// `auth`, which servers ignore: the znodes would belong to the caller, and not to that user.
pub fn parse_replacement(text: &str) -> Result<Vec<Acl<'static>>, String> {
    let acl = parse_strictly(text)?;
    match acl.iter().find(|entry| entry.id.scheme() == "auth" && !entry.id.name().is_empty()) {
        None => Ok(acl),
        Some(entry) => Err(format!(
            "`auth` takes no name, because it stands for your own logins; write auth::{}",
            letters(entry.perms)
        )),
    }
}

/// Splits at the commas, except those between the attributes of a certificate's subject.
fn split_entries(text: &str) -> Vec<&str> {
    let mut entries = Vec::new();
    let mut start = 0;
    for (comma, _) in text.match_indices(',') {
        let entry = &text[start..comma];

        // A subject that lacks its permissions must not swallow the next entry.
        let next_key = text[comma..].split(['=', ':']).next().unwrap_or_default();
        let is_attribute = text[comma + next_key.len()..].starts_with('=');
        if !(entry.starts_with("x509:") && is_attribute) {
            entries.push(entry);
            start = comma + 1;
        }
    }
    entries.push(&text[start..]);
    entries
}

/// Describes a `digest` entry that has a password in place of its hash. Servers accept such an
/// entry, which then locks its user out (C-147).
pub fn unusable_digest(entry: &Acl<'_>) -> Option<String> {
    let (user, hash) = entry.id.name().split_once(':').filter(|_| entry.id.scheme() == "digest")?;
    let is_hash = BASE64.decode(hash).is_ok_and(|hash| HASH_BYTES.contains(&hash.len()));
    (!is_hash).then(|| {
        format!(
            "the digest entry for {user:?} locks that user out: it needs the base64 hash of \
             user:password, not the password; authenticate as the user and write auth::{}",
            letters(entry.perms)
        )
    })
}

fn parse_entry(text: &str, mut report: impl FnMut(&str)) -> Option<Acl<'static>> {
    // The id may itself contain colons.
    let parts =
        text.split_once(':').and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once(':')?)));
    let Some((scheme, (id, letters))) = parts else {
        report(&format!("{text} does not have the form scheme:id:perm"));
        return None;
    };

    // The reports of unknown letters would spell a password that lacks its permissions.
    if redact(text).ends_with(formats::secrets::HIDDEN) && !id.contains(':') && !id.is_empty() {
        report(&format!("{} does not have the form scheme:id:perm", redact(text)));
        return None;
    }

    let perms = letters.chars().map(|letter| {
        let known = PERMISSION_LETTERS.iter().find(|(known, _)| *known == letter);
        known.map_or_else(
            || {
                report(&format!("Unknown perm type: {letter}"));
                0
            },
            |(_, perm)| *perm,
        )
    });
    let perms = perms.fold(0, |perms, perm| perms | perm);
    Some(Acl { perms, id: Id::new(scheme.to_owned(), id.to_owned()) })
}

#[cfg(test)]
mod tests {
    use rookeeper_client::Perms;

    use super::*;

    #[test]
    fn parse_skips_invalid_entries() {
        let acl = parse("world:anyone:cdrwa,nonsense,digest:a:b=:rx", |_| ());
        assert_eq!(acl.len(), 2);
        assert_eq!((acl[0].perms, acl[1].perms), (Perms::ALL, Perms::READ));
        assert_eq!(acl[1].id, Id::new("digest", "a:b="));
        assert_eq!(inspect::acl::text(&acl[1]), "digest:a:b=:r");
        assert_eq!(letters(Perms::READ | Perms::CREATE), "cr");
    }

    #[test]
    fn a_subject_may_have_commas() {
        let acl = parse_strictly("ip:::1:r,x509:CN=app,O=shop:rw,world:anyone:r").unwrap();
        let names = Vec::from_iter(acl.iter().map(|entry| entry.id.name()));
        assert_eq!(names, ["::1", "CN=app,O=shop", "anyone"]);
        assert!(parse_strictly("x509:CN=app,O=shop").is_err());
        assert!(parse_strictly("x509:CN=app,world:anyone:r").is_err());
    }

    // C-147
    #[test]
    fn a_digest_entry_needs_a_hash() {
        let sha256 = BASE64.encode([7; 32]);
        for hash in ["D/InIHSb7yEEbrWz8b9l71RjZJU=", &sha256] {
            assert!(parse_strictly(&format!("ip:::1:r,digest:super:{hash}:r")).is_ok());
        }
        for password in ["secret", "password", "x", "", "a:b", "D/InIHSb7yEEbrWz8b9l71RjZJU"] {
            let error = parse_strictly(&format!("digest:me:{password}:rw")).unwrap_err();
            assert!(error.contains("locks that user out") && error.ends_with("auth::rw"));
        }
    }
}
