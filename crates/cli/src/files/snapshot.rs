//! `zkSnapShotToolkit.sh`, `zkSnapshotComparer.sh` and `zkSnapshotRecursiveSummaryToolkit.sh`.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use base::Zxid;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use command::options::{OptionSpec, Options, flag, value};
use command::{CommandError, CommandResult, Progress, dates, eprint_line, print_line};
use formats::escape::escape_json;
use inspect::usage::{Totals, Usage, ZnodeSize, identify_snapshot};
use storage::{RealDisk, load_snapshot};
use tree::Tree;

use super::ToolArguments;
use crate::common::output::exit_like_apache;

const USAGE: &str = "USAGE: SnapshotFormatter [-d|-json] snapshot_file
       -d dump the data for each znode
       -json dump znode info in json format";

/// The subcommands of `etcdctl snapshot` and `consul snapshot`, and what does their work here.
const OF_RELATIVES: [(&[&str], &str); 3] = [
    (
        &["save", "create", "take", "backup"],
        "`rookeeper backup --config ZOO.CFG ARCHIVE` saves a server's data; for a plain `rookeeper \
         server`, write `--data-dir rookeeper-data` in place of --config",
    ),
    (&["restore", "load"], "`rookeeper restore --config ZOO.CFG ARCHIVE` restores a backup"),
    (&["status", "inspect", "verify"], "`rookeeper restore --check ARCHIVE` verifies a backup"),
];

/// Loads a snapshot. Returns the tree and the zxid in the file name.
fn load(path: &str) -> CommandResult<(Tree, Zxid)> {
    let snapshot = identify_snapshot(Path::new(path)).map_err(CommandError::usage)?;

    let options = tree::Options { digest_disabled: true, ..tree::Options::default() };
    let mut progress = Progress::bytes("reading the snapshot", snapshot.bytes);
    let loaded =
        load_snapshot(&RealDisk, &snapshot, options, &mut |read| progress.set_position(read));
    let loaded = loaded.map_err(CommandError::new)?;
    Ok((loaded.tree, snapshot.zxid))
}

