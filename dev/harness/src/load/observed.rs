//! Reads a whole tree through a client session.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use wire::{Acl, AclResponse, Buffer, OpCode, PathRequest, Stat, Text};

use crate::processes::client::{Session, encoded, reader, watch_body};

/// A znode as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedNode {
    /// The data.
    pub data: Option<Vec<u8>>,
    /// The ACL.
    pub acl: Vec<Acl<'static>>,
    /// The stat.
    pub stat: Stat,
}

/// All znodes, keyed by path.
pub type ObservedTree = BTreeMap<String, ObservedNode>;

/// Number of znodes whose reads are pipelined together.
const BATCH: usize = 64;

/// Reads every znode of a server.
///
/// # Errors
/// Returns an error if a read fails or a znode changes while it is read.
pub fn read(address: SocketAddr) -> Result<ObservedTree> {
    let mut session = Session::open(address, 60_000)?;
    let mut tree = ObservedTree::new();
    let mut waiting = vec![String::from("/")];
    while !waiting.is_empty() {
        let batch = waiting.split_off(waiting.len().saturating_sub(BATCH));
        for path in &batch {
            session.queue(OpCode::GetData, &watch_body(path, false));
            session.queue(OpCode::GetAcl, &encoded(&PathRequest { path: path.into() }));
            session.queue(OpCode::GetChildren2, &watch_body(path, false));
        }
        session.connection.flush()?;
        for path in batch {
            let (seen, names) = node(&mut session).with_context(|| path.clone())?;
            let root = path.trim_end_matches('/');
            waiting.extend(names.iter().map(|name| format!("{root}/{name}")));
            tree.insert(path, seen);
        }
    }
    session.close()?;
    Ok(tree)
}

/// Reads the three replies for one znode. Returns the znode and the names of its children.
fn node(session: &mut Session) -> Result<(ObservedNode, Vec<String>)> {
    let answer = session.reply()?.into_body()?;
    let mut input = reader(&answer);
    let (data, stat): (Buffer<'_>, Stat) = (input.read()?, input.read()?);
    let data = data.map(<[u8]>::to_vec);

    let answer = session.reply()?.into_body()?;
    let AclResponse { acl, stat: with_acl } = reader(&answer).read()?;
    let acl = acl.into_iter().map(Acl::into_owned).collect();

    let answer = session.reply()?.into_body()?;
    let mut input = reader(&answer);
    let (names, with_names): (Vec<Text<'_>>, Stat) = (input.read()?, input.read()?);
    ensure!(with_acl == stat && with_names == stat, "{stat:?}, {with_acl:?}, {with_names:?}");
    ensure!(i32::try_from(names.len()) == Ok(stat.num_children), "{stat:?}, {names:?}");
    let names = names.into_iter().map(Text::into_owned).collect();
    Ok((ObservedNode { data, acl, stat }, names))
}
