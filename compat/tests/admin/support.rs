//! Servers with HTTP ports, and a small HTTP client.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use compat::client::{Session, create_body, encoded};
use compat::ensemble::Ensemble;
use compat::{Kind, Release, Server, Settings, class_path, ports, wait_until};
use serde_json::Value;
use tempfile::TempDir;
use wire::{Acl, CreateMode, OpCode, SetAclRequest};

pub const DEADLINE: Duration = Duration::from_secs(30);
pub const JAVA: Kind = Kind::Java(Release::V3_9);

/// `super:secret` is the superuser of every server here.
pub const SUPER: &str = "Authorization: digest super:secret\r\n";

/// Settings with the admin server on a free port, followed by `lines`.
pub fn settings(folder: &Path, lines: &str) -> Settings {
    let super_digest = tree::DigestScheme::default().identity("super:secret");
    let mut settings = Settings::new(folder);
    settings.lines.retain(|line| !line.starts_with("admin."));
    settings.lines.extend([
        "admin.serverAddress=127.0.0.1".to_owned(),
        format!("admin.serverPort={}", ports::free(1)),
        format!("DigestAuthenticationProvider.superDigest={super_digest}"),
    ]);
    settings.lines.extend(lines.split_whitespace().map(String::from));
    // The last class path wins.
    let classes = format!("{}:{}", Release::V3_9.class_path(), class_path("http"));
    settings.jvm.extend(["-cp".to_owned(), classes]);
    settings
}

/// The lines that open the Prometheus endpoint on a free port.
pub fn prometheus_lines() -> String {
    format!(
        "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider \
         metricsProvider.httpHost=127.0.0.1 metricsProvider.httpPort={}",
        ports::free(1)
    )
}

pub fn start(kind: Kind, lines: &str) -> Result<(TempDir, Server)> {
    let folder = tempfile::tempdir()?;
    let server = Server::start(kind, &settings(folder.path(), lines))?;
    wait_for_admin(&server)?;
    Ok((folder, server))
}

/// Starts two voters and an observer. Returns them as leader, follower and observer.
pub fn start_ensemble(kind: &Kind, lines: fn() -> String) -> Result<(TempDir, Vec<Server>)> {
    let (folder, kinds) = (tempfile::tempdir()?, vec![kind.clone(); 3]);
    let of_member = |folder: &Path| settings(folder, &lines());
    let mut ensemble = Ensemble::start_with_observers(&kinds, folder.path(), of_member, 1)?;
    let leader = ensemble.leader()?;
    ensemble.servers.swap(0, leader);
    ensemble.servers.iter().try_for_each(wait_for_admin)?;
    Ok((folder, ensemble.servers))
}

/// Java opens the port before it hands the server to the commands.
fn wait_for_admin(server: &Server) -> Result<()> {
    let is_up =
        || command(server, "ruok").and_then(|it| it.json()).is_ok_and(|it| it["error"].is_null());
    wait_until("the admin server serves", DEADLINE, || Ok(is_up()))
}

/// The address of the port that `key` sets.
pub fn address(server: &Server, key: &str) -> Result<SocketAddr> {
    let mut lines = server.settings().lines.iter().rev();
    let port = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('=')?.parse().ok());
    Ok(([127, 0, 0, 1], port.with_context(|| format!("{key} is not set"))?).into())
}

pub fn connect(address: SocketAddr) -> Result<TcpStream> {
    let socket = TcpStream::connect_timeout(&address, DEADLINE)?;
    socket.set_read_timeout(Some(DEADLINE))?;
    Ok(socket)
}

pub fn connect_admin(server: &Server) -> Result<TcpStream> {
    connect(address(server, "admin.serverPort")?)
}

#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    headers: Vec<String>,
    pub body: Vec<u8>,
}

