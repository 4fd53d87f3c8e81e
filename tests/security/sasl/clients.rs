//! SASL on the client port, with Apache ZooKeeper's Java client.

use std::fs;
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::client::{Session, create_body, encoded, watch_body};
use harness::ensemble::Ensemble;
use harness::process::run_quiet;
use harness::processes::kdc::{ENCTYPES, Kdc, REALM, jaas_section, libraries};
use harness::{ChildProcess, Kind, Release, Server, Settings, java, javac, load, workspace};
use tempfile::tempdir;
use wire::{CreateMode, ErrorCode, OpCode};

use crate::security::tls::support::{Pki, connect};

const PROVIDER: &str = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
const MODULE: &str = "org.apache.zookeeper.server.auth.DigestLoginModule required";

/// `dev/clients/java/Sasl.java`.
struct JavaClient(ChildProcess);

impl JavaClient {
    fn start(folder: &Path, jaas: &str, kdc: Option<&Kdc>) -> Result<JavaClient> {
        let file = folder.join("client.jaas");
        fs::write(&file, jaas)?;
        let mut options = format!("-Djava.security.auth.login.config={}", file.display());
        if let Some(kdc) = kdc {
            options += &format!(" -Djava.security.krb5.conf={}", kdc.krb5_conf().display());
        }
        let mut java = java(&javac::compile(&Release::V3_9.class_path(), &["Sasl"])?, "Sasl");
        Ok(JavaClient(ChildProcess::start(java.env("JAVA_TOOL_OPTIONS", options))?))
    }

    /// A client with a section for each user of [`digest_settings`], and two that fail.
    fn with_passwords(folder: &Path) -> Result<JavaClient> {
        let section = |name: &str, user: &str, password: &str| {
            format!("{name} {{ {MODULE} username=\"{user}\" password=\"{password}\"; }};\n")
        };
        let users = ["alice", "bob", "admin", "super"];
        let jaas = users.map(|user| section(user, user, &format!("{user}-s3cret"))).concat()
            + &section("wrong", "alice", "bob-s3cret")
            + &section("unknown", "eve", "eve-s3cret");
        JavaClient::start(folder, &jaas, None)
    }

    /// Runs each line of the form `SECTION COMMAND -> RESULT`.
    fn check(&mut self, server: SocketAddr, script: &str) -> Result<()> {
        for line in script.lines().map(str::trim) {
            let (command, expected) = line.split_once(" ->").unwrap_or((line, ""));
            let prefix = format!("{server} {command} ->");
            let reply = self.0.request(&format!("{server} {command}"), &prefix)?;
            ensure!(
                reply.trim_end() == format!("{prefix}{expected}"),
                "{reply}; expected{expected}"
            );
        }
        Ok(())
    }
}

fn with_jaas(mut settings: Settings, jaas: &str) -> Settings {
    // Only Java needs this for DIGEST-MD5 (C-071).
    settings.jvm.push("-Dzookeeper.fips-mode=false".into());
    let file = settings.folder.join("server.jaas");
    fs::create_dir_all(&settings.folder).expect("the folder can be created");
    fs::write(&file, jaas).expect("the JAAS file can be written");
    settings.line(PROVIDER).property(format!("java.security.auth.login.config={}", file.display()))
}

fn digest_settings(folder: &Path) -> Settings {
    let jaas = format!(
        "Server {{ {MODULE} user_alice=\"alice-s3cret\" user_bob=\"bob-s3cret\" \
         user_admin=\"admin-s3cret\" user_super=\"replaced\"; }};"
    );
    with_jaas(load::settings(folder), &jaas)
        .line("superUser.1=admin")
        .line("SASLAuthenticationProvider.superPassword=super-s3cret")
}

fn kerberos_settings(folder: &Path, kdc: &Kdc, keytab: &Path) -> Settings {
    with_jaas(Settings::new(folder), &jaas_section("Server", "zookeeper/localhost", keytab))
        .property(format!("java.security.krb5.conf={}", kdc.krb5_conf().display()))
}

/// Sends one request in a new session, after these SASL tokens. Returns its error code, and asserts
/// that the server then closes the connection.
fn refusal(server: &Server, tokens: &[&[u8]], op: OpCode, body: &[u8]) -> Result<i32> {
    let mut session = Session::open(server.addr(), 30_000)?;
    for token in tokens {
        session.call(OpCode::Sasl, &encoded(&Some(*token)))?.into_body()?;
    }
    session.queue(op, body);
    session.connection.flush()?;
    let frames = session.connection.drain_to_end()?;
    ensure!(frames.len() == 1, "{} replies to {op:?}", frames.len());
    Ok(frames[0].header.err)
}

