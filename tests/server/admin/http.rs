//! The limits of an HTTP port (C-106), and HTTPS.

use std::io::{Read, Write};

use anyhow::{Result, ensure};
use harness::admin::{DEADLINE, SUPER, command, connect_admin, settings, start};
use harness::client::Session;
use harness::http::Reply;
use harness::{Kind, Runner, Server, process, wait_until};
use tls::rustls::StreamOwned;
use tls::{Context, Purpose};
use wire::CreateMode;

pub const CA: &str = "certs/ca.pem";
pub const KEY: &str = "certs/member-localhost.pem";

/// Sends a request in HTTP/1.0, so that the reply has every byte after its head, even for `HEAD`.
fn send_raw(mut stream: impl Read + Write, line: &str, headers: &str) -> Result<Reply> {
    stream.write_all(format!("{line} HTTP/1.0\r\n{headers}\r\n").as_bytes())?;
    Reply::read(&mut stream)
}

#[test]
fn a_connection_is_kept_alive_and_bad_requests_are_refused() -> Result<()> {
    let server = start(Kind::rookeeper(), "admin.commandURL=/commands/")?;
    let mut socket = connect_admin(&server)?;
    for _ in 0..2 {
        socket.write_all(b"GET /commands/ruok HTTP/1.1\r\nHost: x\r\n\r\n")?;
        ensure!(Reply::read(&mut socket)?.status == 200);
    }
    socket.write_all(b"PUT /commands/ruok HTTP/1.1\r\nHost: x\r\n\r\n")?;
    ensure!(Reply::read(&mut socket)?.status == 405);
    socket.write_all(b"no\0request\r\n\r\n")?;
    ensure!(Reply::read(&mut socket)?.status == 400);
    let head = send_raw(connect_admin(&server)?, "HEAD /commands/ruok", "")?;
    ensure!(head.status == 200 && head.body.is_empty());
    let large = format!("X: {}\r\n", "x".repeat(20_000));
    ensure!(send_raw(connect_admin(&server)?, "GET /commands/ruok", &large)?.status == 431);
    Ok(())
}

#[test]
fn idle_and_stalled_connections_are_closed() -> Result<()> {
    let server = start(Kind::rookeeper(), "admin.idleTimeout=500")?;
    let mut session = Session::open(server.addr(), 30_000)?;
    for n in 0..16 {
        session.create(&format!("/{n}"), &vec![0; 1_000_000], CreateMode::Persistent)?;
    }
    let mut sockets = Vec::new();
    for sent in [
        String::new(),
        "GET /commands/ruok HTT".into(),
        format!("POST /commands/shed HTTP/1.1\r\n{SUPER}Content-Length: 9\r\n\r\n{{"),
    ] {
        let mut socket = connect_admin(&server)?;
        socket.write_all(sent.as_bytes())?;
        sockets.push(socket);
    }
    let mut download = connect_admin(&server)?;
    write!(download, "GET /commands/snapshot HTTP/1.1\r\n{SUPER}\r\n")?;
    download.peek(&mut [0])?;
    sockets.iter_mut().try_for_each(|socket| socket.read_to_end(&mut Vec::new()).map(drop))?;
    let has_file_open = || -> Result<bool> {
        let files = std::fs::read_dir(format!("/proc/{}/fd", server.pid()))?;
        let mut targets = files.filter_map(|file| file.ok()?.path().read_link().ok());
        Ok(targets.any(|path| path.to_string_lossy().contains("/snapshot.")))
    };
    wait_until("the download is aborted", DEADLINE, || Ok(!has_file_open()?))?;
    ensure!(Reply::read(&mut download)?.body.len() < 16_000_000);
    Ok(())
}

#[test]
fn too_many_connections_close_the_oldest() -> Result<()> {
    let server = start(Kind::rookeeper(), "admin.idleTimeout=600000")?;
    let mut idle = (0..70).map(|_| connect_admin(&server)).collect::<Result<Vec<_>>>()?;
    ensure!(command(&server, "ruok")?.status == 200);
    ensure!(idle[0].read(&mut [0])? == 0);
    Ok(())
}

#[test]
fn https_uses_the_quorum_stores_and_can_require_a_certificate() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut certs = Runner::rookeeper();
    process::run_quiet(
        certs.args(["certs", "--member", "localhost"]).current_dir(folder.path()),
        DEADLINE,
    )?;
    let path = |name: &str| folder.path().join(name).display().to_string();
    let https = |server: &Server, has_key: bool, line: &str, headers: &str| {
        let property = |key: &str| match key {
            "ssl.trustStore.location" => Some(path(CA)),
            "ssl.keyStore.location" if has_key => Some(path(KEY)),
            _ => None,
        };
        let client = Context::load(tls::Settings::parse(Purpose::Client, &property)?)?;
        let connection = client.connect("localhost", [127, 0, 0, 1].into())?;
        send_raw(StreamOwned::new(connection, connect_admin(server)?), line, headers)
    };
    let serve = |lines: &str| {
        let stores =
            format!("ssl.quorum.keyStore.location={KEY} ssl.quorum.trustStore.location={CA}");
        Server::start(Kind::rookeeper(), &settings(folder.path(), &format!("{stores} {lines}")))
    };

    let server = serve("admin.portUnification=true")?;
    let secure = https(&server, false, "GET /commands/mntr", "")?;
    ensure!(secure.json()?["insecure_admin_count"] == 0);
    ensure!(secure.header("strict-transport-security").is_some());
    ensure!(command(&server, "mntr")?.json()?["insecure_admin_count"] == 1);
    drop(server);

    let provider = "authProvider.1=org.apache.zookeeper.server.auth.X509AuthenticationProvider";
    let server = serve(&format!(
        "admin.forceHttps=true admin.needClientAuth=true {provider} ssl.trustStore.location={CA}"
    ))?;
    let mut session = Session::open(server.addr(), 30_000)?;
    for n in 0..8 {
        session.create(&format!("/{n}"), &vec![0; 1_000_000], CreateMode::Persistent)?;
    }
    let snapshot = https(&server, true, "GET /commands/snapshot", "Authorization: x509\r\n")?;
    ensure!(snapshot.body.len() > 8_000_000, "{}", snapshot.status);
    ensure!(https(&server, false, "GET /commands/ruok", "").is_err());
    ensure!(command(&server, "ruok").is_err());
    Ok(())
}
