//! The history of a subtree, and its undo. History holds old secrets, so it comes only from an admin
//! port, which checks the tab's credentials as it does for a restore.

use ops::Login;
use ops::undo::{Action, Chroot, Past, Plan, Row, UndoOptions};
use rookeeper_client::Client;
use serde_json::{Value, json};
use sha1::{Digest, Sha1};
use tools::history::{Clients, Depth, Listing, Moment, Selection, Server, Source};

use super::extent::check_content;
use super::timeline::Timeline;
use super::{Api, Arguments, Reply, wait_for_turn};
use crate::error::ApiError;
use crate::limits::Limits;

/// The number of a plan's rows, and of its notes, that a reply has.
const ROWS_MAX: usize = 500;

impl Api {
    pub(super) async fn history(&self, tab: &str, arguments: &Arguments) -> Reply {
        let chroot = Chroot::of(&self.ensemble.servers);
        let path = chroot.to_server(arguments.path("path")?);
        let since = arguments.has("since").then(|| moment(arguments, "since")).transpose()?;
        let selection = Selection { path, depth: Depth::Subtree };
        let (listing, limits) = (Listing { selection, since, has_values: true }, self.limits());
        self.scan(tab, move |source, all| {
            let mut timeline = Timeline::new(&listing.selection.path, limits.subtree_data_bytes);
            let summary = source.changes(&listing, &mut |_, _| {}, &mut |change| {
                timeline.add(change);
                Ok(())
            })?;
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
        let (path, to) = (arguments.path("path")?, moment(arguments, "to")?);
        let (root, chroot) = (path.to_owned(), Chroot::of(&self.ensemble.servers));
        let bytes_max = 2 * limits.subtree_data_bytes;
        let past = self.scan(tab, move |source, _| {
            Past::read(source, chroot.clone(), &root, to, bytes_max, &mut |_, _| {})
        });
        let past = past.await?;
        match check_content(client, &[path], limits).await {
            Err(error) if error.kind == "NoNode" => {}
            checked => checked?,
        }
        let options = UndoOptions {
            prunes: arguments.flag("prune"),
            raises_counters: true,
            request_bytes_max: self.ensemble.settings.reply_bytes_max,
        };
        let plan = Plan::new(client, past, options).await?;
        let mut reply = describe(&plan);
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
        read: impl Fn(&Source, &[Source]) -> Result<T, String> + Send + 'static,
    ) -> Result<T, ApiError> {
        let sources = self.sources(tab)?;
        let turn = wait_for_turn(self.scan_turn.clone().acquire_owned()).await?;
        let scan = tokio::task::spawn_blocking(move || {
            let (_turn, mut results) = (turn, sources.iter().map(|it| read(it, &sources)));
            let first = results.next().expect("there is a source");
            first.or_else(|error| results.find_map(Result::ok).ok_or(error))
        });
        let result = scan.await.unwrap_or_else(|error| Err(error.to_string()));
        result.map_err(|message| ApiError::new("Failed", message.replace(" (--auth)", "")))
    }

    /// The admin ports, with the credentials of a tab.
    fn sources(&self, tab: &str) -> Result<Vec<Source>, ApiError> {
        if self.ensemble.admin_ports.is_empty() {
            let message = "history needs an admin port; set admin.enableServer=true in a server, \
                           or run rookeeper console --admin-url URL";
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

fn moment(arguments: &Arguments, name: &str) -> Result<Moment, ApiError> {
    arguments.text(name)?.parse().map_err(ApiError::invalid)
}

fn describe(plan: &Plan) -> Value {
    let row = |Row { action, path, detail, seen }: &Row| {
        let seen = seen.map(|(zxid, acl_version)| format!("{zxid} {acl_version}"));
        json!({ "action": action, "path": path, "detail": detail, "seen": seen })
    };
    let mut hash = Sha1::new();
    // A busy parent gets newer children all the time, which matter only if they are deleted.
    let (kept, written): (Vec<_>, Vec<_>) =
        plan.rows.iter().partition(|it| it.action == Action::Keep);
    written.iter().for_each(|it| hash.update(row(it).to_string()));
    json!({
        "to": plan.to.zxid.to_string(),
        "toText": plan.to.to_string(),
        "rows": written.into_iter().chain(kept).take(ROWS_MAX).map(row).collect::<Value>(),
        "total": plan.rows.len(),
        "notes": plan.notes[..plan.notes.len().min(ROWS_MAX)],
        "requests": plan.requests(),
        "summary": plan.summary(),
        "fingerprint": format!("{:x}", hash.finalize()),
    })
}
