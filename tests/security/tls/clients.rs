//! TLS on the client ports.

use std::fs;
use std::io::{BufRead, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use ::tls::Context;
use anyhow::{Context as _, Result, ensure};
use harness::bad_clients::raise_file_limit;
use harness::client::{Session, create_body, watch_body};
use harness::{Kind, Release, Runner, Server, four_letter_word, java, javac, process, wait_until};
use wire::{CreateMode, OpCode};

use crate::security::tls::support::{
    DEADLINE, LOCALHOST, NEW_KEY, PASSWORD, Pki, Stream, connect, wait_for_log, word,
};

fn send(stream: &mut Stream, payload: &[u8]) -> Result<()> {
    Ok(stream.write_all(&[&u32::try_from(payload.len())?.to_be_bytes(), payload].concat())?)
}

fn request(stream: &mut Stream, op: OpCode, body: &[u8]) -> Result<()> {
    send(stream, &[&1_i32.to_be_bytes(), &op.code().to_be_bytes(), body].concat())
}

fn receive(stream: &mut Stream) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut payload = vec![0; u32::from_be_bytes(length).try_into()?];
    stream.read_exact(&mut payload)?;
    Ok(payload)
}

fn open_session(client: &Context, address: SocketAddr) -> Result<Stream> {
    let mut stream = connect(client, address)?;
    let (timeout, password_length) = (40_000_i32.to_be_bytes(), 16_i32.to_be_bytes());
    send(&mut stream, &[&[0; 12][..], &timeout, &[0; 8], &password_length, &[0; 17]].concat())?;
    receive(&mut stream)?;
    Ok(stream)
}

#[test]
fn tls_java_client_gets_its_x509_identity() -> Result<()> {
    let pki = Pki::new()?;
    let subject =
        "/C=DE/DC=x/O=Rook, Inc./OU=a#b=c+UID=7/serialNumber=42/emailAddress=a@b.test/CN= Jürgen";
    pki.run(&format!(
        "openssl req -newkey rsa:2048 -nodes -utf8 -multivalue-rdn -subj '{subject}' \
         -keyout owner.key -out owner.csr"
    ))?;
    pki.sign("owner", "ca", "", 30)?;
    pki.issue("other", "ca", "extendedKeyUsage=clientAuth")?;
    pki.issue("root", "ca", "")?;
    // keytool's EC keys lack the public key, which some libraries reject.
    let store = format!("-alias a -keypass {PASSWORD} -storetype JKS -keystore server.jks");
    pki.keytool(&format!("-genkeypair {store} -keyalg EC -dname CN=localhost"))?;
    pki.keytool(&format!("-certreq {store} -file keytool.csr"))?;
    pki.sign("keytool", "ca", LOCALHOST, 30)?;
    pki.keytool(&format!("-importcert {store} -file keytool.pem"))?;
    let (server, address) = pki.serve(&format!(
        "ssl.keyStore.location=server.jks ssl.keyStore.password={PASSWORD} \
         X509AuthenticationProvider.superUser=CN=root"
    ))?;
    let mut client = java(&javac::compile(&Release::V3_9.class_path(), &["Secure"])?, "Secure");
    client.arg(address.to_string()).current_dir(pki.folder());
    process::run_quiet(&mut client, Duration::from_secs(90)).with_context(|| server.log())?;
    ensure!(!server.log().contains(PASSWORD));
    Ok(())
}

#[test]
fn tls_each_way_of_lacking_the_certificate_is_refused_and_logged_once() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("good", "ca", "")?;
    pki.self_sign("unknown", "/CN=unknown")?;
    pki.self_sign("forger", "/CN=ca")?;
    pki.issue("forged", "forger", "")?;
    pki.issue("below-a-leaf", "good", "")?;
    pki.issue("for-servers", "ca", "extendedKeyUsage=serverAuth")?;
    pki.run(&format!("openssl req {NEW_KEY} -subj /CN=old -keyout old.key -out old.csr"))?;
    pki.sign("old", "ca", "", -1)?;
    let (server, address) = pki.serve("ssl.enabledProtocols=TLSv1.3")?;
    // A health probe is no failed handshake.
    drop(TcpStream::connect(address)?);
    let good = "keyStore.location=@good.pem trustStore.location=@ca.crt";
    let refused = [
        (pki.load("trustStore.location=@ca.crt")?, "sent no certificate"),
        (pki.client("unknown")?, "does not lead to the trust store"),
        (pki.client("forged")?, "has another key"),
        (pki.client("below-a-leaf")?, "is not a CA"),
        (pki.client("for-servers")?, "its usage excludes clients"),
        (pki.client("old")?, "it expired"),
        (pki.load(&format!("{good} enabledProtocols=TLSv1.2"))?, "no common protocol"),
    ];
    for (client, cause) in &refused {
        ensure!(word(client, address, "ruok").is_err(), "admitted although {cause}");
        ensure!(wait_for_log(&server, cause)? == 1, "{}", server.log());
    }
    ensure!(four_letter_word(address, "ruok").unwrap_or_default().is_empty());
    wait_for_log(&server, "does not speak TLS")?;
    ensure!(
        wait_for_log(&server, "TLS handshake failed peer=127.0.0.1:")? == 8,
        "{}",
        server.log()
    );
    ensure!(server.metric("zk_unsuccessful_handshake")? == 8);
    ensure!(server.metric("zk_auth_failed_count")? == 6);
    let conf = word(&pki.load(good)?, address, "conf")?;
    ensure!(conf.contains(&format!("secureClientPort={}\n", address.port())), "{conf}");
    Ok(())
}

