//! Reads of many znodes, for the tree, the search and the recipes.
//!
//! The page drives a walk, one batch of paths at a time. The console keeps no state for it, so a
//! canceled search leaves nothing running.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt};
use inspect::applications::Recognizer;
use ops::stat_json;
use rookeeper_client::{Client, EventKind, Node, ReadError};
use serde_json::{Value, json};

use super::extent::check_listing;
use super::search::Matcher;
use super::{Arguments, Reply, names};
use crate::error::ApiError;
use crate::limits::Limits;

/// Requests for a stat that are in flight.
const STATS_IN_FLIGHT: usize = 32;

/// A reply ends early once its names and excerpts take this much memory. The page then asks for the
/// remaining paths.
const SCAN_BYTES_MAX: usize = 2 << 20;

const PREVIEW_BYTES_MAX: usize = 8 << 10;

/// Bounds the time to recognize the application of a wide directory.
const RECOGNIZED_NAMES_MAX: usize = 100;

/// A search by regular expression ends its reply early after this time.
const REGEX_STEP: Duration = Duration::from_secs(1);

const SAMPLE_DURATION: Duration = Duration::from_secs(3);
const SAMPLE_EVENTS_MAX: usize = 10_000;

type Read<'a> = futures_util::future::LocalBoxFuture<'a, Reply>;

/// Reads each of the request's `paths`. A znode that is missing or not readable has the result
/// `{"error": "NoNode"}` or `{"error": "NoAuth"}`.
async fn read_each<'a>(
    arguments: &'a Arguments,
    in_flight: usize,
    read: &dyn Fn(&'a str) -> Read<'a>,
) -> Reply {
    let mut reads = stream::iter(arguments.list("paths")?).map(read).buffered(in_flight);
    let mut results = Vec::new();
    let mut bytes = 0;
    let deadline = arguments.flag("isRegex").then(|| Instant::now() + REGEX_STEP);
    while bytes < SCAN_BYTES_MAX
        && let Some(result) = reads.next().await
    {
        let result = match result {
            Err(ApiError { kind: kind @ ("NoNode" | "NoAuth"), .. }) => json!({ "error": kind }),
            result => result?,
        };

        let texts =
            ["names", "excerpt"].into_iter().filter_map(|it| result[it].as_array()).flatten();
        bytes +=
            texts.map(|it| size_of::<Value>() + it.as_str().map_or(0, str::len)).sum::<usize>();
        results.push(result);

        if deadline.is_some_and(|it| Instant::now() > it) {
            break;
        }
    }
    Ok(results.into())
}

pub(super) async fn stats(client: &Client, arguments: &Arguments) -> Reply {
    let read = async |path| {
        let stat = client.exists(path).await?.ok_or(ReadError::NoNode)?;
        Ok(json!({ "stat": stat_json(&stat) }))
    };
    read_each(arguments, STATS_IN_FLIGHT, &|path| Box::pin(read(path))).await
}

pub(super) async fn children(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    list(client, arguments.path("path")?, names::sort, limits).await
}

async fn list(client: &Client, path: &str, sort: fn(&mut [String]), limits: &Limits) -> Reply {
    let listed = client.children(path).await;
    check_listing(client, path, listed.as_ref().err())?;
    let mut children = listed?;
    if children.names.len() > limits.children {
        return Err(ApiError::too_large(path, &format!("{} children", limits.children)));
    }
    sort(&mut children.names);
    let mut value = json!({ "stat": stat_json(&children.stat) });
    value["names"] = children.names.into();
    Ok(value)
}

/// Lists each path. If the request has `name` or `value`, also tells whether the znode matches.
pub(super) async fn scan(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let pattern = &Matcher::parse(arguments, "name")?;
    let text = &Matcher::parse(arguments, "value")?;
    // The recipes take the items of a queue in byte order, as its consumers do.
    let sort =
        if pattern.is_some() || text.is_some() { names::sort } else { <[String]>::sort_unstable };

    let read = async |path: &str| {
        let mut value = list(client, path, sort, limits).await?;
        if let Some(application) = recognize(path, &value["names"]) {
            value["application"] = application.into();
        }
        if let Some(pattern) = pattern {
            let name = path.rsplit('/').next().unwrap_or_default();
            value["hasName"] = pattern.matches_name(name).await?.into();
        }
        if let Some(text) = text
            && value["stat"]["dataLength"] != 0
        {
            value["excerpt"] = json!(text.search(client.get(path).await?.data).await?);
        }
        Ok(value)
    };

    read_each(arguments, limits.reads_in_flight, &|path| Box::pin(read(path))).await
}

/// The application that owns a directory, if the first of its children's names reveal that.
fn recognize(path: &str, names: &Value) -> Option<&'static str> {
    let names = names.as_array().filter(|it| !it.is_empty())?;
    let mut recognizer = Recognizer::default();
    for name in names.iter().take(RECOGNIZED_NAMES_MAX).filter_map(Value::as_str) {
        recognizer.observe(&format!("{}/{name}", path.trim_end_matches('/')));
    }
    recognizer.finish().owners(path).pop_first()
}

/// Returns the stat of each path, and the start of its data as text.
pub(super) async fn previews(client: &Client, arguments: &Arguments, limits: &Limits) -> Reply {
    let read = async |path| {
        let Node { mut data, stat, .. } = client.get(path).await?;
        data.truncate(PREVIEW_BYTES_MAX);
        Ok(json!({ "stat": stat_json(&stat), "text": String::from_utf8_lossy(&data) }))
    };
    read_each(arguments, limits.reads_in_flight, &|path| Box::pin(read(path))).await
}

/// Counts the writes to each readable znode for a few seconds, with a recursive watch.
pub(super) async fn sample_writes(client: &Client, limits: &Limits) -> Reply {
    let mut watch = client.watch_subtree("/").await.map_err(|error| {
        command::CommandError::request("/", error.code(), &error)
            .requiring("a recursive watch", "3.6")
    })?;

    let started = tokio::time::Instant::now();
    let mut counts = BTreeMap::<String, usize>::new();
    let mut bytes = 0;
    for _ in 0..SAMPLE_EVENTS_MAX {
        match tokio::time::timeout_at(started + SAMPLE_DURATION, watch.next()).await {
            Ok(Some(event)) if event.kind == EventKind::Missed => {}
            Ok(Some(event)) if bytes + event.path.len() <= limits.sample_bytes => {
                bytes += event.path.len();
                *counts.entry(event.path).or_default() += 1;
            }
            Ok(_) | Err(_) => break,
        }
    }

    let counts: Value = counts.into_iter().collect();
    Ok(json!({ "seconds": started.elapsed().as_secs_f64(), "counts": counts }))
}