#[test]
fn digest_users_get_their_identities() -> Result<()> {
    let folder = tempdir()?;
    let settings = digest_settings(folder.path()).line("letAnySaslUserDoX=members");
    let server = Server::start(Kind::under_test(), &settings)?;
    JavaClient::with_passwords(folder.path())?.check(
        server.addr(),
        "alice whoami -> sasl:alice
         admin whoami -> sasl:admin super:
         - whoami ->
         alice create /alice auth: -> OK
         alice acl /alice -> sasl:alice
         alice get /alice -> OK
         bob get /alice -> NOAUTH
         - get /alice -> NOAUTH
         super set /alice -> OK
         - create /closed ip:10.0.0.1 -> OK
         super get /closed -> NOAUTH
         admin get /closed -> OK
         - create /shared sasl:members -> OK
         bob get /shared -> OK
         - get /shared -> NOAUTH
         - create /bad sasl:a@b@c -> INVALIDACL
         wrong whoami -> AuthFailed
         unknown whoami -> AuthFailed",
    )?;
    let garbage = encoded(&Some(&b"garbage"[..]));
    assert_eq!(refusal(&server, &[b""], OpCode::Sasl, &garbage)?, ErrorCode::AuthFailed.code());
    if matches!(server.kind(), Kind::Rookeeper(_)) {
        assert!(server.metric("zk_auth_failed_count")? == 3);
        let log = server.log();
        assert_eq!(log.matches("SASL authentication failed").count(), 3, "{log}");
        assert!(log.contains("wrong password for user alice") && !log.contains("s3cret"), "{log}");
    }
    Ok(())
}

#[test]
fn required_sasl_serves_nothing_before_the_exchange_succeeds() -> Result<()> {
    let folder = tempdir()?;
    let settings = digest_settings(folder.path())
        .line("sessionRequireClientSASLAuth=true")
        .line("allowSaslFailedClients=true");
    let server = Server::start(Kind::under_test(), &settings)?;
    let required = ErrorCode::SessionClosedRequireSaslAuth.code();
    for (op, body) in [
        (OpCode::GetData, watch_body("/", false)),
        (OpCode::Create, create_body("/intruder", None, CreateMode::Persistent)),
        (OpCode::Ping, Vec::new()),
    ] {
        assert_eq!(refusal(&server, &[], op, &body)?, required, "{op:?}");
        assert_eq!(refusal(&server, &[b""], op, &body)?, required, "{op:?} after the challenge");
    }
    assert_eq!(refusal(&server, &[b""], OpCode::Sasl, &encoded(&Some(&b"x"[..])))?, required);
    let script = "alice get / -> OK\nalice get /intruder -> NONODE";
    JavaClient::with_passwords(folder.path())?.check(server.addr(), script)
}

#[test]
fn any_enforced_scheme_admits_a_client() -> Result<()> {
    let folder = tempdir()?;
    let settings = digest_settings(folder.path())
        .line("enforce.auth.enabled=true")
        .line("enforce.auth.schemes=sasl, digest");
    let server = Server::start(Kind::under_test(), &settings)?;
    let required = ErrorCode::SessionClosedRequireSaslAuth.code();
    assert_eq!(refusal(&server, &[], OpCode::GetData, &watch_body("/", false))?, required);
    let mut session = Session::open(server.addr(), 30_000)?;
    session.auth_digest("any:password")?;
    session.get_data("/", false).map(drop)
}

/// The secure port registers the provider that the enforcement needs.
#[test]
fn enforced_x509_admits_only_clients_with_a_certificate() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("app", "ca", "")?;
    let (server, address) =
        pki.serve("ssl.clientAuth=want enforce.auth.enabled=true enforce.auth.schemes=x509")?;
    let required = ErrorCode::SessionClosedRequireSaslAuth.code();
    assert_eq!(refusal(&server, &[], OpCode::Ping, &[])?, required);
    let anonymous = pki.load("trustStore.location=@ca.crt")?;
    for (client, expected) in [(pki.client("app")?, 0), (anonymous, required)] {
        let mut stream = connect(&client, address)?;
        let connect_request = [28, 0, 0, 0, 30_000, 0, 0, 0].map(i32::to_be_bytes).concat();
        let ping = [8, -2, OpCode::Ping.code()].map(i32::to_be_bytes).concat();
        stream.write_all(&[connect_request, ping].concat())?;
        // The connect response, and a reply that ends with its error code.
        let mut replies = [0; 40 + 20];
        stream.read_exact(&mut replies)?;
        assert_eq!(replies[56..], expected.to_be_bytes());
    }
    Ok(())
}

