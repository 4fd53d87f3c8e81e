//! The history of a subtree, and its undo. `sources` decides what a tab may read.

use command::CommandError;
use inspect::history::{Clients, Depth, Listing, Moment, Selection, write_hunks};
use ops::undo::{Action, Chroot, DeletedBy, Past, Plan, Row, Scope, UndoOptions};
use rookeeper_client::{Client, SessionId};
use serde_json::{Value, json};
use sha1::{Digest, Sha1};

use super::charset::to_utf8;
use super::extent::check_content;
use super::timeline::{Timeline, shorten};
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
            let mut timeline = Timeline::new(&listing.selection.path, bytes_max);
            let mut summary =
                source.changes_within(&listing, 2 * bytes_max, &mut |_, _| {}, &mut |change| {
                    visibility.iter_mut().try_for_each(|it| it.follow(&change))?;
                    timeline.add(change);
                    Ok(())
                })?;

            if let Some(mut visibility) = visibility {
                visibility.read_state(source, &listing.selection, Moment::Zxid(summary.to.zxid))?;
                if timeline.restrict(|path| visibility.shows(path)) {
                    summary.notes.push(
                        "some changes are hidden, because an ACL does not let you read them".into(),
                    );
                }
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
        let past = self.read_past(tab, client, PastQuery { path, to, session }, limits).await?;

        match check_content(client, &[path], limits).await {
            Err(error) if error.kind == "NoNode" => {}
            checked => checked?,
        }

        let options = UndoOptions {
            prunes: arguments.flag("prune"),
            only_creates: arguments.flag("missingOnly"),
            keeps_values: true,
            excluded: Vec::new(),
            allows_other_ensemble: false,
            has_same_id: false,
            raises_counters: true,
            request_bytes_max: self.ensemble.settings.reply_bytes_max,
        };
        if options.prunes && options.only_creates {
            return Err(ApiError::invalid("missingOnly excludes prune"));
        }

        let plan = Plan::new(client, past, options).await.map_err(CommandError::from)?;
        let (mut reply, plan) = super::compute::on_thread(move || (describe(&plan), plan)).await?;
        if arguments.has("fingerprint") && reply["fingerprint"] == arguments.text("fingerprint")? {
            plan.apply(client).await?;
            plan.check_complete()?;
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
        let query = PastQuery { path: arguments.path("path")?, to, session: None };

        let (state, message) = match self.read_past(tab, client, query, limits).await {
            Ok(_) => ("yes", None),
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
        PastQuery { path, to, session }: PastQuery<'_>,
        limits: &Limits,
    ) -> Result<Past, ApiError> {
        let root = path.to_owned();
        let deleted_by = session.map(|session| DeletedBy { session, root: root.clone() });
        let chroot = Chroot::of(&self.ensemble.servers);
        let bytes_max = 2 * limits.subtree_data_bytes;

        self.scan(tab, client, move |source, _, visibility| {
            let selection = Selection { path: chroot.to_server(&root), depth: Depth::Subtree };
            let deleted_by = deleted_by.as_ref();
            let scope = Scope { chroot: chroot.clone(), root: &root, deleted_by };
            let past = Past::read(source, scope, to, bytes_max, &mut |_, _| {})?;
            visibility.map_or(Ok(()), |it| it.check_undo(source, selection, to)).map(|()| past)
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
    written.iter().for_each(|it| hash.update(row(it).to_string()));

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
