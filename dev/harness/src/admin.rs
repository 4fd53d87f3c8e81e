//! Servers with HTTP ports, and requests to them.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;
use wire::{Acl, CreateMode, OpCode, SetAclRequest};

use crate::client::{Session, create_body, encoded};
use crate::ensemble::{Ensemble, EnsembleBuilder};
use crate::http::{self, Reply};
use crate::{Kind, Server, Settings, ports, wait_until};

/// Limit on a request, and on waiting for a port.
pub const DEADLINE: Duration = Duration::from_secs(30);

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
    settings.with_http_libraries()
}

/// The lines that open the Prometheus endpoint on a free port.
pub fn prometheus_lines() -> String {
    format!(
        "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider \
         metricsProvider.httpHost=127.0.0.1 metricsProvider.httpPort={}",
        ports::free(1)
    )
}

/// Writes `limits.conf` into the folder, and returns the line that configures it.
pub fn limits_line(folder: &Path, rules: &str) -> Result<String> {
    let path = folder.join("limits.conf");
    std::fs::write(&path, rules)?;
    Ok(format!("rookeeper.limitsFile={}", path.display()))
}

/// Starts a standalone server with [`settings`], and waits for its admin server.
pub fn start(kind: Kind, lines: &str) -> Result<Server> {
    let server = Server::temporary(kind, |folder| settings(folder, lines))?;
    wait_for_admin(&server)?;
    Ok(server)
}

/// Starts a leader, a follower and an observer, and waits for their admin servers.
pub fn start_ensemble(kind: &Kind, lines: fn() -> String) -> Result<(TempDir, Vec<Server>)> {
    let (folder, kinds) = (tempfile::tempdir()?, vec![kind.clone(); 3]);
    let of_member = |folder: &Path| settings(folder, &lines());
    let members = start_with_observer(Ensemble::of(&kinds).folder(&folder).settings(of_member))?;
    members.iter().try_for_each(wait_for_admin)?;
    Ok((folder, members))
}

/// Starts two voters and an observer. Returns them as leader, follower and observer.
pub fn start_with_observer(builder: EnsembleBuilder<'_>) -> Result<Vec<Server>> {
    let mut ensemble = builder.observers(1).start()?;
    let leader = ensemble.leader()?;
    let ids = [leader, ensemble.next(leader), 3];
    Ok(ids.iter().filter_map(|id| ensemble.servers.remove(id)).collect())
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

/// Connects to a port, with [`DEADLINE`] on each read.
pub fn connect(address: SocketAddr) -> Result<TcpStream> {
    let socket = TcpStream::connect_timeout(&address, DEADLINE)?;
    socket.set_read_timeout(Some(DEADLINE))?;
    Ok(socket)
}

/// Connects to the admin port.
pub fn connect_admin(server: &Server) -> Result<TcpStream> {
    connect(address(server, "admin.serverPort")?)
}

/// Sends a GET request to any HTTP port.
pub fn get(address: SocketAddr, path: &str, headers: &str) -> Result<Reply> {
    http::send(address, &format!("GET {path}"), headers, b"", DEADLINE)
}

/// Sends a request to the admin port. `line` is its method and path.
pub fn request(server: &Server, line: &str, headers: &str, body: &[u8]) -> Result<Reply> {
    http::send(address(server, "admin.serverPort")?, line, headers, body, DEADLINE)
}

/// Runs an admin command without credentials.
pub fn command(server: &Server, name: &str) -> Result<Reply> {
    request(server, &format!("GET /commands/{name}"), "", b"")
}

/// Sends a request to the Prometheus endpoint.
pub fn scrape(server: &Server, line: &str) -> Result<Reply> {
    http::send(address(server, "metricsProvider.httpPort")?, line, "", b"", DEADLINE)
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

/// Replaces the ACL of a znode, whatever its version.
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

/// True if the text names one of the metrics that 3.9 lacks. `operation_counts` compares those.
pub fn is_new_in_3_10(text: &str) -> bool {
    let mut words = text.split([' ', '.']);
    words.any(|word| word.starts_with("op_count_") || word.starts_with("ttl_node_"))
}
