//! Application settings in the layout of Spring Cloud Zookeeper.
//!
//! A write is one multi with version checks, retried on conflict (optimistic concurrency). It
//! always sets the context's own znode too, so concurrent writers conflict.

mod subtree;
mod watch;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;
use std::{fs, io};

use platform::file::{DATA_FILE_MODE, NewFile};
use rookeeper_client::{Create, Delete, ErrorCode, MultiError, Node, Set, Zxid};

use crate::error::{At, Error};
use crate::sessions::{SessionHandle, Sessions, join, parent_of};

pub use watch::SettingsWatch;

/// Spring Cloud's name for the context that applies to all applications.
const DEFAULT_CONTEXT: &str = "application";

/// How long to wait for a server before falling back to the cache file.
const CACHE_FALLBACK_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of attempts when concurrent writers conflict.
const ATTEMPTS_MAX: u32 = 100;

/// The error codes that indicate a concurrent write.
const CONFLICTS: [ErrorCode; 4] =
    [ErrorCode::NodeExists, ErrorCode::NoNode, ErrorCode::BadVersion, ErrorCode::NotEmpty];

/// Layered application settings, compatible with Spring Cloud Zookeeper.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/configuration.rs")]
/// ```
///
/// # Lookup order
/// For the application `orders` with the profile `production`, a key comes from the first of these
/// contexts that has it: `/config/orders,production`, `/config/orders`,
/// `/config/application,production`, `/config/application`. The key is the path below the context,
/// with dots in place of slashes.
///
/// # Guarantees
/// Settings that are [published](Configuration::publish) together are seen together, unless they
/// exceed one reply or the server is older than 3.6. A watcher sees states in order. It may skip
/// short-lived states, but never the latest.
#[derive(Clone, Debug)]
pub struct Configuration {
    sessions: Sessions,
    root: String,
    application: String,
    profiles: Vec<String>,
    file: Option<PathBuf>,
    if_version: Option<Zxid>,
}

impl Configuration {
    /// Returns a handle to the settings of `application`. Later profiles take precedence.
    #[must_use]
    pub fn new(sessions: &Sessions, application: &str, profiles: &[&str]) -> Configuration {
        Configuration {
            // A context that was deleted when empty and then recreated would lose its version.
            sessions: sessions.clone().with_persistent_parents(),
            root: "/config".to_owned(),
            application: application.to_owned(),
            profiles: profiles.iter().map(|profile| (*profile).to_owned()).collect(),
            file: None,
            if_version: None,
        }
    }

    /// Sets the root path. The default is `/config`.
    #[must_use]
    pub fn at(mut self, root: &str) -> Configuration {
        root.clone_into(&mut self.root);
        self
    }

    /// Saves loaded settings to `file`, and falls back to it when no server is reachable.
    ///
    /// A new file is closed to other users, and an existing one keeps its permissions.
    /// [`Settings::cache_error`] reports a failure to write the file.
    #[must_use]
    pub fn cache_file(mut self, file: &Path) -> Configuration {
        self.file = Some(file.to_owned());
        self
    }

    /// Makes writes conditional: they fail with [`Error::Changed`] if the context was modified
    /// after this [version](Settings::version).
    #[must_use]
    pub fn if_version(mut self, version: Zxid) -> Configuration {
        self.if_version = Some(version);
        self
    }

    /// Returns the paths of the contexts that are read, highest precedence first.
    #[must_use]
    pub fn contexts(&self) -> Vec<String> {
        let mut contexts = Vec::new();
        for name in [self.application.as_str(), DEFAULT_CONTEXT] {
            let profiles = self.profiles.iter().rev();
            contexts.extend(profiles.map(|profile| format!("{name},{profile}")));
            contexts.push(name.to_owned());
        }
        contexts.dedup();
        contexts.iter().map(|name| join(&self.root, name)).collect()
    }

    /// Loads the current settings.
    ///
    /// # Errors
    /// Returns an error if they cannot be read and there is no cache file to fall back to.
    pub async fn load(&self) -> Result<Settings, Error> {
        if let Some(cached) = self.read_cache() {
            let session = self.sessions.current();
            let has_no_server = tokio::select! {
                lookup = session.client.exists(&self.root) => {
                    lookup.is_err_and(|error| error.code() == Some(ErrorCode::ConnectionLoss))
                }
                () = session.sleep(CACHE_FALLBACK_TIMEOUT) => true,
            };
            if has_no_server {
                return Ok(cached);
            }
        }

        let contexts = self.contexts();
        let read = self.sessions.run_across_sessions(|session| {
            let contexts = contexts.clone();
            Box::pin(async move { subtree::read(&session, &contexts).await })
        });

        match read.await {
            Ok(nodes) => {
                let mut settings = Settings::from_nodes(&contexts, &nodes);
                settings.cache_error =
                    self.write_cache(&settings).err().map(|error| error.to_string());
                Ok(settings)
            }
            Err(error) if error.is_transient_in_session() => self.read_cache().ok_or(error),
            Err(error) => Err(error),
        }
    }

