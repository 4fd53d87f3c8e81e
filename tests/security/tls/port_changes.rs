//! A reconfiguration adds, moves and drops the plain and the secure client port (C-240).

use std::net::{SocketAddr, TcpListener, TcpStream};

use anyhow::{Result, ensure};
use harness::client::{Connection, Session};
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::{Kind, Release, Settings, Workspace, ports, retry, wait_until};

use crate::security::tls::support::{LOCALHOST, Pki, connect, word};

const STORES: &str =
    "ssl.keyStore.location=@server.pem ssl.trustStore.location=@ca.crt ssl.trustStore.type=PEM";

const CANNOT_OPEN: &str = "cannot open the secure client port";

/// Three voters. Server 3 leads, and takes the changes.
struct Members {
    ensemble: Ensemble,
    pki: Pki,
    /// The secure port of server 1. The others follow.
    first_secure_port: u16,
}

impl Members {
    /// Starts server 1 as `kind`. In `lines`, `@` stands for the folder of the certificates. For
    /// `clients`, see [`Members::line`].
    fn start(kind: &Kind, lines: &str, clients: &str) -> Result<Members> {
        let pki = Pki::new()?;
        pki.issue("server", "ca", LOCALHOST)?;
        pki.issue("app", "ca", "")?;

        let lines = lines.replace('@', &format!("{}/", pki.folder().display()));
        let customize = |_, settings| lines.split_whitespace().fold(settings, Settings::line);
        let ensemble =
            Ensemble::dynamic(&[]).customize(customize).open_to([&harness::JAVA]).start()?;
        let mut this = Members { ensemble, pki, first_secure_port: ports::free(4) };

        let lines = [this.line(1, clients), this.line(2, ";PLAIN"), this.line(3, ";PLAIN")];
        this.ensemble.launch(3, &Kind::rookeeper(), &lines)?;
        this.ensemble.launch(2, &Kind::rookeeper(), &lines)?;
        this.ensemble.wait_for_mode(3, "leader")?;
        this.ensemble.launch(1, kind, &lines)?;
        this.ensemble.wait_until_serving(&[1, 2, 3])?;
        Ok(this)
    }

    fn secure(&self, id: Id) -> SocketAddr {
        ([127, 0, 0, 1], self.first_secure_port + id - 1).into()
    }

    /// A server line that ends in `clients`, with this server's addresses for `PLAIN` and `SECURE`.
    fn line(&self, id: Id, clients: &str) -> String {
        let ports = self.ensemble.ports[&id];
        let clients = clients.replace("PLAIN", &self.ensemble.addr(id).to_string());
        let clients = clients.replace("SECURE", &self.secure(id).to_string());
        format!("server.{id}=127.0.0.1:{}:{}{clients}", ports.quorum, ports.election)
    }

    fn change(&self, id: Id, clients: &str) -> Result<()> {
        self.ensemble.reconfig(3, &Change::add(&[self.line(id, clients)])).map(drop)
    }

    /// Changes a line, and checks that the plain port closes with its connections. Returns the
    /// session of one of these.
    fn end_plaintext(&self, id: Id, clients: &str) -> Result<Session> {
        let mut idle = Connection::open(self.ensemble.addr(id))?;
        let mut session = self.ensemble.session(id)?;
        self.change(id, clients)?;

        wait_until_closed(self.ensemble.addr(id))?;
        session.connection.drain_to_end()?;
        idle.drain_to_end()?;
        Ok(session)
    }

    /// Waits until `conf` answers within TLS, and returns that answer.
    fn wait_for_tls(&self, address: SocketAddr) -> Result<String> {
        let client = self.pki.client("app")?;
        retry("the secure port serves", TIMEOUT, || {
            let conf = word(&client, address, "conf")?;
            ensure!(conf.contains("secureClientPort="), "{conf}");
            Ok(conf)
        })
    }

    /// Runs a shell command on a secure port, with the certificate `name`. Returns its output.
    fn shell(&self, id: Id, name: &str, command: &str, exit_code: i32) -> String {
        let folder = self.pki.folder().display();
        let stores = format!("--trust-store {folder}/ca.crt --key-store {folder}/{name}.pem");
        let script = format!("rookeeper shell --server {} {stores} {command}", self.secure(id));
        let output = Workspace::without_server().run(&script, exit_code);
        output.stdout + &output.stderr
    }
}

fn wait_until_closed(address: SocketAddr) -> Result<()> {
    wait_until(
        &format!("{address} is closed"),
        TIMEOUT,
        || Ok(TcpStream::connect(address).is_err()),
    )
}

/// The stores, and what keeps a connection without a session open for longer than a test waits.
fn usual_lines() -> String {
    format!("{STORES} nio.sessionlessCnxnTimeout=600000")
}

