//! Our client library and commands with TLS and SASL, against Apache ZooKeeper and our server.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::ensemble::{Ensemble, Id};
use harness::processes::kdc::{Kdc, REALM, jaas_section};
use harness::{JAVA, Kind, Release, Runner, Server, Settings, ports, workspace};
use rookeeper_client::{Client, ClientBuilder, ConnectError, Sasl, Tls};
use rustix::process::Signal;
use tempfile::tempdir;

use crate::security::tls::support::{LOCALHOST, Pki, issue_and_revoke};

const DIGEST: &str = "org.apache.zookeeper.server.auth.DigestLoginModule required";

/// Runs each line `SCRIPT => EXIT_CODE TEXT` with bash. The output must contain the text.
pub(crate) fn check(folder: &Path, server: &str, lines: &str) -> Result<String> {
    let mut text = String::new();
    for (script, expected) in lines.lines().map(|line| line.split_once(" => ").expect(line)) {
        let (code, part) = expected.split_once(' ').unwrap_or((expected, ""));
        let script = format!("rookeeper() {{ timeout 60 \"$BINARY\" \"$@\"; }}; {script}");
        let mut bash = Runner::new("bash");
        bash.args(["-ec", &script]).current_dir(folder);
        bash.env("BINARY", workspace::binary().canonicalize()?).env("ROOKEEPER_SERVER", server);
        let output = bash.output()?;
        text = String::from_utf8(output.stdout)?;
        let all = text.clone() + &String::from_utf8(output.stderr)?;
        let is_expected = output.status.code() == Some(code.parse()?) && all.contains(part);
        ensure!(is_expected && !all.contains("s3cret"), "{script}: {}\n{all}", output.status);
    }
    Ok(text)
}

/// The command line of 3.10's shell, for [`check`]. `flags` are for the JVM.
pub(crate) fn java_shell(flags: &str) -> String {
    let class_path = Release::V3_10.class_path();
    format!(
        "timeout 120 java -XX:TieredStopAtLevel=1 -cp '{class_path}' {flags} \
         org.apache.zookeeper.ZooKeeperMain -server $ROOKEEPER_SERVER"
    )
}

/// Adds the lines that `rookeeper certs` prints. Returns the TLS address too.
fn with_tls(settings: Settings) -> Result<(Settings, String)> {
    let script = "rookeeper certs --dir other --client app => 0
                  rookeeper certs --member localhost => 0";
    let (lines, port) = (check(&settings.folder, "", script)?, ports::free(1));
    check(&settings.folder, "", "rookeeper certs --client app => 0 x509:CN=app")?;
    let lines = lines.replace("Port=2281", &format!("Port={port}"));
    let settings = settings.line(lines).line("secureClientPortAddress=127.0.0.1");
    Ok((settings, format!("localhost:{port}")))
}

pub(crate) fn with_sasl(mut settings: Settings, jaas: &str) -> Result<Settings> {
    // Only Java needs this for DIGEST-MD5 (C-071).
    settings.jvm.push("-Dzookeeper.fips-mode=false".into());
    let file = settings.folder.join("server.jaas");
    fs::write(&file, jaas)?;
    Ok(settings
        .line("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
        .line("sessionRequireClientSASLAuth=true")
        .property(format!("java.security.auth.login.config={}", file.display())))
}

/// A watch must survive a restart of the server. With enforced SASL, that shows that SASL comes
/// first. The value fills many TLS records.
fn check_reconnect(server: &mut Server, builder: ClientBuilder) -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let client = builder.connect_timeout(Duration::from_secs(60)).await?;
        let value = vec![7; 900_000];
        client.create("/watched", &value).await?;
        let (node, mut watch) = client.get_and_watch("/watched").await?;
        ensure!(node.data == value);
        server.restart()?;
        client.status_watch().wait_for(|status| status.connections > 1).await;
        client.set("/watched", b"new").await?;
        let event = tokio::time::timeout(Duration::from_secs(30), watch.next()).await?;
        ensure!(event.is_some_and(|event| event.path == "/watched"));
        Ok(())
    })
}

