//! The history of a subtree, and its undo. History holds old secrets. An admin port checks the
//! tab's credentials as it does for a restore, and what comes from files passes through
//! `visibility`.

use command::CommandError;
use inspect::history::{Clients, Depth, Listing, Moment, Selection, Server, Source, write_hunks};
use ops::Login;
use ops::undo::{Action, Chroot, Past, Plan, Row, Scope, UndoOptions};
use rookeeper_client::Client;
use serde_json::{Value, json};
use sha1::{Digest, Sha1};

use super::charset::to_utf8;
use super::extent::check_content;
use super::timeline::{Timeline, shorten};
use super::visibility::Visibility;
use super::{Api, Arguments, Reply, wait_for_turn};
use crate::error::ApiError;
use crate::limits::Limits;

/// The number of a plan's rows, and of its notes, that a reply has.
const ROWS_MAX: usize = 500;

/// The number of rows that have a diff.
const DIFFS_MAX: usize = 100;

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

        let root = path.to_owned();
        let chroot = Chroot::of(&self.ensemble.servers);
        let bytes_max = 2 * limits.subtree_data_bytes;
        let past = self.scan(tab, client, move |source, _, visibility| {
            let selection = Selection { path: chroot.to_server(&root), depth: Depth::Subtree };
            let scope = Scope { chroot: chroot.clone(), root: &root, deleted_by: None };
            let past = Past::read(source, scope, to, bytes_max, &mut |_, _| {})?;
            visibility.map_or(Ok(()), |it| it.check_undo(source, selection, to)).map(|()| past)
        });
        let past = past.await?;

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

    /// Runs `read` on another thread, with one source after the other until it succeeds.
    async fn scan<T: Send + 'static>(
        &self,
        tab: &str,
        client: &Client,
        read: impl Fn(&Source, &[Source], Option<Visibility>) -> Result<T, String> + Send + 'static,
    ) -> Result<T, ApiError> {
        let files: Vec<_> =
            self.ensemble.directories.iter().cloned().map(Source::Directory).collect();
        let ports = match self.sources(tab) {
            Err(_) if !files.is_empty() => Vec::new(),
            ports => ports?,
        };
        if !files.is_empty() {
            super::session::check_accepted(client).await?;
        }
        let visibility =
            Visibility::new(&self.tabs.login(tab), 2 * self.limits().subtree_data_bytes);
        // No ACL applies to the sessions of a local operator.
        let visibility = self.ensemble.settings.local.is_none().then_some(visibility);

        let turn = wait_for_turn(self.scan_turn.clone().acquire_owned()).await?;
        let scan = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let whole = first_success(ports.iter().map(|it| read(it, &ports, None)));
            if let Some(Ok(whole)) = whole {
                return Ok(whole);
            }
            let running = files.iter().filter(|it| it.is_running());
            let visible = first_success(running.map(|it| read(it, &files, visibility.clone())));
            visible.or(whole).unwrap_or_else(|| Err("no server is running".into()))
        });
        let result = scan.await.unwrap_or_else(|error| Err(error.to_string()));
        result.map_err(|message| ApiError::new("Failed", message.replace(" (--auth)", "")))
    }

    /// The admin ports, with the credentials of a tab.
    fn sources(&self, tab: &str) -> Result<Vec<Source>, ApiError> {
        if self.ensemble.admin_ports.is_empty() {
            let message = "history needs an admin port; set admin.enableServer=true in a server, \
                           or run rookeeper console --admin-url URL; on a member, rookeeper \
                           console --config zoo.cfg needs none";
            return Err(ApiError::new("Failed", message));
        }

        let login = match self.tabs.login(tab) {
            Login::Auth(it) => Some(format!("{} {}", it.scheme, it.id)),
            // Only the token earns the console's own address or certificate.
            Login::Anonymous | Login::Sasl(_) if self.has_token => None,
            Login::Anonymous | Login::Sasl(_) => {
                let message = "history holds old secrets; sign in with digest as the superuser, \
                               or as a user that the ACL of / names with all permissions";
                return Err(ApiError::new("NoAuth", message));
            }
        };

        let with_login = |server: &Server| {
            let authorization = login.as_ref().unwrap_or(&server.authorization).clone();
            Source::Server(Server { authorization, ..server.clone() })
        };
        Ok(self.ensemble.admin_ports.iter().map(with_login).collect())
    }
}

/// The first success, or else the first error.
fn first_success<T>(
    mut results: impl Iterator<Item = Result<T, String>>,
) -> Option<Result<T, String>> {
    Some(results.next()?.or_else(|error| results.find_map(Result::ok).ok_or(error)))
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
