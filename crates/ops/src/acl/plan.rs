//! Finds the znodes whose ACL must change, and all that would make the change fail.

use std::collections::HashMap;
use std::sync::Arc;

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use formats::secrets::HIDDEN;
use inspect::acl::letters;
use rookeeper_client::{Acl, Client, ErrorCode, Perms, ReadError, Stat, Zxid};
use serde::Serialize;

use super::logins::{Logins, is_auth};
use super::saved::{AclFile, SavedAcl, catch_up, deleted_root, walk_acls};
use super::{SharedAcl, or_open};
use crate::interim_acl::common;
use crate::permissions::{self, Need, is_masked, is_open};
use crate::pipeline::{TASK_ITEMS, error_of, for_each};
use crate::sessions::AclChange;
use crate::subtree::{Entry, Found, PathSample};
use crate::{Credentials, PathContext, Progress};

/// Where the new ACLs come from.
pub enum AclSource {
    /// One ACL for a znode, or for a subtree.
    Given {
        /// The znode.
        path: String,
        /// True to include its descendants.
        is_recursive: bool,
        /// The ACL, which may have `auth` entries.
        acl: SharedAcl,
    },
    /// The ACLs that were saved.
    Saved(AclFile),
}

/// What a plan would do.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AclSummary {
    /// The number of znodes to change.
    pub planned: usize,
    /// Those znodes by their change, in the order of their first paths.
    pub groups: Vec<AclGroup>,
    /// The number of znodes that have their ACL already.
    pub unchanged: u64,
    /// The saved znodes that no longer exist.
    pub deleted: PathSample,
    /// The saved znodes whose paths now belong to other znodes.
    pub recreated: PathSample,
    /// The znodes for which the file has no ACL, or a masked one.
    pub unsaved: PathSample,
    /// The znodes whose ACL this user could not change again.
    pub locked_out: PathSample,
}

/// The znodes with the same change. The texts have no hashes.
#[derive(Serialize)]
pub struct AclGroup {
    /// The present ACL.
    pub from: String,
    /// The new ACL.
    pub to: String,
    /// The number of znodes.
    pub count: u64,
    /// The first path.
    pub example: String,
}

/// The change of one znode, with the versions that were read.
pub(super) struct Step {
    pub(super) path: String,
    pub(super) acl: SharedAcl,
    pub(super) czxid: Zxid,
    pub(super) aversion: i32,
}

/// A change of ACLs that the servers would accept from this session.
pub struct AclPlan {
    /// What it would do.
    pub summary: AclSummary,
    pub(super) source: AclSource,
    pub(super) logins: Logins,
    /// Parents come first, so that they stop the creation of further open znodes early.
    pub(super) steps: Vec<Step>,
    /// The indexes of the steps that take a permission from some client.
    restricting: Vec<usize>,
}

impl AclPlan {
    /// Reads the present ACLs, and changes no znode. `auth` is what `client` has sent.
    ///
    /// # Errors
    /// Fails if a new ACL is invalid, or if a znode may not be read or changed.
    pub async fn read(
        client: &Client,
        auth: Option<&Credentials>,
        source: AclSource,
    ) -> CommandResult<AclPlan> {
        let logins = Logins::ask(client, auth).await?;
        let mut planner = Planner::new(&logins);
        match &source {
            AclSource::Given { path, is_recursive, acl } => {
                planner.read_subtree(client, path, *is_recursive, acl).await?;
            }
            AclSource::Saved(file) => planner.read_saved(client, file).await?,
        }

        let Planner { mut summary, steps, restricting, protected, masked, .. } = planner;
        summary.planned = steps.len();

        // Each masked ACL takes a trial write of its own, and the first nearly always fails.
        let need = |index: usize| Need { path: steps[index].path.clone(), perms: Perms::ADMIN };
        permissions::check(client, masked.map(need)).await?;
        permissions::check(client, protected.into_iter().map(need)).await?;

        summary.locked_out = try_new_acls(client, &logins, &steps).await?;
        Ok(AclPlan { summary, source, logins, steps, restricting })
    }