fn check_tls(kind: Kind) -> Result<()> {
    let folder = tempdir()?;
    let (settings, address) = with_tls(Settings::new(folder.path()))?;
    let mut server = Server::start(kind, &settings)?;
    let properties = "zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location=certs/ca.pem\n\
                      zookeeper.ssl.keyStore.location=certs/client-app.pem\n";
    fs::write(folder.path().join("client.cfg"), properties)?;
    let script = "rookeeper shell TRUST KEY whoami => 0 x509: CN=app
        rookeeper shell -client-configuration client.cfg create /a tls => 0 Created /a
        CLIENT_JVMFLAGS=$(sed s/^/-D/ client.cfg) rookeeper get /a => 0 tls
        rookeeper shell $(sed s/^/-D/ client.cfg) -Dzookeeper.fips-mode=false get /a => 0 tls
        rookeeper get /a => 125 the port expects TLS
        rookeeper 4lw ruok => 125 the port expects TLS
        ROOKEEPER_CLIENT_CONFIGURATION=client.cfg rookeeper count /count 41 => 0 41
        rookeeper 4lw ruok TRUST KEY => 0 imok
        rookeeper status --timeout 20 TRUST KEY => 0 standalone
        rookeeper bench fill --keys 300 -c 2 TRUST KEY => 0
        rookeeper bench sessions --count 5 TRUST KEY => 0
        rookeeper ls --trust-store other/ca.pem KEY => 125 TLS failed
        rookeeper bench sessions --count 1 --trust-store other/ca.pem KEY => 1 TLS failed
        rookeeper ls TRUST KEY --server 127.0.0.1:${ROOKEEPER_SERVER#*:} => 125 TLS failed
        rookeeper ls TRUST --key-store other/client-app.pem --timeout 1 => 125 localhost";
    let script = script.replace("TRUST", "--trust-store certs/ca.pem");
    check(folder.path(), &address, &script.replace("KEY", "--key-store certs/client-app.pem"))?;
    let plain = "rookeeper ls --trust-store certs/ca.pem --timeout 1 => 125 TLS";
    check(folder.path(), &server.addr().to_string(), plain)?;
    let [ca, key] = ["certs/ca.pem", "certs/client-app.pem"].map(|name| folder.path().join(name));
    let tls = Tls::builder().trust_store(ca, "").key_store(key, "").load()?;
    check_reconnect(&mut server, Client::connect(&address).tls(tls))
}

#[test]
fn tls_works_with_java_and_our_certificates() -> Result<()> {
    check_tls(JAVA)
}

#[test]
fn tls_works_with_our_server_and_our_certificates() -> Result<()> {
    check_tls(Kind::rookeeper())
}

#[test]
fn the_printed_lines_secure_a_mixed_ensemble() -> Result<()> {
    let (folder, first) = (tempdir()?, ports::free(2));
    let lines =
        check(folder.path(), "", "rookeeper certs --member localhost,127.0.0.1 --client app => 0")?;
    let member = |id: Id, it: Settings| {
        Settings::new(it.folder)
            .line(lines.replace("Port=2281", &format!("Port={}", first + id - 1)))
            .line("secureClientPortAddress=127.0.0.1")
    };
    let _ensemble = Ensemble::of(&[JAVA, Kind::rookeeper()]).customize(member).start()?;
    let stores = "--trust-store certs/ca.pem --key-store certs/client-app.pem";
    let script = format!(
        "rookeeper create /a {stores} => 0 /a
         rookeeper status --timeout 20 {stores} => 0 follower"
    );
    check(folder.path(), &format!("localhost:{first},localhost:{}", first + 1), &script).map(drop)
}

/// Both the client's link and the links between the servers use TLS.
#[test]
fn a_tls_connection_survives_the_loss_of_the_leader() -> Result<()> {
    const WRITES: i32 = 200;
    let (folder, first) = (tempdir()?, ports::free(3));
    let lines =
        check(folder.path(), "", "rookeeper certs --member localhost,127.0.0.1 --client app => 0")?;
    ensure!(lines.contains("sslQuorum=true"), "{lines}");
    let member = |id: Id, it: Settings| {
        Settings::new(it.folder)
            .line(lines.replace("Port=2281", &format!("Port={}", first + id - 1)))
            .line("secureClientPortAddress=127.0.0.1\nsyncLimit=150")
    };
    let mut ensemble = Ensemble::of(&vec![Kind::rookeeper(); 3]).customize(member).start()?;
    let leader = ensemble.leader()?;
    let address = format!("localhost:{}", first + ensemble.next(leader) - 1);
    let [ca, key] = ["certs/ca.pem", "certs/client-app.pem"].map(|name| folder.path().join(name));
    let tls = Tls::builder().trust_store(ca, "").key_store(key, "").load()?;
    let scenario = async {
        let client =
            Client::connect(&address).session_timeout(Duration::from_secs(30)).tls(tls).await?;
        client.create("/n", b"").await?;
        let mut watch = client.watch("/n").await?;
        for version in 1..=WRITES {
            if version == WRITES / 2 {
                ensemble[leader].signal(Signal::STOP)?;
            }
            ensure!(client.set("/n", &[7; 20_000]).await?.version == version);
            ensure!(watch.next().await.is_some_and(|event| event.path == "/n"));
        }
        ensure!(client.status().connections == 1, "the client has reconnected");
        Ok(())
    };
    let limited = async { tokio::time::timeout(Duration::from_secs(60), scenario).await? };
    tokio::runtime::Runtime::new()?.block_on(limited).with_context(|| ensemble.logs())
}

#[test]
fn stores_with_passwords_work_through_the_options() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("app", "ca", "")?;
    pki.run(
        "openssl pkcs12 -export -in app.pem -passout pass:key-s3cret -out app.p12
         keytool -importcert -noprompt -file ca.crt -storetype JKS -keystore ca.jks -storepass trust-s3cret
         echo key-s3cret > key; echo trust-s3cret > trust",
    )?;
    let (_server, address) = pki.serve("")?;
    let script = "whoami() { rookeeper shell STORES \"$@\" whoami; }; ";
    let script = script.replace("STORES", "--trust-store ca.jks --key-store app.p12");
    let cases = [
        "whoami --trust-store-password-file trust --key-store-password-file key => 0 x509: CN=app",
        "ROOKEEPER_TRUST_STORE_PASSWORD=$(cat trust) ROOKEEPER_KEY_STORE_PASSWORD=$(cat key) whoami \
         => 0 x509: CN=app",
        "whoami --trust-store-password-file trust --key-store-password-file trust => 2 app.p12",
        "whoami --trust-store-password-file key --key-store-password-file key => 2 ca.jks",
        "whoami --trust-store-password-file trust => 2 password is wrong",
        "whoami --trust-store-password-file trust --key-store-password-file lost => 2 lost",
    ];
    let lines = cases.map(|case| format!("{script}{case}\n")).concat();
    check(pki.folder(), &address.to_string(), &lines).map(drop)
}

