//! A model of the znodes below a worker's root.

use std::collections::BTreeMap;

use base::SessionId;
use wire::{CreateMode, ErrorCode, Stat};

use super::observed::ObservedNode;
use super::write::{Reply, Write, acl};

/// A write's position among all writes of its worker.
pub type Ordinal = u64;

/// The expected state of a znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The data.
    pub data: Vec<u8>,
    /// The data version.
    pub version: i32,
    /// The index of the ACL.
    pub acl: usize,
    /// The ACL version.
    pub aversion: i32,
    /// The current number of children.
    pub children: i32,
    /// The number of children ever created, which is the next sequence number.
    pub children_created: i32,
    /// The owning session, or `SessionId::NONE` if the znode is not ephemeral.
    pub owner: SessionId,
    /// The write that created it.
    pub created_by: Ordinal,
    /// The write that last changed its data.
    pub written_by: Ordinal,
    /// The write that last created or deleted a child.
    pub children_changed_by: Ordinal,
}

impl Node {
    fn new(data: &[u8], acl: usize, owner: SessionId, by: Ordinal) -> Node {
        Node {
            data: data.to_vec(),
            version: 0,
            acl,
            aversion: 0,
            children: 0,
            children_created: 0,
            owner,
            created_by: by,
            written_by: by,
            children_changed_by: by,
        }
    }

    /// Returns true if the observed znode matches in all predictable fields.
    #[must_use]
    pub fn matches(&self, seen: &ObservedNode) -> bool {
        self.stat(&seen.stat) == seen.stat
            && seen.data.as_deref() == Some(&self.data)
            && seen.acl == acl(self.acl)
    }

    /// Returns the expected stat, with zxids and timestamps copied from `seen`.
    fn stat(&self, seen: &Stat) -> Stat {
        Stat {
            version: self.version,
            cversion: 2 * self.children_created - self.children,
            aversion: self.aversion,
            ephemeral_owner: self.owner.0,
            data_length: i32::try_from(self.data.len()).unwrap_or(i32::MAX),
            num_children: self.children,
            ..*seen
        }
    }
}

/// The predicted effect of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The expected reply.
    pub answer: Reply,
    /// The paths that were created, modified or deleted.
    pub touched: Vec<String>,
}

impl Outcome {
    fn failed(code: ErrorCode) -> Outcome {
        Outcome { answer: Reply::error(code), touched: Vec::new() }
    }
}

/// The origin of a write.
#[derive(Clone, Copy, Debug)]
pub struct Writer {
    /// The session.
    pub session: SessionId,
    /// The write's ordinal.
    pub ordinal: Ordinal,
}

/// A worker's root and its descendants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subtree {
    /// All znodes, keyed by path.
    pub nodes: BTreeMap<String, Node>,
}

impl Subtree {
    /// Creates a subtree that has only its root.
    #[must_use]
    pub fn new(root: &str) -> Subtree {
        Subtree { nodes: [(root.to_owned(), Node::new(b"", 0, SessionId::NONE, 0))].into() }
    }

    /// Applies a write, checking for errors in the same order as ZooKeeper.
    pub fn apply(&mut self, writer: Writer, write: &Write) -> Outcome {
        self.try_apply(writer, write).unwrap_or_else(Outcome::failed)
    }

    fn try_apply(&mut self, writer: Writer, write: &Write) -> Result<Outcome, ErrorCode> {
        match write {
            Write::Create { path, data, acl, mode, .. } => {
                let owner = if mode.is_ephemeral() { writer.session } else { SessionId::NONE };
                self.create(path, *mode, Node::new(data, *acl, owner, writer.ordinal))
            }
            Write::Delete { path, version } => self.delete(path, *version, writer.ordinal),
            Write::SetData { path, data, version } => {
                let node = self.node(path)?;
                check_version(*version, node.version)?;
                node.version += 1;
                node.data.clone_from(data);
                node.written_by = writer.ordinal;
                Ok(Outcome { answer: Reply::Set(node.version), touched: vec![path.clone()] })
            }
            Write::SetAcl { path, acl, version } => {
                let node = self.node(path)?;
                check_version(*version, node.aversion)?;
                node.aversion += 1;
                node.acl = *acl;
                Ok(Outcome { answer: Reply::Set(node.aversion), touched: vec![path.clone()] })
            }
            Write::Check { path, version } => {
                check_version(*version, self.node(path)?.version)?;
                Ok(Outcome { answer: Reply::Done, touched: Vec::new() })
            }
            Write::Multi(parts) => Ok(self.multi(writer, parts)),
            Write::Close => Ok(self.close(writer)),
        }
    }