#[test]
fn tls_a_repeated_failure_is_logged_again_only_after_a_change_or_a_success() -> Result<()> {
    let pki = Pki::new()?;
    pki.self_sign("unknown", "/CN=unknown")?;
    let (server, address) = pki.serve("nio.numSelectorThreads=1")?;
    let (good, unknown) = (pki.client("server")?, pki.client("unknown")?);
    let anonymous = pki.load("trustStore.location=@ca.crt")?;
    let admitted = [&unknown, &unknown, &unknown, &good, &unknown, &unknown, &anonymous]
        .map(|client| word(client, address, "ruok").is_ok());
    ensure!(admitted == [false, false, false, true, false, false, false]);
    wait_for_log(&server, "sent no certificate")?;
    ensure!(wait_for_log(&server, "TLS handshake failed")? == 3, "{}", server.log());
    ensure!(server.metric("zk_unsuccessful_handshake")? == 6);
    Ok(())
}

/// kazoo and the C client read one frame each time their socket is readable.
#[test]
fn tls_a_record_never_holds_parts_of_two_frames() -> Result<()> {
    const ROUNDS: usize = 100;
    let pki = Pki::new()?;
    let (_server, address) = pki.serve("")?;
    let mut stream = open_session(&pki.client("server")?, address)?;

    // Each round yields three replies and an event. The sizes lie around those of one and two
    // records, and all requests are sent at once, so that the server has many frames to send.
    let mut requests = Vec::new();
    let mut add = |op: OpCode, body: Vec<u8>| -> Result<()> {
        requests.extend(u32::try_from(body.len() + 8)?.to_be_bytes());
        requests.extend([1_i32.to_be_bytes(), op.code().to_be_bytes()].concat());
        requests.extend(body);
        Ok(())
    };
    for round in 0..ROUNDS {
        let path = format!("/{round}");
        let value = vec![7; [0, 16_250, 32_630][round % 3] + round];
        add(OpCode::Exists, watch_body(&path, true))?;
        add(OpCode::Create, create_body(&path, Some(&value), CreateMode::Persistent))?;
        add(OpCode::GetData, watch_body(&path, false))?;
    }
    stream.write_all(&requests)?;

    // rustls returns the plaintext of one record at a time.
    for number in 0..4 * ROUNDS {
        let head = stream.fill_buf()?.first_chunk().context("a record splits a frame's length")?;
        let mut bytes_left = 4 + u32::from_be_bytes(*head) as usize;
        while bytes_left > 0 {
            let len = stream.fill_buf()?.len();
            ensure!((1..=bytes_left).contains(&len), "a record runs past frame {number}");
            stream.consume(len);
            bytes_left -= len;
        }
    }
    Ok(())
}

#[test]
fn tls_and_plaintext_share_a_unified_port() -> Result<()> {
    let pki = Pki::new()?;
    let (server, _) = pki.serve("client.portUnification=true ssl.clientAuth=want")?;
    let before = server.metric("zk_non_mtls_local_conn_count")?;
    open_session(&pki.load("trustStore.location=@ca.crt")?, server.addr())?;
    Session::open(server.addr(), 30_000)?.create("/a", b"", CreateMode::Persistent)?;
    // The plain session and `mntr` itself.
    ensure!(server.metric("zk_non_mtls_local_conn_count")? == before + 2);
    Ok(())
}

#[test]
fn tls_can_be_the_only_port() -> Result<()> {
    let pki = Pki::new()?;
    let (settings, address) = pki.settings("ssl.clientAuth=none")?;
    let config = format!("dataDir=data\n{}\n", settings.lines.join("\n"));
    fs::write(pki.path("zoo.cfg"), config)?;
    let mut command = Runner::rookeeper();
    command.args(["server", "zoo.cfg"]);
    let _server = harness::ChildProcess::start(command.current_dir(pki.folder()))?;
    let client = pki.load("trustStore.location=@ca.crt")?;
    wait_until("the server serves", DEADLINE, || {
        Ok(word(&client, address, "conf").is_ok_and(|it| it.contains("clientPort=-1\n")))
    })
}