/// Visits a subtree in preorder, with children sorted by name.
fn walk(tree: &Tree, path: &str, visit: &mut impl FnMut(&str)) {
    // A tree can be deeper than the call stack.
    let mut pending = vec![path.to_owned()];
    while let Some(path) = pending.pop() {
        visit(&path);
        pending.extend(children(tree, &path).into_iter().rev());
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

/// Print the contents of a snapshot file, as zkSnapShotToolkit.sh does.
///
/// -d also prints the data of each znode, in base64. -json prints the tree in the format of
/// ncdu.
#[derive(clap::Args)]
#[command(override_usage = "rookeeper snapshot [-d | -json] FILE")]
#[command(after_help = "Example:\n  rookeeper snapshot -d data/version-2/snapshot.0")]
pub struct Snapshot {
    #[command(flatten)]
    tool: ToolArguments,
}

impl Snapshot {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        Ok(exit_like_apache(show(&self.tool.arguments)))
    }
}

/// Fails with a hint if the first word is a subcommand of another tool, and no file.
fn check_guess(arguments: &[String]) -> CommandResult {
    let Some(word) = arguments.first().filter(|word| !Path::new(word).exists()) else {
        return Ok(());
    };
    match OF_RELATIVES.iter().find(|(names, _)| names.contains(&word.as_str())) {
        Some((_, hint)) => {
            Err(CommandError::usage("this command only prints a snapshot file").advise(hint))
        }
        None => Ok(()),
    }
}

/// Prints the znodes and sessions in a snapshot.
///
/// # Errors
/// Returns an error if the arguments are invalid or the snapshot cannot be loaded.
fn show(arguments: &[String]) -> CommandResult {
    check_guess(arguments)?;

    let is_given = |option: &str| arguments.iter().any(|argument| argument == option);
    let mut files =
        arguments.iter().filter(|argument| !["-d", "-json"].contains(&argument.as_str()));
    let (Some(file), None) = (files.next(), files.next()) else {
        return Err(CommandError::usage(USAGE));
    };

    let shows_data = is_given("-d");
    let is_json = is_given("-json");
    let (tree, zxid) = load(file)?;
    if shows_data && is_json {
        let text = "Cannot specify both data dump (-d) and json mode (-json) in same call";
        return Err(CommandError::usage(text));
    }

    if is_json {
        print_line(&escape_json(&as_json(&tree)));
        return Ok(());
    }

    print_line(&format!("ZNode Details (count={}):", tree.node_count()));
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
        print_line(&format!(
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

    print_line("----\nSession Details (sid, timeout, ephemeralCount):");
    let mut sessions: Vec<_> = tree.sessions().collect();
    sessions.sort_unstable_by_key(|(session, _)| session.0);
    for (session, timeout_ms) in sessions {
        let count = tree.ephemerals(session).count();
        print_line(&format!("{}, {timeout_ms}, {count}", hex(session.0)));
    }

    print_line(&format!("----\nLast zxid: 0x{:x}", last.0));
    Ok(())
}

fn hex(number: i64) -> String {
    format!("0x{number:014x}")
}

/// Formats the tree in the JSON format of `ncdu`.
fn as_json(tree: &Tree) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    let mut text = format!(
        "[1,0,{{\"progname\":\"SnapshotFormatter.java\",\"progver\":\"0.01\",\"timestamp\":{now}}}"
    );

    // As in `walk`, there is no recursion. `None` stands for the end of a directory.
    let mut pending = vec![Some("/".to_owned())];
    let mut number = 1000;
    while let Some(next) = pending.pop() {
        let Some(path) = next else {
            text.push(']');
            continue;
        };

        text.push(',');
        let children = children(tree, &path);
        if !children.is_empty() {
            text.push('[');
            pending.push(None);
            pending.extend(children.into_iter().rev().map(Some));
        }

        number += 1;
        text += &node_as_json(tree, &path, number);
    }
    text + "]"
}

fn node_as_json(tree: &Tree, path: &str, number: usize) -> String {
    let name = if path == "/" { path } else { path.rsplit('/').next().unwrap_or_default() };
    let name = serde_json::Value::from(name);
    let length = data_len(tree, path);
    format!("{{\"name\":{name},\"asize\":{length},\"dsize\":{length},\"dev\":0,\"ino\":{number}}}")
}

const SUMMARY_USAGE: &str = "USAGE:

SnapshotRecursiveSummary  <snapshot_file>  <starting_node>  <max_depth>

snapshot_file:    path to the zookeeper snapshot
starting_node:    the path in the zookeeper tree where the traversal should begin
max_depth:        maximum depth to print, or 0 for no limit; totals always cover the whole subtree";

/// Print the size of each subtree in a snapshot, as zkSnapshotRecursiveSummaryToolkit.sh does.
///
/// Starts at PATH and prints DEPTH levels; 0 prints all.
#[derive(clap::Args)]
#[command(override_usage = "rookeeper snapshot-sum FILE PATH DEPTH")]
#[command(after_help = "Example:\n  rookeeper snapshot-sum data/version-2/snapshot.0 / 2")]
pub struct SnapshotSum {
    #[command(flatten)]
    tool: ToolArguments,
}

impl SnapshotSum {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        Ok(exit_like_apache(summarize(&self.tool.arguments)))
    }
}

/// Prints the descendant count and data size of each znode that has children.
///
/// # Errors
/// Returns an error if the arguments are invalid, the snapshot cannot be loaded, or the starting
/// znode does not exist.
fn summarize(arguments: &[String]) -> CommandResult {
    let [file, start, depth] = arguments else { return Err(CommandError::usage(SUMMARY_USAGE)) };
    let depth: usize = depth.parse().map_err(|_| CommandError::usage(SUMMARY_USAGE))?;
    let (tree, _) = load(file)?;
    if tree.node(start).is_none() {
        return Err(CommandError::new(format!("znode {start} not found in {file}")));
    }

    // Apache's toolkit also takes an empty path for the root, and prints it so.
    let root = if start.is_empty() { "/" } else { start };
    let mut directories = Vec::new();
    for_each_subtree(&tree, root, |usage| {
        if usage.children > 0 && (depth == 0 || usage.depth <= depth) {
            directories.push(usage);
        }
    });
    directories.sort_unstable_by(|one, other| one.path.split('/').cmp(other.path.split('/')));

    let mut text = String::new();
    for Usage { path, depth, znodes, bytes, .. } in directories {
        let path = if depth == 0 { start } else { &path };
        let dashes = "--".repeat(depth);
        let others = znodes - 1;
        let _ = writeln!(
            text,
            "{dashes} {path}\n{dashes}   children: {others}\n{dashes}   data: {bytes}"
        );
    }
    print_line(&text);
    Ok(())
}

/// Passes the sums of `root` and of each of its descendants to `each`, children first.
fn for_each_subtree(tree: &Tree, root: &str, mut each: impl FnMut(Usage)) {
    let mut totals = Totals::new(&mut each);
    walk(tree, root, &mut |path| {
        let node = tree.node(path);
        totals.add(path, node.map(|it| ZnodeSize::from_stored(&it.stat_persisted(), it.data())));
    });

    if let Some(total) = totals.finish() {
        each(total);
    }
}

/// The options of `rookeeper snapshot-diff`.
pub const COMPARE: &[OptionSpec] = &[
    value("l", "(Required) The left snapshot file.").with_long("left"),
    value("r", "(Required) The right snapshot file.").with_long("right"),
    value("b", "(Required) The node data delta size threshold, in bytes, for printing the node.")
        .with_long("bytes"),
    value(
        "n",
        "(Required) The descendant node delta size threshold, in nodes, for printing the node.",
    )
    .with_long("nodes"),
    flag("d", "Use debug output.").with_long("debug"),
    flag("i", "Enter interactive mode.").with_long("interactive"),
];

/// The menu of interactive mode, as ZooKeeper prints it.
const MENU: &str = "- Press enter to move to print current depth layer;
- Type a number to jump to and print all nodes at a given depth;
- Enter an ABSOLUTE path to print the immediate subtree of a node. Path must start with '/'.";

/// The data bytes of a subtree, including its root, and the root's number of descendants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct SubtreeSize {
    bytes: i64,
    descendants: i64,
}

