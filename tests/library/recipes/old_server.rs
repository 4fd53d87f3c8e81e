//! Recipes against Apache ZooKeeper 3.4.

use anyhow::{Context, Result};
use harness::client::Session;
use harness::library::recipes::{block_on, expect, sessions, within};
use harness::{Kind, Release, Server};
use rookeeper_recipes::{Cache, Change};
use wire::CreateMode;

/// ZooKeeper 3.4 has no persistent watches, so the cache sets one-shot watches on each znode.
#[test]
fn a_cache_follows_an_old_server() -> Result<()> {
    let server = Server::plain(Kind::Java(Release::V3_4))?;
    let mut other = Session::open(server.addr(), 30_000)?;
    block_on(async {
        let cache = Cache::tree(&sessions(&server).await?, "/app");
        within("nothing", cache.wait_until_complete()).await??;
        let mut changes = cache.changes();
        let mut next = async || -> Result<String> {
            let change =
                within("a change", changes.next()).await?.context("the session expired")?;
            Ok(match change {
                Change::Added(entry) => format!("+{}", entry.path),
                Change::Updated { new, .. } => format!("={}", new.path),
                Change::Removed(entry) => format!("-{}", entry.path),
                Change::Complete | Change::Restarted => format!("{change:?}"),
            })
        };
        expect("first", &next().await?, &"Complete")?;
        for round in 0..20 {
            other.create("/app", b"", CreateMode::Persistent)?;
            expect("the root", &next().await?, &"+/app")?;
            other.create("/app/k", b"1", CreateMode::Persistent)?;
            let mut change = next().await?;
            if change == "=/app" {
                change = next().await?;
            }
            expect("a child", &change, &"+/app/k")?;
            other.set_data("/app/k", b"2")?;
            while change != "=/app/k" {
                change = next().await?;
            }
            other.delete("/app/k")?;
            other.delete("/app")?;
            while change != "-/app" {
                change = next().await.with_context(|| format!("round {round}"))?;
            }
        }
        Ok(())
    })
}

#[test]
fn a_create_on_an_old_server_has_its_stat() -> Result<()> {
    let server = Server::plain(Kind::Java(Release::V3_4))?;
    block_on(async {
        let client = rookeeper_client::Client::connect(&server.addr().to_string()).await?;
        let created = client.create("/a-", b"abc").ephemeral().sequential().await?;
        expect("the stat", &Some(created.stat), &client.exists(&created.path).await?)
    })
}
