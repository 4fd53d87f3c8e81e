//! How our client finds servers and KDCs in DNS, beside the shell of Apache ZooKeeper 3.10.

use std::collections::BTreeSet;
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::ensemble::Ensemble;
use harness::processes::kdc::{Kdc, REALM, jaas_section};
use harness::processes::wait::wait_until;
use harness::{ChildProcess, Kind, Runner, Server, Settings, http, ours, ports};
use rookeeper_client::{AddressError, Client, ConnectError, Security, State};
use tempfile::tempdir;

use crate::security::client::connections::{check, java_shell, with_sasl};
use crate::security::client::name_server::{FAILING, NameServer, REFUSING, SILENT};
use crate::security::tls::support::Pki;

const NAME: &str = "_zk._tcp.svc.test";
const SRV: &str = "dns-srv://_zk._tcp.svc.test";
const TOKEN: &str = "0123456789abcdef0123456789abcdef";
const DEADLINE: Duration = Duration::from_secs(60);

/// The records of `NAME` for servers on these ports.
fn records(ports: &[u16]) -> String {
    let lines = ports.iter().map(|port| format!("{NAME} SRV {port} zk.test\n"));
    lines.collect::<String>() + "zk.test A 127.0.0.1"
}

/// A server that requires Kerberos, and the flags of a client whose krb5.conf names no KDC.
struct Realm {
    server: Server,
    kdc: Kdc,
    kdc_port: String,
    flags: String,
}

impl Realm {
    fn start(service: &str) -> Result<Realm> {
        let kdc = Kdc::start()?;
        let jaas = jaas_section("Server", service, &kdc.add_principal(service)?);
        let jaas = jaas.replacen("required", "required isInitiator=false", 1);
        let conf = format!("java.security.krb5.conf={}", kdc.krb5_conf().display());
        let settings = with_sasl(Settings::new(kdc.file("")).property(conf), &jaas)?;
        let server = Server::start(Kind::rookeeper(), &settings)?;

        let conf = fs::read_to_string(kdc.krb5_conf())?;
        let port = conf.lines().find_map(|line| line.strip_prefix("kdc = 127.0.0.1:"));
        let kdc_port = port.context("no KDC in krb5.conf")?.to_owned();

        fs::write(kdc.file("dns.conf"), format!("[libdefaults]\ndefault_realm = {REALM}\n"))?;
        fs::write(kdc.file("app.jaas"), jaas_section("Client", "app", &kdc.add_principal("app")?))?;
        let flags = "-Djava.security.krb5.conf=dns.conf -Djava.security.auth.login.config=app.jaas";
        Ok(Realm { server, kdc, kdc_port, flags: flags.to_owned() })
    }

    /// Fills in the names of the realm's SRV records, and the KDC's port.
    fn records(&self, text: &str) -> String {
        let text = text.replace("UDP", "_kerberos._udp.rookeeper.test");
        let text = text.replace("TCP", "_kerberos._tcp.rookeeper.test");
        text.replace("PORT", &self.kdc_port) + "\nkdc.test A 127.0.0.1"
    }

    fn check(&self, server: &str, script: &str) -> Result<()> {
        let script = script.replace("LOGIN", &self.flags);
        check(&self.kdc.file(""), server, &script).map(drop)
    }

    fn check_both_shells(&self) -> Result<()> {
        let script = format!(
            "{} whoami => 0 sasl: app@
             rookeeper shell LOGIN -timeout 40000 -waitforconnection whoami => 0 sasl: app@",
            java_shell("LOGIN")
        );
        self.check(&format!("localhost:{}", self.server.addr().port()), &script)
    }
}

/// Both shells log in with these records, and with `first` as the first name server.
fn check_login(first: Option<&str>, records: &str) -> Result<()> {
    NameServer::run(|dns| {
        let realm = Realm::start("zookeeper/localhost")?;
        dns.set(&realm.records(records));
        dns.ask_first(first)?;
        realm.check_both_shells()
    })
}

#[test]
fn a_wildcard_does_not_hide_a_kdc() -> Result<()> {
    check_login(None, "UDP SRV PORT kdc.test")
}

