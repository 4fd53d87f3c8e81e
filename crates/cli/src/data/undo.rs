//! `rookeeper undo`: prints a plan, and applies it.

use std::process::ExitCode;

use command::{CommandError, CommandResult, eprint_line, outln, write_output};
use formats::escape::{escape_field, escape_json};
use formats::member_report::Question;
use futures_util::future::join_all;
use inspect::history::{Moment, Source};
use ops::PathContext;
use ops::sessions::parse_session_id;
use ops::undo::{
    Action, Chroot, DeletedBy, Past, Plan, PlanError, Row, Scope, UndoOptions, topmost_missing,
};
use rookeeper_client::{Client, SessionId, Zxid};
use serde_json::json;

use crate::common::connection::ConnectionOptions;
use crate::common::session::{parse_path, with_session};
use crate::data::history::{Opened, SourceOptions, progress_bar};

/// How long a server may take to name its ensemble.
const ID_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// The rows of a plan that are printed with one system call.
const ROWS_PER_WRITE: usize = 1024;

/// Bring a subtree back to an earlier moment, while the ensemble serves.
///
/// Restores data, ACLs and sequence counters with ordinary writes, and leaves ephemeral znodes
/// alone. It prints the plan, and applies it only with --yes. The exit code is 1 if a znode is
/// skipped or a concurrent change stops it, and 125 if the connection fails.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper undo /app --to 10m --config conf/zoo.cfg
  rookeeper undo /app --before 0x500000a13 --missing-only --config conf/zoo.cfg --yes
  rookeeper undo /app --to '2026-12-26 14:00' --prune --archive backup.tar --server zoo1 --yes")]
pub struct Arguments {
    #[command(flatten)]
    undo: Undo,

    #[command(flatten, next_help_heading = "Source")]
    source: SourceOptions,

    #[command(flatten)]
    connection: ConnectionOptions,
}

impl Arguments {
    /// Chooses the source of the history and the servers to change.
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        let Arguments { undo, source: options, connection } = self;
        let Opened { source, own, .. } = options.open(&connection)?;

        // The command that a cleanup prints must mean the same, whatever `ROOKEEPER_SERVER` has.
        let is_server_named = match undo.deleted_by {
            Some(_) if own.is_some() => connection.has_server_option(),
            _ => connection.is_server_named(),
        };

        // The default, localhost:2181, may belong to another ensemble than the source.
        let connection = match own {
            _ if is_server_named && !options.words().is_empty() => {
                crate::common::local::prefer_member(connection, own)
            }
            Some(own) => own,
            None => {
                return Err(CommandError::usage(
                    "without --config, name the servers with --server",
                ));
            }
        };

        let ensemble_id = source.read_ensemble_id().map(|id| id.to_string());
        undo.run(source, ensemble_id, &connection)?;
        Ok(ExitCode::SUCCESS)
    }
}

/// What to undo.
#[derive(clap::Args)]
struct Undo {
    /// The root of the subtree.
    #[arg(value_parser = parse_path)]
    path: String,

    /// The moment to return to: a zxid, whose change is included, a time, or an age such as 10m.
    #[arg(
        long,
        value_name = "MOMENT",
        allow_hyphen_values = true,
        required_unless_present = "before"
    )]
    to: Option<Moment>,

    /// Return to just before the change with this zxid, as `rookeeper history` lists it.
    #[arg(long, value_name = "ZXID", value_parser = inspect::backup::archive::parse_zxid, conflicts_with = "to")]
    before: Option<Zxid>,

    /// Only create the znodes that are missing. Those that exist stay as they are.
    #[arg(long, conflicts_with = "prune")]
    missing_only: bool,

    /// Only restore what this session has deleted, also where a client has put an empty znode since,
    /// and missing ancestors. With --config, ROOKEEPER_SERVER then does not apply.
    #[arg(long, value_name = "SESSION", value_parser = parse_session_id, requires = "missing_only")]
    #[arg(conflicts_with = "prune")]
    deleted_by: Option<SessionId>,

    /// Leave this znode and its descendants alone. Can be repeated.
    #[arg(long, value_name = "PATH", value_parser = parse_path)]
    exclude: Vec<String>,

    /// Go on even if the history is not that of these servers.
    #[arg(long)]
    other_ensemble: bool,

    /// Also delete the znodes that did not exist then, except ephemerals and their ancestors.
    #[arg(long)]
    prune: bool,

    /// Raise no sequence counter.
    #[arg(long)]
    no_counters: bool,

    /// Apply the plan. Without this, nothing is changed.
    #[arg(long, short)]
    yes: bool,

    /// Print the plan and the outcome as JSON.
    #[arg(long)]
    json: bool,
}

