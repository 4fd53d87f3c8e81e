//! `rookeeper acl set`: plans a change, has the servers check their clients, and applies it.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use command::{CommandError, CommandResult, eprint_if_terminal, print_line};
use ops::acl::{AclFile, AclOutcome, AclPlan, AclSource, parse_replacement};
use ops::sessions::AclTrial;
use rookeeper_client::Client;
use serde_json::json;

use super::report::{self, Check};
use crate::common::duration;
use crate::common::input::open_input;
use crate::common::output::CommandOutput;
use crate::common::session::{Options, parse_path};
use crate::common::surveyor::new_surveyor;
use crate::subtrees::context::notify;
use crate::subtrees::wide_session::with_wide_session;

/// Change the ACL of a znode or a subtree, or put saved ACLs back.
///
/// The servers first check their clients' requests, watches and ephemeral znodes against the new
/// ACL. If one would be refused, nothing is changed. That check needs the permission of `rookeeper
/// sessions`. Without it, or on Apache ZooKeeper, the clients are "not checked": a dry run exits with
/// 1, and a real run goes on. New znodes do not inherit an ACL.
#[derive(clap::Args)]
#[command(
    after_help = "Examples:\n  rookeeper acl set -R /app sasl:app:cdrwa --config zoo.cfg --dry-run --observe 1m\n  rookeeper acl set -R /app auth::cdrwa,world:anyone:r --auth digest:app:PASSWORD\n  rookeeper acl set --from acls.json --config zoo.cfg"
)]
pub struct Set {
    /// Path of the znode.
    #[arg(value_parser = parse_path, required_unless_present = "from")]
    path: Option<String>,

    /// The new ACL: scheme:id:cdrwa, with commas between entries. `auth::cdrwa` names your logins.
    #[arg(required_unless_present = "from")]
    acl: Option<String>,

    /// Include all znodes below it, except /zookeeper.
    #[arg(short = 'R', visible_short_alias = 'r', long)]
    recursive: bool,

    /// Put back what `acl get --json` saved, except on znodes that were created again. The file - is
    /// standard input.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    #[arg(conflicts_with_all = ["path", "acl", "recursive"])]
    from: Option<String>,

    /// Print the plan and check the clients, but change nothing.
    #[arg(long)]
    dry_run: bool,

    /// How long the servers check their clients. 0 skips the check.
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = parse_observation)]
    observe: Duration,

    /// Go on even if clients would be refused, or their check was cut short.
    #[arg(long, short)]
    force: bool,

    /// Go on even if you could not change the ACL again.
    #[arg(long)]
    allow_lockout: bool,

    #[command(flatten)]
    options: Options,
}

impl Set {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        let source = self.read_source()?;
        with_wide_session(&self.options.connection, async |client| {
            self.change(client, source).await
        })?;
        Ok(ExitCode::SUCCESS)
    }

    fn read_source(&self) -> CommandResult<AclSource> {
        if let Some(name) = &self.from {
            let file = AclFile::parse(open_input(name)?);
            let refuse =
                |reason| CommandError::new(format!("{name}: {reason}; nothing was written"));
            return file.map(AclSource::Saved).map_err(refuse);
        }

        let (path, acl) = self.path.clone().zip(self.acl.as_ref()).expect("clap requires both");
        let acl = Arc::new(parse_replacement(acl).map_err(CommandError::usage)?);
        Ok(AclSource::Given { path, is_recursive: self.recursive, acl })
    }

    async fn change(&self, client: &Client, source: AclSource) -> CommandResult {
        let auth = self.options.connection.settings.auth.as_ref();
        let plan = AclPlan::read(client, auth, source).await?;
        self.print(report::plan(&plan.summary));
        if plan.skips_reserved(client) {
            notify("/zookeeper keeps its ACLs, because it belongs to the servers");
        }

        // A real run that is refused anyway need not wait for the check.
        let lockout = self.check_lockout(&plan);
        let check = match lockout.is_ok() || self.dry_run {
            true => self.check_clients(client, &plan).await?,
            false => Check::Skipped,
        };
        if plan.summary.planned > 0 && (lockout.is_ok() || self.dry_run) {
            self.print(report::check(&check, self.observe));
        }

        let mut result = lockout.and_then(|()| self.judge(&check));
        let mut outcome = None;
        if result.is_ok() && !self.dry_run {
            let outcome = outcome.insert(AclOutcome::default());
            result = plan.apply(client, outcome).await;
            self.print(report::outcome(outcome));
        } else {
            self.print(vec!["Nothing was changed.".to_owned()]);
        }
        if self.from.is_none() && result.is_ok() {
            notify("new znodes do not inherit this ACL; each gets the one that its creator names");
        }

        let result = result.and_then(|()| check_saved(&plan));
        let value = json!({
            "plan": plan.summary,
            "check": check.name(),
            "clients": check.trial(),
            "outcome": outcome,
            "applied": outcome.is_some() && result.is_ok(),
        });
        CommandOutput::json_only(value).print(self.options.json);
        result
    }

    fn check_lockout(&self, plan: &AclPlan) -> CommandResult {
        let paths = &plan.summary.locked_out;
        if paths.is_empty() || self.allow_lockout {
            return Ok(());
        }
        Err(CommandError::new(format!(
            "the new ACL would lock you out, because it gives you no ADMIN permission: {paths}; \
             log in and add an entry such as auth::cdrwa, or add --allow-lockout"
        )))
    }

    async fn check_clients(&self, client: &Client, plan: &AclPlan) -> CommandResult<Check> {
        let changes = plan.restrictions(client);
        if changes.is_empty() {
            return Ok(Check::Needless);
        }
        if self.observe.is_zero() {
            return Ok(Check::Skipped);
        }

        eprint_if_terminal(&format!("checking the clients for {} s", self.observe.as_secs_f64()));
        let surveyor = new_surveyor(&self.options.connection)?;
        let mut trial = surveyor.try_acls(&changes, self.observe).await;
        surveyor.finish().await;

        let own = client.status().session;
        trial.refused.retain(|refused| Some(refused.session.id) != own);
        trial.idle.retain(|row| Some(row.id) != own);
        Ok(Check::Done(trial))
    }

    /// Fails if the check forbids the change. A dry run is there for the check, so it needs all of it.
    fn judge(&self, check: &Check) -> CommandResult {
        let Some(AclTrial { refused, problems, is_cut_short, .. }) = check.trial() else {
            return Ok(());
        };
        if !refused.is_empty() && !self.force {
            let error = CommandError::new("the new ACL would break clients");
            return Err(error.advise("give them a login or an entry first, or add --force"));
        }
        if !problems.is_empty() && self.dry_run {
            let error = CommandError::new("some clients were not checked");
            return Err(error.advise("--observe 0 gives the plan alone"));
        }
        if *is_cut_short && !self.force {
            let error = CommandError::new("the check of the clients is not complete");
            return Err(error.advise("run this again, or add --force"));
        }
        Ok(())
    }

    fn print(&self, lines: Vec<String>) {
        if !self.options.json {
            print_line(&lines.join("\n"));
        }
    }
}

fn check_saved(plan: &AclPlan) -> CommandResult {
    let paths = &plan.summary.unsaved;
    if paths.is_empty() {
        return Ok(());
    }
    Err(CommandError::new(format!(
        "the file lacks these ACLs, which were unreadable or had hidden hashes: {paths}"
    )))
}

fn parse_observation(text: &str) -> Result<Duration, &'static str> {
    let time = duration::parse(text)?;
    (time <= Duration::from_hours(24)).then_some(time).ok_or("expected at most 24h")
}