/// The znodes of a snapshot, grouped by depth.
struct Layers(Vec<BTreeMap<String, SubtreeSize>>);

impl Layers {
    fn load(path: &str) -> CommandResult<Layers> {
        let started = Instant::now();
        let (tree, _) = load(path)?;
        let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
        print_line(&format!(
            "Deserialized snapshot in {name} in {:.6} seconds",
            started.elapsed().as_secs_f64()
        ));

        let started = Instant::now();
        let mut layers = Layers(Vec::new());
        for_each_subtree(&tree, "/", |usage| layers.insert(usage));
        print_line(&format!(
            "Processed data tree in {:.6} seconds",
            started.elapsed().as_secs_f64()
        ));
        Ok(layers)
    }

    fn insert(&mut self, Usage { path, depth, znodes, bytes, .. }: Usage) {
        if self.0.len() <= depth {
            self.0.resize(depth + 1, BTreeMap::new());
        }

        // Apache's comparer names the root with an empty string.
        let name = if path == "/" { String::new() } else { path };
        let size =
            SubtreeSize { bytes: bytes.cast_signed(), descendants: znodes.cast_signed() - 1 };
        self.0[depth].insert(name, size);
    }

    /// Returns the znodes at a depth.
    fn layer(&self, depth: usize) -> impl Iterator<Item = (&String, &SubtreeSize)> {
        self.0.get(depth).into_iter().flatten()
    }