#[test]
fn a_kdc_may_be_in_the_hosts_file() -> Result<()> {
    NameServer::run(|dns| {
        let realm = Realm::start("zookeeper/localhost")?;
        dns.set(&realm.records("UDP SRV PORT in-hosts.test"));
        realm.check(&realm.server.addr().to_string(), "rookeeper shell LOGIN whoami => 0 app@")
    })
}

#[test]
fn a_failing_udp_name_leads_to_the_tcp_name() -> Result<()> {
    let records = "UDP SERVFAIL\nTCP SRV PORT in-hosts.test\nin-hosts.test A 127.0.0.1";
    check_login(None, records)
}

#[test]
fn truncation_aliases_and_bad_targets_do_not_hide_a_kdc() -> Result<()> {
    let records = "UDP TRUNCATED
        UDP SRV PORT missing.test
        UDP SRV PORT failing.test
        UDP SRV PORT alias.test
        failing.test SERVFAIL
        alias.test CNAME kdc.test";
    check_login(None, records)
}

#[test]
fn a_truncated_reply_is_used_if_the_name_server_has_no_tcp() -> Result<()> {
    NameServer::run(|dns| {
        let realm = Realm::start("zookeeper/localhost")?;
        dns.set(&realm.records("UDP SRV PORT kdc.test\nUDP TRUNCATED"));
        dns.turn_tcp_off()?;
        realm.check_both_shells()
    })
}

#[test]
fn a_silent_name_server_does_not_hide_a_kdc() -> Result<()> {
    check_login(Some(SILENT), "UDP SRV PORT kdc.test")
}

#[test]
fn a_lookup_of_kdcs_gets_past_errors_or_names_them() -> Result<()> {
    NameServer::run(|dns| {
        let realm = Realm::start("zookeeper/localhost")?;
        for (first, records, expected) in [
            (Some(FAILING), "UDP SRV PORT kdc.test", "0 zookeeper"),
            (Some(REFUSING), "UDP SRV PORT kdc.test", "0 zookeeper"),
            (None, "UDP REFUSED\nTCP SRV PORT kdc.test", "0 zookeeper"),
            (None, "UDP SRV 0 .\nTCP SRV PORT kdc.test", "0 zookeeper"),
            (None, "UDP CNAME other.test\nother.test SRV PORT kdc.test", "0 zookeeper"),
            (None, "UDP SRV 0 .", "1 DNS has no SRV record"),
            (None, "UDP SERVFAIL", "125 its SRV lookup failed"),
        ] {
            dns.set(&realm.records(records));
            dns.ask_first(first)?;

            let timeout = if expected.starts_with("125") { 3 } else { 30 };
            let script = format!("rookeeper ls --timeout {timeout} LOGIN => {expected}");
            realm.check(&realm.server.addr().to_string(), &script).context(records)?;
        }
        Ok(())
    })
}

/// C-236
#[test]
fn the_principal_has_the_name_of_the_target() -> Result<()> {
    NameServer::run(|dns| {
        let realm = Realm::start("zookeeper/zk.test")?;
        let address = realm.server.addr();
        dns.set(&realm.records(&format!("UDP SRV PORT kdc.test\n{}", records(&[address.port()]))));

        let script = format!(
            "rookeeper shell LOGIN AS_GIVEN whoami => 0 sasl: app@
             rookeeper bench sessions --count 1 LOGIN AS_GIVEN => 0
             rookeeper ls LOGIN => 1 no ticket for zookeeper/localhost
             rookeeper ls LOGIN AS_GIVEN --server {address} => 1 no ticket for zookeeper/localhost
             rookeeper ls LOGIN AS_GIVEN NO_PTR --server {address} => 1 for zookeeper/127.0.0.1"
        );
        let script = script
            .replace("AS_GIVEN", "-Dzookeeper.sasl.client.canonicalize.hostname=false")
            .replace("NO_PTR", "-Dzookeeper.sasl.client.allowReverseDnsLookup=false");
        realm.check(SRV, &script)
    })
}

