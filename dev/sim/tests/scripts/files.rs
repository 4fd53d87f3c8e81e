//! The commands that change or show files and trees. A volume is the disk of a host, given by its
//! number, or a backup, given by a name.

use std::collections::{BTreeMap, BTreeSet};

use node::zab::EnsembleId;
use rookeeper_scripts::command::Words;
use sim::volume::{self, name_of};
use sim::{ScriptedCluster, open_directory};
use storage::{Access, Disk, FakeDisk, LogReader, LogStep};
use tree::Tree;
use wire::LogEntry;

use crate::syntax::{check_options, host, hosts};

#[derive(Default)]
pub struct Files {
    pub backups: BTreeMap<String, FakeDisk>,
    remembered: BTreeMap<usize, FakeDisk>,
    /// The ensemble ids that have been printed, in that order.
    ids: Vec<EnsembleId>,
}

impl Files {
    pub const COMMANDS: [&str; 13] = [
        "id",
        "wipe",
        "initialize",
        "copy",
        "remove",
        "empty",
        "cleanup",
        "restore",
        "recover",
        "remember",
        "changes",
        "files",
        "tree",
    ];

    /// Runs one of [`Files::COMMANDS`], and returns its output.
    pub fn run(&mut self, cluster: &mut ScriptedCluster, words: &[&str]) -> Vec<String> {
        if words[0] == "copy" {
            self.copy(cluster, &words[1..]);
            return Vec::new();
        }
        let run = |host: usize| {
            let line = self.run_on(cluster, words[0], host, &words[2..])?;
            Some(format!("{}: {line}", host + 1))
        };
        hosts(words[1]).into_iter().filter_map(run).collect()
    }

    fn run_on(
        &mut self,
        cluster: &mut ScriptedCluster,
        command: &str,
        host: usize,
        words: &[&str],
    ) -> Option<String> {
        let disk = cluster.disk(host).clone();
        match (command, words) {
            ("wipe", []) => cluster.replace_disk(host, FakeDisk::new()),
            ("initialize", []) => {
                open_directory(&disk).unwrap().create_initialize_marker().unwrap()
            }
            ("remove", [pattern]) => {
                let paths = matching(&disk, pattern);
                assert!(!paths.is_empty(), "no file matches {pattern}");
                paths.iter().for_each(|path| disk.remove(path).unwrap());
            }
            ("empty", [pattern]) => {
                let paths = matching(&disk, pattern);
                assert!(!paths.is_empty(), "no file matches {pattern}");
                for path in paths {
                    disk.open(&path, Access::Write).unwrap().set_len(0).unwrap();
                }
            }
            ("cleanup", []) => _ = volume::clean_up(&disk, 3),
            ("restore", [source]) => {
                let restored = volume::restore(&self.source(cluster, source)).unwrap();
                cluster.replace_disk(host, restored);
            }
            ("restore", [source, "online"]) => {
                cluster.restore_online(host, &self.source(cluster, source)).unwrap();
            }
            ("recover", [subcommand]) => {
                assert!(!cluster.is_running(host), "the server is running");
                recover(&disk, subcommand);
            }
            ("recover", ["new-id", id]) => {
                assert!(!cluster.is_running(host), "the server is running");
                let id = EnsembleId(id.parse().unwrap());
                engine::set_ensemble_id(&open_directory(&disk).unwrap(), id).unwrap();
            }
            ("remember", []) => _ = self.remembered.insert(host, volume::copy(&disk)),
            ("changes", []) => return Some(changes(&self.remembered[&host], &disk)),
            ("id", []) => return Some(self.show_id(&disk)),
            ("files", [pattern]) => {
                let paths = matching(&disk, pattern);
                return Some(list(paths.iter().map(|path| name_of(path).to_owned()), "none"));
            }
            ("tree", []) if cluster.is_running(host) => return Some(cluster.with_tree(host, show)),
            ("tree", [] | ["stored"]) => return Some(show_stored(&disk)),
            ("tree", ["replaced"]) => return Some(show_replaced(&disk)),
            ("tree", ["truncated"]) => return Some(show_truncated(&disk)),
            _ => panic!("{command} does not take {words:?}"),
        }
        None
    }

