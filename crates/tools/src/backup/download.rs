//! Downloads a snapshot through the AdminServer's `snapshot` command, with one HTTP/1.1 request.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::str::FromStr;
use std::time::Duration;

use storage::{Compression, FileName, SnapshotFile};

use super::Result;
use super::manifest::parse_zxid;
use crate::escape::escape_lines;
use crate::progress::Progress;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit on silence. A server writes the whole snapshot before it answers.
const IO_TIMEOUT: Duration = Duration::from_secs(600);
/// The size limit of the response's head, of a chunk's head, and of an error's body.
const TEXT_BYTES_MAX: u64 = 16 << 10;

/// A connection, with or without TLS.
pub trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// The address of an AdminServer: `http[s]://host[:port][/commandURL]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminUrl {
    /// True for `https`.
    pub is_https: bool,
    /// The host, without brackets.
    pub host: String,
    port: u16,
    authority: String,
    commands: String,
}

impl FromStr for AdminUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<AdminUrl> {
        let invalid = || "expected a URL without credentials, such as http://zk1:8080".to_owned();
        let is_plain = text.bytes().all(|it| it.is_ascii_graphic() && !b"@?#".contains(&it));
        let (is_https, rest) = match text.split_once("://").filter(|_| is_plain) {
            Some(("http", rest)) => (false, rest),
            Some(("https", rest)) => (true, rest),
            _ => return Err(invalid()),
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) => (host, port.parse().map_err(|_| invalid())?),
            None => (authority, if is_https { 443 } else { 80 }),
        };
        let host = host.trim_matches(['[', ']']).to_owned();
        if host.is_empty() {
            return Err(invalid());
        }
        let commands = match path.trim_end_matches('/') {
            "" => "/commands",
            path => path.strip_suffix("/snapshot").unwrap_or(path),
        };
        Ok(AdminUrl {
            is_https,
            host,
            port,
            authority: authority.into(),
            commands: commands.into(),
        })
    }
}

impl fmt::Display for AdminUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_https { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority, self.commands)
    }
}

/// A request for a snapshot.
pub struct Download<'a> {
    /// The server.
    pub url: AdminUrl,
    /// The `Authorization` header, such as `digest user:password`.
    pub authorization: Option<String>,
    /// Adds TLS to the connection, if the URL asks for it.
    pub secure: &'a dyn Fn(TcpStream) -> io::Result<Box<dyn Stream>>,
}

/// The parts of a response's head that matter.
struct Head {
    status: u16,
    headers: Vec<(String, String)>,
}

impl Head {
    fn read(input: &mut impl BufRead) -> io::Result<Head> {
        let (mut bytes, mut input) = (Vec::new(), input.take(TEXT_BYTES_MAX));
        while !bytes.ends_with(b"\r\n\r\n") && input.read_until(b'\n', &mut bytes)? > 0 {}
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut response = httparse::Response::new(&mut headers);
        if !response.parse(&bytes).is_ok_and(|status| status.is_complete()) {
            return Err(io::Error::other("no HTTP response; check the port and the URL's scheme"));
        }
        let pair = |it: &httparse::Header<'_>| {
            (it.name.to_ascii_lowercase(), String::from_utf8_lossy(it.value).trim().to_owned())
        };
        let headers = response.headers.iter().map(pair).collect();
        Ok(Head { status: response.code.unwrap_or_default(), headers })
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.get(name)?.parse().ok()
    }

    fn body<'r>(&self, input: impl BufRead + 'r) -> Box<dyn Read + 'r> {
        match self.get("transfer-encoding").is_some_and(|it| it.eq_ignore_ascii_case("chunked")) {
            true => Box::new(Chunked { input, left: Some(0) }),
            false => Box::new(input.take(self.number("content-length").unwrap_or(u64::MAX))),
        }
    }
}

/// Decodes a chunked body.
struct Chunked<R> {
    input: R,
    /// The unread bytes of the current chunk; `None` after the last one.
    left: Option<u64>,
}