#[test]
fn a_failed_client_may_stay_without_an_identity() -> Result<()> {
    let folder = tempdir()?;
    let settings = digest_settings(folder.path()).line("allowSaslFailedClients=true");
    let server = Server::start(Kind::under_test(), &settings)?;
    let mut session = Session::open(server.addr(), 30_000)?;
    session.call(OpCode::Sasl, &encoded(&Some(&b""[..])))?.into_body()?;
    let failed = session.call(OpCode::Sasl, &encoded(&Some(&b"username=\"admin\""[..])))?;
    assert_eq!(failed.into_body()?, (-1_i32).to_be_bytes());
    let identities = session.call(OpCode::WhoAmI, &[])?.into_body()?;
    assert_eq!(identities[..4], 1_i32.to_be_bytes(), "only the address");
    Ok(())
}

#[test]
fn kerberos_clients_are_known_by_their_principals() -> Result<()> {
    let (folder, kdc) = (tempdir()?, Kdc::start()?);
    let keytab = kdc.add_principal("zookeeper/localhost")?;
    let jaas = jaas_section("alice", "alice", &kdc.add_principal("alice")?)
        + &jaas_section("kafka", "kafka/b1", &kdc.add_principal("kafka/b1")?)
        + &format!("password {{ {MODULE} username=\"alice\" password=\"x\"; }};");
    let mut client = JavaClient::start(folder.path(), &jaas, Some(&kdc))?;
    let settings = kerberos_settings(folder.path(), &kdc, &keytab);
    let server = Server::start(Kind::under_test(), &settings)?;
    let script = format!(
        "alice whoami -> sasl:alice@{REALM}
         kafka create /kafka auth: -> OK
         kafka acl /kafka -> sasl:kafka/b1@{REALM}
         alice get /kafka -> NOAUTH
         password whoami -> AuthFailed"
    );
    client.check(server.addr(), &script)?;

    // The running server lacks the new key version until its keytab has it.
    let renewed = kdc.file("renewed.keytab");
    kdc.rotate_keys("zookeeper/localhost", &renewed)?;
    client.check(server.addr(), "alice whoami -> AuthFailed")?;
    fs::rename(renewed, &keytab)?;
    client.check(server.addr(), &format!("alice whoami -> sasl:alice@{REALM}"))?;

    let settings = kerberos_settings(&folder.path().join("short"), &kdc, &keytab)
        .line("kerberos.removeHostFromPrincipal=true")
        .line("kerberos.removeRealmFromPrincipal=true")
        .line("security.auth_to_local=RULE:[2:$1](kafka)s/kafka/broker/ DEFAULT");
    let server = Server::start(Kind::under_test(), &settings)?;
    client.check(server.addr(), "alice whoami -> sasl:alice\nkafka whoami -> sasl:broker")
}

/// kazoo uses MIT's GSS-API library, which asks for mutual authentication.
#[test]
fn mits_library_authenticates_with_every_encryption_type() -> Result<()> {
    let (folder, kdc) = (tempdir()?, Kdc::start()?);
    let (keytab, bob) = (kdc.add_principal("zookeeper/localhost")?, kdc.add_principal("bob")?);
    let settings =
        kerberos_settings(folder.path(), &kdc, &keytab).line("sessionRequireClientSASLAuth=true");
    let server = Server::start(Kind::under_test(), &settings)?;
    let program = format!(
        "from kazoo.client import KazooClient
client = KazooClient('localhost:{}', sasl_options=dict(mechanism='GSSAPI'))
client.start(30)
client.get('/')",
        server.addr().port()
    );
    let cache = workspace::cache();
    for (enctype, number) in ENCTYPES.into_iter().zip([18, 17, 20, 19]) {
        kdc.admin(&["set_string", "zookeeper/localhost", "session_enctypes", enctype])?;
        let mut python = Command::new(cache.join("venv/bin/python"));
        python.args(["-c", &program]).current_dir(cache.join("kazoo"));
        python.env("PYTHONPATH", cache.join("python-kerberos/usr/lib/python3/dist-packages"));
        python.env("LD_LIBRARY_PATH", std::env::join_paths(libraries()?)?);
        python.env("KRB5_CONFIG", kdc.krb5_conf()).env("KRB5CCNAME", kdc.kinit("bob", &bob, &[])?);
        run_quiet(&mut python, Duration::from_secs(60))?;
        let issued = format!("({number})}}, bob@{REALM} for zookeeper/");
        ensure!(kdc.log().contains(&issued), "{}", kdc.log());
    }
    Ok(())
}