#[test]
fn tls_the_status_script_reaches_a_server_with_only_a_secure_port() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("zk1", "ca", "")?;
    let (_server, address) = pki.serve("ssl.keyStore.location=zk1.pem")?;
    fs::write(pki.path("tls.cfg"), format!("dataDir=data\nsecureClientPort={}", address.port()))?;
    let stores =
        "-Dzookeeper.ssl.keyStore.location=zk1.pem -Dzookeeper.ssl.trustStore.location=ca.crt";
    for (flags, exit_code, expected) in
        [(stores, 0, "Client SSL: true.\nMode: standalone\n"), ("", 1, "in CLIENT_JVMFLAGS")]
    {
        fs::write(pki.path("java.env"), format!("CLIENT_JVMFLAGS='{flags}'"))?;
        let mut script = Runner::new(harness::workspace::root().join("bin/zkServer.sh"));
        script.args(["--config", ".", "status", "tls.cfg"]).current_dir(pki.folder());
        let output = script
            .env("ROOKEEPER", harness::workspace::binary())
            .env("ZOO_LOG_DIR", ".")
            .output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(output.status.code() == Some(exit_code) && text.contains(expected), "{text}");
    }
    Ok(())
}

#[test]
fn tls_the_java_3_8_client_connects_with_its_defaults() -> Result<()> {
    let pki = Pki::new()?;
    let (server, address) = pki.serve("")?;
    let options = "client.secure=true clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty \
                   ssl.keyStore.location=server.pem ssl.trustStore.location=ca.pem";
    let options: Vec<_> = options.split(' ').map(|it| format!("-Dzookeeper.{it}")).collect();
    let mut shell = java(&Release::V3_8.class_path(), "org.apache.zookeeper.ZooKeeperMain");
    shell.args(["-server", &address.to_string(), "create", "/a"]).current_dir(pki.folder());
    shell.env("JAVA_TOOL_OPTIONS", options.join(" "));
    process::run_quiet(&mut shell, Duration::from_secs(90)).with_context(|| server.log())
}

/// C-060
#[test]
fn tls_an_unusable_store_stops_the_start() -> Result<()> {
    let pki = Pki::new()?;
    let (settings, _) = pki.settings("ssl.trustStore.location=server.csr")?;
    let log = Server::start_expecting_failure(&Kind::rookeeper(), &settings)?.log;
    ensure!(
        log.contains("server.csr (ssl.trustStore.location)") && log.contains("add the CA"),
        "{log}"
    );
    Ok(())
}

#[test]
fn tls_a_restriction_that_only_a_jvm_reads_stops_the_start() -> Result<()> {
    let pki = Pki::new()?;
    let settings = pki.settings("")?.0.property("jdk.tls.server.protocols=TLSv1.3");
    let log = Server::start_expecting_failure(&Kind::rookeeper(), &settings)?.log;
    ensure!(log.contains("set ssl.enabledProtocols instead"), "{log}");
    Ok(())
}

/// C-063: the layout of a mounted Kubernetes secret.
#[test]
fn tls_stores_are_reloaded_after_a_symlink_swap() -> Result<()> {
    let pki = Pki::new()?;
    pki.self_sign("ca2", "/CN=ca2")?;
    pki.issue("first", "ca", LOCALHOST)?;
    pki.issue("second", "ca2", LOCALHOST)?;
    let mount = |version: &str, keys: &str, trust: &str| {
        pki.run(&format!(
            "mkdir {version}; cp {keys} {version}/keys; cp {trust} {version}/trust
             ln -s {version} ..next; mv -T ..next ..data"
        ))
    };
    mount("..1", "first.pem", "ca.crt")?;
    pki.run("ln -s ..data/keys ..data/trust .")?;
    let (server, address) =
        pki.serve("ssl.keyStore.location=keys ssl.trustStore.location=trust")?;
    let left = server.metric("zk_rookeeper_client_port_cert_expiry_seconds")?;
    ensure!((29 * 86_400..=30 * 86_400).contains(&left), "{left}");
    let old = pki.client("first")?;
    let mut session = open_session(&old, address)?;

    mount("..2", "first.csr", "ca.crt")?;
    wait_for_log(&server, "the previous one stays in use")?;
    ensure!(word(&old, address, "ruok")? == "imok");

    mount("..3", "second.pem", "ca2.crt")?;
    let new = pki.load("keyStore.location=@second.pem trustStore.location=@ca2.crt")?;
    wait_until("the stores are reloaded", DEADLINE, || Ok(word(&new, address, "ruok").is_ok()))?;
    let removed = pki.load("keyStore.location=@first.pem trustStore.location=@ca2.crt")?;
    ensure!(word(&removed, address, "ruok").is_err());
    request(&mut session, OpCode::Ping, &[])?;
    receive(&mut session).map(drop)
}

