//! `rookeeper elect`.

use futures_util::FutureExt;
use rookeeper_recipes::{Candidate, Error, Layout, LeaderSelector, LockKind, Sessions};
use serde_json::json;

use super::child::{ChildCommand, ChildExit, ChildIo, LOST};
use super::context::{CommandContext, Iteration, RecipeCommand};
use super::locks::LayoutOptions;
use super::output::{Printer, report};
use super::{Connection, Outcome, default_id, fence_variable, holders, reject_options, to_message};

/// The kinds of elections, with their names in JSON.
const KINDS: [(LockKind, &str); 3] =
    [(LockKind::Mutex, "selector"), (LockKind::Latch, "latch"), (LockKind::KazooLock, "kazoo")];

/// Run a command on one elected leader; another candidate takes over if it fails.
///
/// Exits with the command's exit code. If leadership is lost, the command is stopped and this
/// process becomes a candidate again. All candidates must be of one kind: the default, which is
/// Curator's `LeaderSelector`, --latch or --kazoo. Without a command, lists the candidates of any
/// kind, leader first.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper elect /scheduler -- ./scheduler
  rookeeper elect /election --latch -- ./scheduler
  rookeeper elect /scheduler")]
pub struct Elect {
    #[command(flatten)]
    connection: Connection,

    /// Path of the election. Use it for nothing else.
    #[arg(value_parser = super::path)]
    path: String,

    /// Name of this candidate [default: host:pid].
    #[arg(long)]
    id: Option<String>,

    /// The highest priority wins the next election. A current leader is not displaced.
    #[arg(long, default_value_t = 0, value_name = "NUMBER")]
    priority: u32,

    /// Use the znode names of Curator's `LeaderLatch`, to share the path with such programs.
    #[arg(long, conflicts_with = "kazoo")]
    latch: bool,

    #[command(flatten)]
    partners: LayoutOptions,

    #[command(flatten)]
    printer: Printer,

    #[command(flatten)]
    work: ChildCommand,
}

impl RecipeCommand for Elect {
    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn check(&self) -> Result<(), String> {
        if self.has_child() {
            reject_options(&[("--json", self.printer.json)], "with a command after --")?;
        } else {
            let options = [("--id", self.id.is_some()), ("--priority", self.priority != 0)];
            reject_options(&options, "without a command after --")?;
        }
        self.work.check_options()
    }

    fn has_child(&self) -> bool {
        !self.work.command.is_empty()
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        if !self.has_child() {
            return self.list_candidates(&context.sessions).await;
        }

        let id = self.id.clone().unwrap_or_else(default_id);
        let kind = self.chosen_kind().unwrap_or(LockKind::Mutex);
        let candidate = self.selector(&context.sessions, kind, &id).priority(self.priority);
        let term = async || {
            let leadership = match candidate.acquire().await {
                Ok(leadership) => leadership,
                Err(error @ Error::Foreign { .. }) => return Err(holders::explain(error)),
                Err(error) => return Iteration::failed(error),
            };

            let fence = fence_variable(leadership.fencing_token());
            let lost = leadership.lost().map(|()| LOST);
            let end = self.work.run(context, &[fence], ChildIo::default(), lost).await?;

            // After losing leadership, become a candidate again.
            Ok(match end {
                ChildExit::Exited(code) => Iteration::Last(code),
                ChildExit::Lost => Iteration::Lost,
            })
        };

        context.repeat(true, term).await
    }
}

impl Elect {
    /// Returns the kind that an option selects.
    fn chosen_kind(&self) -> Option<LockKind> {
        match self.partners.layout() {
            Layout::Kazoo => Some(LockKind::KazooLock),
            _ => self.latch.then_some(LockKind::Latch),
        }
    }

    fn selector(&self, sessions: &Sessions, kind: LockKind, id: &str) -> LeaderSelector {
        let selector = LeaderSelector::new(sessions, &self.path, id);
        match kind {
            LockKind::Latch => selector.latch_layout(),
            LockKind::KazooLock => selector.layout(Layout::Kazoo),
            _ => selector,
        }
    }

    /// Lists the candidates of the chosen kind, or else of every kind.
    async fn list_candidates(&self, sessions: &Sessions) -> Outcome {
        for (kind, name) in KINDS.into_iter().filter(|(kind, _)| self.is_listed(*kind)) {
            let candidates = self.selector(sessions, kind, "").candidates().await;
            for candidate in candidates.map_err(to_message)? {
                self.print(&candidate, name);
            }
        }

        self.report_other_kinds(sessions).await;
        Ok(0)
    }

    fn is_listed(&self, kind: LockKind) -> bool {
        let is_election = KINDS.iter().any(|(election, _)| *election == kind);
        self.chosen_kind().map_or(is_election, |chosen| chosen == kind)
    }

    /// Explains a listing that has several leaders, or that leaves out the users of the path.
    async fn report_other_kinds(&self, sessions: &Sessions) {
        let Ok(children) = sessions.client().children(&self.path).await else { return };
        let mut kinds = Vec::new();
        for kind in children.names.iter().filter_map(|name| LockKind::of_child(name)) {
            if !kinds.contains(&kind) {
                kinds.push(kind);
            }
        }

        let consequence = match kinds[..] {
            [] => return,
            [kind] if self.is_listed(kind) => return,
            [_] => "that kind is not listed",
            _ => "these do not wait for each other, so each can have a leader",
        };
        let users: Vec<String> = kinds.into_iter().map(holders::describe_kind).collect();
        report(&format!("{} is in use by {}; {consequence}", self.path, users.join(" and by ")));
    }

    fn print(&self, candidate: &Candidate, kind: &str) {
        let Candidate { id, path, leads } = candidate;
        let role = if *leads { "leads" } else { "waits" };

        // A request for release has overwritten the id.
        let id = Some(id).filter(|id| id.as_bytes() != holders::REVOKE);
        let shown = id.cloned().unwrap_or_else(|| format!("({})", holders::ASKED_TO_RELEASE));

        let object = json!({ "id": id, "kind": kind, "leads": leads, "path": path });
        self.printer.print(&[role, &shown], &object);
    }
}
