//! The znodes in every fixture: each kind of state, once in a snapshot and once in the log.

use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};
use harness::Server;
use harness::release::{self, ROOTS, SESSION_TIMEOUT_MS, SUPERUSER};
use rookeeper_client::{Acl, Client, Create, Delete, Id, Perms, Set};
use wire::CreateMode;

/// A znode that is rewritten whenever the recorder needs more transactions.
pub const COUNTER: &str = "/counter";

/// The longest TTL that the protocol allows, about 34 years.
const TTL_MAX: Duration = Duration::from_millis(0xff_ffff_ffff);

/// Writes the content. The sessions that own the ephemeral znodes stay open.
pub fn write(server: &Server) -> Result<()> {
    let [in_snapshot, in_log] = ROOTS;
    write_subtree(server, in_snapshot)?;
    wait_for_snapshot(server)?;
    write_subtree(server, in_log)
}

fn write_subtree(server: &Server, root: &str) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let client = Client::connect(&server.addr().to_string())
            .credentials("digest", SUPERUSER.as_bytes())
            .await?;
        write_znodes(&client, root).await?;
        write_quota(&client, root).await?;
        client.create(&format!("{root}/closed-session"), b"").ephemeral().await?;
        client.close().await;
        anyhow::Ok(())
    })?;
    let mut owner = harness::client::Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
    owner.create(&format!("{root}/ephemeral"), b"owned", CreateMode::Ephemeral)?;
    Ok(())
}

async fn write_znodes(client: &Client, root: &str) -> Result<()> {
    let path = |name: &str| format!("{root}/{name}");
    client.create(root, b"").await?;
    client.create(&path("null"), b"").without_data().await?;
    client.create(&path("données-数据"), "значение 🦀".as_bytes()).await?;
    client.create(&path("seq-"), b"\0\x01\xfe\xff\r\n").sequential().await?;
    client.create(&path("container"), b"").container().await?;
    client.create(&path("container/child"), b"").await?;
    client.create(&path("ttl-long"), b"").ttl(TTL_MAX).await?;
    client.create(&path("ttl-short"), b"").ttl(Duration::from_millis(1)).await?;

    let digest = Id::new("digest", "alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E=");
    let acl = [
        Acl { perms: Perms::ALL, id: digest },
        Acl { perms: Perms::READ | Perms::WRITE, id: Id::new("ip", "192.0.2.0/24") },
    ];
    client.create(&path("acl"), b"secret").acl(&acl[..1]).await?;
    client.set_acl(&path("acl"), &acl).await?;

    let (kept, deleted) = (path("multi"), path("deleted"));
    let multi = client.multi().check(root, 0).create(Create::new(&kept, b"first"));
    multi.create(Create::new(&deleted, b"")).set(Set::new(&kept, b"second")).await?;
    client.set(&kept, b"third").await?;
    client.delete(&deleted).await?;
    // A failed multi is logged too, and must have no effect when it is replayed.
    let failing = client.multi().delete(Delete::new(&kept)).check(root, 99);
    if failing.await.is_ok() {
        bail!("a multi with a wrong version succeeded");
    }
    Ok(())
}

/// Limits `ROOT/multi` to itself, so that creating a child exceeds the quota.
async fn write_quota(client: &Client, root: &str) -> Result<()> {
    let parent = format!("/zookeeper/quota{root}");
    let quota = format!("{parent}/multi");
    client.create(&parent, b"").await?;
    client.create(&quota, b"").await?;
    let limits = b"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=1";
    client.create(&format!("{quota}/zookeeper_limits"), limits).await?;
    client.create(&format!("{quota}/zookeeper_stats"), b"count=0,bytes=0").await?;
    Ok(())
}

/// Writes until a snapshot holds everything that was written before the call.
fn wait_for_snapshot(server: &Server) -> Result<()> {
    let mut session = release::superuser_session(server.addr())?;
    session.create(COUNTER, b"", CreateMode::Persistent)?;
    let zxid = |name: &String| {
        i64::from_str_radix(name.strip_prefix("snapshot.")?.split('.').next()?, 16).ok()
    };
    let first = session.last_zxid.0;
    for _ in 0..200 {
        let names = release::file_names(&server.files())?;
        if names.iter().filter_map(zxid).any(|zxid| zxid >= first) {
            return session.close();
        }
        session.set_data(COUNTER, b"")?;
        // Snapshots are written in the background. Writing slowly keeps the log short.
        thread::sleep(Duration::from_millis(20));
    }
    bail!("the server took no snapshot")
}
