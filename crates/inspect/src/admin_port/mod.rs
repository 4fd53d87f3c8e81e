//! Downloads a snapshot through the AdminServer's `snapshot` command, with one HTTP/1.1 request.

mod transport;

use std::fmt;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::str::FromStr;
use std::time::Duration;

use formats::escape::escape_lines;
use storage::{Compression, FileName, SnapshotFile};
use ureq::http::{Response, Uri};

use self::transport::agent;
use crate::backup::archive::parse_zxid;
use crate::{OnBytes, Result};

pub use transport::Stream;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The wait for a response. A server writes the whole snapshot before it answers, and shows no
/// progress meanwhile. Rookeeper gives up by itself just before this.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3660);
/// The limit on silence at any other time.
const IO_TIMEOUT: Duration = Duration::from_secs(600);
/// The size limit of the response's head and of an error's body.
const TEXT_BYTES_MAX: usize = 16 << 10;
/// How much is copied between two reports of progress.
const STEP_BYTES: u64 = 1 << 20;
const BROKEN_BODY: &str = "the response ends early, or has an invalid chunk";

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
        let uri = text.parse::<Uri>().ok().filter(|_| is_plain).ok_or_else(invalid)?;
        let (Some(scheme @ ("http" | "https")), Some(authority)) =
            (uri.scheme_str(), uri.authority())
        else {
            return Err(invalid());
        };

        let is_https = scheme == "https";
        let host = authority.host();
        let authority = authority.to_string();
        let default_port = (authority == host).then_some(if is_https { 443 } else { 80 });
        let port = uri.port_u16().or(default_port).ok_or_else(invalid)?;
        let host = host.trim_matches(['[', ']']).to_owned();
        if host.is_empty() {
            return Err(invalid());
        }

        let commands = match uri.path().trim_end_matches('/') {
            "" => "/commands",
            path => path.strip_suffix("/snapshot").unwrap_or(path),
        };
        Ok(AdminUrl { is_https, host, port, authority, commands: commands.into() })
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
    pub authorization: String,
    /// Adds TLS to the connection, if the URL asks for it.
    pub secure: &'a dyn Fn(TcpStream) -> io::Result<Box<dyn Stream>>,
}

impl Download<'_> {
    /// Writes the snapshot to `file`, and describes it. `start_progress` receives its size, or 0.
    pub fn save_to(
        &self,
        file: &mut impl Write,
        start_progress: impl FnOnce(u64) -> OnBytes,
    ) -> io::Result<SnapshotFile> {
        let (head, body) = self.request("snapshot?streaming=true")?.into_parts();
        let header = |name| head.headers.get(name)?.to_str().ok();
        let mut body = body.into_reader();

        // A server without a quorum answers with status 200 and an error.
        let is_json = header("content-type").is_some_and(|it| it.starts_with("application/json"));
        if head.status != 200 || is_json {
            return Err(refusal(head.status.as_u16(), body));
        }
        let zxid = header("last_zxid").and_then(|zxid| parse_zxid(zxid).ok());
        let zxid = zxid.ok_or_else(|| io::Error::other("the response has no last_zxid header"))?;

        let mut magic = [0; 2];
        body.read_exact(&mut magic).map_err(|error| explain(error.into(), BROKEN_BODY))?;
        let compression = match &magic {
            b"\x1f\x8b" => Compression::Gzip,
            b"\x82S" => Compression::Snappy,
            _ => Compression::None,
        };
        let path = FileName::Snapshot(zxid, compression).to_string().into();

        let expected = header("snapshot_size").and_then(|size| size.parse().ok());
        let mut progress = start_progress(expected.unwrap_or(0));
        let mut body = magic.chain(body);
        let mut received = 0;
        loop {
            let mut step = body.by_ref().take(STEP_BYTES);
            let copied = io::copy(&mut step, file);
            let step_bytes = STEP_BYTES - step.limit();
            received += step_bytes;
            progress(step_bytes);
            match copied {
                Ok(1..) if expected.is_none_or(|expected| received <= expected) => {}
                Ok(_) => break,
                Err(it) if it.kind() == ErrorKind::UnexpectedEof && Some(received) < expected => {
                    break;
                }
                Err(error) => return Err(explain(error.into(), BROKEN_BODY)),
            }
        }

        match expected.filter(|expected| *expected != received) {
            Some(expected) => Err(io::Error::other(format!("got {received} of {expected} bytes"))),
            None => Ok(SnapshotFile { path, zxid, compression, bytes: received }),
        }
    }

    /// Runs a command, which is given with its query string.
    pub(crate) fn request(&self, command: &str) -> io::Result<Response<ureq::Body>> {
        let AdminUrl { host, port, authority, commands, .. } = &self.url;
        if self.authorization.contains(char::is_control) {
            return Err(io::Error::other("the credentials contain a control character"));
        }

        let mut socket = Err(io::Error::other("the host has no address"));
        for address in (base::resolvable_host(host), *port).to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let socket = socket?;
        socket.set_read_timeout(Some(IO_TIMEOUT))?;
        socket.set_write_timeout(Some(IO_TIMEOUT))?;

        let config = ureq::Agent::config_builder().proxy(None).max_redirects(0);
        let config = config.http_status_as_error(false).max_response_header_size(TEXT_BYTES_MAX);
        let stream = (self.secure)(socket.try_clone()?)?;
        socket.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        let response = agent(config.build(), stream, &self.authorization)
            .get(format!("http://{authority}{commands}/{command}"))
            .header("connection", "close")
            .call()
            .map_err(|it| explain(it, "no HTTP response; check the port and the URL's scheme"))?;
        socket.set_read_timeout(Some(IO_TIMEOUT)).map(|()| response)
    }
}

/// Keeps an error of the socket or the file, and replaces one about the response with `text`.
fn explain(error: ureq::Error, text: &str) -> io::Error {
    match error {
        ureq::Error::Io(error) if error.kind() != ErrorKind::UnexpectedEof => error,
        _ => io::Error::other(text),
    }
}

/// The `error` of a command's JSON response.
pub(crate) fn read_reason(body: impl Read) -> Option<String> {
    let json: serde_json::Value = serde_json::from_reader(body.take(TEXT_BYTES_MAX as u64)).ok()?;
    Some(escape_lines(json["error"].as_str()?).into_owned())
}

fn refusal(status: u16, body: impl Read) -> io::Error {
    let reason = read_reason(body).map(|it| format!(" ({it})")).unwrap_or_default();
    let advice = match status {
        401 | 403 => "; pass --auth digest:super:PASSWORD",
        404 => "; the URL's path must be admin.commandURL",
        429 => "; wait for admin.rateLimiterIntervalInMS to pass",
        503 => "; check admin.snapshot.enabled, and that the server is serving",
        _ => "",
    };
    io::Error::other(format!("HTTP status {status}{reason}{advice}"))
}