    /// The changes against which the servers must check their clients, with the servers' paths. There
    /// are none if no client can lose a permission.
    #[must_use]
    pub fn restrictions(&self, client: &Client) -> Vec<AclChange> {
        let chroot = client.chroot();
        let change = |path: &str, recursive, acl: &[Acl<'static>]| {
            let path = match (&*chroot, path) {
                ("/", path) | (path, "/") => path.to_owned(),
                (chroot, path) => [chroot, path].concat(),
            };
            AclChange { path, recursive, acl: self.logins.expand(acl) }
        };

        match &self.source {
            // The znodes that are created until the change get the ACL too, whichever they had.
            AclSource::Given { path, is_recursive: true, acl }
                if !self.steps.is_empty() && !is_open(acl, Perms::ALL) =>
            {
                let reserved = self.skips_reserved(client).then(|| change("/zookeeper", true, &[]));
                [change(path, true, acl)].into_iter().chain(reserved).collect()
            }
            AclSource::Given { .. } | AclSource::Saved(_) => {
                let steps = self.restricting.iter().map(|index| &self.steps[*index]);
                steps.map(|step| change(&step.path, false, &step.acl)).collect()
            }
        }
    }

    /// True if the subtree contains `/zookeeper`, which keeps its ACLs.
    #[must_use]
    pub fn skips_reserved(&self, client: &Client) -> bool {
        let is_whole = matches!(&self.source, AclSource::Given { path, is_recursive: true, .. } if path == "/");
        is_whole && has_reserved(client)
    }
}

/// Under a chroot, `/zookeeper` is an ordinary znode.
pub(super) fn has_reserved(client: &Client) -> bool {
    client.chroot() == "/"
}

/// How a present ACL relates to a new one.
#[derive(Clone, Copy)]
struct Difference {
    group: usize,
    is_restricting: bool,
}

/// A plan in progress.
struct Planner<'a> {
    logins: &'a Logins,
    summary: AclSummary,
    steps: Vec<Step>,
    restricting: Vec<usize>,
    /// The steps on znodes that not every client may administer, and the first with a masked ACL.
    protected: Vec<usize>,
    masked: Option<usize>,
    groups: HashMap<(String, String), usize>,
    /// The last comparison. Neighbors mostly have equal ACLs.
    last: Option<(SharedAcl, SharedAcl, Option<Difference>)>,
}

