//! Plaintext that is sent to a TLS port.

use std::time::Duration;

use harness::{ChildProcess, Kind, Server, Settings, Workspace, ports, wait_until};
use rookeeper_client::{Client, ConnectCause, Tls};

const MESSAGE: &str = "the port expects TLS, but this client sent plaintext";

/// Opens a tab of the console on `$port`, and polls its status until that has a cause.
const CONSOLE_STATUS: &str = r#"call() {
        printf 'POST /api/%s HTTP/1.0\r\nHost: localhost\r\nOrigin: http://localhost\r\n' $1 >&3
        printf 'X-Rookeeper-Tab: %s\r\nContent-Length: 2\r\n\r\n{}' "$2" >&3
        tail -1 <&3
    } 3<>/dev/tcp/127.0.0.1/$port
    tab=$(call open | cut -d'"' -f4)
    until call status $tab | grep '"cause":"' >&2; do ((SECONDS < 60)); sleep 0.05; done"#;

/// Creates certificates, and returns the lines of `zoo.cfg` that use them.
pub(crate) fn create_stores(workspace: &Workspace) -> String {
    workspace.stdout("rookeeper certs --member 127.0.0.1 --client app");
    format!(
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n\
         ssl.keyStore.location={0}/member-127.0.0.1.pem\nssl.trustStore.location={0}/client-ca.pem\n",
        workspace.folder.path().join("certs").display()
    )
}

#[test]
fn every_command_recognizes_a_tls_port() {
    let (mut workspace, port) = (Workspace::without_server(), ports::free(1));
    workspace.address = format!("127.0.0.1:{port}");
    let settings = Settings::new(workspace.folder.path())
        .line(create_stores(&workspace))
        .line(format!("secureClientPort={port}\nsecureClientPortAddress=127.0.0.1"));
    let server = Server::start(Kind::rookeeper(), &settings).unwrap();
    workspace.stdout("rookeeper ls --trust-store certs/ca.pem --key-store certs/client-app.pem");
    for (command, exit_code) in [
        ("get / --timeout 600", 125),
        ("ls --timeout 600 --server $CLOSED,$ROOKEEPER_SERVER", 125),
        ("export /", 125),
        ("cluster list", 125),
        ("status --timeout 600 >&2", 125),
        ("4lw ruok --timeout 600", 125),
        ("4lw hash", 125),
        ("lock /lock -- true", 125),
        ("bench sessions --count 1", 0),
        ("bench fill --keys 1 -c 1", 1),
        ("bench load -c 1", 1),
        ("bench fan-out --watchers 1", 1),
    ] {
        workspace.expect(&format!("rookeeper {command}"), exit_code, MESSAGE);
    }
    let port = ports::free(1);
    let script = format!("exec rookeeper console --listen 127.0.0.1:{port}");
    let mut console = ChildProcess::start(&mut workspace.command(&script)).unwrap();
    console.wait_for_line("console is at").unwrap();
    workspace.expect(&format!("port={port}; {CONSOLE_STATUS}"), 0, MESSAGE);
    check_connect_causes(&workspace, &server.addr().to_string());
    let diff = format!("diff / / --server {} --right-server $ROOKEEPER_SERVER", server.addr());
    for command in ["shell ls /", &diff] {
        let mut command = workspace.command(&format!("exec rookeeper {command}"));
        ChildProcess::start(&mut command).unwrap().wait_for_line(MESSAGE).unwrap();
    }
    workspace.stdout(&format!("rookeeper ls --server $ROOKEEPER_SERVER,{}", server.addr()));
}

fn check_connect_causes(workspace: &Workspace, plain_address: &str) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    for (address, store, cause) in [
        (&*workspace.closed, "certs/ca.pem", ConnectCause::Network),
        (plain_address, "certs/ca.pem", ConnectCause::Handshake),
        (&workspace.address, "certs/client-ca.pem", ConnectCause::Tls),
        // The alert for a missing certificate follows the handshake.
        (&workspace.address, "certs/ca.pem", ConnectCause::Tls),
    ] {
        let tls = Tls::builder().trust_store(workspace.folder.path().join(store), "");
        let client = Client::connect(address).tls(tls.load().unwrap()).start().unwrap();
        let has_cause = || Ok(client.last_connect_failure().is_some_and(|it| it.cause == cause));
        wait_until(&format!("{cause:?}"), Duration::from_secs(60), has_cause).unwrap();
    }
}

