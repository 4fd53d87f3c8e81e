//! Plans a cleanup, and applies it.
//!
//! The plan stays in the console, and the page has only its id. So a cleanup deletes no znode that
//! the shown plan did not count.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use command::Suggestion;
use ops::space::{
    CLEANUP_RATE, CLEANUP_WARNINGS, Cleanup, CleanupOutcome, CleanupSummary, Filter, Range,
};
use ops::undo::Chroot;
use rookeeper_client::{Client, ClientBuilder};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::jobs::{Progress, Reporter, report_walk};
use super::run_walk;
use crate::api::{Api, Arguments, Reply};
use crate::error::ApiError;
use crate::{Ensemble, tabs};

const PLAN_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// Bounds the time to match a name.
const GLOB_BYTES_MAX: usize = 256;

struct Plan {
    id: u64,
    tab: String,
    cleanup: Rc<Cleanup>,
    /// Applies only this plan, so that its undo revives nothing else that the tab deletes.
    session: Option<Client>,
    /// Dropping this cancels the timer.
    _expiry: JoinSet<()>,
}

/// The newest plan of any tab. A plan has the names of all its znodes, so only one is kept.
#[derive(Clone, Default)]
pub(super) struct PlanSlot(Rc<RefCell<Option<Plan>>>);

impl PlanSlot {
    fn store(&self, id: u64, tab: String, cleanup: Cleanup) {
        let slot = self.clone();
        let mut expiry = JoinSet::new();
        expiry.spawn_local(async move {
            tokio::time::sleep(PLAN_LIFETIME).await;
            slot.clear();
        });

        self.0.replace(Some(Plan {
            id,
            tab,
            cleanup: Rc::new(cleanup),
            session: None,
            _expiry: expiry,
        }));
    }

    /// Returns a plan and its session, which the first call starts.
    fn get(
        &self,
        tab: &str,
        id: u64,
        builder: &ClientBuilder,
    ) -> Result<(Rc<Cleanup>, Client), ApiError> {
        match &mut *self.0.borrow_mut() {
            Some(plan) if plan.id == id && plan.tab == tab => {
                let session = plan.session.take().map_or_else(|| tabs::start(builder), Ok)?;
                plan.session = Some(session.clone());
                Ok((plan.cleanup.clone(), session))
            }
            _ => {
                Err(ApiError::new("NoPlan", "the plan has expired or was replaced; make a new one"))
            }
        }
    }

    fn clear(&self) {
        self.0.replace(None);
    }

    pub(super) fn discard(&self, tab: &str) {
        self.0.borrow_mut().take_if(|plan| plan.tab == tab);
    }
}

/// The znodes that the user wants to delete.
struct Selection {
    path: String,
    filter: Filter,
    /// The `rookeeper find` command with the same filter.
    command: String,
}

impl Selection {
    fn parse(arguments: &Arguments, servers: &str) -> Result<Selection, ApiError> {
        let path = arguments.path("path")?;
        let age = format!("+{}", arguments.text("age")?);
        let age_ms = Range::parse_days(&age).map_err(ApiError::invalid)?;
        let mut filter = Filter { age_ms, ..Filter::default() };
        let mut command =
            Suggestion::new("rookeeper find").args([path, "--server", servers, "--mtime", &age]);

        if arguments.flag("onlyChildren") {
            filter.depth.below = Some(2);
            command = command.args(["--maxdepth", "1"]);
        }

        if arguments.flag("isEmpty") {
            filter.data_bytes = Range::ZERO;
            filter.children = Range::ZERO;
            command = command.arg("--empty");
        }

        if arguments.has("name") {
            let name = arguments.text("name")?;
            if name.len() > GLOB_BYTES_MAX || name.contains(|it: char| it == '/' || it.is_control())
            {
                return Err(ApiError::invalid(
                    "the name is too long, or has a slash or a control character",
                ));
            }

            // Without the equals sign, a name that starts with a dash would be an option.
            command = command.arg_with_value("--name", name);
            filter.name = Some(name.to_owned());
        }

        Ok(Selection {
            path: path.to_owned(),
            filter,
            command: command.arg("--delete").to_string(),
        })
    }

    /// Makes the plan, unless the subtree turns out to have more than `znodes_max` znodes.
    async fn plan(
        &self,
        client: &Client,
        top: &Client,
        reporter: &Reporter,
        znodes_max: u64,
    ) -> Result<Cleanup, ApiError> {
        let Selection { path, filter, command } = self;
        let mut progress = reporter.subscribe();
        let mut report = report_walk(reporter);
        let search = run_walk(client, Cleanup::plan(client, top, path, filter, &mut report));

        tokio::select! {
            planned = search => return planned,
            _ = progress.wait_for(|it| it.total > znodes_max) => {}
        }

        let problem = format!("this console plans a cleanup among at most {znodes_max} znodes");
        Err(ApiError::new("TooLarge", format!("{problem}; run: {command}")))
    }
}