#[test]
fn plaintext_ends_on_a_follower_an_observer_and_the_leader() -> Result<()> {
    let mut members = Members::start(&Kind::rookeeper(), &usual_lines(), ";PLAIN")?;
    members.ensemble.join(&[4], &Kind::rookeeper())?;
    members.change(4, ":observer;PLAIN")?;
    members.ensemble.wait_for_mode(4, "observer")?;

    let session = members.end_plaintext(1, ";;SECURE")?;
    ensure!(session.reconnect(members.ensemble.addr(2))?.id == session.id);
    members.end_plaintext(4, ":observer;;SECURE")?;
    // The reply to this change comes through the port that it closes.
    members.end_plaintext(3, ";;SECURE")?;

    for (id, mode) in [(1, "follower"), (4, "observer"), (3, "leader")] {
        let address = members.secure(id);
        let conf = members.wait_for_tls(address)?;
        let ports = format!("clientPort=-1\nsecureClientPort={}\n", address.port());
        ensure!(conf.contains(&ports), "{conf}");

        let srvr = word(&members.pki.client("app")?, address, "srvr")?;
        ensure!(srvr.contains(&format!("Mode: {mode}")), "{srvr}");
        members.shell(id, "app", &format!("create /through-{id}"), 0);
    }

    members.ensemble.respawn(&[1])?;
    ensure!(members.wait_for_tls(members.secure(1))?.contains("clientPort=-1\n"));
    Ok(())
}

#[test]
fn plaintext_ends_as_on_java() -> Result<()> {
    for kind in [Kind::Java(Release::V3_10), Kind::rookeeper()] {
        for clients in [";PLAIN;SECURE", ";PLAIN"] {
            let members = Members::start(&kind, &usual_lines(), clients)?;
            members.end_plaintext(1, ";;SECURE")?;

            let is_open = || Ok(TcpStream::connect(members.secure(1)).is_ok());
            wait_until("the secure port is open", TIMEOUT, is_open)?;
        }
    }
    Ok(())
}

#[test]
fn a_dropped_secure_port_closes_its_connections_as_on_java() -> Result<()> {
    for kind in [Kind::Java(Release::V3_10), Kind::rookeeper()] {
        let members = Members::start(&kind, &usual_lines(), ";PLAIN;SECURE")?;
        let mut plain = members.ensemble.session(1)?;
        let mut silent = Connection::open(members.secure(1))?;
        let mut stream = connect(&members.pki.client("app")?, members.secure(1))?;
        stream.conn.complete_io(&mut stream.sock)?;

        members.change(1, ";PLAIN")?;
        wait_until_closed(members.secure(1))?;
        silent.drain_to_end()?;
        std::io::copy(&mut stream.sock, &mut std::io::sink())?;

        // Java shuts its whole request pipeline down with the port.
        if !matches!(kind, Kind::Java(_)) {
            plain.sync("/")?;
        }
    }
    Ok(())
}

#[test]
fn connections_outlive_a_move_of_their_port_but_not_its_drop() -> Result<()> {
    let members = Members::start(&Kind::rookeeper(), &usual_lines(), ";PLAIN")?;
    let mut session = members.ensemble.session(1)?;
    let moved = SocketAddr::from(([127, 0, 0, 1], ports::free(1)));

    members.change(1, ";PLAIN;SECURE")?;
    members.wait_for_tls(members.secure(1))?;
    members.change(1, &format!(";{moved};SECURE"))?;
    wait_until_closed(members.ensemble.addr(1))?;
    session.sync("/")?;

    // The secure port takes the plain one's number.
    members.change(1, &format!(";;{moved}"))?;
    session.connection.drain_to_end()?;
    members.wait_for_tls(moved)?;
    wait_until_closed(members.secure(1))?;

    members.change(1, ";PLAIN")?;
    members.ensemble.session(1)?.sync("/")?;
    wait_until_closed(moved)
}

#[test]
fn a_unified_port_closes_with_its_connections() -> Result<()> {
    let lines = usual_lines() + " client.portUnification=true";
    let members = Members::start(&Kind::rookeeper(), &lines, ";PLAIN")?;
    members.end_plaintext(1, ";;SECURE")?;

    members.wait_for_tls(members.secure(1))?;
    ensure!(Session::open(members.secure(1), 30_000).is_err(), "the secure port is unified");
    Ok(())
}

#[test]
fn plaintext_ends_without_usable_tls_settings() -> Result<()> {
    let bad_key = format!("{STORES} ssl.clientAuth=perhaps");
    for (lines, cause) in [("", "ssl.keyStore.location"), (&bad_key, "ssl.clientAuth")] {
        let members = Members::start(&Kind::rookeeper(), lines, ";PLAIN")?;
        members.end_plaintext(1, ";;SECURE")?;

        members.ensemble[1].wait_for_log(CANNOT_OPEN)?;
        let log = members.ensemble[1].log();
        ensure!(log.lines().any(|it| it.contains(CANNOT_OPEN) && it.contains(cause)), "{log}");
        ensure!(TcpStream::connect(members.secure(1)).is_err());

        members.change(1, ";PLAIN")?;
        members.ensemble.session(1)?;
    }
    Ok(())
}

