//! The image in place of the official one.

use std::fs;

use anyhow::{Result, ensure};
use harness::container::{Container, Mount, Spec};
use rustix::process::Signal;

use crate::Scenario;
use crate::engine::{
    Engine, expect, expect_ensemble, expect_server, stop, variables, wait_for, wait_until_ready,
    words,
};

pub const SCENARIOS: &[Scenario] = &[
    ("official::no_variables_as_root", |engine| no_variables(engine, None)),
    ("official::no_variables_as_uid_1000", |engine| no_variables(engine, Some((1000, 1000)))),
    ("official::no_variables_as_any_uid", |engine| no_variables(engine, Some((54321, 54321)))),
    ("official::three_members_as_any_uid", three_members_as_any_uid),
    ("official::stray_variable_of_bitnami", stray_variable_of_bitnami),
    ("official::mounted_configuration", mounted_configuration),
    ("official::wrapper_as_root_with_a_mounted_file", wrapper_as_root_with_a_mounted_file),
    ("official::server_line_without_a_client_port", server_line_without_a_client_port),
    ("official::reconfiguration_survives_a_new_container", reconfiguration),
    ("official::health_check_without_a_plaintext_port", health_check_without_a_plaintext_port),
];

const SERVERS: &str =
    "server.1=a:2888:3888;2181 server.2=b:2888:3888;2181 server.3=c:2888:3888;2181";

fn no_variables(engine: &Engine, user: Option<(u32, u32)>) -> Result<()> {
    let mounts = ["data", "datalog"].map(|it| Mount::volume(engine.path(it), &format!("/{it}")));
    let spec = Spec { user, mounts: mounts.into(), ..Spec::default() };
    let mut server = engine.serve(&spec)?;
    expect_server(&server, user.map_or(1000, |(uid, _)| uid))?;
    ensure!(server.is_healthy()?);
    expect(&server, "! touch /conf/file", "Read-only file system")?;
    let homes = ["3.5.5", "3.6.4", "3.7.2", "3.8.4", "3.9.4", "3.9.6", "3.9.7", "3.10.0"]
        .map(|version| format!("/apache-zookeeper-{version}-bin/bin/"));
    for dir in ["", "./bin/", "/zookeeper-3.4.14/bin/"].map(String::from).iter().chain(&homes) {
        expect(&server, &format!("{dir}zkServer.sh status"), "Mode: standalone")?;
    }
    expect(&server, "wget -qO- localhost:8080/commands/ruok", "ruok")?;
    expect(&server, "zkCli.sh create /kept value; ls /datalog/version-2", "log.1")?;
    // Orphans of probes must not pile up as zombies.
    expect(&server, "(sleep 0.1 &)", "")?;
    wait_for(&mut server, "! grep -qsx sleep /proc/[0-9]*/comm")?;
    server.signal(Signal::STOP)?;
    expect(&server, "! ZOO_HC_TIMEOUT=1 /healthcheck.sh", "unhealthy: no reply")?;
    server.signal(Signal::CONT)?;
    stop(&mut server)?;
    let logs = server.logs()?;
    ensure!(!logs.to_lowercase().contains("error"), "{logs}");
    let server = engine.serve(&Spec { read_only: false, ..spec })?;
    expect(&server, "bin/zkCli.sh get /kept", "value")?;
    expect(&server, "cat /conf/zoo.cfg", "dataLogDir=/datalog")
}

fn stray_variable_of_bitnami(engine: &Engine) -> Result<()> {
    for (stray, message) in [
        (("ALLOW_ANONYMOUS_LOGIN", "yes"), "ALLOW_ANONYMOUS_LOGIN selects the bitnami defaults"),
        (("ZOO_SERVER_ID", "1"), "official defaults; data in /data, log in /datalog"),
    ] {
        let env = variables(&[("ZOO_TICK_TIME", "2000"), stray]);
        let server = engine.serve(&Spec { env, read_only: false, ..Spec::default() })?;
        ensure!(server.logs()?.contains(message), "{}", server.logs()?);
        expect(&server, "./bin/zkServer.sh status", "Mode: standalone")?;
        expect(&server, "wget -qO- localhost:8080/commands/ruok", "ruok")?;
    }
    Ok(())
}

fn three_members_as_any_uid(engine: &Engine) -> Result<()> {
    engine.set_names(&[("a", 0), ("b", 1), ("c", 2)])?;
    let specs = ["1", "2", "3"].map(|id| {
        let volume = |it| Mount::volume(engine.path(&format!("{id}{it}")), it);
        Spec {
            user: Some((54321, 54321)),
            env: variables(&[("ZOO_MY_ID", id), ("ZOO_SERVERS", SERVERS)]),
            mounts: vec![Mount::tmpfs("/conf"), volume("/data"), volume("/datalog")],
            ..Spec::default()
        }
    });
    let mut members = vec![engine.run(0, &specs[0])?];
    wait_for(&mut members[0], "/healthcheck.sh")?;
    expect(&members[0], "! /healthcheck.sh --ready", "no quorum")?;
    members.extend([engine.run(1, &specs[1])?, engine.run(2, &specs[2])?]);
    expect_ensemble(&mut members, "/first")?;
    expect_server(&members[0], 54321)?;
    members.iter_mut().try_for_each(stop)?;
    let mut members = start_all(engine, &specs)?;
    expect_ensemble(&mut members, "/first/second")
}

