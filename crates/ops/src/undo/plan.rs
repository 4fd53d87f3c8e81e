//! Compares the past with the present, and lists the writes of an undo.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::Zxid;
use command::{CommandError, CommandResult};
use inspect::acl;
use inspect::history::{Point, Znode};
use rookeeper_client::{Acl, Client};
use serde::Serialize;
use tree::Owner;
use wire::Limits;

use super::apply::AclWrite;
use super::missing::spare_parents;
use super::past::PastZnodes;
use super::present::{Current, Present};
use super::{Past, PlanError};
use crate::paths::{ancestors, is_within, parent_of};
use crate::subtree::batch::{Capacity, Kind, Versions, Write};
use crate::subtree::counters::{Raise, choose_jumps, sequence_number};
use crate::subtree::is_restricted;

/// The room that a multi leaves for the headers of its request and transaction.
const HEADER_BYTES: u32 = 256;

/// What an undo does.
#[derive(Clone, Debug, Default)]
pub struct UndoOptions {
    /// True if znodes that exist are left as they are, except the empty ones that a client has put in
    /// the place of those that a session has deleted.
    pub only_creates: bool,
    /// The roots of the subtrees to leave alone.
    pub excluded: Vec<String>,
    /// True if the history need not be that of these servers.
    pub allows_other_ensemble: bool,
    /// True if the source and the servers are known to have the same ensemble id.
    pub has_same_id: bool,
    /// True if the rows keep their [`values`](Row::values).
    pub keeps_values: bool,
    /// True if znodes that did not exist then are deleted.
    pub prunes: bool,
    /// True if sequence counters are raised.
    pub raises_counters: bool,
    /// The servers' `jute.maxbuffer`, which matters if it is below the default.
    pub request_bytes_max: Option<u32>,
}

/// What happens to a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "&str")]
pub enum Action {
    /// It is created.
    Create,
    /// It gets its old data.
    SetData,
    /// It gets its old ACL.
    SetAcl,
    /// Its sequence counter is raised.
    Counter,
    /// It is newer, and is deleted.
    Delete,
    /// It is newer, and stays.
    Keep,
    /// It cannot be restored, so the undo is incomplete.
    Skip,
}

impl From<Action> for &'static str {
    fn from(action: Action) -> &'static str {
        match action {
            Action::Create => "create",
            Action::SetData => "setData",
            Action::SetAcl => "setAcl",
            Action::Counter => "counter",
            Action::Delete => "delete",
            Action::Keep => "keep",
            Action::Skip => "skip",
        }
    }
}

/// One line of a plan.
#[derive(Clone, Debug)]
pub struct Row {
    /// What happens.
    pub action: Action,
    /// The client's path.
    pub path: Arc<str>,
    /// The sizes, ACLs or numbers, or the reason.
    pub detail: Arc<str>,
    /// The last data change and the ACL version of a znode that is overwritten or deleted.
    pub seen: Option<(Zxid, i32)>,
    /// For [`Action::SetData`], on request: the present data and the old data.
    pub values: Option<Box<[Vec<u8>; 2]>>,
}

/// The writes that bring a subtree back.
pub struct Plan {
    /// The point that the subtree returns to.
    pub to: Point,
    /// A zxid before the first write. An undo to it reverts this one.
    pub before: Zxid,
    /// In the order of their paths.
    pub rows: Vec<Row>,
    /// The ways in which the result may surprise the user.
    pub notes: Vec<String>,
    /// What may be wrong with the result, because a part of the later history is missing.
    pub(super) doubt: Option<String>,
    pub(super) first_acls: Vec<AclWrite>,
    pub(super) writes: Vec<Write>,
    /// These replace the interim ACLs.
    pub(super) final_acls: Vec<AclWrite>,
    pub(super) capacity: Capacity,
    /// True if a znode that another client creates meanwhile is no conflict.
    pub(super) only_creates: bool,
    /// With `only_creates`, the creates of the existing ancestors, in case those vanish meanwhile.
    pub(super) spare_parents: Vec<Write>,
}

