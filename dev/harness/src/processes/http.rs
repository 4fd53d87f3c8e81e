//! An HTTP client that uses no proxy, follows no redirect, and connects for each request.

use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;
use ureq::Agent;
use ureq::http::{HeaderMap, Request};

/// Sends a request. `line` is `METHOD PATH`, and each line of `headers` is `Name: value`.
pub fn send(
    address: SocketAddr,
    line: &str,
    headers: &str,
    body: &[u8],
    timeout: Duration,
) -> Result<Reply> {
    let config = Agent::config_builder().proxy(None).max_redirects(0).http_status_as_error(false);
    let agent = config.timeout_global(Some(timeout)).build().new_agent();
    let (method, path) = line.split_once(' ').context("the request has no path")?;
    let (mut head, ()) = Request::new(()).into_parts();
    (head.method, head.uri) = (method.parse()?, format!("http://{address}{path}").parse()?);
    head.headers = parse_headers(headers.lines())?;
    let response = match body {
        [] if method != "POST" => agent.run(Request::from_parts(head, ())),
        _ => agent.run(Request::from_parts(head, body)),
    };
    let (head, body) = response.with_context(|| format!("{line} at {address}"))?.into_parts();
    let body = body.into_with_config().limit(1 << 30).read_to_vec()?;
    Ok(Reply { status: head.status.as_u16(), headers: head.headers, body })
}

fn parse_headers<'a>(lines: impl Iterator<Item = &'a str>) -> Result<HeaderMap> {
    let parse = |line: &str| {
        let (name, value) = line.split_once(':').with_context(|| format!("header {line:?}"))?;
        Ok((name.parse()?, value.trim().parse()?))
    };
    lines.map(parse).collect()
}

/// A response, with any status.
#[derive(Debug)]
pub struct Reply {
    /// The status code.
    pub status: u16,
    headers: HeaderMap,
    /// The body.
    pub body: Vec<u8>,
}

impl Reply {
    /// Reads one response to a request whose bytes the test has written itself. Without a length,
    /// the body of a final response ends with the stream.
    pub fn read(stream: &mut impl Read) -> Result<Reply> {
        let mut stream = BufReader::with_capacity(1, stream);
        let head =
            stream.by_ref().lines().take_while(|it| !it.as_ref().is_ok_and(String::is_empty));
        let head: Vec<String> = head.collect::<Result<_, _>>()?;
        let status = head.first().and_then(|line| line.split(' ').nth(1)?.parse().ok());
        let headers = parse_headers(head.iter().skip(1).map(String::as_str))?;
        let mut reply = Reply { status: status.context("no response")?, headers, body: Vec::new() };
        let unknown = if reply.status == 100 { 0 } else { u64::MAX };
        let len = reply.header("content-length").map_or(Ok(unknown), str::parse)?;
        stream.into_inner().take(len).read_to_end(&mut reply.body)?;
        Ok(reply)
    }

    /// Returns a header's value.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Returns the body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Parses the body as JSON.
    pub fn json(&self) -> Result<Value> {
        serde_json::from_slice(&self.body).with_context(|| self.text())
    }
}
