//! The image in place of Bitnami's, with the variables of its Compose files and of its chart.

use std::fs;

use anyhow::{Result, ensure};
use harness::container::{Container, Mount, Spec};

use crate::Scenario;
use crate::engine::{
    Engine, expect, expect_ensemble, expect_server, stop, variables, wait_for, wait_until_ready,
    words,
};

pub const SCENARIOS: &[Scenario] = &[
    ("bitnami::three_members_as_root", |engine| three_members(engine, None)),
    ("bitnami::three_members_as_uid_1000", |engine| three_members(engine, Some((1000, 1000)))),
    ("bitnami::three_members_as_any_uid", |engine| three_members(engine, Some((54321, 54321)))),
    ("bitnami::pods_with_authentication_and_tls", pods_with_authentication_and_tls),
    ("bitnami::required_login_without_scripts", required_login_without_scripts),
    ("bitnami::standalone_with_authentication", standalone_with_authentication),
    ("bitnami::no_way_to_leave_root", no_way_to_leave_root),
    ("bitnami::wrapper_script", wrapper_script),
    ("bitnami::mounted_jaas_file", mounted_jaas_file),
];

const HEALTH_CHECK: &str = "/opt/bitnami/scripts/zookeeper/healthcheck.sh";

/// Every secret contains [`SECRET`], so that one search of a log finds any of them.
const PASSWORD: &str = r#"s3cr3t "a" 'b' \c * $d;é"#;
const SECRET: &str = "s3cr3t";

const AUTHENTICATION: &[(&str, &str)] = &[
    ("ZOO_ENABLE_AUTH", "yes"),
    ("ZOO_SERVER_USERS", "app"),
    ("ZOO_SERVER_PASSWORDS", PASSWORD),
    ("ZOO_CLIENT_USER", "app"),
    ("ZOO_CLIENT_PASSWORD", PASSWORD),
];

fn three_members(engine: &Engine, user: Option<(u32, u32)>) -> Result<()> {
    engine.set_names(&[("zk1", 0), ("zk2", 1), ("zk3", 2)])?;
    let start = |host: usize| {
        let id = (host + 1).to_string();
        // Compose files often name a member's own address as 0.0.0.0.
        let servers =
            "zk1:2888:3888,zk2:2888:3888,zk3:2888:3888".replace(&format!("zk{id}"), "0.0.0.0");
        let env = variables(&[
            ("ALLOW_ANONYMOUS_LOGIN", "yes"),
            ("ZOO_SERVER_ID", &id),
            ("ZOO_SERVERS", &servers),
            ("ZOO_ENABLE_PROMETHEUS_METRICS", "yes"),
        ]);
        let target = if host == 0 { "/bitnami" } else { "/bitnami/zookeeper" };
        let mounts = vec![Mount::volume(engine.path(&id), target)];
        engine.run(host, &Spec { user, env, mounts, ..Spec::default() })
    };
    let mut members = [start(0)?, start(1)?, start(2)?];
    expect_ensemble(&mut members, "/first")?;
    for member in &members {
        expect_server(member, user.map_or(1001, |(uid, _)| uid))?;
        expect(member, "ls /bitnami/zookeeper/data/version-2", "log.")?;
        expect(member, "curl -s localhost:7000/metrics", "znode_count")?;
        expect(member, "wget -qO- localhost:8080/commands/ruok; ! nc -z 127.0.0.2 8080", "ruok")?;
    }
    members.iter_mut().try_for_each(stop)?;
    expect_ensemble(&mut [start(0)?, start(1)?, start(2)?], "/first/second")
}

fn no_way_to_leave_root(engine: &Engine) -> Result<()> {
    let server = engine.serve(&Spec {
        env: variables(&[("ALLOW_ANONYMOUS_LOGIN", "yes")]),
        mounts: vec![Mount::volume(engine.path("data"), "/bitnami/zookeeper")],
        options: vec!["--cap-drop=ALL", "--security-opt=no-new-privileges"],
        ..Spec::default()
    })?;
    ensure!(server.logs()?.contains("the server runs as root"));
    expect_server(&server, 0)
}

fn standalone_with_authentication(engine: &Engine) -> Result<()> {
    let mounts = vec![Mount::volume(engine.path("data"), "/bitnami/zookeeper")];
    let spec = Spec { mounts, ..Spec::default() };
    engine.expect_refusal(&spec, "ALLOW_ANONYMOUS_LOGIN=yes")?;
    let spec = Spec { env: variables(AUTHENTICATION), ..spec };
    let mut server = engine.serve(&spec)?;
    expect_initial_acls(&server)?;
    expect(&server, "zkCli.sh setAcl / world:anyone:r", "")?;
    stop(&mut server)?;
    let server = engine.serve(&Spec { command: words(&["/run.sh"]), ..spec })?;
    expect(&server, "rookeeper shell getAcl /", "anyone")
}