    fn write_cache(&self, settings: &Settings) -> io::Result<()> {
        let Some(path) = &self.file else { return Ok(()) };
        let new = NewFile::create(path, DATA_FILE_MODE)?;
        // The owner may have chosen who reads the file.
        if let Some(earlier) = fs::symlink_metadata(path).ok().filter(fs::Metadata::is_file) {
            new.file().set_permissions(earlier.permissions())?;
        }

        new.file().write_all(&serde_json::to_vec_pretty(&settings.values)?)?;
        new.publish(true)
    }

    fn read_cache(&self) -> Option<Settings> {
        let values = serde_json::from_slice(&fs::read(self.file.as_ref()?).ok()?).ok()?;
        Some(Settings { values, is_stale: true, ..Settings::default() })
    }

    /// Returns a stream of the current settings and then of each change.
    pub fn follow(&self) -> SettingsWatch {
        SettingsWatch::new(self.clone())
    }

    /// Atomically changes several settings of one context. A value of `None` deletes the key.
    ///
    /// `part` names the context, such as `orders`, `orders,production` or `application`.
    ///
    /// # Errors
    /// Returns an error if the update fails. After a lost connection, it may have been applied.
    pub async fn publish(&self, part: &str, changes: &[(&str, Option<&str>)]) -> Result<(), Error> {
        self.change(part, changes, true).await.map(drop)
    }

    /// Atomically replaces all settings of the context `part`.
    ///
    /// # Errors
    /// See [`Configuration::publish`].
    pub async fn replace(&self, part: &str, settings: &[(&str, &str)]) -> Result<(), Error> {
        self.apply(part, settings, true).await.map(drop)
    }

    /// Atomically sets these settings of the context `part`, and returns what changed, sorted by
    /// key. With `prune`, all other settings of the context are deleted.
    ///
    /// # Errors
    /// See [`Configuration::publish`].
    pub async fn apply(
        &self,
        part: &str,
        settings: &[(&str, &str)],
        prune: bool,
    ) -> Result<Vec<SettingChange>, Error> {
        let changes: Vec<_> = settings.iter().map(|(key, value)| (*key, Some(*value))).collect();
        let before = self.change(part, &changes, !prune).await?.values;
        let mut after = if prune { BTreeMap::new() } else { before.clone() };
        after.extend(settings.iter().map(|(key, value)| (key.replace('/', "."), (*value).into())));
        let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        let compare = |key: &String| {
            let old = before.get(key).cloned();
            let new = after.get(key).cloned();
            (old != new).then(|| SettingChange { key: key.clone(), old, new })
        };
        Ok(keys.into_iter().filter_map(compare).collect())
    }

    /// Applies `changes` and returns the settings that the context had just before.
    async fn change(
        &self,
        part: &str,
        changes: &[(&str, Option<&str>)],
        keep_others: bool,
    ) -> Result<Settings, Error> {
        let context = join(&self.root, part);
        let session = self.sessions.current();
        let mut attempts = 0;
        loop {
            attempts += 1;
            session.ensure(&context).await?;
            let existing = subtree::read(&session, std::slice::from_ref(&context)).await?;
            if self.if_version.is_some_and(|since| version_of(&existing) > since) {
                return Err(Error::Changed { path: context });
            }

            let wanted = wanted(&context, &existing, changes, keep_others);
            match publish(&session, &context, &existing, &wanted).await {
                // Another client wrote concurrently. Retry.
                Err(MultiError::Part { code, .. })
                    if CONFLICTS.contains(&code) && attempts < ATTEMPTS_MAX => {}
                published => {
                    published.at(&context)?;
                    return Ok(Settings::from_nodes(&[context], &existing));
                }
            }
        }
    }
}

