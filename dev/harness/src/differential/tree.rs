//! Reads and compares whole trees through a client session.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Context as _, Result, bail};
use wire::{Acl, Buffer, OpCode, PathRequest, Stat};

use super::generator::SUPER_CREDENTIALS;
use super::transcript::{acl as format_acl, data};
use crate::processes::client::{Session, encoded, reader};

/// A znode as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedNode {
    /// The data, in transcript format.
    pub data: String,
    /// The ACL, in transcript format.
    pub acl: String,
    /// The stat.
    pub stat: Stat,
}

/// Reads every znode of a server.
///
/// # Errors
/// Returns an error if a read fails.
pub fn read(address: SocketAddr) -> Result<BTreeMap<String, ObservedNode>> {
    let mut session = Session::open(address, 60_000)?;
    // The profile that disables digest authentication also skips ACL checks.
    if session.auth_digest(SUPER_CREDENTIALS).is_err() {
        session = Session::open(address, 60_000)?;
    }
    let mut tree = BTreeMap::new();
    let mut waiting = vec![String::from("/")];
    while let Some(path) = waiting.pop() {
        let node = node(&mut session, &path).with_context(|| format!("reading {path:?}"))?;
        for name in session.children(&path, false)? {
            waiting.push(format!("{}/{name}", path.trim_end_matches('/')));
        }
        tree.insert(path, node);
    }
    session.close()?;
    Ok(tree)
}

fn node(session: &mut Session, path: &str) -> Result<ObservedNode> {
    let (bytes, stat) = session.get_data(path, false)?;
    let body = encoded(&PathRequest { path: path.into() });
    let answer = session.call(OpCode::GetAcl, &body)?.into_body()?;
    let mut input = reader(&answer);
    let acl: Vec<Acl<'_>> = input.read()?;
    let again: Stat = input.read()?;
    if again != stat {
        bail!("getACL returned a different stat: {stat:?}, {again:?}");
    }
    let bytes: Buffer<'_> = bytes.as_deref();
    Ok(ObservedNode { data: data(bytes), acl: format_acl(&acl), stat })
}

/// Returns the first few differences between two trees.
#[must_use]
pub fn differences<'a>(
    expected: &'a BTreeMap<String, ObservedNode>,
    actual: &'a BTreeMap<String, ObservedNode>,
    format_expected: impl Fn(&ObservedNode) -> String,
    format_actual: impl Fn(&ObservedNode) -> String,
) -> Vec<String> {
    const SHOWN: usize = 10;
    let paths = expected.keys().chain(actual.keys());
    let mut differences: Vec<String> = paths
        .filter_map(|path| {
            let left = expected.get(path).map(&format_expected);
            let right = actual.get(path).map(&format_actual);
            (left != right).then(|| format!("{path:?}:\n  {left:?}\n  {right:?}"))
        })
        .collect();
    differences.dedup();
    differences.truncate(SHOWN);
    differences
}