/// Only the first member has a volume that shows the entry point whose wrapper this is.
fn wrapper_script(engine: &Engine) -> Result<()> {
    engine.set_names(&[("zk1", 0), ("zk2", 1), ("zk3", 2)])?;
    let script = "export ALLOW_ANONYMOUS_LOGIN=yes ZOO_SERVER_ID=${HOSTNAME#zk}
        export ZOO_SERVERS=zk1:2888:3888,zk2:2888:3888,zk3:2888:3888
        exec /entrypoint.sh /run.sh";
    fs::write(engine.path("start.sh"), script)?;
    let start = |host: usize| {
        let hostname = format!("zk{}", host + 1);
        let target = if host == 0 { "/bitnami/zookeeper" } else { "/data" };
        let mounts = vec![
            Mount::volume(engine.path(&hostname), target),
            Mount::bind_read_only(engine.path("start.sh"), "/start.sh"),
        ];
        let (command, read_only) = (words(&["bash", "/start.sh"]), host == 2);
        engine.run(host, &Spec { hostname, command, mounts, read_only, ..Spec::default() })
    };
    let mut members = [start(0)?, start(1)?, start(2)?];
    expect_ensemble(&mut members, "/first")?;
    members.iter_mut().try_for_each(stop)?;
    expect_ensemble(&mut [start(0)?, start(1)?, start(2)?], "/first/second")
}

fn mounted_jaas_file(engine: &Engine) -> Result<()> {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let sections = format!(
        "Server {{ {module} user_app={SECRET:?}; }};
         Client {{ {module} username=app password={SECRET:?}; }};"
    );
    fs::write(engine.path("jaas"), sections)?;
    let target = "/opt/bitnami/zookeeper/conf/zoo_jaas.conf";
    let mounts = vec![Mount::bind_read_only(engine.path("jaas"), target)];
    let spec = Spec { env: variables(&[("ZOO_ENABLE_AUTH", "yes")]), mounts, ..Spec::default() };
    let env = [spec.env.clone(), variables(&[("ZOO_CLIENT_USER", "other")])].concat();
    engine.expect_refusal(&Spec { env, ..spec.clone() }, "has no account other")?;
    expect_initial_acls(&engine.serve(&spec)?)
}

fn required_login_without_scripts(engine: &Engine) -> Result<()> {
    let mut env = variables(AUTHENTICATION);
    env.extend(variables(&[("ZOO_CFG_sessionRequireClientSASLAuth", "true")]));
    let command = words(&["rookeeper", "server", "/opt/bitnami/zookeeper/conf/zoo.cfg"]);
    let server = engine.serve(&Spec { env, command, read_only: false, ..Spec::default() })?;
    expect_server(&server, 1001)?;
    expect(&server, "zkCli.sh getAcl /", "'sasl,'app")?;
    expect(&server, "! rookeeper get /zookeeper/config", "")
}

fn expect_initial_acls(server: &Container) -> Result<()> {
    for path in ["/", "/zookeeper", "/zookeeper/quota"] {
        expect(server, &format!("zkCli.sh getAcl {path}"), "'sasl,'app\n: cdrwa")?;
    }
    expect(server, "! rookeeper shell create /anonymous", "Insufficient permission")?;
    ensure!(!server.logs()?.contains(SECRET), "{}", server.logs()?);
    Ok(())
}

