//! Asks the members which sessions some new ACLs would refuse.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use rookeeper_client::{Acl, SessionId};
use serde::Serialize;
use tokio::time::Instant;
use wire::Record;
use wire::trace::{TraceFilter, TrialAcl, TrialEntry};

use super::row::{Order, SessionRow, ip_of};
use super::survey::{Problem, Surveyor};
use super::trace::TraceBatch;
use super::trace_row::TraceRow;
use crate::paths::parent_of;

/// The changes are sent in one request, which must stay well below a server's limit of 1 MiB.
const REQUEST_BYTES_MAX: usize = 512 << 10;

/// A new ACL. For each znode, the change with the longest path applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclChange {
    /// The znode, with any chroot in front.
    pub path: String,
    /// True if its descendants get the ACL too.
    pub recursive: bool,
    /// Without `auth` entries. Empty if the znodes keep their ACLs.
    pub acl: Vec<Acl<'static>>,
}

/// Who would be refused.
#[derive(Default, Serialize)]
pub struct AclTrial {
    /// The sessions that would be refused, or would miss the events of a watch.
    pub refused: Vec<RefusedSession>,
    /// Those that have not used the znodes, so that nothing is known of them.
    pub idle: Vec<SessionRow>,
    /// The number of those that have used the znodes, and would not be refused.
    pub passed: usize,
    /// What was not checked. The trial is complete if there is none.
    pub problems: Vec<Problem>,
    /// True if clients were left out although their member can check them.
    #[serde(skip)]
    pub is_cut_short: bool,
}

/// A session that would be refused.
#[derive(Serialize)]
pub struct RefusedSession {
    /// The session, which may have ended since.
    pub session: SessionRow,
    /// One sample for each operation and permission.
    pub refusals: Vec<Refusal>,
}

/// A request or a watch that would be refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Refusal {
    /// The name of the request, or `watch` or `ephemeral`.
    pub operation: String,
    /// Its path.
    pub path: String,
    /// The znode whose new ACL would refuse it.
    pub znode: String,
    /// The permission that would be missing, such as `read`.
    pub permission: String,
}

/// The verdicts so far.
#[derive(Default)]
struct Verdicts {
    refused: BTreeMap<SessionId, RefusedSession>,
    seen: HashSet<SessionId>,
    problems: Vec<Problem>,
}

impl Verdicts {
    fn add(&mut self, batch: TraceBatch) {
        batch.rows.into_iter().for_each(|row| self.add_row(row));
        self.problems.extend(batch.problems);
    }

    fn add_row(&mut self, row: TraceRow) {
        let Some(id) = row.session else { return };
        self.seen.insert(id);
        let Some(cause) = row.refusal else { return };

        let session = SessionRow {
            ip: row.address.as_deref().and_then(ip_of),
            address: row.address,
            identities: Some(row.identities),
            member: row.member,
            ..SessionRow::unknown(id)
        };
        let refused =
            self.refused.entry(id).or_insert(RefusedSession { session, refusals: Vec::new() });

        // A session that moves is reported by each member.
        let is_same =
            |it: &Refusal| it.operation == row.operation && it.permission == cause.permission;
        if !refused.refusals.iter().any(is_same) {
            refused.refusals.push(Refusal {
                operation: row.operation,
                path: row.path.unwrap_or_default(),
                znode: cause.znode,
                permission: cause.permission,
            });
        }
    }
}

impl Surveyor {
    /// Has the members hold `changes` against all present watches and ephemerals, and against the
    /// requests of the next `duration`. It ends early if no member can do that.
    pub async fn try_acls(&self, changes: &[AclChange], duration: Duration) -> AclTrial {
        if changes.is_empty() {
            return AclTrial::default();
        }
        let Some(filter) = to_filter(changes).or_else(|| to_filter(&fold(changes))) else {
            let problems = vec![Problem::general("too many subtrees change for one check")];
            return AclTrial { problems, is_cut_short: true, ..AclTrial::default() };
        };

        let mut trace = self.trace(filter, None).await;
        let mut verdicts = Verdicts::default();
        let was_started = trace.coverage().0 > 0;
        let started = Instant::now();
        while was_started && started.elapsed() < duration {
            verdicts.add(trace.next().await);
        }
        verdicts.add(trace.finish().await);

        let Verdicts { mut refused, seen, mut problems } = verdicts;
        let mut idle = Vec::new();
        if was_started {
            let survey = self.survey(None).await;
            let is_unchecked = |row: &SessionRow| problems.iter().any(|it| it.member == row.member);
            for row in survey.sessions {
                match refused.get_mut(&row.id) {
                    Some(known) => known.session = row,
                    None if seen.contains(&row.id) || is_unchecked(&row) => {}
                    None => idle.push(row),
                }
            }

            // Without the list of sessions, the idle ones are not known.
            if problems.is_empty() {
                problems = survey.problems;
            }
        }

        Order::BY_ID.sort(&mut idle);
        let passed = seen.len() - refused.len();
        AclTrial {
            refused: refused.into_values().collect(),
            idle,
            passed,
            problems,
            is_cut_short: trace.is_cut_short(),
        }
    }
}

/// Lets each znode stand for its children with the same ACL. That also covers children that are not
/// among the changes, so a trial may name too many sessions, but misses none.
fn fold(changes: &[AclChange]) -> Vec<AclChange> {
    let acls: HashMap<&str, &[Acl<'_>]> = changes.iter().map(|it| (&*it.path, &*it.acl)).collect();
    let is_like_parent = |change: &&AclChange| {
        parent_of(&change.path).is_some_and(|parent| acls.get(parent) == Some(&&*change.acl))
    };

    let roots = changes.iter().filter(|change| !is_like_parent(change));
    roots.map(|root| AclChange { recursive: true, ..root.clone() }).collect()
}

/// Returns `None` if the changes do not fit into a request.
fn to_filter(changes: &[AclChange]) -> Option<TraceFilter> {
    let entry = |it: &Acl<'_>| TrialEntry {
        perms: it.perms,
        scheme: it.id.scheme().into(),
        name: it.id.name().into(),
    };
    let acl = |change: &AclChange| TrialAcl {
        path: change.path.clone(),
        is_recursive: change.recursive,
        entries: change.acl.iter().map(entry).collect(),
    };

    let filter = TraceFilter { trial: changes.iter().map(acl).collect(), ..TraceFilter::default() };
    let mut encoded = Vec::new();
    filter.write(&mut encoded);
    (encoded.len() <= REQUEST_BYTES_MAX).then_some(filter)
}
