//! Reduces a subtree of any size to a bounded set of rows, among which the page drills down.
//!
//! A parent is larger than its children, so each row comes with the rows of its ancestors.

use std::cmp::Reverse;

use inspect::usage::{Largest, Order, Usage};
use ops::space::{Cleanup, Filter, Measured, Range, measure};
use rookeeper_client::Client;
use serde_json::{Value, json};

use super::jobs::report_walk;
use super::run_walk;
use crate::api::{Api, Arguments, Reply};

/// The rows for each order: of any depth, and of the root's children.
const SUBTREES_MAX: usize = 400;
const CHILDREN_MAX: usize = 100;

/// A subtree with a longer path counts only toward its ancestors, which bounds the size of a row.
const PATH_BYTES_MAX: usize = 4096;

/// The Java client's default `jute.maxbuffer`.
const JAVA_REPLY_BYTES_MAX: u64 = 0xf_ffff;

/// The header, the count and the stat in a reply with a child list.
const LIST_OVERHEAD_BYTES: u64 = 16 + 4 + 68;

/// The size from which a server warns of a child list too.
const LARGE_LIST_BYTES: u64 = (JAVA_REPLY_BYTES_MAX * 3).div_ceil(4);
const LARGE_LISTS_MAX: usize = 20;

impl Api {
    pub(super) fn start_scan(&self, tab: &str, client: &Client, arguments: &Arguments) -> Reply {
        let path = arguments.path("path")?.to_owned();
        let start_top = self.without_chroot(tab, client);
        let client = client.clone();

        self.space.jobs.start(tab, |_, reporter| async move {
            let mut rows = Rows::new();
            let mut report = report_walk(&reporter);
            let walk = measure(&client, &path, None, &mut report, |usage| rows.offer(usage));
            let mut measured = run_walk(&client, walk).await?;
            measured.find_owners(&start_top()?).await?;

            let mut scan = rows.into_json(&measured, &client.chroot());
            scan["unreadable"] = json!(measured.unreadable.samples);
            Ok(scan)
        })
    }
}

struct Rows {
    subtrees: [Largest; 2],
    /// Kept apart, so that the parts of one huge child do not displace its siblings.
    children: [Largest; 2],
    /// The largest come first.
    large_lists: Vec<Usage>,
}

impl Rows {
    fn new() -> Rows {
        let largest = |limit| [Order::Memory, Order::Znodes].map(|it| Largest::new(it, limit));
        Rows {
            subtrees: largest(SUBTREES_MAX),
            children: largest(CHILDREN_MAX),
            large_lists: Vec::new(),
        }
    }

    fn offer(&mut self, mut usage: Usage) {
        if usage.path.len() > PATH_BYTES_MAX {
            return;
        }

        // The page does not show it, and its path may have any length.
        usage.widest = None;
        self.record_list(&usage);

        for largest in &mut self.subtrees {
            largest.offer(&usage);
        }
        if usage.depth == 1 {
            for largest in &mut self.children {
                largest.offer(&usage);
            }
        }
    }

    /// Records the child list of a row, if that is large.
    fn record_list(&mut self, usage: &Usage) {
        if usage.list_bytes >= LARGE_LIST_BYTES {
            self.large_lists.push(usage.clone());
            self.large_lists.sort_by_key(|it| Reverse(it.list_bytes));
            self.large_lists.truncate(LARGE_LISTS_MAX);
        }
    }

    /// The rows are sorted by path, so a parent comes before its children.
    fn into_json(mut self, measured: &Measured, chroot: &str) -> Value {
        self.record_list(&measured.total);

        let mut rows = vec![measured.total.clone()];
        rows.extend(self.subtrees.into_iter().chain(self.children).flat_map(Largest::into_sorted));
        rows.sort_unstable_by(|one, other| one.path.cmp(&other.path));
        rows.dedup_by(|one, other| one.path == other.path);

        let mut scan = json!({});
        scan["rows"] = rows.into_iter().map(|it| describe_row(&it, measured, chroot)).collect();
        scan["largeLists"] = self.large_lists.iter().map(describe_list).collect();
        scan
    }
}

fn describe_row(usage: &Usage, measured: &Measured, chroot: &str) -> Value {
    let any_age = Filter { age_ms: Range { from: Some(1), below: None }, ..Filter::default() };
    let can_clean = usage.children > 0 && Cleanup::check(chroot, &usage.path, &any_age).is_ok();

    json!({
        "path": usage.path,
        "memory": usage.memory_bytes,
        "znodes": usage.znodes,
        "children": usage.children,
        "ephemerals": usage.ephemerals,
        "dataBytes": usage.bytes,
        "newestMs": usage.newest_ms,
        "unreadable": usage.unreadable,
        "applications": measured.applications_in(usage),
        "canClean": can_clean,
    })
}

fn describe_list(list: &Usage) -> Value {
    let is_too_long = list.list_bytes + LIST_OVERHEAD_BYTES > JAVA_REPLY_BYTES_MAX;
    json!({ "path": list.path, "bytes": list.list_bytes, "isTooLong": is_too_long })
}