    /// Returns the children of a znode, or `None` if it does not exist.
    fn children_of(&self, path: &str) -> Option<impl Iterator<Item = (&String, &SubtreeSize)>> {
        let depth = path.matches('/').count();
        let parent = format!("{path}/");
        self.0.get(depth)?.get(path)?;
        Some(self.layer(depth + 1).filter(move |(child, _)| child.starts_with(&parent)))
    }

    fn print_summary(&self) {
        let count: usize = self.0.iter().map(BTreeMap::len).sum();
        let bytes = self.0.first().and_then(|root| root.get("")).map_or(0, |root| root.bytes);
        let mut text =
            format!("Node count: {count}\nTotal size: {bytes}\nMax depth: {}\n", self.0.len());
        for (depth, layer) in self.0.iter().enumerate() {
            let _ = writeln!(text, "Count of nodes at depth {depth}: {}", layer.len());
        }
        print_line(&text);
    }
}

/// Compare two snapshot files, as zkSnapshotComparer.sh does.
///
/// Prints the subtrees that differ by more than BYTES of data or NODES descendants. -d prints
/// every comparison, and -i asks what to compare next.
#[derive(clap::Args)]
#[command(override_usage = "rookeeper snapshot-diff -l LEFT -r RIGHT -b BYTES -n NODES [-d] [-i]")]
#[command(
    after_help = "Example:\n  rookeeper snapshot-diff -l snapshot.0 -r snapshot.2a -b 0 -n 0"
)]
pub struct SnapshotDiff {
    #[command(flatten)]
    tool: ToolArguments,
}

impl SnapshotDiff {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        Ok(exit_like_apache(compare(&self.tool.arguments)))
    }
}

/// Prints the subtrees in which two snapshots differ by more than a threshold of bytes or znodes.
///
/// # Errors
/// Returns an error if the arguments are invalid, a snapshot cannot be loaded, or interactive input
/// ends early.
fn compare(arguments: &[String]) -> CommandResult {
    let args = Options::any(COMPARE).parse(arguments).map_err(CommandError::usage)?;
    let missing: Vec<&str> =
        COMPARE[..4].iter().map(|option| option.name).filter(|option| !args.has(option)).collect();
    if !missing.is_empty() {
        let plural = if missing.len() == 1 { "" } else { "s" };
        eprint_line(&format!("Missing required option{plural}: {}", missing.join(", ")));
        let options = COMPARE
            .iter()
            .map(|option| format!(" -{},--{}   {}", option.name, option.long, option.description));
        print_line(&format!(
            "usage: zkSnapshotComparer.sh\n{}",
            options.collect::<Vec<_>>().join("\n")
        ));
        return Err(CommandError::usage(""));
    }

    let threshold = |option| {
        let text = args.value(option).unwrap_or_default();
        text.parse::<i64>().map_err(|_| CommandError::new(format!("For input string: \"{text}\"")))
    };
    let limit = SubtreeSize { bytes: threshold("b")?, descendants: threshold("n")? };
    print_line("Successfully parsed options!");

    let left = Layers::load(args.value("l").unwrap_or_default())?;
    let right = Layers::load(args.value("r").unwrap_or_default())?;
    left.print_summary();
    right.print_summary();

    let is_debug = args.has("d");
    let is_interactive = args.has("i");
    let comparison = Comparison { limit, is_debug, shows_equal: is_debug || is_interactive };
    let depths = left.0.len().max(right.0.len());
    if is_interactive {
        comparison.run_interactive(&left, &right, depths)?;
    } else {
        comparison.print_thresholds();
        (0..depths).for_each(|depth| comparison.print_layer(&left, &right, depth));
    }
    print_line("All layers compared.");
    Ok(())
}

/// The options of a snapshot comparison.
struct Comparison {
    /// Differences up to this threshold are filtered out.
    limit: SubtreeSize,
    is_debug: bool,
    /// True if filtered znodes are listed too.
    shows_equal: bool,
}

impl Comparison {
    fn print_thresholds(&self) {
        let SubtreeSize { bytes, descendants } = self.limit;
        print_line(&format!(
            "Printing analysis for nodes difference larger than {bytes} bytes or node count difference larger than {descendants}."
        ));
    }