impl<'a> Planner<'a> {
    fn new(logins: &'a Logins) -> Planner<'a> {
        Planner {
            logins,
            summary: AclSummary::default(),
            steps: Vec::new(),
            restricting: Vec::new(),
            protected: Vec::new(),
            masked: None,
            groups: HashMap::new(),
            last: None,
        }
    }

    async fn read_subtree(
        &mut self,
        client: &Client,
        root: &str,
        is_recursive: bool,
        acl: &SharedAcl,
    ) -> CommandResult {
        let mut walk = walk_acls(client, root, is_recursive, has_reserved(client)).await?;
        while let Some(Entry { path, found }) = walk.next().await? {
            if let Found::Znode(znode) = found {
                self.add(path, &znode.stat, or_open(znode.acl), acl);
            }
        }

        if walk.read == 0 {
            return Err(deleted_root(root));
        }
        refuse_unreadable(&walk.unreadable)
    }

    async fn read_saved(&mut self, client: &Client, file: &AclFile) -> CommandResult {
        catch_up(client).await?;
        self.summary.unsaved = file.unsaved.clone();

        let mut progress = Progress::new("reading", file.acls.len());
        let mut unreadable = PathSample::default();
        for batch in file.acls.chunks(TASK_ITEMS) {
            let reads = client.metadata_each(batch.iter().map(|saved| &saved.path)).await;
            for (SavedAcl { path, acl, czxid }, read) in batch.iter().zip(reads) {
                let is_other = |stat: &Stat| czxid.is_some_and(|saved| saved != stat.czxid);
                match read {
                    Err(ReadError::NoNode) => self.summary.deleted.record(path),
                    Err(ReadError::NoAuth) => unreadable.record(path),
                    Ok(found) if is_other(&found.stat) => self.summary.recreated.record(path),
                    read => {
                        let found = read.for_path(path)?;
                        self.add(path.clone(), &found.stat, or_open(Some(found.acl)), acl);
                    }
                }
            }
            progress.advance(batch.len(), 0);
        }
        refuse_unreadable(&unreadable)?;

        if !file.acls.is_empty() && self.steps.is_empty() && self.summary.unchanged == 0 {
            return Err(CommandError::new(
                "each znode of the file was deleted or created again, or the file comes from \
                 another ensemble or chroot; nothing was written",
            ));
        }
        Ok(())
    }

    fn add(&mut self, path: String, stat: &Stat, current: SharedAcl, wanted: &SharedAcl) {
        let difference = match &self.last {
            Some((from, to, difference)) if *from == current && to == wanted => *difference,
            _ => self.compare(&path, &current, wanted),
        };

        if let Some(Difference { group, is_restricting }) = difference {
            let index = self.steps.len();
            self.summary.groups[group].count += 1;
            self.restricting.extend(is_restricting.then_some(index));
            self.protected.extend((!is_open(&current, Perms::ADMIN)).then_some(index));
            self.masked = self.masked.or(current.iter().any(is_masked).then_some(index));

            let Stat { czxid, aversion, .. } = *stat;
            self.steps.push(Step { path, acl: wanted.clone(), czxid, aversion });
        } else {
            self.summary.unchanged += 1;
        }
        self.last = Some((current, wanted.clone(), difference));
    }

    fn compare(
        &mut self,
        path: &str,
        current: &SharedAcl,
        wanted: &SharedAcl,
    ) -> Option<Difference> {
        if self.logins.is_stored_as(wanted, current) {
            return None;
        }

        let groups = &mut self.summary.groups;
        let key = (describe(current), describe(wanted));
        let group = *self.groups.entry(key).or_insert_with_key(|(from, to)| {
            groups.push(AclGroup {
                from: from.clone(),
                to: to.clone(),
                count: 0,
                example: path.into(),
            });
            groups.len() - 1
        });
        let is_restricting = common(&self.logins.expand(wanted), current).is_some();
        Some(Difference { group, is_restricting })
    }
}

fn refuse_unreadable(unreadable: &PathSample) -> CommandResult {
    if unreadable.is_empty() {
        return Ok(());
    }
    Err(CommandError::new(format!(
        "Insufficient permission : {unreadable}; this client lacks READ; nothing was written"
    )))
}

/// Formats an ACL for a report, which may end up in a ticket or a log.
fn describe(acl: &[Acl<'_>]) -> String {
    let text = |entry: &Acl<'_>| match (entry.id.scheme(), entry.id.name().split_once(':')) {
        ("digest", Some((user, _))) => format!("digest:{user}:{HIDDEN}:{}", letters(entry.perms)),
        _ => inspect::acl::text(entry),
    };
    Vec::from_iter(acl.iter().map(text)).join(",")
}

/// Has the server validate each new ACL. Returns the znodes on which the session would lose ADMIN.
async fn try_new_acls(
    client: &Client,
    logins: &Logins,
    steps: &[Step],
) -> CommandResult<PathSample> {
    let mut indexes = HashMap::new();
    let mut firsts = Vec::new();
    for step in steps {
        indexes.entry(Arc::as_ptr(&step.acl).addr()).or_insert_with(|| {
            firsts.push(step);
            firsts.len() - 1
        });
    }

    let ask = |step: &Step| try_new_acl(client.clone(), step.path.clone(), step.acl.clone());
    let answers = for_each(&mut Progress::hidden(), firsts.clone(), error_of, ask).await;
    let mut is_kept = Vec::new();
    for (step, answer) in firsts.into_iter().zip(answers) {
        let own_answer = || logins.is_granted(&step.acl, Perms::ADMIN);
        is_kept.push(answer?.unwrap_or_else(own_answer) || logins.is_superuser());
    }

    let mut locked_out = PathSample::default();
    for step in steps.iter().filter(|step| !is_kept[indexes[&Arc::as_ptr(&step.acl).addr()]]) {
        locked_out.record(&step.path);
    }
    Ok(locked_out)
}

/// Fails if the ACL is invalid. Returns whether it gives the session ADMIN, if the server tells.
async fn try_new_acl(client: Client, path: String, acl: SharedAcl) -> CommandResult<Option<bool>> {
    match permissions::try_set_acl(&client, &path, &acl).await {
        Err(error) if error.code == Some(ErrorCode::InvalidAcl) => {
            let cause = match acl.iter().any(is_auth) {
                true => {
                    "`auth` needs a login, such as --auth digest:USER:PASSWORD, and each \
                         other entry a valid id of a scheme that the server has"
                }
                false => "each entry needs a valid id of a scheme that the server has",
            };
            let acl = escape_field(&describe(&acl)).into_owned();
            let text = format!("the server rejects the ACL {acl}: {cause}; nothing was written");
            Err(CommandError { text, ..error })
        }
        Err(error) => Err(error),
        Ok(_) => permissions::would_grant(&client, &path, &acl, Perms::ADMIN).await,
    }
}