impl Reply {
    /// Reads one response. Without a length, the body of a final response ends with the stream.
    pub fn read(stream: &mut impl Read) -> Result<Reply> {
        let mut stream = BufReader::with_capacity(1, stream);
        let head =
            stream.by_ref().lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let headers: Vec<String> = head.collect::<Result<_, _>>()?;
        let status = headers.first().and_then(|line| line.split(' ').nth(1)?.parse().ok());
        let mut reply = Reply { status: status.context("no response")?, headers, body: Vec::new() };
        let unknown = if reply.status == 100 { 0 } else { u64::MAX };
        let len = reply.header("content-length").map_or(Ok(unknown), str::parse)?;
        stream.into_inner().take(len).read_to_end(&mut reply.body)?;
        Ok(reply)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        let mut pairs = self.headers.iter().filter_map(|line| line.split_once(": "));
        pairs.find(|pair| pair.0.eq_ignore_ascii_case(name)).map(|pair| pair.1)
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn json(&self) -> Result<Value> {
        serde_json::from_slice(&self.body).with_context(|| self.text())
    }
}

/// Sends a request in HTTP/1.0, to which no server answers in chunks. `line` is `METHOD PATH`.
pub fn send(
    mut stream: impl Read + Write,
    line: &str,
    headers: &str,
    body: &[u8],
) -> Result<Reply> {
    let head = format!("{line} HTTP/1.0\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
    stream.write_all(&[head.as_bytes(), body].concat())?;
    Reply::read(&mut stream)
}

pub fn request(server: &Server, line: &str, headers: &str, body: &[u8]) -> Result<Reply> {
    send(connect_admin(server)?, line, headers, body)
}

pub fn command(server: &Server, name: &str) -> Result<Reply> {
    request(server, &format!("GET /commands/{name}"), "", b"")
}

/// Sends a request to the Prometheus endpoint.
pub fn scrape(server: &Server, line: &str) -> Result<Reply> {
    send(connect(address(server, "metricsProvider.httpPort")?)?, line, "", b"")
}

/// The value of each series on the metrics page, by `NAME{LABELS}`.
pub fn samples(server: &Server) -> Result<BTreeMap<String, f64>> {
    let page = scrape(server, "GET /metrics")?.text();
    let parse = |line: &str| {
        let (series, value) = line.rsplit_once(' ').with_context(|| line.to_owned())?;
        Ok((series.to_owned(), value.parse()?))
    };
    page.lines().filter(|line| !line.starts_with('#')).map(parse).collect()
}

/// The value of one series; NaN if it does not exist.
pub fn sample(server: &Server, series: &str) -> Result<f64> {
    Ok(samples(server)?.get(series).copied().unwrap_or(f64::NAN))
}

/// The name of a series, without its labels.
pub fn name_of(series: &str) -> &str {
    series.split_once('{').map_or(series, |(name, _)| name)
}

pub fn set_acl(session: &mut Session, path: &str, acl: Vec<Acl<'_>>) -> Result<()> {
    let body = encoded(&SetAclRequest { path: path.into(), acl: Some(acl), version: -1 });
    session.call(OpCode::SetAcl, &body)?.into_body().map(drop)
}

/// Sends requests in pipelined batches. Each must succeed.
pub fn call_all(
    session: &mut Session,
    op: OpCode,
    bodies: impl Iterator<Item = Vec<u8>>,
) -> Result<()> {
    let mut bodies = bodies.peekable();
    while bodies.peek().is_some() {
        let (mut count, mut bytes) = (0, 0);
        while let Some(body) = bodies.next_if(|_| bytes < 64 << 10) {
            session.queue(op, &body);
            (count, bytes) = (count + 1, bytes + body.len());
        }
        session.connection.flush()?;
        (0..count).try_for_each(|_| session.reply()?.into_body().map(drop))?;
    }
    Ok(())
}

/// Creates `parent` with `count` children, whose names are numbers of `digits` digits.
pub fn create_children(
    session: &mut Session,
    parent: &str,
    count: usize,
    digits: usize,
) -> Result<()> {
    session.create(parent, b"", CreateMode::Persistent)?;
    let body = |n| create_body(&format!("{parent}/{n:0digits$}"), None, CreateMode::Persistent);
    call_all(session, OpCode::Create, (0..count).map(body))
}
