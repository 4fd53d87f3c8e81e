//! A worker that pipelines writes on one connection and verifies their effects.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use base::Zxid;
use wire::CreateMode;

use super::Control;
use super::generator::WriteGenerator;
use super::observed::{ObservedNode, ObservedTree};
use super::subtree::{Node, Ordinal, Subtree, Writer};
use super::write::{Reply, Write};
use crate::processes::client::{Frame, Session};

/// Maximum number of writes that a worker keeps in flight.
pub const DEPTH: usize = 64;
/// Session timeout in milliseconds, long enough to outlast a server restart.
const SESSION_TIMEOUT_MS: i32 = 120_000;
/// Maximum number of writes, and of paths per write, that an error message shows.
const SHOWN: usize = 12;

/// A write that was sent and not yet verified.
#[derive(Clone, Debug)]
struct SentWrite {
    writer: Writer,
    write: Write,
    xid: i32,
    expected: Reply,
}

/// A session that is the only writer of its subtree.
///
/// Every reply is therefore predictable. After a crash, the subtree must equal the result of a
/// prefix of the writes that includes all acknowledged ones.
#[derive(Debug)]
pub struct Worker {
    root: String,
    pub(super) generator: WriteGenerator,
    session: Option<Session>,
    /// The state after all verified writes.
    verified: Subtree,
    /// The state after all sent writes.
    predicted: Subtree,
    /// Writes acknowledged since the last verification.
    acknowledged: Vec<SentWrite>,
    /// Writes in flight, or lost with the connection.
    outstanding: VecDeque<SentWrite>,
    /// The zxid of each write, as far as known from replies and stats.
    zxids: BTreeMap<Ordinal, Zxid>,
    next: Ordinal,
    /// Number of writes that succeeded.
    successes: usize,
}

impl Worker {
    /// Opens a session and creates the worker's root.
    ///
    /// # Errors
    /// Returns an error if either fails.
    pub fn new(address: SocketAddr, root: String, seed: u64) -> Result<Worker> {
        let mut session = Session::open(address, SESSION_TIMEOUT_MS)?;
        session.create(&root, b"", CreateMode::Persistent)?;
        let subtree = Subtree::new(&root);
        Ok(Worker {
            root,
            generator: WriteGenerator::new(seed),
            zxids: [(0, session.last_zxid)].into(),
            session: Some(session),
            verified: subtree.clone(),
            predicted: subtree,
            acknowledged: Vec::new(),
            outstanding: VecDeque::new(),
            next: 1,
            successes: 0,
        })
    }

    /// Returns the number of writes with an unknown outcome.
    #[must_use]
    pub fn outstanding(&self) -> usize {
        self.outstanding.len()
    }

    /// Returns the number of acknowledged writes that succeeded.
    #[must_use]
    pub fn successes(&self) -> usize {
        self.successes
    }

    /// Returns the root of the worker's subtree.
    #[must_use]
    pub fn root(&self) -> &str {
        &self.root
    }

    /// Returns the known zxids of the worker's writes.
    pub fn zxids(&self) -> impl Iterator<Item = Zxid> {
        self.zxids.values().copied()
    }

    /// Writes until `control` ends the burst or the server disconnects.
    ///
    /// # Errors
    /// Returns an error on a wrong reply or an unexpected disconnect.
    pub fn run(&mut self, address: SocketAddr, control: &Control) -> Result<()> {
        let label = format!("the worker of {}", self.root);
        match self.run_to_end(address, control) {
            Ok(true) => Ok(()),
            Ok(false) if control.is_interrupted() => Ok(()),
            Ok(false) => bail!("{label}: the server disconnected"),
            // An interruption during the handshake can produce many different errors.
            Err(_) if control.is_interrupted() && self.session.is_none() => Ok(()),
            Err(error) => Err(error.context(label)),
        }
    }

    /// Returns false if the server disconnected.
    fn run_to_end(&mut self, address: SocketAddr, control: &Control) -> Result<bool> {
        loop {
            if self.session.is_none() {
                self.session = Some(Session::open(address, SESSION_TIMEOUT_MS)?);
            }
            let draining = control.is_draining();
            let closing = !draining && self.fill()?;
            let low = if draining || closing { 0 } else { DEPTH / 2 };
            while self.outstanding.len() > low {
                if !self.take_reply(control)? {
                    return Ok(false);
                }
            }
            if closing {
                self.session = None;
            } else if draining {
                return Ok(true);
            }
        }
    }

    /// Fills the pipeline. Returns true if the last write closes the session.
    fn fill(&mut self) -> Result<bool> {
        let Some(session) = &mut self.session else { return Ok(false) };
        let mut closing = false;
        while self.outstanding.len() < DEPTH && !closing {
            let write = self.generator.draw(&self.predicted, self.next);
            let writer = Writer { session: session.id, ordinal: self.next };
            let expected = self.predicted.apply(writer, &write).answer;
            let mut body = Vec::new();
            write.request().write(&mut body);
            let xid = session.queue(write.op(), &body);
            closing = write == Write::Close;
            self.outstanding.push_back(SentWrite { writer, write, xid, expected });
            self.next += 1;
        }
        session.connection.flush()?;
        Ok(closing)
    }

