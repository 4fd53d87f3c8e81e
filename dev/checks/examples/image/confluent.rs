//! The image in place of Confluent's. `compose.rs` has its ensembles.

use std::fs;

use anyhow::{Result, ensure};
use harness::container::{Mount, Spec};

use crate::Scenario;
use crate::engine::{Engine, expect, expect_ensemble, expect_server, variables, words};

pub const SCENARIOS: &[Scenario] = &[
    ("confluent::required_sasl_in_kafka_opts", required_sasl_in_kafka_opts),
    ("confluent::wrapper_that_sets_the_id", wrapper_that_sets_the_id),
    ("confluent::own_file_with_tls", own_file_with_tls),
    ("confluent::dub_and_doctor", dub_and_doctor),
];

const DOCTOR: &str = r#"out=$(rookeeper doctor /data/container-conf/zoo.cfg || :)
    echo "$out"; [[ $out != *"not read"* ]]"#;

fn required_sasl_in_kafka_opts(engine: &Engine) -> Result<()> {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let sections = format!(
        "Server {{ {module} user_app=s3cr3t; }}; Client {{ {module} username=app password=s3cr3t; }};"
    );
    fs::write(engine.path("jaas"), sections)?;
    let flags = "-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
        -Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
        -Dzookeeper.sessionRequireClientSASLAuth=true";
    let server = engine.serve(&Spec {
        env: variables(&[("ZOOKEEPER_CLIENT_PORT", "2181"), ("KAFKA_OPTS", flags)]),
        mounts: vec![Mount::bind_read_only(engine.path("jaas"), "/etc/kafka/secrets/jaas.conf")],
        options: vec!["--cap-drop=ALL"],
        ..Spec::default()
    })?;
    expect_server(&server, 1000)?;
    expect(&server, "! rookeeper create /anonymous", "failed to authenticate")?;
    expect(&server, "zookeeper-shell localhost:2181 create /app", "Created /app")?;
    expect(&server, "cub zk-ready localhost:2181/kafka 10", "")?;
    expect(&server, DOCTOR, "Rookeeper would start.")?;
    let logs = server.logs()?;
    ensure!(!logs.contains("s3cr3t") && !logs.contains("is not read"), "{logs}");
    Ok(())
}

fn wrapper_that_sets_the_id(engine: &Engine) -> Result<()> {
    engine.set_names(&[("zk1", 0), ("zk2", 1)])?;
    let line = "export ZOOKEEPER_SERVER_ID=${HOSTNAME#zk}; exec /etc/confluent/docker/run";
    let servers = ("ZOOKEEPER_SERVERS", "zk1:2888:3888;zk2:2888:3888");
    let start = |host: usize| {
        let env = variables(&[("ZOOKEEPER_CLIENT_PORT", "2181"), servers]);
        let (hostname, command) = (format!("zk{}", host + 1), words(&["bash", "-c", line]));
        engine.run(host, &Spec { hostname, env, command, ..Spec::default() })
    };
    expect_ensemble(&mut [start(0)?, start(1)?], "/first")
}

fn own_file_with_tls(engine: &Engine) -> Result<()> {
    let script = r"cd /logs
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
            -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE \
            -keyout key.pem -out cert.pem
        openssl pkcs12 -export -inkey key.pem -in cert.pem -passout pass:s3cr3t > key.p12
        printf '%s\n' dataDir=/data clientPort=2191 secureClientPort=2182 \
            ssl.keyStore.{location=/logs/key.p12,password=s3cr3t} \
            ssl.trustStore.location=/logs/cert.pem > zookeeper.properties
        printf 'zookeeper.ssl.%s\n' client.enable=true truststore.location=/logs/cert.pem \
            keystore.{location=/logs/key.p12,password=s3cr3t,type=PKCS12} > client
        exec zookeeper-server-start zookeeper.properties";
    let flags = ("KAFKA_OPTS", "-Dzookeeper.4lw.commands.whitelist=ruok");
    let env = variables(&[("ZOOKEEPER_CLIENT_PORT", "2181"), flags]);
    let spec = Spec { env, command: words(&["bash", "-ec", script]), ..Spec::default() };
    let server = engine.serve(&spec)?;
    expect_server(&server, 1000)?;
    expect(&server, "echo ruok | nc localhost 2191", "imok")?;
    let shell = "zookeeper-shell localhost:2182 -zk-tls-config-file";
    expect(&server, &format!("{shell} /logs/client whoami"), "CN=localhost")?;
    expect(&server, &format!("! {shell} /logs/missing ls /"), "cannot read /logs/missing")?;
    expect(&server, "! zookeeper-server-start /logs/missing", "mount it")?;
    ensure!(server.logs()?.contains("ZOOKEEPER_CLIENT_PORT has no effect"));
    Ok(())
}

fn dub_and_doctor(engine: &Engine) -> Result<()> {
    let flags = ("KAFKA_OPTS", "-Dzookeeper.4lw.commands.whitelist=ruok");
    let env = variables(&[("ZOOKEEPER_CLIENT_PORT", "2181"), flags]);
    let server = engine.serve(&Spec { env, ..Spec::default() })?;
    for (line, expected) in [
        (DOCTOR, "Rookeeper would start."),
        ("dub wait localhost 2181 10; dub path /data writable", ""),
        ("dub ensure KAFKA_OPTS; dub ensure-atleast-one UNSET KAFKA_OPTS", ""),
        ("! dub wait localhost 2182 0", "accepts no connection"),
        ("! dub ensure UNSET", "UNSET is required"),
        ("! dub path /missing exists", "/missing fails"),
        ("! dub template a b", "only these commands"),
    ] {
        expect(&server, line, expected)?;
    }
    Ok(())
}