/// Returns the desired value of each affected znode, or `None` if its setting is deleted.
fn wanted<'v>(
    context: &str,
    existing: &BTreeMap<String, Node>,
    changes: &[(&str, Option<&'v str>)],
    keep_others: bool,
) -> BTreeMap<String, Option<&'v str>> {
    let below = || existing.keys().filter(|path| *path != context);
    let mut wanted: BTreeMap<String, Option<&str>> = BTreeMap::new();
    if !keep_others {
        wanted.extend(below().map(|path| (path.clone(), None)));
    }

    for (key, value) in changes {
        let key = key.replace('/', ".");
        // The key `a.b` may be stored as `a.b`, as `a/b`, or as both.
        let mut places = below().filter(|path| key_of(context, path) == key).cloned();
        let place = places.next().unwrap_or_else(|| join(context, &key));
        wanted.extend(places.map(|path| (path, None)));
        wanted.insert(place, *value);
    }
    wanted
}

/// A write to one znode, with the expected version if the znode exists.
#[derive(Debug, PartialEq, Eq)]
enum Step<'v> {
    Create(&'v str),
    Set(&'v str, i32),
    Delete(i32),
}

/// Plans the writes that produce `wanted`, children before parents.
fn steps<'v>(
    context: &str,
    existing: &BTreeMap<String, Node>,
    wanted: &BTreeMap<String, Option<&'v str>>,
) -> Vec<(String, Step<'v>)> {
    let mut steps = Vec::new();
    let mut children: BTreeMap<&str, i32> =
        existing.iter().map(|(path, node)| (path.as_str(), node.stat.num_children)).collect();
    for (path, node) in existing.iter().rev().filter(|(path, _)| *path != context) {
        let is_empty = children.get(path.as_str()) == Some(&0);
        let version = node.stat.version;
        let step = match wanted.get(path) {
            Some(Some(value)) => Step::Set(value, version),
            Some(None) if is_empty => Step::Delete(version),
            // A znode with children stays, with empty data.
            Some(None) => Step::Set("", version),
            // The znode existed only as a parent of the deleted ones.
            None if is_empty && node.data.is_empty() && node.stat.num_children > 0 => {
                Step::Delete(version)
            }
            None => continue,
        };

        if let Step::Delete(_) = step
            && let Some(count) = children.get_mut(parent_of(path))
        {
            *count -= 1;
        }
        steps.push((path.clone(), step));
    }

    let new = wanted.iter().filter(|(path, _)| !existing.contains_key(*path));
    steps.extend(new.filter_map(|(path, value)| Some((path.clone(), Step::Create((*value)?)))));
    steps
}

async fn publish(
    session: &SessionHandle,
    context: &str,
    existing: &BTreeMap<String, Node>,
    wanted: &BTreeMap<String, Option<&str>>,
) -> Result<(), MultiError> {
    let steps = steps(context, existing, wanted);
    let mut multi = session.client.multi();
    for (path, step) in &steps {
        multi = match step {
            Step::Create(value) => {
                multi.create(Create::new(path, value.as_bytes()).acl(&session.acl))
            }
            Step::Set(value, version) => {
                multi.set(Set::new(path, value.as_bytes()).version(*version))
            }
            Step::Delete(version) => multi.delete(Delete::new(path).version(*version)),
        };
    }

    // Every publication ends by rewriting the context's znode, which notifies all watchers. Its
    // data is not a setting.
    let (own, version) =
        existing.get(context).map_or((&[][..], -1), |node| (&node.data, node.stat.version));
    multi.set(Set::new(context, own).version(version)).await.map(drop)
}

/// Returns the last transaction that changed one of `nodes` or its list of children. A context that
/// was created but never used is ignored.
fn version_of(nodes: &BTreeMap<String, Node>) -> Zxid {
    let is_used =
        |node: &&Node| node.stat.version != 0 || node.stat.cversion != 0 || !node.data.is_empty();
    let used = nodes.values().filter(is_used);
    let changed = used.map(|node| node.stat.mzxid.max(node.stat.pzxid));
    changed.max().unwrap_or(Zxid::ZERO)
}

fn key_of(context: &str, path: &str) -> String {
    let below = path.strip_prefix(context).unwrap_or_default();
    below.trim_start_matches('/').replace('/', ".")
}

/// A setting that [`Configuration::apply`] added, changed or deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingChange {
    /// The key.
    pub key: String,
    /// The previous value; `None` if the setting was added.
    pub old: Option<String>,
    /// The new value; `None` if the setting was deleted.
    pub new: Option<String>,
}

/// A snapshot of an application's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<String, String>,
    version: Zxid,
    is_stale: bool,
    cache_error: Option<String>,
}

