//! `zkSnapShotToolkit.sh`, `zkSnapshotComparer.sh` and `zkSnapshotRecursiveSummaryToolkit.sh`.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use base::Zxid;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use storage::{Compression, FileName, RealDisk, SnapshotFile, load_snapshot};
use tree::Tree;

use crate::dates;
use crate::escape::escape_json;
use crate::options::{Choice, Options, flag, value};
use crate::progress::Progress;
use crate::terminal::{Failure, complain, say};

const USAGE: &str = "USAGE: SnapshotFormatter [-d|-json] snapshot_file
       -d dump the data for each znode
       -json dump znode info in json format";

/// What a snapshot holds, and the zxid that its name has.
fn load(path: &str) -> Result<(Tree, Zxid), Failure> {
    let file = Path::new(path);
    if !file.exists() {
        return Err(Failure::new(2, format!("File '{path}' does not exist.")));
    }
    if file.is_dir() {
        return Err(Failure::new(2, format!("'{path}' is a directory. it must be a file.")));
    }
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    // A copy may have any name; what it is packed with stands at the end.
    let (zxid, compression) = match FileName::parse(&name) {
        Some(FileName::Snapshot(zxid, compression)) => (zxid, compression),
        _ if name.ends_with(".gz") => (Zxid(-1), Compression::Gzip),
        _ if name.ends_with(".snappy") => (Zxid(-1), Compression::Snappy),
        _ => (Zxid(-1), Compression::None),
    };
    let bytes = file.metadata().map_or(0, |metadata| metadata.len());
    let snapshot = SnapshotFile { path: file.to_owned(), zxid, compression, bytes };
    let options = tree::Options { digest_disabled: true, ..tree::Options::default() };
    let mut progress = Progress::bytes("reading the snapshot", bytes);
    let loaded = load_snapshot(&RealDisk, &snapshot, options, &mut |read| progress.reach(read));
    let loaded = loaded.map_err(|error| Failure::new(1, error.to_string()))?;
    Ok((loaded.tree, zxid))
}

/// All znodes, parents before their children, in the order of their names.
fn walk(tree: &Tree, path: &str, see: &mut impl FnMut(&str)) {
    see(path);
    for child in children(tree, path) {
        walk(tree, &child, see);
    }
}

fn children(tree: &Tree, path: &str) -> Vec<String> {
    let parent = path.trim_end_matches('/');
    let names = tree.node(path).into_iter().flat_map(|node| node.children());
    let mut paths: Vec<String> = names.map(|name| format!("{parent}/{name}")).collect();
    paths.sort();
    paths
}

fn data_len(tree: &Tree, path: &str) -> usize {
    tree.node(path).and_then(|node| node.data()).map_or(0, <[u8]>::len)
}

/// Shows all that is in a snapshot.
///
/// # Errors
/// What is to be complained of.
pub fn show(arguments: &[String]) -> Result<(), Failure> {
    let is_given = |option: &str| arguments.iter().any(|argument| argument == option);
    let mut files =
        arguments.iter().filter(|argument| !["-d", "-json"].contains(&argument.as_str()));
    let (Some(file), None) = (files.next(), files.next()) else {
        return Err(Failure::new(2, USAGE));
    };
    let (shows_data, is_json) = (is_given("-d"), is_given("-json"));
    let (tree, zxid) = load(file)?;
    if shows_data && is_json {
        let text = "Cannot specify both data dump (-d) and json mode (-json) in same call";
        return Err(Failure::new(2, text));
    }
    if is_json {
        say(&escape_json(&as_json(&tree)));
        return Ok(());
    }
    say(&format!("ZNode Details (count={}):", tree.node_count()));
    let mut last = zxid;
    walk(&tree, "/", &mut |path| {
        let Some(node) = tree.node(path) else { return };
        let stat = node.stat_persisted();
        last = last.max(stat.mzxid).max(stat.pzxid);
        let data = node.data().unwrap_or_default();
        let data = match shows_data {
            true => format!("data = {}", BASE64.encode(data)),
            false => format!("dataLength = {}", data.len()),
        };
        say(&format!(
            "----\n{path}\n  cZxid = {}\n  ctime = {}\n  mZxid = {}\n  mtime = {}\n  pZxid = {}\n  cversion = {}\n  \
             dataVersion = {}\n  aclVersion = {}\n  ephemeralOwner = {}\n  {data}",
            hex(stat.czxid.0),
            dates::plain(stat.ctime),
            hex(stat.mzxid.0),
            dates::plain(stat.mtime),
            hex(stat.pzxid.0),
            stat.cversion,
            stat.version,
            stat.aversion,
            hex(stat.ephemeral_owner),
        ));
    });
    say("----\nSession Details (sid, timeout, ephemeralCount):");
    let mut sessions: Vec<_> = tree.sessions().collect();
    sessions.sort_unstable_by_key(|(session, _)| session.0);
    for (session, timeout_ms) in sessions {
        let count = tree.ephemerals(session).count();
        say(&format!("{}, {timeout_ms}, {count}", hex(session.0)));
    }
    say(&format!("----\nLast zxid: 0x{:x}", last.0));
    Ok(())
}

