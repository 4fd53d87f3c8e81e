//! Recognizes the keys that look like a protection, such as TLS, authentication or audit.
//!
//! A later ZooKeeper may honor a key that is unknown here. Ignoring such a key could admit those
//! whom Java keeps out, so the server and the clients point it out.

/// How the words of such keys begin, in lower case.
const STEMS: [&str; 30] = [
    "acl",
    "audit",
    "auth",
    "cert",
    "cipher",
    "credential",
    "crl",
    "encrypt",
    "enforce",
    "fips",
    "gss",
    "https",
    "jaas",
    "kerberos",
    "keystore",
    "keytab",
    "krb",
    "mtls",
    "oauth",
    "ocsp",
    "principal",
    "revocation",
    "sasl",
    "secur",
    "ssl",
    "superdigest",
    "superuser",
    "tls",
    "trust",
    "x509",
];

/// True if a word of `key` is about TLS, SASL, Kerberos, authentication or audit.
#[must_use]
pub fn looks_like_protection(key: &str) -> bool {
    let key = key.as_bytes();

    // Within words, the stems have other meanings, as in `oraclePath` and `accessLog`.
    let begins_word = |at: &usize| {
        *at == 0 || key[*at].is_ascii_uppercase() || !key[at - 1].is_ascii_alphabetic()
    };
    let begins_with_stem = |at: usize| {
        STEMS.iter().any(|stem| {
            key.get(at..at + stem.len()).is_some_and(|it| it.eq_ignore_ascii_case(stem.as_bytes()))
        })
    };
    (0..key.len()).filter(begins_word).any(begins_with_stem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stem_counts_at_the_start_of_a_word() {
        for key in [
            "zookeeper.ssl.server.trustStore.location",
            "sslquorum",
            "enableSSL",
            "admin.needClientAuth",
            "quorum_sasl",
            "audit.sink",
            "kerberos.armor",
            "X509AuthenticationProvider.subjects",
        ] {
            assert!(looks_like_protection(key), "{key}");
        }
        for key in ["", "oraclePath", "accessLog", "ttlSeconds", "addressList", "数据"] {
            assert!(!looks_like_protection(key), "{key}");
        }
    }
}
