//! The output of a scan.

use serde::{Deserialize, Serialize};

use super::change::{Change, Znode};
use super::moment::Point;
use crate::Result;

/// Receives the events of a scan. An error ends the scan.
pub(super) type Emit<'a> = &'a mut dyn FnMut(Event) -> Result<()>;

/// One line of a server's response. A local scan returns the last two kinds as its result.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Event {
    /// The bytes that were read, and their expected total.
    Progress(u64, u64),
    /// A change of a listing.
    Change(Change),
    /// A znode of a state, with its path.
    Znode(String, Znode),
    /// The scan is complete.
    End(Summary),
    /// The scan has failed.
    Error(String),
}

/// What a scan has covered.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// The first transaction that was searched, or else `to`.
    pub from: Point,
    /// The last one. A state is as of this point.
    pub to: Point,
    /// Describes each requested range that a listing lacks.
    pub missing: Vec<String>,
    /// What else the operator should know about the result.
    pub notes: Vec<String>,
}