/// C-077
#[test]
fn the_start_needs_the_jaas_file_and_the_keytab_but_no_kdc() -> Result<()> {
    let (folder, mut kdc) = (tempdir()?, Kdc::start()?);
    let (own, other) = (kdc.add_principal("zookeeper/localhost")?, kdc.add_principal("other")?);
    kdc.stop();
    let check = |settings: Settings, file: &str| {
        let failure = Server::start_expecting_failure(&Kind::rookeeper(), &settings)?;
        ensure!(failure.code == Some(2) && failure.log.contains(file), "{}", failure.log);
        Ok(())
    };
    let no_file =
        Settings::new(folder.path()).property("java.security.auth.login.config=lost.jaas");
    check(no_file, "lost.jaas")?;
    check(kerberos_settings(folder.path(), &kdc, &kdc.file("lost.keytab")), "lost.keytab")?;
    check(kerberos_settings(folder.path(), &kdc, &other), "other.keytab")?;
    Server::start(Kind::rookeeper(), &kerberos_settings(folder.path(), &kdc, &own)).map(drop)
}

#[test]
fn doctor_tries_a_ticket_from_the_kdc_on_the_keytab() -> Result<()> {
    const SERVICE: &str = "zookeeper/localhost";
    let (folder, mut kdc) = (tempdir()?, Kdc::start()?);
    let keytab = kdc.file("own.keytab");
    fs::write(folder.path().join("jaas"), jaas_section("Server", SERVICE, &keytab))?;
    let doctor = format!(
        "rookeeper doctor -Djava.security.auth.login.config=jaas -Djava.security.krb5.conf={} {} d",
        kdc.krb5_conf().display(),
        harness::ports::free(1)
    );
    let expect = |result: &str| {
        crate::security::client::connections::check(
            folder.path(),
            "",
            &format!("{doctor} => {result}"),
        )
        .map(drop)
    };

    // The KDC encrypts tickets with the first key. The keytab has only that of the same password
    // with the type `aes128-sha1`, with which it can always log in.
    let set_keys = |kdc: &Kdc, command: &str, types: &str| {
        kdc.admin(&[command, "-pw", "password", "-e", types, SERVICE])
    };
    set_keys(&kdc, "addprinc", "aes128-sha1:normal")?;
    kdc.admin(&["ktadd", "-norandkey", "-k", &keytab.to_string_lossy(), SERVICE])?;
    expect("0 the keytab decrypts a new ticket")?;

    set_keys(&kdc, "cpw", "aes256-sha1:normal,aes128-sha1:normal")?;
    expect("1 error: clients cannot log in: no key in")?;
    set_keys(&kdc, "cpw", "arcfour-hmac:normal,aes128-sha1:normal")?;
    expect("1 (RC4) is not supported")?;

    kdc.stop();
    expect("0 ? whether the keytab decrypts the tickets of clients")
}

#[test]
fn our_leader_checks_the_identities_that_followers_forward() -> Result<()> {
    check_forwarded_identities(&Kind::under_test(), Kind::Java(Release::V3_9))
}

#[test]
fn a_java_leader_checks_the_identities_that_we_forward() -> Result<()> {
    check_forwarded_identities(&Kind::Java(Release::V3_9), Kind::under_test())
}

/// Writes through each member of an ensemble that has a follower of each kind.
fn check_forwarded_identities(leader: &Kind, other: Kind) -> Result<()> {
    let folder = tempdir()?;
    let kinds = [other, leader.clone(), leader.clone()];
    let mut ensemble = Ensemble::of(&kinds).folder(&folder).settings(digest_settings).start()?;
    if ensemble.leader()? == 1 {
        ensemble[1].kill9()?;
        ensemble.wait_for_write(2)?;
        ensemble[1].respawn()?;
        ensemble.wait_until_ready()?;
    }
    assert_ne!(ensemble.leader()?, 1);
    let mut client = JavaClient::with_passwords(folder.path())?;
    for member in ensemble.ids() {
        let script = format!(
            "alice create /{member} auth: -> OK
             alice acl /{member} -> sasl:alice
             alice set /{member} -> OK
             bob set /{member} -> NOAUTH
             - set /{member} -> NOAUTH
             admin set /{member} -> OK"
        );
        client.check(ensemble.addr(member), &script)?;
    }
    Ok(())
}
