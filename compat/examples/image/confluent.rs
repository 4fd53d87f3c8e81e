//! The image in place of Confluent's. `compose.rs` has its ensembles.

use std::fs;

use anyhow::{Result, ensure};
use compat::container::{Mount, Spec};

use crate::Scenario;
use crate::engine::{Engine, expect, expect_ensemble, expect_server, variables, words};

pub const SCENARIOS: &[Scenario] = &[
    ("confluent::required_sasl_in_kafka_opts", required_sasl_in_kafka_opts),
    ("confluent::wrapper_that_sets_the_id", wrapper_that_sets_the_id),
];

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