fn hex(number: i64) -> String {
    format!("0x{number:014x}")
}

/// In the form that `ncdu` reads.
fn as_json(tree: &Tree) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    let mut text = format!(
        "[1,0,{{\"progname\":\"SnapshotFormatter.java\",\"progver\":\"0.01\",\"timestamp\":{now}}}"
    );
    let mut number = 1000;
    node_as_json(tree, "/", &mut number, &mut text);
    text + "]"
}

fn node_as_json(tree: &Tree, path: &str, number: &mut usize, text: &mut String) {
    *number += 1;
    let name = if path == "/" { path } else { path.rsplit('/').next().unwrap_or_default() };
    let (name, length) = (serde_json::Value::from(name), data_len(tree, path));
    let children = children(tree, path);
    let open = if children.is_empty() { "" } else { "[" };
    let _ = write!(
        text,
        ",{open}{{\"name\":{name},\"asize\":{length},\"dsize\":{length},\"dev\":0,\"ino\":{number}}}"
    );
    children.iter().for_each(|child| node_as_json(tree, child, number, text));
    if !children.is_empty() {
        text.push(']');
    }
}

const SUMMARY_USAGE: &str = "USAGE:

SnapshotRecursiveSummary  <snapshot_file>  <starting_node>  <max_depth>

snapshot_file:    path to the zookeeper snapshot
starting_node:    the path in the zookeeper tree where the traversal should begin
max_depth:        how deep what is below is shown; 0 is everything, and all of it is counted in any case";

/// Shows how much is below each znode that has children.
///
/// # Errors
/// What is to be complained of.
pub fn summarize(arguments: &[String]) -> Result<(), Failure> {
    let [file, start, depth] = arguments else { return Err(Failure::new(2, SUMMARY_USAGE)) };
    let depth: usize = depth.parse().map_err(|_| Failure::new(2, SUMMARY_USAGE))?;
    let (tree, _) = load(file)?;
    if tree.node(start).is_none() {
        return Err(Failure::new(1, format!("there is no {start} in {file}")));
    }
    let mut text = String::new();
    sum(&tree, start, 0, depth, &mut text);
    say(&text);
    Ok(())
}

/// How many znodes there are, this one included, and how long their data is.
fn sum(tree: &Tree, path: &str, level: usize, depth: usize, text: &mut String) -> (usize, usize) {
    let (mut count, mut bytes) = (1, data_len(tree, path));
    let mut below = String::new();
    let children = children(tree, path);
    for child in &children {
        let (child_count, child_bytes) = sum(tree, child, level + 1, depth, &mut below);
        (count, bytes) = (count + child_count, bytes + child_bytes);
    }
    if !children.is_empty() && (depth == 0 || level <= depth) {
        let dashes = "--".repeat(level);
        let others = count - 1;
        let _ = write!(
            text,
            "{dashes} {path}\n{dashes}   children: {others}\n{dashes}   data: {bytes}\n{below}"
        );
    }
    (count, bytes)
}

const COMPARE: &[Choice] = &[
    value("l", "(Required) The left snapshot file.").or("left"),
    value("r", "(Required) The right snapshot file.").or("right"),
    value("b", "(Required) The node data delta size threshold, in bytes, for printing the node.")
        .or("bytes"),
    value(
        "n",
        "(Required) The descendant node delta size threshold, in nodes, for printing the node.",
    )
    .or("nodes"),
    flag("d", "Use debug output.").or("debug"),
    flag("i", "Enter interactive mode.").or("interactive"),
];

/// What somebody may type, in ZooKeeper's words.
const MENU: &str = "- Press enter to move to print current depth layer;
- Type a number to jump to and print all nodes at a given depth;
- Enter an ABSOLUTE path to print the immediate subtree of a node. Path must start with '/'.";

