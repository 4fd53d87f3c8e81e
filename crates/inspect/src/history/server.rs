//! Has a server run the scan, through the `history` command of its admin port.

use std::io::{self, BufRead, BufReader, Read};
use std::net::TcpStream;
use std::sync::Arc;

use super::event::{Emit, Event, Summary};
use super::query::Query;
use crate::Result;
use crate::admin_port::{AdminUrl, Download, Stream, read_reason};

/// The limit on one event, which has up to two values.
const LINE_BYTES_MAX: u64 = 1 << 30;

/// The end of the error for credentials that the admin port has refused.
pub const NEEDS_CREDENTIALS: &str = "; history needs the credentials (--auth) of the superuser";

/// Adds TLS to a connection, if the URL asks for it.
pub type Secure = Arc<dyn Fn(TcpStream) -> io::Result<Box<dyn Stream>> + Send + Sync>;

/// A server's admin port, as a source.
#[derive(Clone)]
pub struct Server {
    /// Its address.
    pub url: AdminUrl,
    /// The `Authorization` header, such as `digest user:password`.
    pub authorization: String,
    /// Prepares each connection.
    pub secure: Secure,
}

impl Server {
    /// A request to this server.
    #[must_use]
    pub fn download(&self) -> Download<'_> {
        Download {
            url: self.url.clone(),
            authorization: self.authorization.clone(),
            secure: &*self.secure,
        }
    }

    pub(super) fn scan(&self, query: &Query, emit: Emit<'_>) -> Result<Summary> {
        let body = self.request(&query.encode(), "application/x-ndjson")?;
        read_events(&mut BufReader::new(body), emit)
    }

    /// Downloads the record of the member's writing sessions.
    pub(super) fn read_writers(&self) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut body = self
            .request("writers", "application/octet-stream")?
            .take(storage::WRITERS_BYTES_MAX as u64);
        body.read_to_end(&mut bytes).map_err(|error| format!("{}: {error}", self.url))?;
        Ok(bytes)
    }

    fn request(&self, parameters: &str, content_type: &str) -> Result<impl Read + use<>> {
        let url = &self.url;
        let response = self.download().request(&format!("history?{parameters}"));
        let (head, body) = response.map_err(|error| format!("{url}: {error}"))?.into_parts();
        let status = head.status.as_u16();
        if status == 200 && head.headers.get("content-type").is_some_and(|it| it == content_type) {
            return Ok(body.into_reader());
        }

        let reason = read_reason(body.into_reader());
        let reason =
            reason.unwrap_or_else(|| format!("unexpected response with HTTP status {status}"));
        let advice = match status {
            _ if reason.starts_with("Unknown command") => {
                "; Apache ZooKeeper does not serve its history, so use --config or --data-dir on \
                 that machine"
            }
            401 | 403 => NEEDS_CREDENTIALS,
            404 => "; the URL's path must be admin.commandURL",
            _ => "",
        };
        Err(format!("{url}: {reason}{advice}"))
    }
}

pub(super) fn read_events(body: &mut dyn BufRead, emit: Emit<'_>) -> Result<Summary> {
    let mut line = Vec::new();
    loop {
        line.clear();
        let read = body.take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
        read.map_err(|error| format!("the server's response ends early: {error}"))?;
        if !line.ends_with(b"\n") {
            return Err("the server's response ends early, or has a line above 1 GiB".to_owned());
        }

        match serde_json::from_slice(&line) {
            Ok(Event::End(summary)) => return Ok(summary),
            Ok(Event::Error(error)) => return Err(error),
            Ok(event) => emit(event)?,
            Err(error) => return Err(format!("the server's response is invalid: {error}")),
        }
    }
}