impl<R: BufRead> Read for Chunked<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.left == Some(0) {
            let (mut line, mut input) = (Vec::new(), self.input.by_ref().take(TEXT_BYTES_MAX));
            // The line end of the previous chunk comes first.
            while line.trim_ascii().is_empty() && input.read_until(b'\n', &mut line)? > 0 {}
            let Ok(httparse::Status::Complete((_, size))) =
                httparse::parse_chunk_size(line.trim_ascii_start())
            else {
                return Err(io::Error::other("the response ends early, or has an invalid chunk"));
            };
            self.left = (size > 0).then_some(size);
        }
        let Some(left) = &mut self.left else { return Ok(0) };
        let read = self.input.by_ref().take(*left).read(into)?;
        *left -= read as u64;
        Ok(read)
    }
}

impl Download<'_> {
    /// Writes the snapshot to `file`, and describes it.
    pub(super) fn save_to(&self, file: &mut File) -> io::Result<SnapshotFile> {
        let mut input = BufReader::new(self.request()?);
        let head = Head::read(&mut input)?;
        let mut body = head.body(input);
        // A server without a quorum answers with status 200 and an error.
        let is_json = head.get("content-type").is_some_and(|it| it.starts_with("application/json"));
        if head.status != 200 || is_json {
            return Err(refusal(head.status, body));
        }
        let zxid = head.get("last_zxid").and_then(|zxid| parse_zxid(zxid).ok());
        let zxid = zxid.ok_or_else(|| io::Error::other("the response has no last_zxid header"))?;
        let mut magic = [0; 2];
        body.read_exact(&mut magic)?;
        let compression = match &magic {
            b"\x1f\x8b" => Compression::Gzip,
            b"\x82S" => Compression::Snappy,
            _ => Compression::None,
        };
        let path = FileName::Snapshot(zxid, compression).to_string().into();
        let expected = head.number("snapshot_size");
        let mut progress = Progress::bytes("downloading", expected.unwrap_or(0));
        let (mut body, mut received) = (magic.chain(body), 0);
        loop {
            let copied = io::copy(&mut body.by_ref().take(1 << 20), file)?;
            received += copied;
            progress.set_position(received);
            if copied == 0 || expected.is_some_and(|expected| received > expected) {
                break;
            }
        }
        match expected.filter(|expected| *expected != received) {
            Some(expected) => Err(io::Error::other(format!("got {received} of {expected} bytes"))),
            None => Ok(SnapshotFile { path, zxid, compression, bytes: received }),
        }
    }

    fn request(&self) -> io::Result<Box<dyn Stream>> {
        let AdminUrl { host, port, authority, commands, .. } = &self.url;
        let authorization = match &self.authorization {
            Some(value) if value.contains(char::is_control) => {
                return Err(io::Error::other("the credentials contain a control character"));
            }
            Some(value) => format!("Authorization: {value}\r\n"),
            None => String::new(),
        };
        let mut socket = Err(io::Error::other("the host has no address"));
        for address in (base::resolvable_host(host), *port).to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let socket = socket?;
        socket.set_read_timeout(Some(IO_TIMEOUT))?;
        socket.set_write_timeout(Some(IO_TIMEOUT))?;
        let mut stream = (self.secure)(socket)?;
        let request = format!(
            "GET {commands}/snapshot?streaming=true HTTP/1.1\r\nHost: {authority}\r\n\
             {authorization}Connection: close\r\n\r\n"
        );
        stream.write_all(request.as_bytes())?;
        stream.flush()?;
        Ok(stream)
    }
}

fn refusal(status: u16, body: impl Read) -> io::Error {
    let json: Option<serde_json::Value> = serde_json::from_reader(body.take(TEXT_BYTES_MAX)).ok();
    let reason = json.as_ref().and_then(|json| json["error"].as_str());
    let reason = reason.map(|it| format!(" ({})", escape_lines(it))).unwrap_or_default();
    let advice = match status {
        401 | 403 => "; pass --auth with credentials that have all permissions on /",
        404 => "; the URL's path must be admin.commandURL",
        429 => "; wait for admin.rateLimiterIntervalInMS to pass",
        503 => "; check admin.snapshot.enabled, and that the server is serving",
        _ => "",
    };
    io::Error::other(format!("HTTP status {status}{reason}{advice}"))
}
