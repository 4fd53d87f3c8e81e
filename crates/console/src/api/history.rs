//! The history of a subtree, and its undo. `sources` decides what a tab may read.

use command::CommandError;
use inspect::history::{Clients, Depth, Listing, Moment, Selection, write_hunks};
use ops::undo::{Action, Chroot, DeletedBy, Past, Plan, Row, Scope, UndoOptions};
use rookeeper_client::{Client, SessionId};
use serde_json::{Value, json};
use sha1::{Digest, Sha1};

use super::charset::to_utf8;
use super::extent::{check_content, measure};
use super::subtree::roots;
use super::timeline::{Timeline, shorten};
use super::visibility::IS_HIDDEN;
use super::{Api, Arguments, Reply};
use crate::error::ApiError;
use crate::limits::Limits;
use crate::monitor::wall_ms;

/// The number of a plan's rows, and of its notes, that a reply has.
const ROWS_MAX: usize = 500;

/// The number of rows that have a diff.
const DIFFS_MAX: usize = 100;

/// A subtree at a moment.
struct PastQuery<'a> {
    path: &'a str,
    to: Moment,
    /// Limits an undo to the znodes that this session has deleted.
    session: Option<SessionId>,
    /// Otherwise, the subtrees in `path` that the tab must be allowed to see.
    roots: &'a [&'a str],
}

impl Api {
    pub(super) async fn history(&self, tab: &str, client: &Client, arguments: &Arguments) -> Reply {
        let chroot = Chroot::of(&self.ensemble.servers);
        let path = chroot.to_server(arguments.path("path")?);
        let since = arguments.has("since").then(|| moment(arguments, "since")).transpose()?;
        let selection = Selection { path, depth: Depth::Subtree };
        let listing = Listing { selection, since, has_values: true };

        let limits = self.limits();
        self.scan(tab, client, move |source, all, mut visibility| {
            let bytes_max = limits.subtree_data_bytes;
            let root = &listing.selection.path;
            let mut timeline = Timeline::new(root, bytes_max);

            // A later ACL hides earlier changes too, and hidden ones must not displace the others.
            let checked_to =
                visibility.as_mut().map(|it| it.read(source, root, since)).transpose()?;
            let mut has_hidden = false;
            let mut summary =
                source.changes_within(&listing, 2 * bytes_max, &mut |_, _| {}, &mut |change| {
                    let is_shown = visibility.as_ref().is_none_or(|it| it.shows(&change.path));
                    has_hidden |= !is_shown;
                    if is_shown && checked_to.is_none_or(|end| change.zxid <= end) {
                        timeline.add(change);
                    }
                    Ok(())
                })?;
            if has_hidden {
                let note = "some changes are hidden, because an ACL does not let you read them";
                summary.notes.push(note.into());
            }

            let (clients, problems) = Clients::read(all);
            let mut reply = timeline.describe(&clients, &chroot);
            reply["notes"] = [summary.missing, summary.notes, problems].concat().into();
            Ok(reply)
        })
        .await
    }

    /// Returns the plan of an undo. Applies it too if it has the `fingerprint` of the one that the
    /// user has confirmed.
    pub(super) async fn undo(
        &self,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
        limits: &Limits,
    ) -> Reply {
        let path = arguments.path("path")?;
        let to = moment(arguments, "to")?;
        let session =
            arguments.has("deletedBy").then(|| deleting_session(arguments)).transpose()?;
        let query = PastQuery { path, to, session, roots: &[path] };
        let past = self.read_past(tab, client, query, limits).await?;

        // A plan that only creates holds none of the present data.
        let only_creates = arguments.flag("missingOnly");
        let checked = match only_creates {
            true => measure(client, path, &limits.for_paths()).await.map(drop),
            false => check_content(client, &[path], limits).await,
        };
        checked.or_else(|error| if error.kind == "NoNode" { Ok(()) } else { Err(error) })?;

        let options = UndoOptions {
            prunes: arguments.flag("prune"),
            only_creates,
            keeps_values: !only_creates,
            excluded: Vec::new(),
            allows_other_ensemble: false,
            has_same_id: false,
            raises_counters: true,
            request_bytes_max: self.ensemble.settings.reply_bytes_max,
        };
        if options.prunes && options.only_creates {
            return Err(ApiError::invalid("missingOnly excludes prune"));
        }
        if session.is_some() && !options.only_creates {
            return Err(ApiError::invalid("deletedBy needs missingOnly"));
        }

        let plan = Plan::new(client, past, options).await.map_err(CommandError::from)?;
        let (mut reply, plan) = super::compute::on_thread(move || (describe(&plan), plan)).await?;

        // Beside a busy application no plan would stay the same. But that of a session's deletes
        // overwrites no data, and revives nothing else.
        let is_confirmed = arguments
            .text("fingerprint")
            .is_ok_and(|shown| reply["fingerprint"] == shown || session.is_some());
        if is_confirmed {
            let preempted = plan.apply(client).await?;
            plan.check_complete()?;

            let count = |actions: &[Action]| {
                let znodes = plan.rows.chunk_by(|one, other| one.path == other.path);
                znodes.filter(|rows| rows.iter().any(|it| actions.contains(&it.action))).count()
            };
            let planned = count(&[Action::Create, Action::SetData, Action::SetAcl]);
            reply["created"] = planned.saturating_sub(preempted).into();
            reply["preempted"] = (preempted + count(&[Action::Keep])).into();
            reply["isApplied"] = true.into();
        }
        Ok(reply)
    }