    fn node(&mut self, path: &str) -> Result<&mut Node, ErrorCode> {
        self.nodes.get_mut(path).ok_or(ErrorCode::NoNode)
    }

    fn create(&mut self, path: &str, mode: CreateMode, node: Node) -> Result<Outcome, ErrorCode> {
        let parent_path = parent(path);
        let number = self.node(parent_path)?.children_created;
        let name =
            if mode.is_sequential() { format!("{path}{number:010}") } else { path.to_owned() };
        if self.nodes.contains_key(&name) {
            return Err(ErrorCode::NodeExists);
        }
        let parent = self.node(parent_path)?;
        if parent.owner != SessionId::NONE {
            return Err(ErrorCode::NoChildrenForEphemerals);
        }
        parent.children += 1;
        parent.children_created += 1;
        parent.children_changed_by = node.created_by;
        self.nodes.insert(name.clone(), node);
        let touched = vec![parent_path.to_owned(), name.clone()];
        Ok(Outcome { answer: Reply::Created(name), touched })
    }

    fn delete(&mut self, path: &str, version: i32, by: Ordinal) -> Result<Outcome, ErrorCode> {
        let node = self.node(path)?;
        check_version(version, node.version)?;
        if node.children > 0 {
            return Err(ErrorCode::NotEmpty);
        }
        Ok(Outcome { answer: Reply::Done, touched: self.remove(path, by) })
    }

    fn remove(&mut self, path: &str, by: Ordinal) -> Vec<String> {
        self.nodes.remove(path);
        let parent_path = parent(path);
        if let Some(parent) = self.nodes.get_mut(parent_path) {
            parent.children -= 1;
            parent.children_changed_by = by;
        }
        vec![parent_path.to_owned(), path.to_owned()]
    }

    fn multi(&mut self, writer: Writer, parts: &[Write]) -> Outcome {
        let mut trial = self.clone();
        let outcomes: Vec<Outcome> = parts.iter().map(|part| trial.apply(writer, part)).collect();
        let Some(bad) = outcomes.iter().position(|outcome| !outcome.answer.is_success()) else {
            *self = trial;
            let (answers, touched): (_, Vec<_>) =
                outcomes.into_iter().map(|outcome| (outcome.answer, outcome.touched)).unzip();
            return Outcome { answer: Reply::Multi(answers), touched: touched.concat() };
        };
        let answers = outcomes.into_iter().enumerate().map(|(n, outcome)| match n {
            n if n < bad => Reply::Failed(0),
            n if n == bad => outcome.answer,
            _ => Reply::error(ErrorCode::RuntimeInconsistency),
        });
        Outcome { answer: Reply::Multi(answers.collect()), touched: Vec::new() }
    }

    fn close(&mut self, writer: Writer) -> Outcome {
        let ephemerals: Vec<String> = self.ephemerals(writer.session).cloned().collect();
        let touched = ephemerals.iter().flat_map(|path| self.remove(path, writer.ordinal));
        Outcome { answer: Reply::Done, touched: touched.collect() }
    }

    /// Returns the paths of a session's ephemerals.
    pub fn ephemerals(&self, session: SessionId) -> impl Iterator<Item = &String> {
        self.nodes.iter().filter(move |(_, node)| node.owner == session).map(|(path, _)| path)
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

fn check_version(version: i32, actual: i32) -> Result<(), ErrorCode> {
    if version == -1 || version == actual { Ok(()) } else { Err(ErrorCode::BadVersion) }
}