impl Settings {
    fn from_nodes(contexts: &[String], nodes: &BTreeMap<String, Node>) -> Settings {
        let mut values = BTreeMap::new();
        for context in contexts {
            for (path, node) in nodes {
                let is_below = path.strip_prefix(context).is_some_and(|rest| rest.starts_with('/'));
                let is_value = !node.data.is_empty() || node.stat.num_children == 0;
                if is_below && is_value {
                    let value = || String::from_utf8_lossy(&node.data).into_owned();
                    values.entry(key_of(context, path)).or_insert_with(value);
                }
            }
        }
        Settings { values, version: version_of(nodes), ..Settings::default() }
    }

    /// Returns the zxid of the last change to any of the settings.
    ///
    /// Later snapshots have greater versions, unless the servers have lost their data. Settings
    /// from the cache file have version zero.
    #[must_use]
    pub fn version(&self) -> Zxid {
        self.version
    }

    /// Returns all settings by key.
    #[must_use]
    pub fn all(&self) -> &BTreeMap<String, String> {
        &self.values
    }

    /// Returns the value of `key`, if it is set.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// Parses the value of `key`, or returns `None` if it is not set.
    ///
    /// # Errors
    /// Returns an error if the value does not parse as `T`.
    pub fn parse<T: FromStr>(&self, key: &str) -> Result<Option<T>, T::Err> {
        self.get(key).map(str::parse).transpose()
    }

    /// Returns the error, if any, from saving these settings to the [cache
    /// file](Configuration::cache_file).
    #[must_use]
    pub fn cache_error(&self) -> Option<&str> {
        self.cache_error.as_deref()
    }

    /// Returns `true` if the settings come from the cache file because no server was reachable.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.is_stale
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(data: &str, num_children: i32) -> Node {
        let mut node = Node { data: data.as_bytes().to_vec(), ..Node::default() };
        node.stat.num_children = num_children;
        node
    }

    #[test]
    fn publish_removes_obsolete_znodes() {
        let existing = [("/c", "", 3), ("/c/a", "", 1), ("/c/a/b", "1", 0), ("/c/a.b", "2", 0)];
        let existing =
            existing.map(|(path, data, children)| (path.to_owned(), node(data, children)));
        let existing = BTreeMap::from(existing);
        let steps = |changes: &[(&str, Option<&'static str>)], keep_others| {
            let wanted = wanted("/c", &existing, changes, keep_others);
            let steps = steps("/c", &existing, &wanted);
            steps.into_iter().map(|(path, step)| format!("{path} {step:?}")).collect::<Vec<_>>()
        };
        // Both znodes of the key are deleted, and so is the parent that only one of them needed.
        let gone = ["/c/a/b Delete(0)", "/c/a.b Delete(0)", "/c/a Delete(0)"];
        assert_eq!(steps(&[("a.b", None)], true), gone);
        assert_eq!(steps(&[], false), gone);
        let set = ["/c/a/b Delete(0)", "/c/a.b Set(\"3\", 0)", "/c/a Delete(0)"];
        assert_eq!(steps(&[("a/b", Some("0")), ("a.b", Some("3"))], true), set);
        assert_eq!(
            steps(&[("a", Some("x")), ("new/one", Some("y"))], true),
            ["/c/a Set(\"x\", 0)", "/c/new.one Create(\"y\")"]
        );
    }

    #[test]
    fn most_specific_context_wins() {
        let contexts = ["/c/a,dev", "/c/a", "/c/application"].map(str::to_owned);
        let nodes = [
            ("/c/a", "ignored", 3),
            ("/c/a/x", "own", 0),
            ("/c/a/empty", "", 0),
            ("/c/a/pool", "", 1),
            ("/c/a/pool/size", "5", 0),
            ("/c/a,dev/pool.size", "7", 0),
            ("/c/application/x", "all", 0),
            ("/c/application/y", "all", 1),
        ];
        let nodes = nodes.map(|(path, data, children)| (path.to_owned(), node(data, children)));
        let settings = Settings::from_nodes(&contexts, &nodes.into());
        let all: Vec<(&str, &str)> =
            settings.all().iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        assert_eq!(all, [("empty", ""), ("pool.size", "7"), ("x", "own"), ("y", "all")]);
        assert_eq!(settings.parse::<u32>("pool.size"), Ok(Some(7)));
        assert!(settings.parse::<u32>("x").is_err());
    }
}
