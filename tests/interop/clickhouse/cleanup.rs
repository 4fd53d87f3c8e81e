//! A replicated table of a real ClickHouse server, through the cleanup of the runbook.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::ensemble::TIMEOUT;
use harness::process::Background;
use harness::{Workspace, http, ports, retry, runbook, workspace};

const TABLE: &str = "/warehouse/events";

struct ClickHouse {
    _process: Background,
    address: SocketAddr,
}

impl ClickHouse {
    fn start(folder: &Path, zookeeper: SocketAddr) -> Result<ClickHouse> {
        let port = ports::free(3);
        let config = format!(
            "<yandex>
               <path>{}/</path>
               <logger><level>warning</level><console>1</console></logger>
               <listen_host>127.0.0.1</listen_host>
               <http_port>{port}</http_port>
               <tcp_port>{}</tcp_port>
               <interserver_http_host>127.0.0.1</interserver_http_host>
               <interserver_http_port>{}</interserver_http_port>
               <timezone>UTC</timezone>
               <mark_cache_size>1048576</mark_cache_size>
               <zookeeper><node><host>{}</host><port>{}</port></node></zookeeper>
               <profiles><default/></profiles>
               <quotas><default/></quotas>
               <users><default>
                 <password/><profile>default</profile><quota>default</quota>
                 <networks><ip>127.0.0.1</ip></networks>
               </default></users>
             </yandex>",
            folder.display(),
            port + 1,
            port + 2,
            zookeeper.ip(),
            zookeeper.port()
        );
        std::fs::write(folder.join("config.xml"), config)?;

        let root = workspace::cache().join("clickhouse-server");
        let native = format!("lib/{}-linux-gnu", std::env::consts::ARCH);
        let libraries = [root.join(&native), root.join("usr").join(&native), root.join("usr/lib")];
        let mut command = Command::new(root.join("usr/sbin/clickhouse-server"));
        command.arg("--config-file").arg(folder.join("config.xml")).current_dir(folder);
        command.env("LD_LIBRARY_PATH", std::env::join_paths(libraries)?).env("TZ", "UTC");

        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let server = ClickHouse { _process: Background::start(command)?, address };
        retry("ClickHouse answers", TIMEOUT, || server.query("SELECT 1"))?;
        Ok(server)
    }

    fn query(&self, statement: &str) -> Result<String> {
        let reply = http::send(self.address, "POST /", "", statement.as_bytes(), TIMEOUT)?;
        ensure!(reply.status == 200, "{statement}: {}", reply.text());
        Ok(reply.text())
    }
}

#[test]
fn inserts_and_replication_survive_the_runbook() -> Result<()> {
    let here = Workspace::new();
    let folder = tempfile::tempdir()?;
    let server = ClickHouse::start(folder.path(), here.address.parse()?)?;
    for replica in ["a", "b"] {
        server.query(&format!(
            "CREATE TABLE {replica} (n UInt8) \
             ENGINE ReplicatedMergeTree('{TABLE}', '{replica}') ORDER BY n"
        ))?;
    }

    // The merged part would hide the next inserts, if their block numbers started again at 0.
    let insert = |row: u8| server.query(&format!("INSERT INTO a VALUES ({row})")).map(drop);
    (0..3).try_for_each(insert)?;
    server.query("OPTIMIZE TABLE a")?;

    let counters = format!("{TABLE}/block_numbers");
    runbook::clean_up_beside(here.folder.path(), "ClickHouse", "/warehouse", &counters);

    (3..6).try_for_each(insert)?;
    retry("both replicas have every row", TIMEOUT, || {
        let counts = server.query("SELECT (SELECT count() FROM a), (SELECT count() FROM b)")?;
        ensure!(counts == "6\t6\n", "they have {counts}");
        Ok(())
    })
}