    fn print_layer(&self, left: &Layers, right: &Layers, depth: usize) {
        print_line(&format!("Analysis for depth {depth}"));
        self.print_differences(left.layer(depth), right.layer(depth));
    }

    /// Prints the depths and paths that the user selects, until the last depth or the end of input.
    fn run_interactive(&self, left: &Layers, right: &Layers, depths: usize) -> CommandResult {
        let mut depth = 0;
        let last = depths.saturating_sub(1);
        let mut lines = io::stdin().lines();
        while depth < depths {
            print_line(&format!("Current depth is {depth}\n{MENU}"));
            let Some(line) = lines.next() else { return Err(CommandError::new("")) };
            let line = line.map_err(CommandError::new)?;

            self.print_thresholds();
            let number = line.parse::<i64>();
            match number.map(|wanted| usize::try_from(wanted).ok().filter(|it| *it < depths)) {
                _ if line.is_empty() => {
                    self.print_layer(left, right, depth);
                    depth += 1;
                }
                _ if line.starts_with('/') => {
                    print_line(&format!("Analysis for node {line}"));
                    match (left.children_of(&line), right.children_of(&line)) {
                        (None, None) => print_line(&format!(
                            "Path {line} is neither found in left tree nor right tree."
                        )),
                        (left, right) => {
                            self.print_differences(
                                left.into_iter().flatten(),
                                right.into_iter().flatten(),
                            );
                        }
                    }
                }
                Ok(Some(wanted)) => {
                    depth = wanted;
                    self.print_layer(left, right, depth);
                }
                Ok(None) => {
                    print_line(&format!("Depth must be in range [0, {last}]"));
                    continue;
                }
                Err(_) => print_line(&format!(
                    "Input {line} is not valid. Depth must be in range [0, {last}]. Path must be an absolute path which starts with '/'."
                )),
            }
            print_line("");
        }
        Ok(())
    }

    /// Merges two sequences that are sorted by path, and prints their differences.
    fn print_differences<'w>(
        &self,
        left: impl Iterator<Item = (&'w String, &'w SubtreeSize)>,
        right: impl Iterator<Item = (&'w String, &'w SubtreeSize)>,
    ) {
        let mut left = left.peekable();
        let mut right = right.peekable();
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
                        print_line(&format!("Comparing {one} to {other}\n{word}"));
                    }
                    order
                }
            };

            let one = left.next_if(|_| order.is_le());
            self.print_difference(one, right.next_if(|_| order.is_ge()));
        }
    }

    fn print_difference(
        &self,
        left: Option<(&String, &SubtreeSize)>,
        right: Option<(&String, &SubtreeSize)>,
    ) {
        let exceeds = |bytes: i64, descendants: i64| {
            bytes.abs() > self.limit.bytes || descendants.abs() > self.limit.descendants
        };

        match (left, right) {
            (Some((path, left)), Some((_, right))) => {
                let bytes = right.bytes - left.bytes;
                let descendants = right.descendants - left.descendants;
                if exceeds(bytes, descendants) {
                    print_line(&format!(
                        "Node {path} found in both trees. Delta: {bytes} bytes, {descendants} descendants"
                    ));
                } else if self.shows_equal {
                    let left = left.bytes;
                    let right = right.bytes;
                    print_line(&format!(
                        "Filtered node {path} of left size {left}, right size {right}"
                    ));
                }
            }
            (Some((path, size)), None) | (None, Some((path, size))) => {
                let side = if left.is_some() { "left" } else { "right" };
                let SubtreeSize { bytes, descendants } = *size;
                if exceeds(bytes, descendants) {
                    print_line(&format!(
                        "Node {path} found only in {side} tree. Descendant size: {bytes}. Descendant count: {descendants}"
                    ));
                } else if self.shows_equal {
                    print_line(&format!("Filtered {side} node {path} of size {bytes}"));
                }
            }
            (None, None) => {}
        }
    }
}