    /// Tells whether this tab could undo a deletion in a subtree. It reads the present state as an
    /// undo would read it later, so the same rights and limits apply.
    pub(super) async fn can_undo(
        &self,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
        limits: &Limits,
    ) -> Reply {
        // A time, unlike this session's zxid, is also covered by a member that lags a little.
        let to = Moment::Time(wall_ms());
        let roots = roots(arguments)?;
        let read = async |path, roots| {
            self.read_past(tab, client, PastQuery { path, to, session: None, roots }, limits).await
        };

        // The common parent of several subtrees may be too large, where each alone is not.
        let path = if let [root] = roots[..] { root } else { arguments.path("path")? };
        let (state, message) = match read(path, &roots).await.map(drop) {
            Ok(()) => ("yes", None),
            Err(ApiError { kind: "Failed", .. })
                if roots.len() > 1 && read(roots[0], &roots[..1]).await.is_ok() =>
            {
                ("each", None)
            }
            Err(ApiError { kind: "NoAuth", message }) => ("denied", Some(message)),
            Err(ApiError { kind: "Failed", message }) => ("no", Some(message)),
            Err(error) => return Err(error),
        };
        Ok(json!({ "state": state, "message": message }))
    }

    async fn read_past(
        &self,
        tab: &str,
        client: &Client,
        PastQuery { path, to, session, roots }: PastQuery<'_>,
        limits: &Limits,
    ) -> Result<Past, ApiError> {
        let root = path.to_owned();
        let deleted_by = session.map(|session| DeletedBy { session, root: root.clone() });
        let chroot = Chroot::of(&self.ensemble.servers);
        let bytes_max = 2 * limits.subtree_data_bytes;
        let roots = Vec::from_iter(roots.iter().map(|root| chroot.to_server(root)));

        self.scan(tab, client, move |source, _, visibility| {
            let deleted_by = deleted_by.as_ref();
            let scope = Scope { chroot: chroot.clone(), root: &root, deleted_by };
            let past = Past::read(source, scope, to, bytes_max, &mut |_, _| {})?;
            let Some(mut visibility) = visibility else { return Ok(past) };

            visibility.read(source, &chroot.to_server(&root), Some(to))?;
            let is_shown = match past.deleted_paths() {
                Some(mut paths) => paths.all(|path| visibility.shows(&chroot.to_server(path))),
                None => roots.iter().all(|root| visibility.shows_subtree(root)),
            };
            // Otherwise an error of the plan would tell whether a hidden znode has existed.
            let is_shown = is_shown && visibility.shows(&chroot.to_server(&root));
            if is_shown { Ok(past) } else { Err(IS_HIDDEN.into()) }
        })
        .await
    }
}

fn deleting_session(arguments: &Arguments) -> Result<SessionId, ApiError> {
    let id = formats::srvr::hex(arguments.text("deletedBy")?);
    let id = id.ok_or_else(|| ApiError::invalid("deletedBy must be a session id in hex"))?;
    Ok(SessionId(id.cast_signed()))
}

fn moment(arguments: &Arguments, name: &str) -> Result<Moment, ApiError> {
    arguments.text(name)?.parse().map_err(ApiError::invalid)
}

fn describe(plan: &Plan) -> Value {
    let row = |Row { action, path, detail, seen, .. }: &Row| {
        let seen = seen.map(|(zxid, acl_version)| format!("{zxid} {acl_version}"));
        json!({ "action": action, "path": &**path, "detail": &**detail, "seen": seen })
    };

    let mut hash = Sha1::new();
    // A busy parent gets newer children all the time, which matter only if they are deleted.
    let (kept, written): (Vec<_>, Vec<_>) =
        plan.rows.iter().partition(|it| it.action == Action::Keep);
    // Its counter keeps rising too, and an undo never lowers that.
    let confirmed = written.iter().filter(|it| it.action != Action::Counter);
    confirmed.for_each(|it| hash.update(row(it).to_string()));

    let mut diffs = 0..DIFFS_MAX;
    let with_diff = |it: &Row| {
        let mut row = row(it);
        let mut diff = String::new();
        if let Some([now, then]) = it.values.as_deref().filter(|_| diffs.next().is_some()) {
            write_hunks(&to_utf8(now), &to_utf8(then), &mut diff);
        }
        row["diff"] = (!diff.is_empty()).then(|| shorten(&diff)).into();
        row
    };

    let incomplete = plan.check_complete().err().map(|it| it.text);
    json!({
        "to": plan.to.zxid.to_string(),
        "toText": plan.to.to_string(),
        "rows": written.into_iter().chain(kept).take(ROWS_MAX).map(with_diff).collect::<Value>(),
        "total": plan.rows.len(),
        "notes": Vec::from_iter(incomplete.iter().chain(&plan.notes).take(ROWS_MAX)),
        "requests": plan.requests(),
        "summary": plan.summary(),
        "fingerprint": format!("{:x}", hash.finalize()),
    })
}