#[test]
fn a_revoked_server_is_refused_if_the_client_checks() -> Result<()> {
    let pki = Pki::new()?;
    let point = format!("crlDistributionPoints=URI:file://{}", pki.path("ca.crl").display());
    issue_and_revoke(&pki, &format!("{LOCALHOST}\n{point}"))?;
    pki.run("openssl ca -config ca.cnf -gencrl -out ca.crl")?;
    for (name, outcome) in [("good", "0 zookeeper"), ("revoked", "125 is revoked")] {
        let lines = format!("ssl.clientAuth=none ssl.keyStore.location={name}.pem");
        let (_server, address) = pki.serve(&lines)?;
        let script = format!(
            "rookeeper ls --trust-store ca.crt => 0 zookeeper
             rookeeper ls --trust-store ca.crt -Dzookeeper.ssl.crl=true => {outcome}"
        );
        check(pki.folder(), &address.to_string(), &script)?;
    }
    Ok(())
}

#[test]
fn digest_works_inside_tls_with_java() -> Result<()> {
    check_digest(JAVA)
}

#[test]
fn digest_works_inside_tls_with_our_server() -> Result<()> {
    check_digest(Kind::rookeeper())
}

/// C-085, C-086
fn check_digest(kind: Kind) -> Result<()> {
    let folder = tempdir()?;
    let (settings, address) = with_tls(Settings::new(folder.path()).line("ssl.clientAuth=none"))?;
    let settings = with_sasl(settings, &format!("Server {{ {DIGEST} user_bob=s3cret; }};"))?;
    let mut server = Server::start(kind, &settings)?;
    let jaas = format!("Client {{ {DIGEST} username=bob password=s3cret; }};");
    fs::write(folder.path().join("client.jaas"), jaas)?;
    fs::write(folder.path().join("password"), "s3cret\n")?;
    let plain = server.addr().to_string();
    let script = "rookeeper shell --sasl-user bob --sasl-password-file password whoami => 0 sasl: bob
        ROOKEEPER_SASL_PASSWORD=s3cret rookeeper count /count 41 --sasl-user bob => 0 41
        CLIENT_JVMFLAGS=-Djava.security.auth.login.config=client.jaas rookeeper ls => 0 count
        rookeeper bench fill --keys 9 -c 2 --jaas client.jaas => 0
        rookeeper 4lw ruok --jaas client.jaas => 0 SASL has no effect
        rookeeper ls => 1 authenticate
        rookeeper ls --jaas client.jaas -Dzookeeper.fips-mode=true => 2 forbids DIGEST-MD5
        ROOKEEPER_SASL_PASSWORD=no rookeeper ls --sasl-user bob => 1 SASL failed
        ROOKEEPER_SASL_PASSWORD=no rookeeper shell --sasl-user bob ls / => 1 SASL failed
        (echo ls /; echo ls /) | ROOKEEPER_SASL_PASSWORD=no rookeeper shell --sasl-user bob => 1 SASL failed
        ROOKEEPER_SASL_PASSWORD=no rookeeper count /count --sasl-user bob => 125 SASL failed
        ROOKEEPER_SASL_PASSWORD=no rookeeper bench sessions --count 1 --sasl-user bob => 1 rejected";
    check(folder.path(), &plain, script)?;
    let wrong = Client::connect(&plain).sasl(Sasl::password("bob", "no").load()?);
    let refused = tokio::runtime::Runtime::new()?.block_on(wrong.into_future());
    ensure!(matches!(refused, Err(ConnectError::Sasl { .. })), "{refused:?}");
    let tls = Tls::builder().trust_store(folder.path().join("certs/ca.pem"), "").load()?;
    let sasl = Sasl::password("bob", "s3cret").load()?;
    check_reconnect(&mut server, Client::connect(&address).tls(tls).sasl(sasl))
}