    fn take_reply(&mut self, control: &Control) -> Result<bool> {
        let session = self.session.as_mut().context("no session")?;
        let Some(frame) = session.connection.next_frame()? else { return Ok(false) };
        let sent = self.outstanding.pop_front().context("a reply without a request")?;
        let before = std::mem::replace(&mut session.last_zxid, frame.header.zxid);
        sent.check(&frame, before).with_context(|| format!("{sent:?}\n{frame:?}"))?;
        self.successes += usize::from(sent.expected.is_success());
        self.zxids.insert(sent.writer.ordinal, frame.header.zxid);
        self.acknowledged.push(sent);
        control.acknowledge();
        Ok(true)
    }

    /// Finds the prefix of the writes that produces `tree`, and continues from that state.
    ///
    /// # Errors
    /// Returns an error if there is no such prefix: a write was lost, invented, duplicated,
    /// partially applied or reordered.
    pub fn verify(&mut self, tree: &ObservedTree) -> Result<()> {
        for sent in self.acknowledged.drain(..) {
            self.verified.apply(sent.writer, &sent.write);
        }
        let mut differing: BTreeSet<String> = self.differing(tree);
        let mut trail = vec![self.describe(&differing, None, tree)];
        while !differing.is_empty() {
            let Some(sent) = self.outstanding.pop_front() else {
                bail!("{} matches no prefix of its writes:\n{}", self.root, trail.join("\n"));
            };
            if sent.write == Write::Close {
                self.session = None;
            }
            for path in self.verified.apply(sent.writer, &sent.write).touched {
                if same(self.verified.nodes.get(&path), tree.get(&path)) {
                    differing.remove(&path);
                } else {
                    differing.insert(path);
                }
            }
            if trail.len() < SHOWN {
                trail.push(self.describe(&differing, Some(&sent), tree));
            }
        }
        self.learn_zxids(tree)
    }

    /// Returns the paths at which the verified state differs from `tree`.
    fn differing(&self, tree: &ObservedTree) -> BTreeSet<String> {
        let below = format!("{}/", self.root);
        let seen = tree.keys().filter(|path| **path == self.root || path.starts_with(&below));
        let paths = seen.chain(self.verified.nodes.keys());
        let expected = |path: &String| self.verified.nodes.get(path);
        paths.filter(|path| !same(expected(path), tree.get(*path))).cloned().collect()
    }

    fn describe(
        &self,
        differing: &BTreeSet<String>,
        by: Option<&SentWrite>,
        tree: &ObservedTree,
    ) -> String {
        let mut text = match by {
            None => "after the last acknowledged write:".to_owned(),
            Some(sent) => format!("after write {}, {:?}:", sent.writer.ordinal, sent.write),
        };
        for path in differing.iter().take(SHOWN) {
            let (expected, seen) = (self.verified.nodes.get(path), tree.get(path));
            text += &format!("\n  {path}\n    expected {expected:?}\n    found    {seen:?}");
        }
        text
    }

    /// Recovers the zxids of unacknowledged writes from the stats, and checks that zxids increase
    /// in write order.
    fn learn_zxids(&mut self, tree: &ObservedTree) -> Result<()> {
        for (path, node) in &self.verified.nodes {
            let stat = tree.get(path).with_context(|| path.clone())?.stat;
            for (ordinal, zxid) in [
                (node.created_by, stat.czxid),
                (node.written_by, stat.mzxid),
                (node.children_changed_by, stat.pzxid),
            ] {
                let known = *self.zxids.entry(ordinal).or_insert(zxid);
                ensure!(known == zxid, "{path}: write {ordinal} was {known:?}: {stat:?}, {node:?}");
            }
        }
        let zxids: Vec<Zxid> = self.zxids().collect();
        ensure!(
            zxids.windows(2).all(|pair| pair[0] < pair[1]),
            "the writes of {} were reordered",
            self.root
        );
        Ok(())
    }

    /// Reconnects, in the old session if that may still exist.
    ///
    /// # Errors
    /// Returns an error if the server rejects a session that was not closed.
    pub fn resume(&mut self, address: SocketAddr) -> Result<()> {
        let ended = self.outstanding.iter().any(|sent| sent.write == Write::Close);
        self.outstanding.clear();
        self.predicted = self.verified.clone();
        let Some(lost) = self.session.take() else { return Ok(()) };
        // Retry: the server may have just finished an election or be about to start another.
        let reconnected =
            if ended { lost.reconnect(address) } else { lost.reconnect_with_retry(address) };
        match reconnected {
            Ok(session) => self.session = Some(session),
            Err(_) if ended => {}
            Err(error) => {
                return Err(error.context(format!("{} with session {:?}", self.root, lost.id)));
            }
        }
        Ok(())
    }
}

impl SentWrite {
    fn check(&self, frame: &Frame, before: Zxid) -> Result<()> {
        ensure!(frame.header.xid == self.xid, "the reply to another request");
        ensure!(frame.header.zxid > before, "the zxid did not increase after {before:?}");
        let answer = Reply::decode(&self.write, frame)?;
        ensure!(answer == self.expected, "{answer:?}");
        Ok(())
    }
}

/// Returns true if the znode matches the model, or is absent from both.
fn same(expected: Option<&Node>, seen: Option<&ObservedNode>) -> bool {
    match (expected, seen) {
        (None, None) => true,
        (Some(expected), Some(seen)) => expected.matches(seen),
        _ => false,
    }
}
