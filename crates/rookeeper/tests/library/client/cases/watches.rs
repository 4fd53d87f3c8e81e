//! What is told, how often, and for how long.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use compat::knife::{Cut, Knife};
use rookeeper_client::{Event, EventKind};

use super::{Scene, block_on, expect, is_whole, within};

/// What an event says, without the transaction, which only servers since 3.9 name.
fn shown(event: Option<Event>) -> Option<(EventKind, String)> {
    event.map(|event| (event.kind, event.path))
}

fn told(kind: EventKind, path: &str) -> Option<(EventKind, String)> {
    Some((kind, path.to_owned()))
}

pub fn one_change_is_told_once(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let (client, other) = (scene.connect().await?, scene.connect().await?);
        let (absent, mut created) = client.exists_and_watch("/a").await?;
        expect(&absent, &None)?;
        other.create("/a", b"1").await?;
        expect(&shown(within("a create", created.next()).await?), &told(EventKind::Created, "/a"))?;
        expect(&created.next().await, &None)?;

        client.sync("/").await?;
        let (_, mut first) = client.get_and_watch("/a").await?;
        let (_, mut second) = client.get_and_watch("/a").await?;
        let (_, mut children) = client.children_and_watch("/a").await?;
        other.create("/a/b", b"").await?;
        other.set("/a", b"2").await?;
        for watch in [&mut first, &mut second] {
            let event = within("a change", watch.next()).await?;
            expect(&shown(event), &told(EventKind::DataChanged, "/a"))?;
            expect(&watch.next().await, &None)?;
        }
        let event = within("a child", children.next()).await?;
        expect(&shown(event), &told(EventKind::ChildrenChanged, "/a"))?;
        ensure!(client.get_and_watch("/x").await.is_err(), "there is no such znode");
        Ok(())
    })
}

pub fn all_changes_are_told_always(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let (client, other) = (scene.connect().await?, scene.connect().await?);
        let mut flat = client.watch("/a").await?;
        let mut deep = client.watch_subtree("/").await?;
        other.create("/a", b"").await?;
        other.create("/a/b", b"").await?;
        other.set("/a/b", b"1").await?;
        other.set("/a", b"1").await?;
        other.delete("/a/b").await?;
        other.delete("/a").await?;
        use EventKind::{ChildrenChanged, Created, DataChanged, Deleted};
        for kind in [Created, ChildrenChanged, DataChanged, ChildrenChanged, Deleted] {
            expect(&shown(within("a change", flat.next()).await?), &told(kind, "/a"))?;
        }
        for (kind, path) in [
            (Created, "/a"),
            (Created, "/a/b"),
            (DataChanged, "/a/b"),
            (DataChanged, "/a"),
            (Deleted, "/a/b"),
            (Deleted, "/a"),
        ] {
            expect(&shown(within("a change below", deep.next()).await?), &told(kind, path))?;
        }
        client.close().await;
        expect(&flat.next().await, &None)
    })
}

/// The server says how many watches it keeps.
pub fn what_is_dropped_is_forgotten(scene: &mut Scene) -> Result<()> {
    block_on(async {
        let client = scene.connect_to(0).await?;
        let path = |name: &str| format!("{}{name}", scene.root);
        client.create(&path("/a"), b"").await?;
        let (_, first) = client.get_and_watch(&path("/a")).await?;
        let (_, second) = client.get_and_watch(&path("/a")).await?;
        let (_, absent) = client.exists_and_watch(&path("/x")).await?;
        let always = client.watch(&path("/a")).await?;
        let deep = client.watch_subtree(&path("/a")).await?;
        let watched = || -> Result<bool> {
            let paths = scene.ensemble.servers[0].word("wchp")?;
            Ok(paths.contains(&path("/a")) || paths.contains(&path("/x")))
        };
        drop(first);
        client.sync("/").await?;
        ensure!(watched()?, "the second still listens");
        drop((second, absent, always, deep));
        client.sync("/").await?;
        ensure!(!watched()?, "the server still has {}", scene.ensemble.servers[0].word("wchp")?);
        Ok(())
    })
}

/// Each change is told once, however often the connection breaks meanwhile.
pub fn no_watch_is_lost_or_doubled(scene: &mut Scene) -> Result<()> {
    let breaks_wanted = if is_whole() { 1000 } else { 200 };
    block_on(async {
        let knife = Knife::default();
        let client = scene.connect().runtime(std::sync::Arc::new(knife.clone())).await?;
        let other = scene.connect().await?;
        let before = client.status().connections;
        for number in 0..breaks_wanted {
            let path = format!("/{number}");
            let (_, mut created) = client.exists_and_watch(&path).await?;
            let (_, mut children) = client.children_and_watch("/").await?;
            knife.cut(Cut::Read(0));
            // Before, while, or after it is back.
            tokio::time::sleep(Duration::from_micros(100 * (number % 30))).await;
            other.create(&path, b"").await?;
            let event = within("a create", created.next()).await?;
            expect(&shown(event), &told(EventKind::Created, &path))?;
            let event = within("a child", children.next()).await?;
            expect(&shown(event), &told(EventKind::ChildrenChanged, "/"))?;
            expect(&created.next().await, &None)?;
        }
        let breaks = client.status().connections - before;
        ensure!(breaks >= breaks_wanted, "only {breaks} breaks");
        client.get("/0").await.context("the last reads")?;
        Ok(())
    })
}