/// How much is at and below a znode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Weight {
    bytes: i64,
    descendants: i64,
}

/// The znodes of a snapshot by their depth.
struct Layers(Vec<BTreeMap<String, Weight>>);

impl Layers {
    fn load(path: &str) -> Result<Layers, Failure> {
        let begun = Instant::now();
        let (tree, _) = load(path)?;
        let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
        say(&format!(
            "Deserialized snapshot in {name} in {:.6} seconds",
            begun.elapsed().as_secs_f64()
        ));
        let begun = Instant::now();
        let mut layers = Layers(Vec::new());
        layers.weigh(&tree, "/", 0);
        say(&format!("Processed data tree in {:.6} seconds", begun.elapsed().as_secs_f64()));
        Ok(layers)
    }

    fn weigh(&mut self, tree: &Tree, path: &str, depth: usize) -> Weight {
        let bytes = i64::try_from(data_len(tree, path)).unwrap_or(i64::MAX);
        let mut weight = Weight { bytes, descendants: 0 };
        for child in children(tree, path) {
            let below = self.weigh(tree, &child, depth + 1);
            weight.bytes += below.bytes;
            weight.descendants += below.descendants + 1;
        }
        if self.0.len() <= depth {
            self.0.resize(depth + 1, BTreeMap::new());
        }
        // There the root has no name.
        let name = if path == "/" { "" } else { path };
        self.0[depth].insert(name.to_owned(), weight);
        weight
    }

    /// Those at a depth.
    fn layer(&self, depth: usize) -> impl Iterator<Item = (&String, &Weight)> {
        self.0.get(depth).into_iter().flatten()
    }

    /// The children of a znode; none if there is no such znode.
    fn below(&self, path: &str) -> Option<impl Iterator<Item = (&String, &Weight)>> {
        let (depth, parent) = (path.matches('/').count(), format!("{path}/"));
        self.0.get(depth)?.get(path)?;
        Some(self.layer(depth + 1).filter(move |(child, _)| child.starts_with(&parent)))
    }

    fn say(&self) {
        let count: usize = self.0.iter().map(BTreeMap::len).sum();
        let bytes = self.0.first().and_then(|root| root.get("")).map_or(0, |root| root.bytes);
        let mut text =
            format!("Node count: {count}\nTotal size: {bytes}\nMax depth: {}\n", self.0.len());
        for (depth, layer) in self.0.iter().enumerate() {
            let _ = writeln!(text, "Count of nodes at depth {depth}: {}", layer.len());
        }
        say(&text);
    }
}

/// Says where two snapshots differ by more than some bytes or znodes.
///
/// # Errors
/// What is to be complained of.
pub fn compare(arguments: &[String]) -> Result<(), Failure> {
    let given = Options::any(COMPARE).read(arguments).map_err(|text| Failure::new(2, text))?;
    let missing: Vec<&str> =
        COMPARE[..4].iter().map(|option| option.name).filter(|option| !given.has(option)).collect();
    if !missing.is_empty() {
        let plural = if missing.len() == 1 { "" } else { "s" };
        complain(&format!("Missing required option{plural}: {}", missing.join(", ")));
        let options = COMPARE
            .iter()
            .map(|option| format!(" -{},--{}   {}", option.name, option.long, option.what));
        say(&format!("usage: zkSnapshotComparer.sh\n{}", options.collect::<Vec<_>>().join("\n")));
        return Err(Failure::new(2, ""));
    }
    let threshold = |option| {
        let text = given.value(option).unwrap_or_default();
        text.parse::<i64>().map_err(|_| Failure::new(1, format!("For input string: \"{text}\"")))
    };
    let limit = Weight { bytes: threshold("b")?, descendants: threshold("n")? };
    say("Successfully parsed options!");
    let left = Layers::load(given.value("l").unwrap_or_default())?;
    let right = Layers::load(given.value("r").unwrap_or_default())?;
    left.say();
    right.say();
    let (is_debug, is_interactive) = (given.has("d"), given.has("i"));
    let comparison = Comparison { limit, is_debug, shows_equal: is_debug || is_interactive };
    let depths = left.0.len().max(right.0.len());
    if is_interactive {
        comparison.converse(&left, &right, depths)?;
    } else {
        comparison.say_limit();
        (0..depths).for_each(|depth| comparison.say_layer(&left, &right, depth));
    }
    say("All layers compared.");
    Ok(())
}

