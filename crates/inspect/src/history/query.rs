//! What a scan is asked, and its form as a query string.

use jiff::Timestamp;

use super::moment::Moment;
use crate::Result;

/// How far a selection reaches below its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Only the znode.
    Node,
    /// The znode and its children.
    Children,
    /// The znode and all descendants.
    Subtree,
}

impl Depth {
    fn name(self) -> &'static str {
        match self {
            Depth::Node => "node",
            Depth::Children => "children",
            Depth::Subtree => "subtree",
        }
    }
}

/// The znodes that a query is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// The absolute path of the topmost one.
    pub path: String,
    /// Which descendants are included.
    pub depth: Depth,
}

impl Selection {
    /// True if the znode at `path` is selected.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        let Some(rest) = path.strip_prefix(&self.path) else { return false };
        let below = if self.path.len() == 1 { Some(rest) } else { rest.strip_prefix('/') };
        rest.is_empty()
            || below.is_some_and(|below| match self.depth {
                Depth::Node => false,
                Depth::Children => !below.contains('/'),
                Depth::Subtree => true,
            })
    }

    pub(super) fn validate(&self) -> Result<()> {
        wire::path::validate(&self.path).map_err(|error| format!("invalid path: {error}"))
    }
}

/// A request for changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The znodes.
    pub selection: Selection,
    /// The first moment to include; `None` for all that the files have.
    pub since: Option<Moment>,
    /// True if each change comes with the values before and after it.
    pub has_values: bool,
}

/// A request to a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// The changes.
    Changes(Listing),
    /// The znodes at a moment.
    State(Selection, Moment),
}

impl Query {
    /// The znodes that it is about.
    #[must_use]
    pub fn selection(&self) -> &Selection {
        match self {
            Query::Changes(Listing { selection, .. }) | Query::State(selection, _) => selection,
        }
    }

    pub(super) fn moment(&self) -> Option<Moment> {
        match self {
            Query::Changes(listing) => listing.since,
            Query::State(_, moment) => Some(*moment),
        }
    }

    pub(super) fn needs_values(&self) -> bool {
        !matches!(self, Query::Changes(Listing { has_values: false, .. }))
    }

    pub(super) fn encode(&self) -> String {
        let mut pairs = form_urlencoded::Serializer::new(String::new());
        let Selection { path, depth } = self.selection();
        pairs.append_pair("path", path).append_pair("depth", depth.name());
        if let Query::Changes(listing) = self {
            pairs.append_pair("values", &listing.has_values.to_string());
        }

        let key = if matches!(self, Query::State(..)) { "at" } else { "since" };
        let text = |moment| match moment {
            Moment::Zxid(zxid) => zxid.to_string(),
            Moment::Time(ms) => Timestamp::from_millisecond(ms).unwrap_or_default().to_string(),
        };
        pairs.extend_pairs(self.moment().map(|moment| (key, text(moment)))).finish()
    }

    /// Parses the query string of the admin command.
    ///
    /// # Errors
    /// Returns an error if a parameter is unknown, invalid or missing.
    pub fn decode(text: &str) -> Result<Query> {
        let mut path = None;
        let mut depth = Depth::Node;
        let mut at = None;
        let mut since = None;
        let mut has_values = None;
        for (key, value) in form_urlencoded::parse(text.as_bytes()) {
            let flag = || value.parse().map_err(|_| format!("{key} must be true or false"));
            let moment = || value.parse().map_err(|error| format!("invalid {key}: {error}"));
            match &*key {
                "path" => path = Some(value.to_string()),
                "depth" => {
                    let mut all = [Depth::Node, Depth::Children, Depth::Subtree].into_iter();
                    depth = all
                        .find(|it| it.name() == value)
                        .ok_or("depth must be node, children or subtree")?;
                }
                "at" => at = Some(moment()?),
                "since" => since = Some(moment()?),
                "values" => has_values = Some(flag()?),
                // The commands of 0.4.0 send this.
                "paced" => flag().map(drop)?,
                _ => return Err(format!("unknown parameter {key}")),
            }
        }

        let selection = Selection { path: path.ok_or("the parameter path is missing")?, depth };
        selection.validate()?;
        let query = match (at, since, has_values) {
            (Some(at), None, None) => Query::State(selection, at),
            (Some(_), ..) => return Err("at excludes since and values".to_owned()),
            (None, ..) => {
                Query::Changes(Listing { selection, since, has_values: has_values == Some(true) })
            }
        };
        Ok(query)
    }
}
