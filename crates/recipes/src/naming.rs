use std::collections::BTreeMap;

use rookeeper_client::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::cache::{Cache, Change};
use crate::counter::Counter;
use crate::error::Error;
use crate::node::PersistentNode;
use crate::sessions::{SessionHandle, Sessions, join};

/// A name may stand for another one, and so on, but no further than this.
const ALIASES_MAX: usize = 8;

/// What a name stands for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Target {
    /// Where to find it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// Whatever else is to be known of it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// Another name that it stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
}

impl Target {
    /// One that is found at these addresses.
    #[must_use]
    pub fn at(addresses: &[&str]) -> Target {
        let addresses = addresses.iter().map(|address| (*address).to_owned()).collect();
        Target { addresses, ..Target::default() }
    }

    /// Another name.
    #[must_use]
    pub fn alias(name: &str) -> Target {
        Target { alias: Some(name.to_owned()), ..Target::default() }
    }

    fn to_json(&self) -> String {
        // Texts always become JSON.
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// Names for whatever people have to find: addresses, metadata, other names; and numbers that are given once.
///
/// ```
#[doc = include_str!("../examples/recipes/names.rs")]
/// ```
///
/// What is [bound](Names::bind) stays so until somebody binds it anew or forgets it; what is bound [while a program lives](Names::bind_while_alive) goes with that, whoever
/// has bound it anew meanwhile. A name stands for
/// another's target as it is at that moment.
#[derive(Clone, Debug)]
pub struct Names {
    sessions: Sessions,
    root: String,
}

impl Names {
    /// The names below this path. Numbers are counted beside it, at `PATH-numbers`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str) -> Names {
        // What is above others may stand for something itself.
        Names { sessions: sessions.clone().with_persistent_parents(), root: path.to_owned() }
    }

    fn path(&self, name: &str) -> String {
        join(&self.root, name.trim_matches('/'))
    }

    /// Has a name stand for something, whatever it stood for before.
    ///
    /// # Errors
    /// When it cannot be written.
    pub async fn bind(&self, name: &str, target: &Target) -> Result<(), Error> {
        self.sessions.current().write(&self.path(name), target.to_json().as_bytes()).await
    }

    /// Has a name stand for something as long as this program keeps what is returned.
    #[must_use]
    pub fn bind_while_alive(&self, name: &str, target: &Target) -> PersistentNode {
        PersistentNode::new(&self.sessions, &self.path(name), target.to_json().as_bytes())
    }

    /// Forgets a name, if it is there.
    ///
    /// # Errors
    /// When it cannot be deleted.
    pub async fn unbind(&self, name: &str) -> Result<(), Error> {
        let (session, path) = (self.sessions.current(), self.path(name));
        match session.remove(&path).await {
            // Others are below it, and stay.
            Err(error) if error.code() == Some(ErrorCode::NotEmpty) => {
                session.write(&path, b"").await
            }
            removed => removed,
        }
    }

    /// What a name stands for in the end; none if it stands for nothing.
    ///
    /// # Errors
    /// When it cannot be read, or names stand for each other.
    pub async fn resolve(&self, name: &str) -> Result<Option<Target>, Error> {
        let session = self.sessions.current();
        let mut name = name.to_owned();
        for _ in 0..ALIASES_MAX {
            match self.read(&session, &self.path(&name)).await? {
                Some(Target { alias: Some(other), .. }) => name = other,
                target => return Ok(target),
            }
        }
        Err(Error::foreign(&self.path(&name), "too many names stand for each other"))
    }

    async fn read(&self, session: &SessionHandle, path: &str) -> Result<Option<Target>, Error> {
        let Some(node) = session.get(path).await? else { return Ok(None) };
        if node.data.is_empty() {
            return Ok(None);
        }
        let target = serde_json::from_slice(&node.data);
        target.map(Some).map_err(|error| Error::foreign(path, error.to_string()))
    }

    /// The names right below one; below the root if it is empty.
    ///
    /// # Errors
    /// When they cannot be listed.
    pub async fn list(&self, name: &str) -> Result<Vec<String>, Error> {
        let dir = if name.is_empty() { self.root.clone() } else { self.path(name) };
        let mut names = self.sessions.current().children(&dir).await?;
        names.sort();
        Ok(names)
    }

    /// Follows all names: [`Change`] tells what each stands for, as JSON.
    #[must_use]
    pub fn follow(&self) -> Cache {
        Cache::tree(&self.sessions, &self.root)
    }

    /// What a change that [`follow`](Names::follow) tells means: a name, and what it stands for now.
    #[must_use]
    pub fn decode_change(&self, change: &Change) -> Option<(String, Option<Target>)> {
        let (entry, exists) = match change {
            // It has lost its meaning, and others are below it.
            Change::Updated { old, new } if new.data.is_empty() => (old, false),
            Change::Added(entry) | Change::Updated { new: entry, .. } => (entry, true),
            Change::Removed(entry) => (entry, false),
            Change::Complete | Change::Restarted => return None,
        };
        let target: Target = serde_json::from_slice(&entry.data).ok()?;
        let name = entry.path.strip_prefix(&self.root)?.trim_start_matches('/');
        Some((name.to_owned(), exists.then_some(target)))
    }

    /// A number that nobody else gets under this name: 1, 2, 3, ...
    ///
    /// # Errors
    /// When there is none to be had; with [`Failure::ConnectionLost`](rookeeper_client::Failure::ConnectionLost) one may be left out.
    pub async fn next_number(&self, name: &str) -> Result<i64, Error> {
        let path = join(&format!("{}-numbers", self.root), &name.replace('/', "."));
        Counter::long(&self.sessions, &path).add(1).await
    }
}
