//! A naming service: hierarchical names bound to JSON targets.

use std::collections::BTreeMap;

use rookeeper_client::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::cache::{Cache, Change};
use crate::error::Error;
use crate::nodes::persistent::PersistentNode;
use crate::sessions::{SessionHandle, Sessions, join};
use crate::values::counter::Counter;

/// Maximum number of lookups when following a chain of aliases.
const ALIASES_MAX: usize = 8;

/// The value that a name is bound to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Target {
    /// The addresses of the named resource.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// Application-defined attributes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// Another name to resolve instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
}

impl Target {
    /// Returns a target with these addresses.
    #[must_use]
    pub fn at(addresses: &[&str]) -> Target {
        let addresses = addresses.iter().map(|address| (*address).to_owned()).collect();
        Target { addresses, ..Target::default() }
    }

    /// Returns a target that refers to another name.
    #[must_use]
    pub fn alias(name: &str) -> Target {
        Target { alias: Some(name.to_owned()), ..Target::default() }
    }

    fn to_json(&self) -> String {
        // Serializing strings cannot fail.
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// A naming service that maps names to addresses, metadata or other names, and allocates unique
/// numbers.
///
/// # Examples
/// ```
#[doc = include_str!("../examples/recipes/names.rs")]
/// ```
///
/// # Lifetime of bindings
/// A [binding](Names::bind) lasts until it is replaced or removed. An [ephemeral
/// binding](Names::bind_while_alive) ends with its owner, even if another client has rebound the
/// name since. An alias is followed at the time of each lookup.
#[derive(Clone, Debug)]
pub struct Names {
    sessions: Sessions,
    root: String,
}

impl Names {
    /// Returns a handle to the names under `path`. Counters are stored under `PATH-numbers`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Names {
        // A parent may be a bound name itself, so it must not be a container.
        Names { sessions: sessions.clone().with_persistent_parents(), root: path.to_owned() }
    }

    fn path(&self, name: &str) -> String {
        join(&self.root, name.trim_matches('/'))
    }

    /// Binds `name` to `target`, replacing any previous binding.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be written.
    pub async fn bind(&self, name: &str, target: &Target) -> Result<(), Error> {
        self.sessions.current().write(&self.path(name), target.to_json().as_bytes()).await
    }

    /// Binds `name` to `target` for as long as the returned value lives.
    pub fn bind_while_alive(&self, name: &str, target: &Target) -> PersistentNode {
        PersistentNode::new(&self.sessions, &self.path(name), target.to_json().as_bytes())
    }

    /// Removes the binding of `name`, if any.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be deleted.
    pub async fn unbind(&self, name: &str) -> Result<(), Error> {
        let session = self.sessions.current();
        let path = self.path(name);
        match session.remove(&path).await {
            // Names below this one stay bound.
            Err(error) if error.code() == Some(ErrorCode::NotEmpty) => {
                session.write(&path, b"").await
            }
            removed => removed,
        }
    }

    /// Resolves `name`, following aliases. Returns `None` if it is unbound.
    ///
    /// # Errors
    /// Returns an error if a binding cannot be read, or the aliases form a cycle or too long a
    /// chain.
    pub async fn resolve(&self, name: &str) -> Result<Option<Target>, Error> {
        let session = self.sessions.current();
        let mut name = name.to_owned();
        for _ in 0..ALIASES_MAX {
            match self.read(&session, &self.path(&name)).await? {
                Some(Target { alias: Some(other), .. }) => name = other,
                target => return Ok(target),
            }
        }
        Err(Error::foreign(&self.path(&name), "the alias chain is too long or has a cycle"))
    }

    async fn read(&self, session: &SessionHandle, path: &str) -> Result<Option<Target>, Error> {
        let Some(node) = session.get(path).await? else { return Ok(None) };
        if node.data.is_empty() {
            return Ok(None);
        }
        let target = serde_json::from_slice(&node.data);
        target.map(Some).map_err(|error| Error::foreign(path, error.to_string()))
    }

    /// Returns the sorted names directly below `name`, or below the root if `name` is empty.
    ///
    /// # Errors
    /// Returns an error if the names cannot be listed.
    pub async fn list(&self, name: &str) -> Result<Vec<String>, Error> {
        let dir = if name.is_empty() { self.root.clone() } else { self.path(name) };
        let mut names = self.sessions.current().children(&dir).await?;
        names.sort();
        Ok(names)
    }

    /// Returns a cache of all names. Each [`Change`] carries a target as JSON.
    pub fn follow(&self) -> Cache {
        Cache::tree(&self.sessions, &self.root)
    }

    /// Decodes a change from [`follow`](Names::follow) into a name and its new target, which is
    /// `None` if the name was unbound.
    #[must_use]
    pub fn decode_change(&self, change: &Change) -> Option<(String, Option<Target>)> {
        let (entry, exists) = match change {
            // The name was unbound, but its znode stays because it has children.
            Change::Updated { old, new } if new.data.is_empty() => (old, false),
            Change::Added(entry) | Change::Updated { new: entry, .. } => (entry, true),
            Change::Removed(entry) => (entry, false),
            Change::Complete | Change::Restarted => return None,
        };
        let target: Target = serde_json::from_slice(&entry.data).ok()?;
        let name = entry.path.strip_prefix(&self.root)?.trim_start_matches('/');
        Some((name.to_owned(), exists.then_some(target)))
    }

    /// Returns the next unique number for `name`, starting at 1.
    ///
    /// # Errors
    /// Returns an error if the counter cannot be updated. After
    /// [`RequestError::ConnectionLost`](rookeeper_client::RequestError::ConnectionLost), a number
    /// may be skipped.
    pub async fn next_number(&self, name: &str) -> Result<i64, Error> {
        let path = join(&format!("{}-numbers", self.root), &name.replace('/', "."));
        Counter::long(&self.sessions, &path).add(1).await
    }
}