#[test]
fn a_unified_port_without_a_quorum_is_not_taken_for_a_tls_port() {
    let workspace = Workspace::without_server();
    let [port, a, b, c, d] = [(); 5].map(|()| ports::free(1));
    let config = format!(
        "dataDir=.\ninitLimit=5\nsyncLimit=2\nadmin.enableServer=false\nclient.portUnification=true\n\
         server.1=127.0.0.1:{a}:{b};127.0.0.1:{port}\nserver.2=127.0.0.1:{c}:{d}\n"
    );
    workspace.write("zoo.cfg", config + &create_stores(&workspace));
    workspace.write("myid", "1");
    let start = |script: &str| ChildProcess::start(&mut workspace.command(script)).unwrap();
    let mut server = start("exec rookeeper server zoo.cfg");
    server.wait_for_line("is server 1").unwrap();
    let mut client = start(&format!("exec rookeeper ls --server 127.0.0.1:{port}"));
    client.wait_for_line("may have no quorum").unwrap();
}

#[test]
fn a_member_without_a_quorum_exports_the_expiry_of_its_certificates() {
    let workspace = Workspace::without_server();
    let [port, metrics, a, b, c, d] = [(); 6].map(|()| ports::free(1));
    let config = format!(
        "dataDir=.\ninitLimit=5\nsyncLimit=2\nadmin.enableServer=false\nclient.portUnification=true\n\
         server.1=127.0.0.1:{a}:{b};127.0.0.1:{port}\nserver.2=127.0.0.1:{c}:{d}\nsslQuorum=true\n\
         ssl.quorum.keyStore.location=certs/member-127.0.0.1.pem\n\
         ssl.quorum.trustStore.location=certs/ca.pem\n\
         metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n\
         metricsProvider.httpHost=127.0.0.1\nmetricsProvider.httpPort={metrics}\n"
    );
    workspace.write("zoo.cfg", config + &create_stores(&workspace));
    workspace.write("myid", "1");
    let mut command = workspace.command("exec rookeeper server zoo.cfg");
    let mut server = ChildProcess::start(&mut command).unwrap();
    server.wait_for_line("is server 1").unwrap();
    let scrape = format!(
        "exec 3<>/dev/tcp/127.0.0.1/{metrics}; printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3
         grep -c '^rookeeper_.*_cert_expiry_seconds [1-9]' <&3"
    );
    let has_both = || Ok(workspace.command(&scrape).output()?.stdout == b"2\n");
    wait_until("both gauges are exported", Duration::from_secs(30), has_both).unwrap();
}

#[test]
fn a_reconfiguration_moves_the_secure_port_and_closes_the_plain_one() {
    let workspace = Workspace::without_server();
    let [plain, old, new, a, b] = [(); 5].map(|()| ports::free(1));
    let peer = format!("server.1=127.0.0.1:{a}:{b}");
    let config = format!(
        "dataDir=.\ninitLimit=5\nsyncLimit=2\nstandaloneEnabled=false\nreconfigEnabled=true\n\
         skipACL=yes\n{peer};127.0.0.1:{plain};127.0.0.1:{old}\n"
    );
    workspace.write("zoo.cfg", config + &create_stores(&workspace));
    workspace.write("myid", "1");
    let mut command = workspace.command("exec rookeeper server zoo.cfg");
    let mut server = ChildProcess::start(&mut command).unwrap();
    server.wait_for_line("is server 1").unwrap();
    let list = "rookeeper ls --trust-store certs/ca.pem --key-store certs/client-app.pem";
    workspace.stdout(&format!("{list} --server 127.0.0.1:{old}"));

    let status = "CLIENT_JVMFLAGS='-Dzookeeper.ssl.trustStore.location=certs/ca.pem \
        -Dzookeeper.ssl.keyStore.location=certs/client-app.pem' \
        $SCRIPTS/zkServer.sh status $PWD/zoo.cfg >&2";
    workspace.expect(status, 0, "Client SSL: false.\nMode: leader");

    let change = format!("reconfig -add '{peer};;127.0.0.1:{new}'");
    workspace.stdout(&format!("rookeeper shell --server 127.0.0.1:{plain} {change}"));
    for port in [plain, old] {
        let is_closed = || Ok(std::net::TcpStream::connect(("127.0.0.1", port)).is_err());
        wait_until("the former port is closed", Duration::from_secs(60), is_closed).unwrap();
    }
    workspace.stdout(&format!("{list} --server 127.0.0.1:{new}"));
    workspace.expect(status, 0, "Client SSL: true.\nMode: leader");
}

#[test]
fn the_https_port_of_the_metrics_expects_tls() {
    let workspace = Workspace::without_server();
    let port = ports::free(1);
    create_stores(&workspace);
    let settings = Settings::new(workspace.folder.path()).line(format!(
        "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n\
         metricsProvider.httpHost=127.0.0.1\nmetricsProvider.httpsPort={port}\n\
         metricsProvider.ssl.keyStore.location={0}/member-127.0.0.1.pem\n\
         metricsProvider.ssl.trustStore.location={0}/client-ca.pem",
        workspace.folder.path().join("certs").display()
    ));
    let _server = Server::start(Kind::rookeeper(), &settings).unwrap();

    workspace.expect(&format!("rookeeper 4lw ruok --server 127.0.0.1:{port}"), 125, MESSAGE);
}
