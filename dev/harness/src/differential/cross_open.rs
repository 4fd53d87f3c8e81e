//! Checks the tree digest by having one implementation replay the other's whole log.
//!
//! Each logged transaction carries the digest that the tree must have after it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use super::tree;
use crate::ensemble::CONFIG_NODE;
use crate::{Kind, Server, Status};

/// The result of opening the other implementation's data directory.
#[derive(Debug)]
pub struct CrossOpenReport {
    /// Number of transactions after which the tree's digest differed from the logged one.
    pub mismatches: usize,
    /// Number of zxids for which both servers reported a digest in `hash`.
    pub digests_compared: usize,
}

/// Stops `server` and restarts it as `kind`, replaying the log from the beginning.
///
/// # Errors
/// Returns an error if the tree, including timestamps, or a digest that both servers report
/// differs.
pub fn cross_open(server: &mut Server, kind: Kind) -> Result<CrossOpenReport> {
    let before = read_tree(server)?;
    let reported = digests(&server.four_letter("hash")?)?;
    server.terminate()?;
    remove_snapshots(server.data_dir())?;
    let name = kind.to_string();
    server.restart_as(kind)?;
    let after = read_tree(server)?;
    let differences =
        tree::differences(&before, &after, |node| format!("{node:?}"), |node| format!("{node:?}"));
    ensure!(differences.is_empty(), "{name} serves a different tree\n{}", differences.join("\n"));
    let mut digests_compared = 0;
    for (zxid, digest) in digests(&server.four_letter("hash")?)? {
        let Some(known) = reported.get(&zxid) else {
            continue;
        };
        ensure!(*known == digest, "{name} has the digest {digest} at {zxid}, not {known}");
        digests_compared += 1;
    }
    Ok(CrossOpenReport { mismatches: mismatches(server)?, digests_compared })
}

/// Omits the time at which a member has written its own [`CONFIG_NODE`].
fn read_tree(server: &Server) -> Result<BTreeMap<String, tree::ObservedNode>> {
    let mut nodes = tree::read(server.addr())?;
    if let Some(config) = nodes.get_mut(CONFIG_NODE) {
        config.stat.mtime = 0;
    }
    Ok(nodes)
}

/// Returns the number of digest mismatches since the server started.
fn mismatches(server: &Server) -> Result<usize> {
    Status::mntr(server.addr())?.get("zk_digest_mismatches_count")
}

/// Parses the reply to `hash`: one `zxid: digest` line per recent digest.
fn digests(answer: &str) -> Result<BTreeMap<String, String>> {
    let lines = answer.lines().map(|line| {
        let (zxid, digest) = line
            .split_once(": ")
            .with_context(|| format!("unexpected output of hash: {line:?}"))?;
        Ok((zxid.to_owned(), digest.to_owned()))
    });
    lines.collect()
}

/// Removes all snapshots except that of the empty tree.
fn remove_snapshots(data_dir: &Path) -> Result<()> {
    for entry in fs::read_dir(data_dir.join("version-2"))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with("snapshot.") && name != "snapshot.0" {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