/// C-065
#[test]
fn tls_handshakes_are_bounded_in_number_and_time() -> Result<()> {
    let pki = Pki::new()?;
    let limits = "netty.server.outstandingHandshake.limit=2 nio.sessionlessCnxnTimeout=2000";
    let (server, address) = pki.serve(limits)?;
    let mut stalled = Vec::new();
    for _ in 0..3 {
        let mut socket = TcpStream::connect(address)?;
        socket.write_all(&[tls::HANDSHAKE_RECORD])?;
        stalled.push(socket);
    }
    wait_until("both failures are counted", DEADLINE, || {
        Ok(server.metric("zk_unsuccessful_handshake")? == 2)
    })?;
    ensure!(server.metric("zk_tls_handshake_exceeded")? == 1);
    ensure!(word(&pki.client("server")?, address, "ruok")? == "imok");
    Ok(())
}

/// C-065
#[test]
fn tls_handshakes_beyond_the_default_limit_wait_in_a_bounded_queue() -> Result<()> {
    const LIMIT: i64 = 1000;
    const WAITING_MAX: i64 = 1024;
    raise_file_limit(4096)?;
    let pki = Pki::new()?;
    let (server, address) =
        pki.serve("nio.sessionlessCnxnTimeout=60000 rookeeper.memoryLimit=64m")?;
    let wait_for = |count| {
        wait_until("the handshakes are counted", DEADLINE, || {
            Ok(server.metric("zk_outstanding_tls_handshake")? == count)
        })
    };
    let stall = |_| {
        let mut socket = TcpStream::connect(address)?;
        socket.write_all(&[tls::HANDSHAKE_RECORD]).map(|()| socket)
    };
    let mut stalled = (0..LIMIT).map(stall).collect::<Result<Vec<_>, _>>()?;
    wait_for(LIMIT)?;
    let client = pki.client("server")?;
    let waiting = std::thread::spawn(move || word(&client, address, "ruok"));
    wait_for(LIMIT + 1)?;
    let _later = (0..WAITING_MAX).map(stall).collect::<Result<Vec<_>, _>>()?;
    wait_until("the last connection is refused", DEADLINE, || {
        Ok(server.metric("zk_tls_handshake_exceeded")? == 1)
    })?;
    stalled.pop();
    ensure!(waiting.join().expect("the client does not panic")? == "imok");
    Ok(())
}

#[test]
fn tls_replies_survive_a_full_socket() -> Result<()> {
    const READS: usize = 40;
    let pki = Pki::new()?;
    let (_server, address) = pki.serve("")?;
    let mut session = open_session(&pki.client("server")?, address)?;
    let data: Vec<u8> = (0..=250).cycle().take(500_000).collect();
    request(&mut session, OpCode::Create, &create_body("/a", Some(&data), CreateMode::Persistent))?;
    for _ in 0..READS {
        request(&mut session, OpCode::GetData, &watch_body("/a", false))?;
    }
    receive(&mut session)?;
    std::thread::sleep(Duration::from_millis(200));
    for _ in 0..READS {
        ensure!(receive(&mut session)?.get(20..20 + data.len()) == Some(&data[..]));
    }
    Ok(())
}

#[test]
fn tls_idle_session_takes_at_most_20_kb() -> Result<()> {
    const SESSIONS: u64 = 500;
    raise_file_limit(1024)?;
    let pki = Pki::new()?;
    let (server, address) = pki.serve("forceSync=no")?;
    let (client, large) = (pki.client("server")?, watch_body(&"/a".repeat(9_000), false));
    let open = |_| {
        // A large record grows rustls's read buffer, which must not stay.
        let mut session = open_session(&client, address)?;
        request(&mut session, OpCode::Exists, &large)?;
        receive(&mut session).map(|_| session)
    };
    let _warm = (0..50).map(open).collect::<Result<Vec<_>>>()?;
    let before = server.usage()?.rss_bytes;
    let _sessions = (0..SESSIONS).map(open).collect::<Result<Vec<_>>>()?;
    let each = server.usage()?.rss_bytes.saturating_sub(before) / SESSIONS;
    println!("{each} bytes per idle TLS session");
    ensure!(each <= 20_000, "{each} bytes");
    Ok(())
}
