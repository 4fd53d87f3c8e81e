//! Delivery and lifetime of watches.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rookeeper_client::{Event, EventKind};

use super::{Fixture, block_on, expect, is_full_run, within};
use crate::connection_cutter::{ConnectionCutter, Cut};

/// Omits the event's zxid, which only servers since 3.9 send.
fn kind_and_path(event: Option<Event>) -> Option<(EventKind, String)> {
    event.map(|event| (event.kind, event.path))
}

fn expected_event(kind: EventKind, path: &str) -> Option<(EventKind, String)> {
    Some((kind, path.to_owned()))
}

pub fn one_shot_watches_fire_once(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let (client, other) = (fixture.connect().await?, fixture.connect().await?);
        let (absent, mut created) = client.exists_and_watch("/a").await?;
        expect(&absent, &None)?;
        other.create("/a", b"1").await?;
        expect(
            &kind_and_path(within("the create event", created.next()).await?),
            &expected_event(EventKind::Created, "/a"),
        )?;
        expect(&created.next().await, &None)?;

        client.sync("/").await?;
        let (_, mut first) = client.get_and_watch("/a").await?;
        let (_, mut second) = client.get_and_watch("/a").await?;
        let (_, mut children) = client.children_and_watch("/a").await?;
        other.create("/a/b", b"").await?;
        other.set("/a", b"2").await?;
        for watch in [&mut first, &mut second] {
            let event = within("the data event", watch.next()).await?;
            expect(&kind_and_path(event), &expected_event(EventKind::DataChanged, "/a"))?;
            expect(&watch.next().await, &None)?;
        }
        let event = within("the child event", children.next()).await?;
        expect(&kind_and_path(event), &expected_event(EventKind::ChildrenChanged, "/a"))?;
        ensure!(client.get_and_watch("/x").await.is_err(), "reading a missing znode succeeded");
        Ok(())
    })
}

pub fn persistent_watches_report_every_change(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let (client, other) = (fixture.connect().await?, fixture.connect().await?);
        let mut flat = client.watch("/a").await?;
        let mut recursive = client.watch_subtree("/").await?;
        other.create("/a", b"").await?;
        other.create("/a/b", b"").await?;
        other.set("/a/b", b"1").await?;
        other.set("/a", b"1").await?;
        other.delete("/a/b").await?;
        other.delete("/a").await?;
        use EventKind::{ChildrenChanged, Created, DataChanged, Deleted};
        for kind in [Created, ChildrenChanged, DataChanged, ChildrenChanged, Deleted] {
            expect(
                &kind_and_path(within("the data event", flat.next()).await?),
                &expected_event(kind, "/a"),
            )?;
        }
        for (kind, path) in [
            (Created, "/a"),
            (Created, "/a/b"),
            (DataChanged, "/a/b"),
            (DataChanged, "/a"),
            (Deleted, "/a/b"),
            (Deleted, "/a"),
        ] {
            expect(
                &kind_and_path(within("a descendant's event", recursive.next()).await?),
                &expected_event(kind, path),
            )?;
        }
        client.close().await;
        expect(&flat.next().await, &None)
    })
}

/// Uses `wchp` to check that the server no longer holds dropped watches.
pub fn dropped_watches_are_removed(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let (member, client) = fixture.connect_to_one();
        let client = client.await?;
        let path = |name: &str| format!("{}{name}", fixture.root);
        client.create(&path("/a"), b"").await?;
        let (_, first) = client.get_and_watch(&path("/a")).await?;
        let (_, second) = client.get_and_watch(&path("/a")).await?;
        let (_, absent) = client.exists_and_watch(&path("/x")).await?;
        let persistent = client.watch(&path("/a")).await?;
        let recursive = client.watch_subtree(&path("/a")).await?;
        let watched = || -> Result<bool> {
            let paths = fixture.bed.ensemble[member].four_letter("wchp")?;
            Ok(paths.contains(&path("/a")) || paths.contains(&path("/x")))
        };
        drop(first);
        client.sync("/").await?;
        ensure!(watched()?, "the watch was removed while in use");
        drop((second, absent, persistent, recursive));
        client.sync("/").await?;
        ensure!(
            !watched()?,
            "watches remain on the server: {}",
            fixture.bed.ensemble[member].four_letter("wchp")?
        );
        Ok(())
    })
}

/// Each change is delivered once, however often the connection breaks.
pub fn watches_fire_once_across_reconnects(fixture: &mut Fixture) -> Result<()> {
    let disconnects_min = if is_full_run() { 1000 } else { 200 };
    block_on(async {
        let cutter = ConnectionCutter::default();
        let client = fixture.connect().runtime(std::sync::Arc::new(cutter.clone())).await?;
        let other = fixture.connect().await?;
        let before = client.status().connections;
        for number in 0..disconnects_min {
            let path = format!("/{number}");
            let (_, mut created) = client.exists_and_watch(&path).await?;
            let (_, mut children) = client.children_and_watch("/").await?;
            cutter.cut(Cut::Read(0));
            // Vary whether the change happens before, during or after the reconnect.
            tokio::time::sleep(Duration::from_micros(100 * (number % 30))).await;
            other.create(&path, b"").await?;
            let event = within("the create event", created.next()).await?;
            expect(&kind_and_path(event), &expected_event(EventKind::Created, &path))?;
            let event = within("the child event", children.next()).await?;
            expect(&kind_and_path(event), &expected_event(EventKind::ChildrenChanged, "/"))?;
            expect(&created.next().await, &None)?;
        }
        let disconnects = client.status().connections - before;
        ensure!(disconnects >= disconnects_min, "only {disconnects} disconnects");
        client.get("/0").await.context("the final read")?;
        Ok(())
    })
}