fn start_all(engine: &Engine, specs: &[Spec]) -> Result<Vec<Container>> {
    specs.iter().enumerate().map(|(host, spec)| engine.run(host, spec)).collect()
}

fn mounted_configuration(engine: &Engine) -> Result<()> {
    fs::write(engine.path("zoo.cfg"), "dataDir = /data\r\nclientPort: 2999\r\n")?;
    let server = engine.serve(&Spec {
        env: variables(&[("ZOO_TICK_TIME", "500")]),
        mounts: vec![Mount::bind(engine.path("zoo.cfg"), "/conf/zoo.cfg")],
        read_only: false,
        ..Spec::default()
    })?;
    ensure!(server.logs()?.contains("ZOO_TICK_TIME has no effect"));
    expect(&server, "stat -c 'owner %u' /conf/zoo.cfg", "owner 0")?;
    expect(&server, "zkServer.sh status", "Client port found: 2999")
}

fn wrapper_as_root_with_a_mounted_file(engine: &Engine) -> Result<()> {
    fs::write(engine.path("logback.xml"), "")?;
    for (edit, tick_time) in [("true", 2000), ("echo tickTime=500 >> /conf/zoo.cfg", 500)] {
        let line = format!("{edit}; exec /docker-entrypoint.sh zkServer.sh start-foreground");
        let server = engine.serve(&Spec {
            command: words(&["bash", "-c", &line]),
            env: variables(&[("ZOO_4LW_COMMANDS_WHITELIST", "conf")]),
            mounts: vec![Mount::bind(engine.path("logback.xml"), "/conf/logback.xml")],
            read_only: false,
            ..Spec::default()
        })?;
        expect_server(&server, 1000)?;
        expect(&server, "rookeeper 4lw conf", &format!("tickTime={tick_time}\n"))?;
        expect(&server, "stat -c 'owner %u' /conf/logback.xml", "owner 0")?;
    }
    Ok(())
}

fn server_line_without_a_client_port(engine: &Engine) -> Result<()> {
    let env = variables(&[
        ("ALLOW_ANONYMOUS_LOGIN", "yes"),
        ("ZOO_MY_ID", "1"),
        ("ZOO_SERVERS", "server.1=localhost:2888:3888"),
    ]);
    let server = engine.serve(&Spec { env, ..Spec::default() })?;
    expect(&server, "curl -s 127.0.0.1:8080/commands/ruok", "ruok")?;
    expect(&server, "! nc -z 127.0.0.2 8080 && nc -z 127.0.0.2 2181", "")
}

/// On a read-only root without a mount on `/conf`, the members are stored with the data.
fn reconfiguration(engine: &Engine) -> Result<()> {
    engine.set_names(&[("a", 0), ("b", 1), ("c", 2)])?;
    let specs = ["1", "2", "3"].map(|id| Spec {
        env: variables(&[
            ("ZOO_MY_ID", id),
            ("ZOO_SERVERS", SERVERS),
            ("ZOO_CFG_EXTRA", "reconfigEnabled=true skipACL=yes"),
            ("ZOO_DATA_LOG_DIR", "/data"),
        ]),
        mounts: vec![Mount::volume(engine.path(id), "/data")],
        ..Spec::default()
    });
    let mut members = start_all(engine, &specs)?;
    expect_ensemble(&mut members, "/first")?;
    expect(&members[0], "zkCli.sh reconfig -remove 3", "Committed")?;
    for member in &mut members[..2] {
        let file = "$(sed -n s/dynamicConfigFile=//p /data/container-conf/zoo.cfg)";
        wait_for(member, &format!("[ $(grep -c ^server {file}) = 2 ]"))?;
    }
    drop(members);
    // A root that has become writable must not bring the old members back.
    let specs = [specs[0].clone(), Spec { read_only: false, ..specs[1].clone() }];
    let mut members = start_all(engine, &specs)?;
    expect_ensemble(&mut members, "/first/second")?;
    expect(&members[1], "test ! -e /conf/zoo.cfg", "")?;
    expect(&members[0], "zkCli.sh config | grep -c ^server", "2")
}

fn health_check_without_a_plaintext_port(engine: &Engine) -> Result<()> {
    let certs = Mount::bind(engine.directory("certs", 1000)?, "/certs");
    let spec = Spec { user: Some((1000, 1000)), mounts: vec![certs], ..Spec::default() };
    let command =
        words(&["rookeeper", "certs", "--dir=/certs", "--member=localhost", "--client=a"]);
    ensure!(engine.run(0, &Spec { command, ..spec.clone() })?.wait()? == 0);
    let settings = "secureClientPort=2281 ssl.keyStore.location=/certs/member-localhost.pem \
                    ssl.trustStore.location=/certs/client-ca.pem";
    let env = variables(&[
        ("ZOO_SERVERS", "server.1=localhost:2888:3888"),
        ("ZOO_CFG_EXTRA", settings),
        ("ROOKEEPER_KEY_STORE", "/certs/client-a.pem"),
        ("ROOKEEPER_TRUST_STORE", "/certs/ca.pem"),
    ]);
    let mut server = engine.run(0, &Spec { env, ..spec })?;
    wait_until_ready(&mut server)?;
    ensure!(server.is_healthy()?);
    server.signal(Signal::STOP)?;
    expect(&server, "! ZOO_HC_TIMEOUT=1 /healthcheck.sh", "no TLS handshake")
}