impl Plan {
    /// Reads the subtree and plans its return to `past`. It changes no znode.
    pub async fn new(
        client: &Client,
        mut past: Past,
        options: UndoOptions,
    ) -> Result<Plan, PlanError> {
        let before = past.catch_up(client).await?;
        let mut present = Present::read(client, &past, options.keeps_values).await?;
        if let Some(evidence) = past.contradicts(&present, before, &options)
            && !options.allows_other_ensemble
        {
            return Err(PlanError::OtherEnsemble(evidence));
        }

        // The plan can use this memory.
        past.later.clear();
        select(&mut past, &mut present, &options)?;
        let doubt = describe_gaps(&past, &present, &options);
        let Past { at: to, mut znodes, notes, deleted, .. } = past;
        let is_of_session = deleted.is_some();
        drop(deleted);

        let default = Limits::default().frame_bytes_max;
        let bytes = options.request_bytes_max.unwrap_or(default).min(default);
        let bytes = bytes.saturating_sub(HEADER_BYTES) as usize;
        let capacity = Capacity::new(client, bytes);
        let mut plan = Plan {
            to,
            before,
            rows: Vec::new(),
            notes,
            doubt,
            first_acls: Vec::new(),
            writes: Vec::new(),
            final_acls: Vec::new(),
            capacity,
            only_creates: options.only_creates,
            spare_parents: Vec::new(),
        };

        plan.list_skipped(&znodes, &present, options.only_creates);
        znodes.retain(|path| !present.is_blocked(path));
        for (path, then) in znodes.iter_mut() {
            match present.znodes.get(path) {
                Some(now) if options.only_creates && is_of_session => plan.refill(path, then, now),
                Some(_) if options.only_creates => {}
                Some(now) => plan.overwrite(path, then, now, present.values.remove(path)),
                None => plan.create(path, then),
            }
        }

        if options.raises_counters {
            let mut raises = plan.find_low_counters(&znodes, &present);
            choose_jumps(client, raises.iter_mut().collect()).await?;
            plan.add_counters(raises);
        }
        if options.only_creates {
            plan.spare_parents = spare_parents(&plan.writes, &znodes, &present);
        } else {
            plan.handle_newer(&znodes, &present, options.prunes);
        }

        plan.check_permissions(client, &present).await?;
        plan.add_interim_acls(client, &present).await?;
        plan.rows.sort_by(|one, other| one.path.cmp(&other.path));
        Ok(plan)
    }

    /// The number of write requests. With one, the undo is atomic.
    #[must_use]
    pub fn requests(&self) -> usize {
        self.first_acls.len() + self.capacity.batches(&self.writes).count() + self.final_acls.len()
    }

    /// Says how the plan is applied.
    #[must_use]
    pub fn summary(&self) -> String {
        let how = match self.requests() {
            0 => return "Nothing to write.".to_owned(),
            1 => "One atomic request".to_owned(),
            count => format!("{count} requests, so not atomic; repeat an undo that is interrupted"),
        };
        format!("{how}. Watches fire. Versions, zxids and times will be new.")
    }

    fn list(&mut self, action: Action, path: &Arc<str>, detail: &str, seen: Option<Versions>) {
        // Neighbors often have the same detail, and each of them has up to two rows.
        let same = self.rows.iter().rev().take(2).find(|row| *row.detail == *detail);
        let detail = same.map_or_else(|| Arc::from(detail), |row| Arc::clone(&row.detail));

        let seen = seen.map(|stat| (stat.mzxid, stat.aversion));
        self.rows.push(Row { action, path: Arc::clone(path), detail, seen, values: None });
    }

    fn list_skipped(&mut self, past: &PastZnodes, present: &Present, only_creates: bool) {
        for path in present.ephemerals.iter().filter(|path| past.contains_key(path)) {
            let why = "an ephemeral znode has taken its place";
            self.list(Action::Skip, &Arc::from(path.as_str()), why, None);
        }
        let parents: BTreeSet<&str> = past.keys().filter_map(parent_of).collect();
        for path in
            present.unreadable.iter().filter(|it| !only_creates || parents.contains(it.as_str()))
        {
            self.list(Action::Skip, &Arc::from(path.as_str()), "this client may not read it", None);
        }
    }

