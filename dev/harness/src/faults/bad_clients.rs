//! Misbehaving clients that send a partial frame, garbage, another protocol, or nothing.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};

use rustix::process::{Resource, getrlimit, setrlimit};

/// File descriptors that this process reserves for other uses.
const OWN_FILES: usize = 1000;

/// Raises the open file limit to its maximum. Returns the number of connections that it allows, at
/// most `wanted`.
///
/// # Errors
/// Returns an error if the limit cannot be raised.
pub fn raise_file_limit(wanted: usize) -> io::Result<usize> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit)?;
    let files =
        limit.maximum.map_or(usize::MAX, |most| usize::try_from(most).unwrap_or(usize::MAX));
    Ok(files.saturating_sub(OWN_FILES).min(wanted))
}

/// Connects and misbehaves in a way selected by `number`.
///
/// # Errors
/// Returns an error if the connection fails.
pub fn connect_bad_client(server: SocketAddr, number: usize) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(server)?;
    let payload: &[u8] = match number % 8 {
        0 => b"",
        1 => b"\0\0\0\x2d\0\0",
        2 => &[0xff; 64],
        3 => b"\x7f\xff\xff\xffall of it",
        4 => b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
        5 => b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        6 => b"\0\0\0\0",
        _ => b"\0",
    };
    // The server may have disconnected already.
    let _ = stream.write_all(payload);
    Ok(stream)
}

/// About 85 kB of JSON that is one flat object, but that serde_json before 1.0.157 reads as 10,000
/// nested lists. Its private key for raw values makes it parse a string as JSON, with a new limit.
pub fn json_with_hidden_nesting() -> String {
    let wrap = |json: &str| {
        let escaped = json.replace('\\', r"\u005c").replace('"', r"\u0022");
        format!(r#"{{"$serde_json::private::RawValue":"{escaped}"}}"#)
    };
    let (open, close) = ("[".repeat(125), "]".repeat(125));

    (0..80).fold(wrap("0"), |inner, _| wrap(&format!("{open}{inner}{close}")))
}
