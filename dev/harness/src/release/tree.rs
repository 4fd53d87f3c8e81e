//! A server's whole tree as text. Fixtures store this format, so it must not change.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use wire::{Acl, OpCode, PathRequest, Stat};

use super::superuser_session;
use crate::processes::client::{Session, encoded, reader};

/// Maps each path to `DATA | ACL | STAT`, with the stat's fields in protocol order.
pub type Tree = BTreeMap<String, String>;

/// The server rewrites this znode from its configuration, which includes port numbers.
const CONFIG: &str = "/zookeeper/config";

/// Reads every znode of the server at `address`.
pub fn read(address: SocketAddr) -> Result<Tree> {
    let mut session = superuser_session(address)?;
    let mut tree = Tree::new();
    let mut pending = vec![String::from("/")];
    while let Some(path) = pending.pop() {
        let parent = path.trim_end_matches('/');
        let children = session.children(&path, false)?;
        pending.extend(children.iter().map(|name| format!("{parent}/{name}")));
        if path != CONFIG {
            let znode = describe(&mut session, &path).with_context(|| format!("reading {path}"))?;
            tree.insert(path, znode);
        }
    }
    session.close()?;
    Ok(tree)
}

/// Reads the data and ACLs of the subtree at `root`, which is what an export preserves.
pub fn read_without_stats(address: SocketAddr, root: &str) -> Result<Tree> {
    let mut tree = read(address)?;
    tree.retain(|path, _| path.starts_with(root));
    for znode in tree.values_mut() {
        znode.truncate(znode.rfind(" | ").context("znode without a stat")?);
    }
    Ok(tree)
}

/// Fails with every differing znode unless the trees are equal.
pub fn ensure_equal(expected: &Tree, actual: &Tree) -> Result<()> {
    let paths: BTreeSet<&String> = expected.keys().chain(actual.keys()).collect();
    let differences: Vec<String> = paths
        .into_iter()
        .filter(|path| expected.get(*path) != actual.get(*path))
        .map(|path| {
            let [expected, actual] =
                [expected, actual].map(|tree| tree.get(path).map_or("no znode", String::as_str));
            format!("{path}\n  expected: {expected}\n  actual:   {actual}")
        })
        .collect();
    ensure!(differences.is_empty(), "trees differ:\n{}", differences.join("\n"));
    Ok(())
}

fn describe(session: &mut Session, path: &str) -> Result<String> {
    let (data, stat) = session.get_data(path, false)?;
    let data = data.map_or("null".to_owned(), |bytes| format!("'{}'", bytes.escape_ascii()));
    let request = encoded(&PathRequest { path: path.into() });
    let reply = session.call(OpCode::GetAcl, &request)?.into_body()?;
    let acl: Vec<Acl<'_>> = reader(&reply).read()?;
    let acl: Vec<String> = acl
        .iter()
        .map(|entry| format!("{}:{}:{}", entry.id.scheme(), entry.id.name(), entry.perms))
        .collect();
    Ok(format!("{data} | {} | {}", acl.join(","), describe_stat(&stat)))
}

fn describe_stat(stat: &Stat) -> String {
    format!(
        "{:x} {:x} {} {} {} {} {} {:x} {} {} {:x}",
        stat.czxid.0,
        stat.mzxid.0,
        stat.ctime,
        stat.mtime,
        stat.version,
        stat.cversion,
        stat.aversion,
        stat.ephemeral_owner,
        stat.data_length,
        stat.num_children,
        stat.pzxid.0,
    )
}