    fn create(&mut self, path: &Arc<str>, then: &mut Znode) {
        let data_bytes = then.data.as_ref().map(Vec::len);
        let data = then.data.take().map(Vec::into_boxed_slice);
        let acl = then.acl.clone();
        let owner = then.owner();

        let lifetime = match owner {
            Owner::Container => ", container".to_owned(),
            Owner::Ttl(ttl_ms) => format!(", TTL {ttl_ms} ms"),
            Owner::Persistent | Owner::Session(_) => String::new(),
        };
        let detail = format!("{}, {}{lifetime}", size_text(data_bytes), acl_text(&acl));
        self.list(Action::Create, path, &detail, None);
        let mut write = Write { path: Arc::clone(path), kind: Kind::Create { data, acl, owner } };
        // Data that filled a setData request does not fit in a create.
        let is_too_long = self.capacity.size_of(&write) > self.capacity.bytes;
        let mut set = None;
        if is_too_long && let Kind::Create { data, .. } = &mut write.kind {
            set = Some(Kind::Set { data: data.take(), seen: None });
        }
        self.writes.push(write);
        self.writes.extend(set.map(|kind| Write { path: Arc::clone(path), kind }));
    }

    /// A lock's client creates its deleted parents again at once, empty and often open. They get
    /// their data and ACL back. Any other znode that a client has created again is that client's.
    fn refill(&mut self, path: &Arc<str>, then: &Znode, now: &Current) {
        let has_acl = now.has_acl_of(then) != Some(false);
        let is_blank = now.stat.version == 0 && now.data_bytes.unwrap_or(0) == 0;
        let has_data =
            now.has_past_data || is_blank && then.data.as_ref().is_none_or(Vec::is_empty);
        if now.stat.czxid == then.stat.czxid || has_data && has_acl {
            return;
        }

        if is_blank && (has_acl || !is_restricted(&now.acl)) {
            // The spare parents need the data too.
            self.overwrite(path, &mut then.clone(), now, None);
        } else {
            self.list(Action::Keep, path, "created again, with other data or another ACL", None);
        }
    }

    fn overwrite(
        &mut self,
        path: &Arc<str>,
        then: &mut Znode,
        now: &Current,
        value: Option<Vec<u8>>,
    ) {
        let seen = Some(now.stat);
        match now.has_acl_of(then) {
            Some(true) => {}
            Some(false) => {
                let detail = format!("{} -> {}", acl_text(&now.acl), acl_text(&then.acl));
                self.list(Action::SetAcl, path, &detail, seen);
                let acl = then.acl.clone();
                let version = now.stat.aversion;
                self.first_acls.push(AclWrite { path: Arc::clone(path), acl, version });
            }
            None => {
                return self.list(
                    Action::Skip,
                    path,
                    "comparing its ACL needs ADMIN permission",
                    None,
                );
            }
        }

        if !now.has_past_data {
            let from = size_text(now.data_bytes);
            let to = size_text(then.data.as_ref().map(Vec::len));
            self.list(Action::SetData, path, &format!("{from} -> {to}"), seen);
            if let Some((row, value)) = self.rows.last_mut().zip(value) {
                row.values = Some(Box::new([value, then.data.clone().unwrap_or_default()]));
            }

            let kind = Kind::Set { data: then.data.take().map(Vec::into_boxed_slice), seen };
            self.writes.push(Write { path: Arc::clone(path), kind });
        }
    }

    fn find_low_counters(&mut self, past: &PastZnodes, present: &Present) -> Vec<Raise> {
        // The number of new children, and one more than their highest sequence number.
        let mut created: BTreeMap<&str, (u32, u32)> = BTreeMap::new();
        for path in past.keys().filter(|path| !present.znodes.contains_key(path)) {
            let (count, above) = created.entry(parent_of(path).unwrap_or_default()).or_default();
            *count += 1;
            *above = sequence_number(path).map_or(0, |number| number + 1).max(*above);
        }

        let is_split = self.capacity.batches(&self.writes).nth(1).is_some();
        let mut raises = Vec::new();
        for (path, then) in past.iter() {
            let Ok(wanted) = u32::try_from(then.stat.cversion) else {
                self.notes
                    .push(format!("the counter of {path} had overflowed, and is not restored"));
                continue;
            };

            let (new_children, above) = created.get(&**path).copied().unwrap_or_default();
            // Between two multis, another client must not get the name of a child that is to come.
            let floor = if is_split { above.min(wanted) } else { 0 };
            let from = present.znodes.get(path).map(|now| now.counter);
            let to = wanted.saturating_sub(new_children).max(floor);
            if let steps @ 1.. = to.saturating_sub(from.unwrap_or(0)) {
                raises.push(Raise {
                    parent: path.to_string(),
                    from,
                    steps,
                    new_children,
                    jumps: false,
                });
            }
        }
        raises
    }