#[test]
fn kerberos_works_with_java_and_reconnects_without_the_kdc() -> Result<()> {
    check_kerberos(JAVA)
}

#[test]
fn kerberos_works_with_our_server_and_reconnects_without_the_kdc() -> Result<()> {
    check_kerberos(Kind::rookeeper())
}

fn check_kerberos(kind: Kind) -> Result<()> {
    let (folder, mut kdc) = (tempdir()?, Kdc::start()?);
    let service = "zookeeper/localhost";
    let jaas = jaas_section("Server", service, &kdc.add_principal(service)?);
    let jaas = jaas.replacen("required", "required isInitiator=false", 1);
    let conf = format!("java.security.krb5.conf={}", kdc.krb5_conf().display());
    let settings = with_sasl(Settings::new(folder.path()).property(&conf), &jaas)?;
    let mut server = Server::start(kind, &settings)?;
    let keytab = kdc.add_principal("app")?;
    kdc.add_principal("zookeeper/other")?;
    let cache = kdc.kinit("app", &keytab, &[])?;
    let (cache, login) =
        (cache.display(), format!("-D{conf} --principal app --keytab {}", keytab.display()));
    let script = format!(
        "rookeeper shell {login} whoami => 0 sasl: app@{REALM}
         KRB5CCNAME={cache} rookeeper shell --kerberos -D{conf} whoami => 0 sasl: app@{REALM}
         rookeeper bench sessions --count 3 {login} => 0
         rookeeper ls {login} -Dzookeeper.sasl.client.username=x => 1 no ticket for x/localhost
         rookeeper ls {login} -Dzookeeper.server.principal=zookeeper/other => 1 SASL failed"
    );
    let address = format!("localhost:{}", server.addr().port());
    check(folder.path(), &address, &script)?;
    let sasl = Sasl::keytab("app", &keytab).krb5_conf(kdc.krb5_conf()).load()?;
    let builder = Client::connect(&address).sasl(sasl);
    drop(tokio::runtime::Runtime::new()?.block_on(builder.clone().into_future())?);
    kdc.stop();
    check_reconnect(&mut server, builder)
}
