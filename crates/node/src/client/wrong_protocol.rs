//! Detects connections that use the wrong protocol, for clearer error messages.

/// A protocol that this port does not serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WrongProtocol {
    /// A member with `sslQuorum`, or a client that expects a secure port.
    #[error("it speaks TLS, and this port does not; use the same TLS settings on both sides")]
    Tls,
    /// A browser, a health check or a metrics scraper.
    #[error("it speaks HTTP")]
    Http,
}

impl WrongProtocol {
    /// Detects the protocol from a connection's first bytes. Returns `None` if it is not
    /// recognized.
    #[must_use]
    pub fn detect(first: &[u8]) -> Option<WrongProtocol> {
        const METHODS: [&[u8]; 5] = [b"GET ", b"POST ", b"HEAD ", b"PUT ", b"OPTIONS "];
        match first {
            // A TLS handshake record, or an alert in response to non-TLS bytes.
            [0x16 | 0x15, 3, ..] => Some(WrongProtocol::Tls),
            _ if METHODS.iter().any(|method| first.starts_with(method)) => {
                Some(WrongProtocol::Http)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_tls_and_http_from_first_bytes() {
        assert_eq!(WrongProtocol::detect(b"\x16\x03\x01\x02\0\x01"), Some(WrongProtocol::Tls));
        assert_eq!(WrongProtocol::detect(b"\x15\x03\x03\0\x02"), Some(WrongProtocol::Tls));
        assert_eq!(WrongProtocol::detect(b"GET / HTTP/1.1\r\n"), Some(WrongProtocol::Http));
        for ours in
            [b"\0\0\0\x2d\0\0\0\0".as_slice(), b"ruok", b"\xff\xff\xff\xff\xff\xff\0\0", b""]
        {
            assert_eq!(WrongProtocol::detect(ours), None);
        }
    }
}