/// How two snapshots are compared.
struct Comparison {
    /// What differs by no more is left out.
    limit: Weight,
    is_debug: bool,
    /// Unless that is said, too.
    shows_equal: bool,
}

impl Comparison {
    fn say_limit(&self) {
        let Weight { bytes, descendants } = self.limit;
        say(&format!(
            "Printing analysis for nodes difference larger than {bytes} bytes or node count difference larger than {descendants}."
        ));
    }

    fn say_layer(&self, left: &Layers, right: &Layers, depth: usize) {
        say(&format!("Analysis for depth {depth}"));
        self.say_all(left.layer(depth), right.layer(depth));
    }

    /// Says what it is asked for, until it has come to the last depth or nobody asks any more.
    fn converse(&self, left: &Layers, right: &Layers, depths: usize) -> Result<(), Failure> {
        let (mut depth, last) = (0, depths.saturating_sub(1));
        let mut lines = io::stdin().lines();
        while depth < depths {
            say(&format!("Current depth is {depth}\n{MENU}"));
            let Some(line) = lines.next() else { return Err(Failure::new(1, "")) };
            let line = line.map_err(|error| Failure::new(1, error.to_string()))?;
            self.say_limit();
            let number = line.parse::<i64>();
            match number.map(|wanted| usize::try_from(wanted).ok().filter(|it| *it < depths)) {
                _ if line.is_empty() => {
                    self.say_layer(left, right, depth);
                    depth += 1;
                }
                _ if line.starts_with('/') => {
                    say(&format!("Analysis for node {line}"));
                    match (left.below(&line), right.below(&line)) {
                        (None, None) => say(&format!(
                            "Path {line} is neither found in left tree nor right tree."
                        )),
                        (left, right) => {
                            self.say_all(left.into_iter().flatten(), right.into_iter().flatten());
                        }
                    }
                }
                Ok(Some(wanted)) => {
                    depth = wanted;
                    self.say_layer(left, right, depth);
                }
                Ok(None) => {
                    say(&format!("Depth must be in range [0, {last}]"));
                    continue;
                }
                Err(_) => say(&format!(
                    "Input {line} is not valid. Depth must be in range [0, {last}]. Path must be an absolute path which starts with '/'."
                )),
            }
            say("");
        }
        Ok(())
    }

    /// Goes through both in the order of their paths.
    fn say_all<'w>(
        &self,
        left: impl Iterator<Item = (&'w String, &'w Weight)>,
        right: impl Iterator<Item = (&'w String, &'w Weight)>,
    ) {
        let (mut left, mut right) = (left.peekable(), right.peekable());
        loop {
            let order = match (left.peek(), right.peek()) {
                (None, None) => return,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some((one, _)), Some((other, _))) => {
                    let order = one.cmp(other);
                    if self.is_debug {
                        let word = match order {
                            Ordering::Less => "left is less",
                            Ordering::Equal => "same",
                            Ordering::Greater => "right is less",
                        };
                        say(&format!("Comparing {one} to {other}\n{word}"));
                    }
                    order
                }
            };
            let one = left.next_if(|_| order.is_le());
            self.say_difference(one, right.next_if(|_| order.is_ge()));
        }
    }

    fn say_difference(&self, left: Option<(&String, &Weight)>, right: Option<(&String, &Weight)>) {
        let exceeds = |bytes: i64, descendants: i64| {
            bytes.abs() > self.limit.bytes || descendants.abs() > self.limit.descendants
        };
        match (left, right) {
            (Some((path, left)), Some((_, right))) => {
                let bytes = right.bytes - left.bytes;
                let descendants = right.descendants - left.descendants;
                if exceeds(bytes, descendants) {
                    say(&format!(
                        "Node {path} found in both trees. Delta: {bytes} bytes, {descendants} descendants"
                    ));
                } else if self.shows_equal {
                    let (left, right) = (left.bytes, right.bytes);
                    say(&format!("Filtered node {path} of left size {left}, right size {right}"));
                }
            }
            (Some((path, weight)), None) | (None, Some((path, weight))) => {
                let side = if left.is_some() { "left" } else { "right" };
                let Weight { bytes, descendants } = *weight;
                if exceeds(bytes, descendants) {
                    say(&format!(
                        "Node {path} found only in {side} tree. Descendant size: {bytes}. Descendant count: {descendants}"
                    ));
                } else if self.shows_equal {
                    say(&format!("Filtered {side} node {path} of size {bytes}"));
                }
            }
            (None, None) => {}
        }
    }
}
