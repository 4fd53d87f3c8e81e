//! Finds the passwords in a word that an error or a log would repeat.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// What stands for a secret.
pub const HIDDEN: &str = "(hidden)";

/// A secret in a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Secret<'w> {
    /// The user or key just before it, with the separator.
    pub name: &'w str,
    /// The secret.
    pub value: &'w str,
}

/// True if the value of a key or property is a password, a secret or a digest.
#[must_use]
pub fn is_secret_key(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    ["password", "passwd", "secret", "superdigest"].iter().any(|word| key.contains(word))
        && !["path", "file"].iter().any(|end| key.ends_with(end))
}

/// Judges what follows the colon in the id of an ACL entry. Many guides write `auth:USER:PASSWORD`,
/// whose id the server ignores, and `digest:USER:PASSWORD` is a common mistake (C-191).
#[must_use]
pub fn may_be_password(scheme: &str, text: &str) -> bool {
    /// The hashes of MD5, SHA-1, SHA-2 and SHA-3 in Base64: their lengths without and with padding.
    const HASHES: [(usize, usize); 6] =
        [(22, 24), (27, 28), (38, 40), (43, 44), (64, 64), (86, 88)];

    match scheme {
        "ip" | "x509" => false,
        "digest" => {
            let digits = text.trim_end_matches('=');
            let is_base64 = digits.chars().all(|c| c.is_ascii_alphanumeric() || "+/".contains(c));
            !(is_base64 && HASHES.contains(&(digits.len(), text.len())))
        }
        _ => true,
    }
}

/// Finds the secrets of `key=value`, `user:password@host`, credentials and ACL entries.
#[must_use]
pub fn find(word: &str) -> Vec<Secret<'_>> {
    // A znode's name may look like any of these.
    if word.starts_with('/') {
        return Vec::new();
    }
    let setting = word.match_indices('=').map(|(at, _)| split_after(word, at));
    let setting = setting.filter(|it| is_secret_key(it.name.trim_end_matches('=')));
    let all = setting.chain(in_url(word)).chain(in_credentials(word));
    all.filter(|it| !it.value.is_empty()).collect()
}

/// The name that ends with the separator at `at`, and all after it.
fn split_after(word: &str, at: usize) -> Secret<'_> {
    let start = word[..at].rfind([' ', '=', ':', '/', ',']).map_or(0, |it| it + 1);
    Secret { name: word[start..=at].trim_start_matches("-D"), value: &word[at + 1..] }
}

fn in_url(word: &str) -> Option<Secret<'_>> {
    let (before, _) = word.rsplit_once('@')?;
    if let Some((_, user_info)) = before.rsplit_once("://") {
        // Without a colon, the user's name is a token.
        let token = Secret { name: "://", value: user_info };
        return Some(user_info.find(':').map_or(token, |at| split_after(user_info, at)));
    }
    // The names of these schemes may have an `@`.
    let is_id = ["sasl:", "x509:", "digest:", "auth:"].iter().any(|it| before.contains(it));
    before.find(':').filter(|_| !is_id).map(|at| split_after(before, at))
}

fn in_credentials(word: &str) -> Vec<Secret<'_>> {
    let is_permissions = |rest: &str| {
        rest.split(',').next().is_some_and(|it| it.chars().all(|it| "cdrwa".contains(it)))
    };

    let lower = word.to_ascii_lowercase();
    let schemes =
        ["digest:", "digest ", "auth:"].into_iter().flat_map(|it| lower.match_indices(it));
    let schemes = schemes.filter(|(at, _)| !word[..*at].ends_with(char::is_alphanumeric));
    let schemes = schemes.filter(|(at, _)| !word[..*at].ends_with("://"));

    let secret = |(at, scheme): (usize, &str)| {
        let id = &word[at + scheme.len()..];
        let end = id.match_indices(':').map(|it| it.0).find(|at| is_permissions(&id[at + 1..]));
        let id = &id[..end.unwrap_or(id.len())];
        let (name, value) = id.split_at(id.find(':')? + 1);
        may_be_password(&scheme[..scheme.len() - 1], value).then_some(Secret { name, value })
    };

    // A bound keeps the time linear in the length of the word.
    schemes.take(1000).filter_map(secret).collect()
}

/// Returns the word without its secrets.
#[must_use]
pub fn redact(word: &str) -> String {
    find(word).iter().fold(word.into(), |text: String, Secret { name, value }| {
        text.replace(&format!("{name}{value}"), &format!("{name}{HIDDEN}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_hidden_whatever_its_characters() {
        for form in [
            "digest:a:PW",
            "--acl=ip:::1:r,DIGEST:a:PW:cdrwa,auth:b:PW:r",
            "x=zk:2181 --admin-url http://a:PW@host:8080",
            "a:PW@host",
            "http://oauth:PW@host:8080",
            "http://digest:PW@host:8080",
            "-Dssl.keyStore.password=PW",
        ] {
            for password in ["hunter2", "密 码", "p@ss:1,2/\"3"] {
                assert_eq!(redact(&form.replace("PW", password)), form.replace("PW", HIDDEN));
            }
        }
    }

    #[test]
    fn a_token_in_a_url_is_hidden() {
        assert_eq!(redact("http://hunter2@host"), "http://(hidden)@host");
    }

    #[test]
    fn other_words_stay() {
        for word in [
            "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:r,auth::r,sasl:a@REALM:r",
            "identity=digest:batch",
            "http://zk1:8080",
            "/a:b@c",
            "ssl.keyStore.passwordPath=/etc/pw",
        ] {
            assert_eq!(redact(word), word);
        }
    }
}
