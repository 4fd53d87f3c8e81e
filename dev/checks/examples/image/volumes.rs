//! Volumes that Apache ZooKeeper has written, with the owners that the replaced images give them.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::container::{Mount, Spec};
use harness::network::Network;
use harness::{ChildProcess, Release, java};

use crate::Scenario;
use crate::engine::{Engine, expect, expect_server, stop, variables, wait_for, words};

pub const SCENARIOS: &[Scenario] = &[
    ("volumes::of_the_official_image", of_the_official_image),
    ("volumes::of_the_bitnami_image", of_the_bitnami_image),
    ("volumes::of_the_confluent_image", of_the_confluent_image),
    ("volumes::of_the_wurstmeister_image", of_the_wurstmeister_image),
    ("volumes::host_directories_of_root", host_directories_of_root),
];

/// Lets a Java server store the znode `/java`. The port is in this test's own network.
fn write_with_java(engine: &Engine, data: &Path, log: &Path) -> Result<()> {
    let config = engine.path("java.cfg");
    let (data, log) = (data.display(), log.display());
    let lines = format!("dataDir={data}\ndataLogDir={log}\nclientPort=2181\n");
    std::fs::write(&config, lines + "admin.enableServer=false\npreAllocSize=64\n")?;
    let main = "org.apache.zookeeper.server.ZooKeeperServerMain";
    let _server = ChildProcess::start(java(&Release::V3_9.class_path(), main).arg(&config))?;
    let [a, b, c, _] = Network::address(0).octets();
    let entrypoint = words(&["sleep", "infinity"]);
    let mut client = engine.run(0, &Spec { entrypoint, ..Spec::default() })?;
    let server = format!("--server {a}.{b}.{c}.1:2181");
    wait_for(&mut client, &format!("rookeeper 4lw srvr {server}"))?;
    expect(&client, &format!("rookeeper create {server} /java written"), "/java")
}

fn give(directory: &Path, owner: &str) -> Result<()> {
    ensure!(Command::new("chown").args(["-R", owner]).arg(directory).status()?.success());
    Ok(())
}

fn of_the_official_image(engine: &Engine) -> Result<()> {
    let (data, log) = (engine.directory("data", 1000)?, engine.directory("log", 1000)?);
    write_with_java(engine, &data, &log)?;
    [&data, &log].into_iter().try_for_each(|it| give(it, "1000:1000"))?;
    let mut mounts = vec![Mount::bind(data, "/data"), Mount::bind(log, "/datalog")];
    let spec = Spec { mounts: mounts.clone(), ..Spec::default() };
    let mut server = engine.serve(&spec)?;
    expect_server(&server, 1000)?;
    expect(&server, "rookeeper get /java", "written")?;
    stop(&mut server)?;
    // Neither Bitnami's variables nor its empty volume hide the data.
    mounts.push(Mount::volume(engine.path("empty"), "/bitnami/zookeeper"));
    let env = variables(&[("ALLOW_ANONYMOUS_LOGIN", "yes")]);
    let server = engine.serve(&Spec { env, mounts, ..spec })?;
    ensure!(server.logs()?.contains("the volume at /bitnami/zookeeper is not used"));
    expect(&server, "rookeeper get /java", "written")
}

fn of_the_bitnami_image(engine: &Engine) -> Result<()> {
    let (volume, data) = (engine.directory("volume", 1001)?, engine.path("volume/data"));
    write_with_java(engine, &data, &data)?;
    give(&volume, "1001:0")?;
    let spec = Spec {
        env: variables(&[("ALLOW_ANONYMOUS_LOGIN", "yes")]),
        mounts: vec![Mount::bind(volume, "/bitnami/zookeeper")],
        ..Spec::default()
    };
    let other_user = Spec { user: Some((1000, 1000)), ..spec.clone() };
    engine.expect_refusal(&other_user, "which belongs to uid 1001")?;
    let without_capabilities = Spec { options: vec!["--cap-drop=ALL"], ..spec.clone() };
    let official = Spec { env: variables(&[("ZOO_MY_ID", "1")]), ..spec.clone() };
    for spec in [without_capabilities, spec, official] {
        let mut server = engine.serve(&spec)?;
        expect(&server, "zkServer.sh status", "Mode: standalone")?;
        expect_server(&server, 1001)?;
        expect(&server, "rookeeper get /java", "written")?;
        stop(&mut server)?;
    }
    Ok(())
}

fn of_the_confluent_image(engine: &Engine) -> Result<()> {
    let volume = engine.directory("volume", 1000)?;
    write_with_java(engine, &volume.join("data"), &volume.join("log"))?;
    give(&volume, "1000:1000")?;
    let separate =
        ["data", "log"].map(|it| Mount::bind(volume.join(it), &format!("/var/lib/zookeeper/{it}")));
    for mounts in [separate.into(), vec![Mount::bind(&volume, "/var/lib/zookeeper")]] {
        let env = variables(&[("ZOOKEEPER_CLIENT_PORT", "32181")]);
        let mut server = engine.serve(&Spec { env, mounts, ..Spec::default() })?;
        expect(&server, "zookeeper-shell localhost:32181 get /java", "written")?;
        stop(&mut server)?;
    }
    Ok(())
}

fn of_the_wurstmeister_image(engine: &Engine) -> Result<()> {
    let data = engine.directory("data", 0)?;
    write_with_java(engine, &data, &data)?;
    // ZooKeeper 3.4 writes no snapshot at its first start.
    std::fs::remove_file(data.join("version-2/snapshot.0"))?;
    let mounts = vec![Mount::bind(data, "/opt/zookeeper-3.4.13/data")];
    let mut spec = Spec { mounts, ..Spec::default() };
    let mut server = engine.serve(&spec)?;
    expect(&server, "rookeeper get /java", "written")?;
    expect(&server, "echo ruok | nc -w 5 localhost 2181", "imok")?;
    stop(&mut server)?;
    let conf = engine.directory("conf", 0)?;
    std::fs::write(conf.join("zoo.cfg"), "dataDir=/opt/zookeeper-3.4.13/data\nclientPort=2999\n")?;
    spec.mounts.push(Mount::bind(conf, "/opt/zookeeper-3.4.13/conf"));
    expect(&engine.serve(&spec)?, "rookeeper get --server localhost:2999 /java", "written")
}

fn host_directories_of_root(engine: &Engine) -> Result<()> {
    let mounts = vec![Mount::bind(engine.directory("data", 0)?, "/data")];
    let spec = Spec { mounts, ..Spec::default() };
    let other_user = Spec { user: Some((54321, 0)), ..spec.clone() };
    engine.expect_refusal(&other_user, "uid 54321 cannot write to /data")?;
    let server = engine.serve(&spec)?;
    let setuid = "! setpriv --reuid=54321 env /usr/local/lib/rookeeper/setuid/1000 true";
    expect(&server, setuid, "Permission denied")?;
    expect_server(&server, 1000)?;
    expect(&server, "stat -c %u:%g /data", "1000:1000")?;
    expect(&server, "grep ^Groups /proc/1/status", "Groups:\t1000 \n")
}