#[test]
fn the_secure_port_opens_once_its_store_is_usable_and_its_address_is_free() -> Result<()> {
    let members = Members::start(&Kind::rookeeper(), &usual_lines(), ";PLAIN")?;
    members.pki.run("mv server.pem good.pem; echo damaged > server.pem")?;
    let taken = TcpListener::bind(members.secure(1))?;

    members.end_plaintext(1, ";;SECURE")?;
    members.ensemble[1].wait_for_log(CANNOT_OPEN)?;

    members.pki.run("mv good.pem server.pem")?;
    members.ensemble[1].wait_for_log("cannot listen on an address of this server's line")?;

    drop(taken);
    members.wait_for_tls(members.secure(1)).map(drop)
}

#[test]
fn a_store_that_blocks_delays_no_request() -> Result<()> {
    let members = Members::start(&Kind::rookeeper(), &usual_lines(), ";PLAIN")?;
    members.pki.run("mv server.pem good.pem; mkfifo server.pem")?;

    members.change(3, ";PLAIN;SECURE")?;
    members.ensemble.session(3)?.sync("/")?;
    members.end_plaintext(3, ";;SECURE")?;
    members.ensemble.session(1)?.sync("/")
}

/// C-241
#[test]
fn late_tls_has_the_x509_scheme_and_reloads_its_stores() -> Result<()> {
    let lines = usual_lines() + " X509AuthenticationProvider.superUser=CN=root";
    let members = Members::start(&Kind::rookeeper(), &lines, ";PLAIN")?;
    members.pki.issue("root", "ca", "")?;
    members.pki.issue("other", "ca", "")?;
    members.change(1, ";;SECURE")?;
    members.wait_for_tls(members.secure(1))?;

    // The leader, which checks the ACL, serves no TLS.
    members.shell(1, "app", "create /own secret x509:CN=app:r", 0);
    ensure!(members.shell(1, "app", "get /own", 0).contains("secret"));
    ensure!(members.shell(1, "other", "get /own", 1).contains("Insufficient permission"));
    members.shell(1, "root", "set /own changed", 0);

    let mntr = word(&members.pki.client("app")?, members.secure(1), "mntr")?;
    ensure!(mntr.contains("cert_expiry_seconds"), "{mntr}");

    members.pki.self_sign("next", "/CN=next")?;
    members.pki.issue("newcomer", "next", "")?;
    members.pki.run("cat ca.crt next.crt > both.crt; mv both.crt ca.crt")?;
    members.ensemble[1].wait_for_log("reloaded TLS store")?;
    members.shell(1, "newcomer", "ls /", 0);
    Ok(())
}

#[test]
fn a_member_that_was_down_ends_plaintext_when_it_learns_the_change() -> Result<()> {
    let mut members = Members::start(&Kind::rookeeper(), &usual_lines(), ";PLAIN")?;
    members.ensemble.kill(&[1])?;
    members.change(1, ";;SECURE")?;

    members.ensemble.respawn(&[1])?;
    members.wait_for_tls(members.secure(1))?;
    ensure!(TcpStream::connect(members.ensemble.addr(1)).is_err());
    Ok(())
}

/// The key is only a copy of a port that the line has. Otherwise no line can drop its port.
#[test]
fn a_client_port_of_zoo_cfg_stays_only_if_the_line_never_had_it() -> Result<()> {
    let kinds = [Kind::Java(Release::V3_10), Kind::rookeeper()].into_iter();
    for (kind, clients) in kinds.flat_map(|kind| [(kind.clone(), ";PLAIN"), (kind, "")]) {
        let mut members = Members::start(&Kind::rookeeper(), &usual_lines(), ";PLAIN")?;
        let plain = members.ensemble.addr(4);
        let mut lines = members.ensemble.voters(&[1, 2, 3]);
        lines.extend([members.line(4, clients), format!("clientPort={}", plain.port())]);
        members.ensemble.launch(4, &kind, &lines)?;
        members.ensemble.wait_until_serving(&[4])?;

        members.change(4, ";;SECURE")?;
        let is_open = || Ok(TcpStream::connect(members.secure(4)).is_ok());
        wait_until("the secure port is open", TIMEOUT, is_open)?;
        let stays = TcpStream::connect(plain).is_ok();
        ensure!(stays == clients.is_empty(), "{kind} with {clients:?}: the port stays: {stays}");

        if stays && !matches!(kind, Kind::Java(_)) {
            members.ensemble[4].wait_for_log("plaintext is still served")?;
        }
    }
    Ok(())
}