impl Undo {
    /// `ensemble_id` is that of the source.
    fn run(
        &self,
        source: Source,
        ensemble_id: Option<String>,
        connection: &ConnectionOptions,
    ) -> CommandResult {
        with_session(connection, async |client| {
            match self.plan(client, source, ensemble_id, connection).await {
                Ok(plan) => self.undo(client, &plan, connection).await,
                Err(error @ PlanError::OtherEnsemble(_)) => Err(CommandError::from(error)
                    .with_line(&format!(
                        "nothing was written to {}; correct --server or ROOKEEPER_SERVER, or pass \
                     --other-ensemble",
                        connection.server
                    ))),
                Err(PlanError::Failed(error)) => Err(error),
            }
        })
    }

    async fn plan(
        &self,
        client: &Client,
        source: Source,
        ensemble_id: Option<String>,
        connection: &ConnectionOptions,
    ) -> Result<Plan, PlanError> {
        // A local operator has reached the server that holds the source's files.
        let allows_other_ensemble = self.other_ensemble || connection.settings.local.is_some();
        let has_same_id = match ensemble_id.filter(|_| !allows_other_ensemble) {
            Some(id) => check_ensemble_id(&id, connection).await?,
            None => false,
        };

        client.sync(&self.path).await.for_path(&self.path)?;
        let reached =
            (!allows_other_ensemble && is_up_to_date(&source)).then(|| client.last_zxid());

        let before = self.before.map(|zxid| Moment::Zxid(Zxid(zxid.0.saturating_sub(1).max(0))));
        let to = self.to.or(before).expect("clap requires one of them");
        let chroot = Chroot::of(&connection.server);
        let deleted_by =
            self.deleted_by.map(|session| DeletedBy { session, root: self.path.clone() });

        // The server removes the containers above the deleted znodes, also those above the path.
        let mut root = self.path.clone();
        if deleted_by.is_some()
            && let Some(missing) = topmost_missing(client, &self.path).await
        {
            missing.clone_into(&mut root);
        }

        let read = move || {
            let scope = Scope { chroot, root: &root, deleted_by: deleted_by.as_ref() };
            Past::read(&source, scope, to, usize::MAX, &mut progress_bar())
        };
        let past = tokio::task::spawn_blocking(read).await.map_err(CommandError::new)?;
        let past = past.map_err(CommandError::new)?;
        if let Some(evidence) = reached.and_then(|zxid| past.lacks(zxid)) {
            return Err(PlanError::OtherEnsemble(evidence));
        }

        let options = UndoOptions {
            only_creates: self.missing_only,
            excluded: self.exclude.clone(),
            allows_other_ensemble,
            has_same_id,
            keeps_values: false,
            prunes: self.prune,
            raises_counters: !self.no_counters,
            request_bytes_max: connection.settings.reply_bytes_max,
        };
        Plan::new(client, past, options).await
    }