    /// Ids are random, so they are numbered.
    fn show_id(&mut self, disk: &FakeDisk) -> String {
        let stored = engine::read_identity(&open_directory(&volume::copy(disk)).unwrap()).unwrap();
        let Some(identity) = stored.map(|stored| stored.identity) else { return "no id".into() };
        if !self.ids.contains(&identity.id) {
            self.ids.push(identity.id);
        }
        let number = 1 + self.ids.iter().position(|id| *id == identity.id).unwrap();
        format!("id {number}, {}", if identity.is_committed { "committed" } else { "proposed" })
    }

    fn source(&self, cluster: &ScriptedCluster, word: &str) -> FakeDisk {
        self.backups.get(word).unwrap_or_else(|| cluster.disk(host(word))).clone()
    }

    fn copy(&mut self, cluster: &ScriptedCluster, words: &[&str]) {
        check_options(&words[2..], &["only", "except"]);
        let (args, from) = (Words::new(words), self.source(cluster, words[0]));
        let mut paths = matching(&from, args.value("only").unwrap_or("*"));
        paths.retain(|path| !args.value("except").is_some_and(|it| matches(name_of(path), it)));
        assert!(!paths.is_empty(), "there is nothing to copy");
        let to = match words[1].starts_with(char::is_numeric) {
            true => cluster.disk(host(words[1])),
            false => &*self.backups.entry(words[1].into()).or_default(),
        };
        paths.iter().for_each(|path| volume::copy_file(&from, to, path));
    }
}

fn recover(disk: &FakeDisk, subcommand: &str) {
    let directory = open_directory(disk).unwrap();
    match subcommand {
        "resync" => _ = directory.archive_data().unwrap(),
        "accept-restored" => directory.accept_restored_files().unwrap(),
        "keep-history" => directory.lift_quarantine().unwrap(),
        other => panic!("recover has no subcommand {other}"),
    }
}

/// True if the name matches one of a list of patterns, each of which may end with `*`.
fn matches(name: &str, patterns: &str) -> bool {
    patterns.split(',').any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => name == pattern,
    })
}

fn matching(disk: &FakeDisk, patterns: &str) -> Vec<std::path::PathBuf> {
    disk.paths().into_iter().filter(|path| matches(name_of(path), patterns)).collect()
}

fn list(items: impl Iterator<Item = String>, if_empty: &str) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() { if_empty.into() } else { items.join(", ") }
}

fn changes(before: &FakeDisk, after: &FakeDisk) -> String {
    let paths: BTreeSet<_> = before.paths().into_iter().chain(after.paths()).collect();
    let changed = paths.iter().filter_map(|path| {
        let verb = match (before.content(path), after.content(path)) {
            (old, new) if old == new => return None,
            (None, _) => "added",
            (_, None) => "removed",
            _ => "changed",
        };
        Some(format!("{verb} {}", name_of(path)))
    });
    list(changed, "no file changed")
}

/// The znodes outside `/zookeeper`, with their data.
fn show(tree: &Tree) -> String {
    let (mut found, mut paths) = (BTreeSet::new(), vec![String::new()]);
    while let Some(path) = paths.pop() {
        let node = tree.node(if path.is_empty() { "/" } else { &path }).unwrap();
        let children = node.children().map(|name| format!("{path}/{name}"));
        paths.extend(children.filter(|child| child != "/zookeeper"));
        found.insert(match node.data().unwrap_or_default() {
            [] => path,
            data => format!("{path} \"{}\"", String::from_utf8_lossy(data)),
        });
    }
    list(found.into_iter().filter(|line| !line.is_empty()), "empty")
}

fn show_stored(disk: &FakeDisk) -> String {
    volume::read_tree(disk).map_or_else(|error| error.to_string(), |(tree, _)| show(&tree))
}

/// The tree in the logs and snapshots that were kept as `replaced.*`.
fn show_replaced(disk: &FakeDisk) -> String {
    let kept = volume::replaced_files(disk);
    if kept.paths().is_empty() { "no file was kept".into() } else { show_stored(&kept) }
}

/// The paths that the transactions in `truncated.*` begin with.
fn show_truncated(disk: &FakeDisk) -> String {
    let mut paths = Vec::new();
    for file in matching(disk, "truncated.*,replaced.truncated.*") {
        let mut reader = LogReader::open(disk, &file).unwrap();
        while let LogStep::Entry(entry) = reader.step().unwrap() {
            let path = LogEntry::leading_path(entry.payload);
            paths.extend(path.map(|path| String::from_utf8_lossy(path).into_owned()));
        }
    }
    list(paths.into_iter(), "no znode was truncated")
}