    /// Puts each raise after the writes to its parent, and so before those to the children.
    fn add_counters(&mut self, raises: Vec<Raise>) {
        for raise in raises {
            let detail = format!("next sequence number {}", raise.to() + raise.new_children);
            self.list(Action::Counter, &Arc::from(raise.parent.as_str()), &detail, None);
            self.writes.push(Write::counter(raise));
        }

        // The sort is stable, so the writes to one znode keep their order.
        self.writes.sort_by(|one, other| one.restored_path().cmp(other.restored_path()));
    }

    fn handle_newer(&mut self, past: &PastZnodes, present: &Present, prunes: bool) {
        let staying = present.ephemerals.iter().chain(&present.unreadable);
        let needed: BTreeSet<&str> = staying.flat_map(|path| ancestors(path)).collect();
        let excluded: BTreeSet<&str> =
            present.excluded.iter().flat_map(|path| ancestors(path)).collect();

        let newer = present.znodes.iter().filter(|(path, _)| !past.contains_key(path));
        for (path, now) in newer.rev() {
            if !prunes || excluded.contains(&**path) {
                self.list(Action::Keep, path, "newer", None);
            } else if needed.contains(&**path) {
                let why = "newer, but above an ephemeral or unreadable znode";
                self.list(Action::Keep, path, why, None);
            } else {
                self.list(Action::Delete, path, &size_text(now.data_bytes), Some(now.stat));
                let kind = Kind::Delete { version: now.stat.version, czxid: Some(now.stat.czxid) };
                self.writes.push(Write { path: path.clone(), kind });
            }
        }
    }
}

/// Removes the znodes that the undo is to leave alone. Fails if there is nothing to work on.
fn select(past: &mut Past, present: &mut Present, options: &UndoOptions) -> CommandResult {
    let Past { root, at, znodes, .. } = past;
    if znodes.is_empty() {
        let note = format!("{root} did not exist at {at}, or was ephemeral");
        if !options.prunes {
            return Err(CommandError::new(note).advise("there is nothing to restore"));
        }
        past.notes.push(note);
    }

    options.excluded.iter().try_for_each(|path| check_excluded(path, root, znodes, present))?;
    znodes.retain(|path| !options.excluded.iter().any(|it| is_within(path, it)));
    present.exclude(&options.excluded);

    let Some((session, deleted)) = &past.deleted else { return Ok(()) };
    if deleted.is_empty() {
        let error = CommandError::new(format!(
            "the history shows no znode of {root} that session {session} has deleted since {at}"
        ));
        return Err(past.gaps.iter().fold(error, |error, gap| error.advise(gap)));
    }
    znodes.retain(|path| deleted.contains(path));
    Ok(())
}

/// Says what the gaps in the later history mean for the undo, if they matter.
fn describe_gaps(past: &Past, present: &Present, options: &UndoOptions) -> Option<String> {
    let gap = past.gaps.first()?;
    if past.deleted.is_some() {
        return Some(format!("the session may have deleted more, because {gap}"));
    }

    // A znode that has existed all the time has kept its counter.
    let is_same = |path: &str, then: &Znode| {
        present.znodes.get(path).is_some_and(|now| now.stat.czxid == then.stat.czxid)
    };
    if !options.raises_counters || past.znodes.iter().all(|(path, then)| is_same(path, then)) {
        return None;
    }
    Some(format!("sequence numbers may recur, because {gap}"))
}

/// A typo must not let the undo overwrite what was meant to be excluded.
fn check_excluded(path: &str, root: &str, past: &PastZnodes, now: &Present) -> CommandResult {
    if path != root
        && (past.contains_key(path) || now.znodes.contains_key(path) || now.is_blocked(path))
    {
        return Ok(());
    }
    Err(CommandError::new(format!(
        "cannot exclude {path}: {root} has no such descendant, then or now"
    )))
}

fn size_text(data_bytes: Option<usize>) -> String {
    match data_bytes {
        None => "null".to_owned(),
        Some(1) => "1 byte".to_owned(),
        Some(bytes) => format!("{bytes} bytes"),
    }
}

fn acl_text(entries: &[Acl<'_>]) -> String {
    entries.iter().map(acl::text).collect::<Vec<_>>().join(",")
}