/// A pod as the chart defines it: its user, empty volumes, variables and command.
fn pod(engine: &Engine, ordinal: usize) -> Result<Spec> {
    let mut env = variables(AUTHENTICATION);
    env.extend(variables(&[
        ("ZOO_SERVERS", "zk-0.zk:2888:3888::1 zk-1.zk:2888:3888::2 zk-2.zk:2888:3888::3 "),
        ("ZOO_DATA_LOG_DIR", ""),
        ("ZOO_HEAP_SIZE", "1024"),
        ("ZOO_FIPS_MODE", "yes"),
        ("ZOO_4LW_COMMANDS_WHITELIST", "srvr, mntr, ruok"),
        ("ALLOW_ANONYMOUS_LOGIN", "no"),
        ("ZOO_ENABLE_QUORUM_AUTH", "yes"),
        ("ZOO_QUORUM_SERVER_USERS", "member"),
        ("ZOO_QUORUM_SERVER_PASSWORDS_FILE", "/certs/password"),
        ("ZOO_QUORUM_LEARNER_USER", "member"),
        ("ZOO_QUORUM_LEARNER_PASSWORD_FILE", "/certs/password"),
    ]));
    for side in ["CLIENT", "QUORUM"] {
        env.push((format!("ZOO_TLS_{side}_ENABLE"), "true".into()));
        for store in ["KEYSTORE", "TRUSTSTORE"] {
            env.push((format!("ZOO_TLS_{side}_{store}_FILE"), format!("/certs/{store}.jks")));
            env.push((format!("ZOO_TLS_{side}_{store}_TYPE"), "JKS".into()));
            env.push((format!("ZOO_TLS_{side}_{store}_PASSWORD"), PASSWORD.into()));
        }
    }
    let empty = ["/tmp", "/opt/bitnami/zookeeper/conf", "/opt/bitnami/zookeeper/logs"];
    let mut mounts: Vec<_> = empty.map(Mount::tmpfs).into();
    mounts.push(Mount::bind(engine.directory("certs", 1001)?, "/certs"));
    mounts.push(Mount::bind(engine.directory(&ordinal.to_string(), 1001)?, "/bitnami/zookeeper"));
    let command =
        "name=$(hostname -s); ZOO_SERVER_ID=$((${name##*-} + 1)) exec /entrypoint.sh /run.sh";
    Ok(Spec {
        user: Some((1001, 1001)),
        hostname: format!("zk-{ordinal}"),
        entrypoint: words(&["bash", "-ec", command]),
        anonymous_volumes: false,
        env,
        mounts,
        ..Spec::default()
    })
}

/// What the chart's init container does with PEM files.
const MAKE_STORES: &str = r#"
cd /certs; password=$ZOO_TLS_CLIENT_KEYSTORE_PASSWORD
rookeeper certs --dir . --member localhost,zk-0.zk,zk-1.zk,zk-2.zk
openssl pkcs12 -export -in member-localhost.pem -passout "pass:$password" -out /tmp/key.p12
keytool -importkeystore -srckeystore /tmp/key.p12 -srcstoretype PKCS12 -srcstorepass "$password" \
    -deststorepass "$password" -destkeystore KEYSTORE.jks
keytool -import -file ca.pem -keystore TRUSTSTORE.jks -storepass "$password" -noprompt
"#;

fn pods_with_authentication_and_tls(engine: &Engine) -> Result<()> {
    let entrypoint = words(&["bash", "-ec", MAKE_STORES]);
    let mut init = engine.run(0, &Spec { entrypoint, ..pod(engine, 0)? })?;
    ensure!(init.wait()? == 0, "{}", init.logs()?);
    fs::write(engine.path("certs/password"), format!("{PASSWORD}\n"))?;

    // No name resolves yet. Server 1 restarts before it could set the ACLs.
    let mut first = engine.run(0, &pod(engine, 0)?)?;
    wait_for(&mut first, HEALTH_CHECK)?;
    stop(&mut first)?;
    let start = |host: usize, ordinal: usize| engine.run(host, &pod(engine, ordinal)?);
    let mut pods = [start(0, 0)?, start(1, 1)?, start(2, 2)?];
    pods.iter_mut().try_for_each(|pod| wait_for(pod, HEALTH_CHECK))?;
    engine.set_names(&[("zk-0.zk", 0), ("zk-1.zk", 1), ("zk-2.zk", 2)])?;
    expect_ensemble(&mut pods, "/first")?;
    pods.iter().try_for_each(expect_initial_acls)?;
    expect_server(&pods[0], 1001)?;
    expect(&pods[0], "echo ruok | nc -w 2 localhost 2181", "imok")?;
    let tls = "--trust-store /certs/ca.pem --key-store /certs/member-localhost.pem";
    expect(&pods[1], &format!("rookeeper 4lw ruok --server localhost:3181 {tls}"), "imok")?;

    // Server 1 returns with another address and an empty disk, and keeps the operator's ACLs.
    expect(&pods[1], "zkCli.sh setAcl /zookeeper/quota world:anyone:cdrwa", "")?;
    stop(&mut pods[0])?;
    fs::remove_dir_all(engine.path("0"))?;
    engine.set_names(&[("zk-0.zk", 3), ("zk-1.zk", 1), ("zk-2.zk", 2)])?;
    pods[0] = start(3, 0)?;
    wait_until_ready(&mut pods[0])?;
    expect(&pods[0], "zkCli.sh getAcl /zookeeper/quota", "anyone")?;
    expect_ensemble(&mut pods, "/first/second")
}