impl Api {
    pub(super) fn start_plan(&self, tab: &str, client: &Client, arguments: &Arguments) -> Reply {
        let mut selection = Selection::parse(arguments, &self.ensemble.servers)?;
        selection.filter.name_bytes_max = Some(self.limits().for_paths().subtree_name_bytes);
        Cleanup::check(&client.chroot(), &selection.path, &selection.filter)
            .map_err(|error| ApiError::invalid(error.text))?;

        let znodes_max = self.limits().cleanup_znodes as u64;
        let slot = self.space.plan.clone();
        let owner = tab.to_owned();
        let start_top = self.without_chroot(tab, client);
        let client = client.clone();
        self.space.jobs.start(tab, |id, reporter| async move {
            slot.clear();
            let cleanup = selection.plan(&client, &start_top()?, &reporter, znodes_max).await?;

            let reply = describe_plan(id, &cleanup.summary, &selection.command);
            slot.store(id, owner, cleanup);
            Ok(reply)
        })
    }

    /// Replies with the command that undoes a plan, which the page shows in its confirmation.
    pub(super) async fn prepare_cleanup(&self, tab: &str, arguments: &Arguments) -> Reply {
        let builder = self.connect_as(tab, &self.ensemble.servers);
        let (cleanup, client) = self.space.plan.get(tab, arguments.number("plan")?, &builder)?;

        let undo = cleanup.suggest_undo(&client).await?.args(undo_options(&self.ensemble));
        Ok(json!({ "undo": undo.to_string() }))
    }

    pub(super) fn start_cleanup(&self, tab: &str, arguments: &Arguments) -> Reply {
        let id: u64 = arguments.number("plan")?;
        let slot = self.space.plan.clone();
        let owner = tab.to_owned();
        let builder = self.connect_as(tab, &self.ensemble.servers);

        self.space.jobs.start(tab, |_, reporter| async move {
            let (cleanup, client) = slot.get(&owner, id, &builder)?;
            slot.clear();

            let total = cleanup.summary.planned as u64;
            let mut report = |outcome: &CleanupOutcome| {
                let done = outcome.deleted + outcome.changed + outcome.denied;
                reporter.send_replace(Progress { done, total, deleted: outcome.deleted });
            };
            cleanup.apply(&client, CLEANUP_RATE, &mut report).await?;
            Ok(json!({}))
        })
    }
}

fn describe_plan(id: u64, summary: &CleanupSummary, command: &str) -> Value {
    json!({
        "id": id,
        "cutoffMs": summary.cutoff_ms,
        "scanned": summary.scanned,
        "planned": summary.planned,
        "withData": summary.with_data,
        "memory": summary.memory_bytes,
        "samples": summary.samples,
        "groups": summary.groups,
        "omittedGroups": summary.omitted_groups,
        "applications": summary.applications,
        "keptEphemeral": summary.kept_ephemeral,
        "keptWithChildren": summary.kept_with_children,
        "keptInDoubt": summary.kept_in_doubt,
        "unreadable": summary.unreadable,
        "warnings": CLEANUP_WARNINGS,
        "command": command,
    })
}

/// The options with which `undo` finds the history and the servers.
fn undo_options(ensemble: &Ensemble) -> [&str; 2] {
    // Files without `--config` are those of a developer's servers, which name them to `undo`.
    if !ensemble.directories.is_empty() && ensemble.settings.local.is_none() {
        return ["--server", Chroot::strip(&ensemble.servers)];
    }
    ["--config", "zoo.cfg"]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_undo_of_a_developers_server_names_no_configuration() {
        let mut ensemble = Ensemble { servers: "a/chroot".to_owned(), ..Ensemble::default() };
        assert_eq!(undo_options(&ensemble), ["--config", "zoo.cfg"]);

        ensemble.directories.push(inspect::history::Directory {
            dirs: storage::DirectoryOptions {
                data_dir: "data".into(),
                data_log_dir: "data".into(),
                autocreate: false,
            },
            is_member: Some(false),
            is_log_dir_named: true,
            sync: None,
        });
        assert_eq!(undo_options(&ensemble), ["--server", "a"]);
    }

    #[test]
    fn the_find_command_survives_a_shell() {
        let body = br#"{"path":"/it's $HOME","age":"7d","isEmpty":true,"name":"-a *"}"#;
        let selection = Selection::parse(&Arguments::parse(body).unwrap(), "a:1,b:2/c").unwrap();

        assert_eq!(
            shlex::split(&selection.command).unwrap().join("|"),
            "rookeeper|find|/it's $HOME|--server|a:1,b:2/c|--mtime|+7d|--empty|--name=-a *|--delete"
        );
    }
}