    async fn undo(
        &self,
        client: &Client,
        plan: &Plan,
        connection: &ConnectionOptions,
    ) -> CommandResult {
        if !self.json {
            self.print(plan, &connection.server);
        }
        plan.notes.iter().for_each(|note| eprint_line(&format!("note: {}", escape_field(note))));

        let requests = plan.requests();
        let applied = if self.yes { plan.apply(client).await } else { Ok(0) };
        if let Ok(count @ 1..) = applied {
            eprint_line(&format!(
                "note: other clients have created {count} of the znodes first; those keep their data"
            ));
        }

        if self.json {
            self.print_json(plan, self.yes && applied.is_ok());
        } else if self.yes && requests > 0 && applied.is_ok() {
            outln!("Applied.");
        }
        applied.and_then(|_| plan.check_complete())
    }

    /// Prints one object in pieces, because a large plan takes far more memory as JSON.
    fn print_json(&self, plan: &Plan, is_applied: bool) {
        let path = json!(self.path);
        let before = plan.before;
        let mut text =
            format!(r#"{{"applied":{is_applied},"before":"{before}","path":{path},"plan":["#);

        let mut separator = "";
        for rows in plan.rows.chunks(ROWS_PER_WRITE) {
            for Row { action, path, detail, .. } in rows {
                let row = json!({ "action": action, "detail": &**detail, "path": &**path });
                text += separator;
                text += &row.to_string();
                separator = ",";
            }
            write_output(escape_json(&text).as_bytes());
            text.clear();
        }

        let requests = plan.requests();
        let summary = json!(plan.summary());
        let to = json!(plan.to);
        let rest = format!(r#"{text}],"requests":{requests},"summary":{summary},"to":{to}}}"#);
        outln!("{}", escape_json(&rest));
    }

    fn print(&self, plan: &Plan, servers: &str) {
        outln!("Undo {} on {servers} to {}:", escape_field(&self.path), plan.to);
        for rows in plan.rows.chunks(ROWS_PER_WRITE) {
            outln!("{}", rows.iter().map(format_row).collect::<Vec<_>>().join("\n"));
        }

        outln!("{}", plan.summary());
        if !self.prune && plan.rows.iter().any(|row| row.action == Action::Keep) {
            outln!("--prune deletes the newer znodes.");
        }

        match (plan.requests(), self.yes) {
            (0, _) => {}
            // That command would also roll back what this undo has left alone.
            (_, true) if self.missing_only || !self.exclude.is_empty() => {}
            (_, true) => outln!("To revert this undo, use --to {} --prune.", plan.before),
            (_, false) if self.before.is_some() => {
                outln!("Nothing was changed. To apply it, add --yes.")
            }
            (_, false) => {
                outln!("Nothing was changed. To apply it, use --to {} --yes.", plan.to.zxid)
            }
        }
    }
}

fn format_row(Row { action, path, detail, .. }: &Row) -> String {
    let action: &str = (*action).into();
    format!("  {action:<8} {}  ({})", escape_field(path), escape_field(detail))
}

/// True if the source has every write that its own servers have acknowledged.
fn is_up_to_date(source: &Source) -> bool {
    match source {
        Source::Directory(it) => {
            it.is_member == Some(false) || it.sync.is_some() && source.is_running()
        }
        Source::Server(_) => true,
        Source::Archive(_) => false,
    }
}

/// Returns false if no server names its ensemble.
async fn check_ensemble_id(id: &str, connection: &ConnectionOptions) -> Result<bool, PlanError> {
    let inspector = connection.inspector(ID_TIMEOUT);
    let servers = connection.servers()?;
    let reports =
        join_all(servers.iter().map(|it| inspector.find_report(it, Question::Digest))).await;

    let ids = reports.iter().flatten().filter_map(|it| it.ensemble_id.as_ref());
    match ids.clone().find(|other| *other != id) {
        Some(other) => Err(PlanError::OtherEnsemble(format!(
            "its id is {id}, and that of the servers is {other}"
        ))),
        None => Ok(ids.count() > 0),
    }
}