#[test]
fn the_certificate_has_the_name_of_the_target() -> Result<()> {
    NameServer::run(|dns| {
        let pki = Pki::new()?;
        let (settings, address) = pki.settings("ssl.clientAuth=none")?;
        pki.issue("server", "ca", "subjectAltName=DNS:zk.test")?;
        let _server = Server::start(Kind::rookeeper(), &settings)?;
        dns.set(&records(&[address.port()]));

        let script = "rookeeper ls --trust-store ca.crt => 0 zookeeper
            rookeeper ls --trust-store ca.crt -Dzookeeper.fips-mode=false => 0 zookeeper
            rookeeper 4lw ruok --trust-store ca.crt => 0 imok
            rookeeper bench sessions --count 1 --trust-store ca.crt => 0
            rookeeper ls => 125 the port expects TLS";
        check(pki.folder(), SRV, script).map(drop)
    })
}

#[test]
fn every_command_takes_srv_records() -> Result<()> {
    NameServer::run(|dns| {
        let (ensemble, folder) = (Ensemble::of(&ours(3)).start()?, tempdir()?);
        let ports = [1, 2, 3].map(|id| ensemble[id].addr().port());

        // The wildcard hides from Java a name without a final dot, and Java drops that of a target.
        let for_java = format!("java.test SRV {} localhost\nfailing.test SERVFAIL", ports[0]);
        dns.set(&format!("{}\n{for_java}\nnone.test SRV 0 .", records(&ports)));

        let (java, first) = (java_shell(""), ports[0]);
        let script = format!(
            "rookeeper create /app => 0 /app
             rookeeper create /a one --server {SRV}/app => 0 /a
             ROOKEEPER_SERVER=dns-srv://java.test./app; {java} ls / => 0 [a]
             rookeeper shell -server dns-srv://java.test./app ls / => 0 [a]
             ROOKEEPER_SERVER=dns-srv://missing.test; {java} ls / => 1 missing.test
             rookeeper shell -server dns-srv://missing.test ls / => 1 no SRV records found for missing
             rookeeper ls --server dns-srv://_zk._tcp => 0 zookeeper
             rookeeper ls --server dns-srv://none.test => 125 no SRV records found for none.test
             rookeeper ls --server dns-srv://failing.test => 125 the SRV lookup of failing.test failed
             rookeeper ls --server dns-srv://zk.test:2181 => 2 one name and no port
             rookeeper ls --server ' ' => 2 missing host
             printf 'connect {SRV}/app\\nsync /\\nls /\\n' | rookeeper shell => 0 [a]
             rookeeper shell setquota -n 9 /app => 0
             rookeeper shell -server {SRV}/app listquota /a => 1 outside the chroot /app;
             rookeeper status --timeout 20 => 0 leader
             rookeeper 4lw ruok => 0 imok
             rookeeper cluster list --server {SRV}/app => 0 leader
             rookeeper sessions => 1 server 3 at zk.test.
             rookeeper image wrap . -- cub zk-ready {SRV}/app 10 => 0
             rookeeper count /count 41 => 0 41
             rookeeper lock /lock -- echo held => 0 held
             rookeeper lock /lock --server dns-srv://none.test -- true => 125 no SRV records
             rookeeper cp /a /copy --server {SRV}/app => 0
             rookeeper diff /app/copy /a --right-server {SRV}/app --server localhost:{first} => 0
             rookeeper bench sessions --count 3 => 0
             rookeeper bench sessions --server {SRV}/app => 2 does not support a chroot"
        );
        check(folder.path(), SRV, &script).map(drop)
    })
}

#[test]
fn a_wildcard_alias_does_not_hide_srv_records() -> Result<()> {
    NameServer::run(|dns| {
        dns.set(&format!("*.wild.test CNAME elsewhere.test\n{}", records(&[7, 7])));

        let servers = Client::connect(SRV).find_servers()?;
        ensure!(Vec::from_iter(servers.iter().map(ToString::to_string)) == ["zk.test.:7"]);
        Ok(())
    })
}

