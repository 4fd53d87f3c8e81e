//! Logins through slow and silent KDCs, and through two realms of MIT's KDC.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::kdc::{Kdc, REALM, jaas_section};
use harness::{Kind, Release, Server, Settings, java, ports};
use tempfile::tempdir;

use crate::security::client::connections::check;

const SERVICE: &str = "zookeeper/zk.other.test";
const OTHER_REALM: &str = "OTHER.TEST";

/// Makes the shell wait for its session timeout, and not for 5 seconds.
const WAIT: &str = "-waitforconnection";

/// A port that passes datagrams on to `kdc` after `delay`, or never. Its TCP side is silent.
fn relay(kdc: SocketAddr, delay: Option<Duration>) -> Result<SocketAddr> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::free(1)));
    let front = UdpSocket::bind(address)?;
    let silent = TcpListener::bind(address)?;

    thread::spawn(move || -> Result<()> {
        let _silent = silent;
        loop {
            let mut bytes = vec![0; 8192];
            let (length, client) = front.recv_from(&mut bytes)?;
            let Some(delay) = delay else { continue };

            let front = front.try_clone()?;
            thread::spawn(move || {
                thread::sleep(delay);
                let back = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
                back.send_to(&bytes[..length], kdc)?;
                let length = back.recv(&mut bytes)?;
                front.send_to(&bytes[..length], client)
            });
        }
    });
    Ok(address)
}

/// Starts a server with a principal of `kdc`, whose realm is `realm`.
fn start_server(folder: &Path, kdc: &Kdc, realm: &str) -> Result<Server> {
    let jaas = jaas_section("Server", SERVICE, &kdc.add_principal(SERVICE)?);
    fs::write(folder.join("server.jaas"), jaas.replace(REALM, realm))?;
    let settings = Settings::new(folder)
        .line("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
        .property("java.security.auth.login.config=server.jaas")
        .property(format!("java.security.krb5.conf={}", kdc.krb5_conf().display()));
    Server::start(Kind::rookeeper(), &settings)
}

/// Writes the files of the client `bob`, and returns the flags that name them.
fn client_flags(folder: &Path, kdc: &Kdc, realms: &str) -> Result<String> {
    let jaas = jaas_section("Client", "bob", &kdc.add_principal("bob")?);
    fs::write(folder.join("client.jaas"), jaas)?;
    let defaults = format!("[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false");
    fs::write(folder.join("client.conf"), format!("{defaults}\n[realms]\n{realms}"))?;

    Ok(format!(
        "-Djava.security.auth.login.config=client.jaas -Djava.security.krb5.conf=client.conf \
         -Dzookeeper.server.principal={SERVICE}"
    ))
}

fn realm_block(realm: &str, kdcs: &[SocketAddr]) -> String {
    let lines = String::from_iter(kdcs.iter().map(|kdc| format!("kdc = {kdc}\n")));
    format!("{realm} = {{\n{lines}}}\n")
}

/// The shell logs in through KDCs that answer after these times, or never.
fn check_login(delays_ms: &[Option<u64>], options: &str) -> Result<()> {
    let folder = tempdir()?;
    let kdc = Kdc::start()?;
    let server = start_server(folder.path(), &kdc, REALM)?;

    let relays = delays_ms.iter().map(|it| relay(kdc.address(), it.map(Duration::from_millis)));
    let relays = relays.collect::<Result<Vec<_>>>()?;
    let flags = client_flags(folder.path(), &kdc, &realm_block(REALM, &relays))?;

    let script = format!("rookeeper shell {flags} {options} whoami => 0 sasl: bob@{REALM}");
    check(folder.path(), &server.addr().to_string(), &script).map(drop)
}

#[test]
fn three_slow_kdcs_give_a_login() -> Result<()> {
    check_login(&[Some(900); 3], WAIT)
}

#[test]
fn a_kdc_behind_four_silent_ones_gives_a_login() -> Result<()> {
    check_login(&[None, None, None, None, Some(0)], "")
}

#[test]
fn a_slow_kdc_between_silent_ones_gives_a_login() -> Result<()> {
    check_login(&[None, None, Some(900), None], WAIT)
}

/// Two of its replies together take longer than one may.
#[test]
fn one_very_slow_kdc_gives_a_login() -> Result<()> {
    check_login(&[Some(5200)], WAIT)
}

/// Only the KDC knows the realm of the server's host.
#[test]
fn a_host_based_service_is_referred_to_its_realm_as_for_java() -> Result<()> {
    let folder = tempdir()?;
    let mut home = Kdc::start()?;
    let other = Kdc::start_realm(OTHER_REALM)?;
    for kdc in [&home, &other] {
        kdc.admin(&["addprinc", "-pw", "trust", &format!("krbtgt/{OTHER_REALM}@{REALM}")])?;
    }

    let referrals = format!(
        "[kdcdefaults]\nhost_based_services = zookeeper\n\
         [domain_realm]\n.other.test = {OTHER_REALM}\n"
    );
    fs::write(home.file("kdc.conf"), fs::read_to_string(home.file("kdc.conf"))? + &referrals)?;
    home.resume()?;

    let server = start_server(folder.path(), &other, OTHER_REALM)?;
    let address = server.addr().to_string();
    let realms =
        realm_block(REALM, &[home.address()]) + &realm_block(OTHER_REALM, &[other.address()]);
    let flags = client_flags(folder.path(), &home, &realms)?;
    let identity = format!("sasl: bob@{REALM}");

    // The hosts file keeps Java from asking DNS for the server's name.
    fs::write(folder.path().join("hosts"), "127.0.0.1 localhost\n")?;
    let mut shell = java(&Release::V3_9.class_path(), "org.apache.zookeeper.ZooKeeperMain");
    shell.env("JAVA_TOOL_OPTIONS", format!("{flags} -Djdk.net.hosts.file=hosts"));
    let output = shell.args(["-server", &address, "whoami"]).current_dir(&folder).output()?;
    ensure!(String::from_utf8_lossy(&output.stdout).contains(&identity), "{output:?}");

    let script = format!("rookeeper shell {flags} whoami => 0 {identity}");
    check(folder.path(), &address, &script).map(drop)
}
