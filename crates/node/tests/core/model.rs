//! A deliberately simple reference model of ZooKeeper: every write copies the tree, all versions
//! are kept, and queries scan the whole tree.

use std::collections::BTreeMap;

use base::Zxid;
use rookeeper_scripts::reply;
use wire::{ErrorCode, Stat};

use crate::request::{Access, Caller, ModelRequest};
use crate::world::printed_time;

#[derive(Clone, Debug)]
struct Node {
    data: String,
    access: Access,
    stat: Stat,
    /// Children ever created.
    created: i32,
}

type Nodes = BTreeMap<String, Node>;

/// A change to a node, which can trigger watches.
#[derive(Clone, Debug)]
struct Change {
    event: &'static str,
    path: String,
    access: Access,
    parent_access: Access,
}

/// The tree after one transaction, with that transaction's changes and reply.
struct Version {
    nodes: Nodes,
    changes: Vec<Change>,
    answer: String,
}

fn parent(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

fn name(session: i64) -> String {
    format!("{session:#x}")
}

fn stat_text(stat: &Stat) -> String {
    let mut text = String::new();
    reply::show_stat_of(stat, reply::Style { name: &name, time: printed_time }, &mut text);
    text
}

/// Every version of the tree.
pub struct Model {
    /// Indexed by zxid.
    versions: Vec<Version>,
}

impl Model {
    /// Starts with the server's initial tree.
    pub fn new() -> Model {
        let node = |children| {
            // The cversion that clients see is offset by the built-in children.
            let stat = Stat { num_children: children, cversion: -children, ..Stat::default() };
            Node { data: String::new(), access: Access::All, stat, created: 0 }
        };
        let mut nodes = Nodes::from([("/".into(), node(1)), ("/zookeeper".into(), node(2))]);
        for child in ["/zookeeper/config", "/zookeeper/quota"] {
            nodes.insert(child.into(), node(0));
        }
        Model { versions: vec![Version { nodes, changes: vec![], answer: String::new() }] }
    }

    pub fn zxid(&self) -> i64 {
        i64::try_from(self.versions.len()).unwrap() - 1
    }

    fn at(&self, zxid: i64) -> &Version {
        &self.versions[usize::try_from(zxid).unwrap()]
    }

    /// The reply to the write `zxid`.
    pub fn answer(&self, zxid: i64) -> &str {
        &self.at(zxid).answer
    }

    /// The current paths with their data and stats, except for `/zookeeper` and its children.
    pub fn nodes(&self) -> impl Iterator<Item = (&str, &str, Stat)> {
        let nodes = &self.at(self.zxid()).nodes;
        let own = nodes.iter().filter(|(path, _)| !path.starts_with("/zookeeper"));
        own.map(|(path, node)| (path.as_str(), node.data.as_str(), node.stat))
    }

    /// Executes a write, and returns its zxid.
    pub fn write(&mut self, caller: Caller, wall_ms: i64, request: &ModelRequest) -> i64 {
        let zxid = self.zxid() + 1;
        let nodes = self.at(self.zxid()).nodes.clone();
        let mut attempt = Attempt { nodes, changes: vec![], caller, zxid: Zxid(zxid), wall_ms };
        let answer = match attempt.execute(request) {
            Ok(output) => format!("ok{output}"),
            Err(code) => {
                attempt.nodes = self.at(zxid - 1).nodes.clone();
                attempt.changes.clear();
                match request {
                    ModelRequest::Multi(parts) => self.failed_multi(&attempt, parts),
                    _ => code.name().into(),
                }
            }
        };
        let Attempt { nodes, changes, .. } = attempt;
        self.versions.push(Version { nodes, changes, answer });
        zxid
    }

    /// The per-operation results of a failed multi.
    fn failed_multi(&self, before: &Attempt, parts: &[ModelRequest]) -> String {
        let mut again = Attempt { nodes: before.nodes.clone(), changes: vec![], ..*before };
        let mut output = String::from("ok");
        let mut failed = false;
        for part in parts {
            output += "; ";
            output += match again.execute(part) {
                _ if failed => ErrorCode::RuntimeInconsistency.name(),
                Ok(_) => "undone",
                Err(code) => {
                    failed = true;
                    code.name()
                }
            };
        }
        output
    }

    /// Records a transaction that changes no node, such as createSession.
    pub fn idle(&mut self, answer: &str) -> i64 {
        let nodes = self.at(self.zxid()).nodes.clone();
        self.versions.push(Version { nodes, changes: vec![], answer: answer.into() });
        self.zxid()
    }

    /// The reply to a read at version `zxid`.
    pub fn read(&self, zxid: i64, caller: Caller, request: &ModelRequest) -> String {
        let nodes = &self.at(zxid).nodes;
        let find = |path: &str| match nodes.get(path) {
            None => Err(ErrorCode::NoNode),
            Some(node) if node.access.permits_read(caller) => Ok(node),
            Some(_) => Err(ErrorCode::NoAuth),
        };
        let output = match request {
            ModelRequest::Exists { path, .. } => find(path).map(|node| stat_text(&node.stat)),
            ModelRequest::GetData { path, .. } => {
                find(path).map(|node| format!(" \"{}\"{}", node.data, stat_text(&node.stat)))
            }
            ModelRequest::GetChildren { path, .. } => find(path).map(|node| {
                let children = nodes.keys().filter(|child| parent(child) == path && *child != "/");
                let names: Vec<&str> =
                    children.map(|child| child.rsplit_once('/').unwrap().1).collect();
                format!(" [{}]{}", names.join(" "), stat_text(&node.stat))
            }),
            ModelRequest::GetEphemerals => {
                let own = nodes.iter().filter(|(_, n)| n.stat.ephemeral_owner == caller.session);
                let paths: Vec<&str> = own.map(|(path, _)| path.as_str()).collect();
                Ok(format!(" [{}]", paths.join(" ")))
            }
            ModelRequest::Sync => Ok(" /any".into()),
            ModelRequest::Undecodable(_) => Err(ErrorCode::MarshallingError),
            _ => Ok(String::new()),
        };
        output.map_or_else(|code| code.name().into(), |output| format!("ok{output}"))
    }
}

/// A write in progress on a copy of the tree.
struct Attempt {
    nodes: Nodes,
    changes: Vec<Change>,
    caller: Caller,
    zxid: Zxid,
    wall_ms: i64,
}

impl Attempt {
    fn execute(&mut self, request: &ModelRequest) -> Result<String, ErrorCode> {
        match request {
            ModelRequest::Create { .. } => self.create(request),
            ModelRequest::Delete { path, version } => {
                self.delete(path, *version)?;
                Ok(String::new())
            }
            ModelRequest::SetData { path, data, version } => self.set_data(path, data, *version),
            ModelRequest::SetAcl { path, access, version } => {
                let caller = self.caller;
                let node = self.nodes.get_mut(path).ok_or(ErrorCode::NoNode)?;
                permitted(node.access.permits_change(caller))?;
                expected(node.stat.aversion, *version)?;
                node.stat.aversion += 1;
                node.access = *access;
                Ok(stat_text(&node.stat))
            }
            ModelRequest::Check { path, version } => {
                let node = self.nodes.get(path).ok_or(ErrorCode::NoNode)?;
                permitted(node.access.permits_read(self.caller))?;
                expected(node.stat.version, *version)?;
                Ok(String::new())
            }
            ModelRequest::Multi(parts) => {
                let mut output = String::new();
                for part in parts {
                    let name = part.line().split(' ').next().unwrap().to_owned();
                    output += &format!("; {name}{}", self.execute(part)?);
                }
                Ok(if parts.is_empty() { "; no results".into() } else { output })
            }
            ModelRequest::CloseSession => {
                let owned = self.nodes.iter();
                let owned = owned.filter(|(_, n)| n.stat.ephemeral_owner == self.caller.session);
                let owned: Vec<String> = owned.map(|(path, _)| path.clone()).collect();
                owned.iter().for_each(|path| self.remove(path));
                Ok(String::new())
            }
            ModelRequest::Undecodable(_) => Err(ErrorCode::MarshallingError),
            read => panic!("{read:?} is no write"),
        }
    }

    fn create(&mut self, request: &ModelRequest) -> Result<String, ErrorCode> {
        let ModelRequest::Create { path, data, ephemeral, sequential, access } = request else {
            unreachable!()
        };
        let parent_node = self.nodes.get(parent(path)).ok_or(ErrorCode::NoNode)?;
        permitted(parent_node.access.permits_change(self.caller))?;
        let path = match sequential {
            true => format!("{path}{:010}", parent_node.created),
            false => path.clone(),
        };
        if self.nodes.contains_key(&path) {
            return Err(ErrorCode::NodeExists);
        }
        if parent_node.stat.ephemeral_owner != 0 {
            return Err(ErrorCode::NoChildrenForEphemerals);
        }
        let stat = Stat {
            czxid: self.zxid,
            mzxid: self.zxid,
            pzxid: self.zxid,
            ctime: self.wall_ms,
            mtime: self.wall_ms,
            ephemeral_owner: if *ephemeral { self.caller.session } else { 0 },
            data_length: i32::try_from(data.len()).unwrap(),
            ..Stat::default()
        };
        let node = Node { data: data.clone(), access: *access, stat, created: 0 };
        self.nodes.insert(path.clone(), node);
        let parent_node = self.nodes.get_mut(parent(&path)).unwrap();
        parent_node.created += 1;
        parent_node.stat.cversion += 1;
        parent_node.stat.num_children += 1;
        parent_node.stat.pzxid = self.zxid;
        self.record_change("NodeCreated", &path);
        Ok(format!(" {path}{}", stat_text(&stat)))
    }

    fn delete(&mut self, path: &str, version: i32) -> Result<(), ErrorCode> {
        if path == "/" {
            return Err(ErrorCode::BadArguments);
        }
        let parent_node = self.nodes.get(parent(path)).ok_or(ErrorCode::NoNode)?;
        permitted(parent_node.access.permits_change(self.caller))?;
        let node = self.nodes.get(path).ok_or(ErrorCode::NoNode)?;
        expected(node.stat.version, version)?;
        if node.stat.num_children > 0 {
            return Err(ErrorCode::NotEmpty);
        }
        self.remove(path);
        Ok(())
    }

    fn remove(&mut self, path: &str) {
        self.record_change("NodeDeleted", path);
        self.nodes.remove(path);
        let parent_node = self.nodes.get_mut(parent(path)).unwrap();
        parent_node.stat.cversion += 1;
        parent_node.stat.num_children -= 1;
        parent_node.stat.pzxid = self.zxid;
    }

    fn set_data(&mut self, path: &str, data: &str, version: i32) -> Result<String, ErrorCode> {
        let caller = self.caller;
        let node = self.nodes.get_mut(path).ok_or(ErrorCode::NoNode)?;
        permitted(node.access.permits_change(caller))?;
        expected(node.stat.version, version)?;
        node.data = data.into();
        node.stat.data_length = i32::try_from(data.len()).unwrap();
        node.stat.version += 1;
        node.stat.mzxid = self.zxid;
        node.stat.mtime = self.wall_ms;
        let stat = node.stat;
        self.record_change("NodeDataChanged", path);
        Ok(stat_text(&stat))
    }

    fn record_change(&mut self, event: &'static str, path: &str) {
        let access = self.nodes[path].access;
        let parent_access = self.nodes[parent(path)].access;
        self.changes.push(Change { event, path: path.into(), access, parent_access });
    }
}

fn permitted(permitted: bool) -> Result<(), ErrorCode> {
    if permitted { Ok(()) } else { Err(ErrorCode::NoAuth) }
}

fn expected(version: i32, expected: i32) -> Result<(), ErrorCode> {
    if expected == -1 || expected == version { Ok(()) } else { Err(ErrorCode::BadVersion) }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Once,
    Persistent,
    Recursive,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Watch {
    path: String,
    of_children: bool,
    kind: Kind,
}

/// The watches of one connection, as of one zxid.
pub struct Watcher {
    caller: Caller,
    watches: Vec<Watch>,
    /// Events have been computed up to this zxid.
    zxid: i64,
}

impl Watcher {
    pub fn new(caller: Caller, zxid: i64) -> Watcher {
        Watcher { caller, watches: vec![], zxid }
    }

    pub fn zxid(&self) -> i64 {
        self.zxid
    }

    /// The events of the next transaction.
    pub fn next(&mut self, model: &Model) -> Vec<String> {
        self.zxid += 1;
        let mut events = vec![];
        for change in &model.at(self.zxid).changes {
            self.fire(change, &mut events);
        }
        events
    }

    fn fire(&mut self, change: &Change, events: &mut Vec<String>) {
        let Change { event, path, .. } = change;
        let output = self.take(path, false) | (*event == "NodeDeleted" && self.take(path, true));
        if output && change.access.permits_read(self.caller) {
            events.push(format!("event {event} {path} @{}", self.zxid));
        }
        let parent_node = parent(path);
        if *event != "NodeDataChanged"
            && self.take(parent_node, true)
            && change.parent_access.permits_read(self.caller)
        {
            events.push(format!("event NodeChildrenChanged {parent_node} @{}", self.zxid));
        }
    }

    /// Returns true if a watch matches, and removes the matching one-shot watches.
    fn take(&mut self, path: &str, of_children: bool) -> bool {
        let below = |top: &str| top == "/" || path == top || path.starts_with(&format!("{top}/"));
        let hit = |watch: &Watch| {
            watch.of_children == of_children
                && (watch.path == path || (watch.kind == Kind::Recursive && below(&watch.path)))
        };
        let output = self.watches.iter().any(hit);
        self.watches.retain(|watch| !(hit(watch) && watch.kind == Kind::Once));
        output
    }

    fn add(&mut self, path: &str, of_children: bool, kind: Kind) {
        let watch = Watch { path: path.into(), of_children, kind };
        if !self.watches.contains(&watch) {
            self.watches.push(watch);
        }
    }

    /// Updates the watches for an answered read. Returns the expected reply if it depends on the
    /// watches rather than the tree.
    pub fn answered(&mut self, request: &ModelRequest, answer: &str) -> Option<&'static str> {
        let ok = answer.starts_with("ok");
        let missing = answer == ErrorCode::NoNode.name();
        match request {
            ModelRequest::Exists { path, watch: true } if ok || missing => {
                self.add(path, false, Kind::Once);
            }
            ModelRequest::GetData { path, watch: true } if ok => self.add(path, false, Kind::Once),
            ModelRequest::GetChildren { path, watch: true } if ok => {
                self.add(path, true, Kind::Once)
            }
            ModelRequest::AddWatch { path, recursive: true } => {
                self.add(path, false, Kind::Recursive)
            }
            ModelRequest::AddWatch { path, .. } => {
                self.add(path, false, Kind::Persistent);
                self.add(path, true, Kind::Persistent);
            }
            ModelRequest::RemoveWatches { path } => {
                let before = self.watches.len();
                self.watches.retain(|watch| watch.path != *path);
                let found = self.watches.len() < before;
                return Some(if found { "ok" } else { ErrorCode::NoWatcher.name() });
            }
            _ => {}
        }
        None
    }

    /// Restores data, exist and child watches on `path`, and returns the events that fire at once.
    pub fn catch_up(&mut self, model: &Model, since: i64, path: &str) -> Vec<String> {
        let node = model.at(self.zxid).nodes.get(path);
        let may_read = node.is_none_or(|node| node.access.permits_read(self.caller));
        let (data, child) = match node.map(|node| node.stat) {
            None => ("NodeDeleted", "NodeDeleted"),
            Some(stat) => (
                if stat.mzxid > Zxid(since) { "NodeDataChanged" } else { "" },
                if stat.pzxid > Zxid(since) { "NodeChildrenChanged" } else { "" },
            ),
        };
        let exist = if node.is_some() { "NodeCreated" } else { "" };
        let mut events = vec![];
        for (event, of_children) in [(data, false), (exist, false), (child, true)] {
            match event {
                "" => self.add(path, of_children, Kind::Once),
                _ if may_read => events.push(format!("event {event} {path} @-1")),
                _ => {}
            }
        }
        events
    }
}