#[test]
fn the_console_follows_srv_records() -> Result<()> {
    NameServer::run(|dns| {
        let server = Server::plain(Kind::rookeeper())?;
        let address = SocketAddr::from(([127, 0, 0, 1], ports::free(1)));
        let listen = address.to_string();
        let mut command = Runner::rookeeper();
        command.args(["console", "--server", SRV, "--listen", &listen]);
        command.arg("-Dzookeeper.hostProvider.dnsSrvRefreshIntervalSeconds=1");
        command.env("ROOKEEPER_CONSOLE_TOKEN", TOKEN);
        let mut console = ChildProcess::start(&mut command)?;
        console.wait_for_line(&listen)?;

        let headers = format!(
            "Host: {listen}\r\nOrigin: http://{listen}\r\nAuthorization: Bearer {TOKEN}\r\n"
        );
        let wait_for_member = |port: u16| {
            dns.set(&records(&[port]));
            wait_until("the console shows the member", DEADLINE, || {
                let reply = http::send(address, "POST /api/cluster", &headers, b"{}", DEADLINE)?;
                Ok(reply.text().contains(&format!("zk.test.:{port}")))
            })
        };
        wait_for_member(ports::free(1))?;
        wait_for_member(server.addr().port())
    })
}

#[test]
fn a_session_takes_new_records_when_it_needs_a_server() -> Result<()> {
    NameServer::run(|dns| {
        let mut ensemble = Ensemble::of(&ours(3)).start()?;
        let (old, new) = (ensemble[1].addr().port(), ensemble[2].addr().port());
        let runtime = tokio::runtime::Runtime::new()?;
        let _entered = runtime.enter();
        let builder = Client::connect(SRV).srv_refresh_interval(Duration::from_millis(20));

        // Without records, waiting for a session fails, and a client in the background keeps
        // asking.
        let error = runtime.block_on(builder.clone().into_future()).err();
        ensure!(error == Some(ConnectError::Address(AddressError::NoSrvRecords(NAME.into()))));
        let client = builder.start()?;
        wait_until("the lookup fails", DEADLINE, || Ok(client.last_connect_error().is_some()))?;

        let wait_for_server = |port: u16| {
            let is_there = || Ok(client.connected_server().is_some_and(|it| it.port == port));
            wait_until("the session is on that server", DEADLINE, is_there)
        };
        dns.set(&records(&[old]));
        wait_for_server(old)?;

        for records in [records(&[new]), format!("{NAME} SERVFAIL"), records(&[])] {
            dns.set(&records);
            dns.wait_for_refresh(NAME)?;
        }
        let before = client.status();
        ensure!(before.state == State::Connected && before.connections == 1, "{before:?}");

        // The list is now that of the last lookup that found records.
        ensemble[1].kill9()?;
        wait_for_server(new)?;
        ensure!(client.status().session == before.session);

        let third = ensemble[3].addr().port();
        dns.set(&format!("other.test SRV {third} localhost"));
        client.update_servers("dns-srv://other.test")?;
        wait_for_server(third)
    })
}

#[test]
fn a_lookup_may_outlast_a_connection_attempt() -> Result<()> {
    NameServer::run(|dns| {
        let server = Server::plain(Kind::rookeeper())?;
        dns.set("zk.test A 127.0.0.1");
        dns.ask_first(Some(SILENT))?;

        // The shell gives each of three servers less time than the silent name server takes.
        let servers = vec![format!("zk.test.:{}", server.addr().port()); 3].join(",");
        let mut shell = Runner::rookeeper();
        let mut shell = ChildProcess::start(shell.args(["shell", "-server", &servers]))?;
        shell.wait_for_line("SyncConnected").map(drop)
    })
}

/// C-236
#[test]
fn addresses_are_shuffled_unless_that_is_off() -> Result<()> {
    NameServer::run(|dns| {
        dns.set("zk.test A 127.0.0.1\nzk.test A 127.0.0.5");
        let runtime = tokio::runtime::Runtime::new()?;
        let _entered = runtime.enter();

        for (shuffles, expected) in [("true", 2), ("false", 1)] {
            let security = Security::from_properties([("zookeeper.shuffleDnsResponse", shuffles)])?;
            let listener = TcpListener::bind("0.0.0.0:0")?;
            let servers = format!("zk.test.:{}", listener.local_addr()?.port());
            let builder = Client::connect(&servers).security(security);

            // The connections stay open, so that no client tries again.
            let mut connections = Vec::new();
            let mut reached = BTreeSet::new();
            for _ in 0..40 {
                let client = builder.clone().start()?;
                let (socket, _) = listener.accept()?;
                reached.insert(socket.local_addr()?);
                connections.push((client, socket));
            }
            ensure!(reached.len() == expected, "{shuffles}: {reached:?}");
        }
        Ok(())
    })
}
