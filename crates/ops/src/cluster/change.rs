//! The steps of `add`, `remove` and `promote`.

use std::slice;
use std::time::Duration;

use command::{CommandError, CommandResult};
use rookeeper_client::{EnsembleConfig, Member, Role};
use tokio::time::Instant;

use super::admin::{Admin, Edit, outdated};
use super::invitation::INVITATION_INTERVAL;
use super::rules::{self, Ids};
use super::survey::{Report, State, find_leader};
use super::wait::{Obstacle, Wait};
use crate::members::Mode;

/// The advice for a joiner that runs and finds no leader. Only the leader's log has the cause.
const MAY_BE_REFUSED: &str = "the leader's log shows whether it is refused; with Kerberos between \
    servers it is until it is a member, so use cluster add --via-observer";

/// What a server must be before the next step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// Started, and not part of another ensemble.
    Running,
    /// Caught up, in any role.
    Serving,
    /// Caught up as a follower or the leader, so that its vote counts.
    AbleToVote,
    Observing,
}

impl Goal {
    fn is_met_by(self, state: &State) -> bool {
        match self {
            Goal::Running => state.is_looking || state.problem.is_none(),
            Goal::Serving => state.problem.is_none(),
            Goal::AbleToVote => state.can_vote(),
            Goal::Observing => state.mode == Mode::Observer,
        }
    }
}

/// How a change is made.
#[derive(Clone, Copy, Debug)]
pub struct ChangeOptions {
    /// True to run the checks and report the steps, but change nothing.
    pub dry_run: bool,
    /// The version that the configuration must have.
    pub version: Option<i64>,
    /// The time limit of each step.
    pub limit: Duration,
}

/// The result of a change, also of one that was not needed.
#[derive(Debug)]
pub struct ChangeOutcome {
    /// A line for the operator.
    pub summary: String,
    /// True if a new configuration was committed.
    pub has_changed: bool,
    /// The configuration at the end.
    pub config: EnsembleConfig,
    /// The steps that the caller was notified of.
    pub steps: Vec<String>,
}

/// One run of a command that changes the members.
pub struct Change<'a> {
    admin: &'a mut Admin,
    options: ChangeOptions,
    /// The configuration that the checks apply to.
    config: EnsembleConfig,
    first_version: i64,
    /// The steps so far.
    steps: Vec<String>,
}

impl<'a> Change<'a> {
    /// Reads the configuration that the change starts from.
    pub async fn begin(admin: &'a mut Admin, options: ChangeOptions) -> CommandResult<Change<'a>> {
        let config = admin.read_config(admin.timeout()).await?;
        Ok(Change { admin, options, first_version: config.version, config, steps: Vec::new() })
    }

    /// Adds a member once it has caught up, or `via_observer` if it cannot catch up before.
    pub async fn add(
        mut self,
        member: &Member,
        via_observer: bool,
    ) -> CommandResult<ChangeOutcome> {
        let id = member.id;
        let role = role_name(member.role);
        if let Some(existing) = self.config.member(id) {
            if rules::has_member(&self.config, member) {
                return Ok(self.finish(&format!("server {id} is already {role}")));
            }

            let is_promotion =
                existing.role == Role::Observer && rules::has_same_addresses(existing, member);
            if is_promotion && via_observer {
                return self.promote(id).await;
            }

            return Err(CommandError::new(format!(
                "server {id} is already a member, as {existing}; {}",
                match is_promotion {
                    true =>
                        format!("to give it the vote, run {}", self.admin.suggest("promote", id)),
                    false => "remove it first, or change its line with the shell's reconfig".into(),
                }
            )));
        }

        self.check_preconditions().await?;
        self.check_versions(member).await?;
        match via_observer {
            true => self.join_via_observer(member).await?,
            false => self.join(member).await?,
        }
        Ok(self.finish_change(&format!("server {id} is now {role}")))
    }

    /// Removes a member, unless the remaining voters that are up would be no quorum.
    pub async fn remove(mut self, id: i64) -> CommandResult<ChangeOutcome> {
        let Some(role) = self.config.member(id).map(|member| member.role) else {
            return Ok(self.finish(&format!("server {id} is not a member")));
        };

        let mut voters = rules::voters(&self.config);
        voters.remove(&id);
        if voters.is_empty() {
            return Err(CommandError::new(format!(
                "server {id} is the only voter; add another first"
            )));
        }

        self.check_preconditions().await?;
        let mut leader = None;
        if role == Role::Participant {
            let reports = self.admin.survey_voters(&self.config).await;
            self.check_quorum(&voters, &reports, None)?;
            leader = find_leader(&reports);
        }

        if leader == Some(id) {
            self.step(format!("server {id} leads, so another voter takes over"));
        }
        self.commit(Edit::Leave(id), &format!("remove server {id}")).await?;

        let may_have_led = role == Role::Participant && leader.is_none_or(|it| it == id);
        if may_have_led && !self.options.dry_run {
            self.wait_for_quorum().await.map_err(committed)?;
        }

        Ok(self.finish_change(&format!("server {id} is removed and can be stopped")))
    }

    /// Turns an observer into a voter.
    pub async fn promote(mut self, id: i64) -> CommandResult<ChangeOutcome> {
        let Some(mut member) = self.config.member(id).cloned() else {
            let text = format!("server {id} is not a member; add it with rookeeper cluster add");
            return Err(CommandError::new(text));
        };
        if member.role == Role::Participant {
            return Ok(self.finish(&format!("server {id} is already a voter")));
        }

        member.role = Role::Participant;
        self.check_preconditions().await?;
        self.wait_for(&member, Goal::Serving, "catch up").await?;

        let mut voters = rules::voters(&self.config);
        voters.insert(id);
        let reports = self.admin.survey_voters(&self.config).await;
        self.check_quorum(&voters, &reports, Some(id))?;

        if rules::spare_voters(&voters, &able_to_vote(&reports)).is_some() {
            self.commit_member(&member).await?;
        } else {
            // The leader counts no observer for the new quorum, but it counts a removed one.
            let resume = format!("to finish, run {}", self.admin.suggest("add", &member));
            self.step(format!("the new quorum needs server {id}, so it must first be a follower"));
            self.step(format!("if this command is interrupted, then {resume}"));
            self.commit(Edit::Leave(id), &format!("remove server {id} as an observer")).await?;
            self.join(&member).await.map_err(|error| error.advise(&resume))?;
        }

        Ok(self.finish_change(&format!("server {id} is now a voter")))
    }

    /// Adds a server that is not a member, once it has caught up.
    async fn join(&mut self, member: &Member) -> CommandResult {
        if member.role == Role::Observer {
            self.wait_for(member, Goal::Serving, "catch up").await?;
        } else {
            self.wait_for(member, Goal::AbleToVote, "catch up as a follower without a vote")
                .await?;
            let mut voters = rules::voters(&self.config);
            voters.insert(member.id);
            let reports = self.admin.survey_voters(&self.config).await;
            self.check_quorum(&voters, &reports, Some(member.id))?;
        }
        self.commit_member(member).await
    }

    /// Adds a server that cannot catch up before it is a member. As an observer it is in no quorum,
    /// so the ensemble does not depend on it meanwhile.
    async fn join_via_observer(&mut self, member: &Member) -> CommandResult {
        let id = member.id;
        let mut voters = rules::voters(&self.config);
        voters.insert(id);
        let is_voter = member.role == Role::Participant;
        if is_voter
            && rules::spare_voters(
                &voters,
                &able_to_vote(&self.admin.survey_voters(&self.config).await),
            )
            .is_none()
        {
            return Err(CommandError::new(format!(
                "refused, because a quorum of the new voters {} needs server {id}, and the leader \
                 counts no observer; --via-observer needs at least two voters, and enough of them up",
                list(&voters)
            )));
        }

        self.wait_for(member, Goal::Running, "start").await?;
        let mut observer = member.clone();
        observer.role = Role::Observer;
        self.commit_member(&observer).await?;
        if !is_voter {
            return Ok(());
        }

        let stays = |error: CommandError| error.advise(&format!("server {id} stays an observer"));
        let reports = self.admin.survey_voters(&self.config).await;
        self.check_quorum(&voters, &reports, Some(id)).map_err(stays)?;
        self.commit_member(member).await
    }

    /// Commits a member's line, and waits until the server has taken that role.
    async fn commit_member(&mut self, member: &Member) -> CommandResult {
        let id = member.id;
        let role = role_name(member.role);
        self.commit(Edit::Join(member), &format!("make server {id} {role}: {member}")).await?;
        if self.options.dry_run {
            return Ok(());
        }
        let goal = if member.role == Role::Observer { Goal::Observing } else { Goal::AbleToVote };
        self.wait_for(member, goal, &format!("serve as {role}")).await.map_err(committed)
    }

    async fn check_preconditions(&mut self) -> CommandResult {
        if let Some(version) = self.options.version.filter(|it| *it != self.config.version) {
            return Err(outdated(version, &self.config));
        }

        self.admin.check_access().await?;
        if !self.config.groups.is_empty() {
            return Err(CommandError::new(
                "the quorum is hierarchical, so its members cannot change one at a time; give the \
                 whole list, with groups and weights, to the shell's reconfig -file",
            ));
        }

        let version = self.config.version;
        let voters = list(&rules::voters(&self.config));
        self.step(format!("configuration version {version:x}: voters {voters}"));
        Ok(())
    }

    /// Refuses the first line with a secure port, unless every member is known to parse it.
    async fn check_versions(&mut self, joiner: &Member) -> CommandResult {
        let has_secure_port = |member: &Member| member.secure_client_address().is_some();
        if !has_secure_port(joiner) || self.config.members.iter().any(has_secure_port) {
            return Ok(());
        }

        for report in self.admin.surveyor.survey(&self.config, &self.config.members).await {
            let cause = match &report.state.version {
                Some(version) if rules::parses_secure_port(version) => continue,
                Some(version) => format!("server {} runs {version}", report.id),
                None => format!("{}, so its version is unknown", report.describe()),
            };
            return Err(CommandError::new(format!(
                "refused, because a member before ZooKeeper 3.10 cannot parse a secure port in a \
                 server line: {cause}; use secureClientPort instead"
            )));
        }
        Ok(())
    }

    /// Refuses unless a quorum of `voters` is up. `joiner` is known to be up.
    fn check_quorum(
        &mut self,
        voters: &Ids,
        reports: &[Report],
        joiner: Option<i64>,
    ) -> CommandResult {
        let mut up = able_to_vote(reports);
        up.extend(joiner);
        up.retain(|id| voters.contains(id));

        let missing = reports.iter().filter(|it| voters.contains(&it.id) && !up.contains(&it.id));
        let is_in_doubt = missing.clone().any(|it| it.state.mode == Mode::Unknown);
        let causes: String = missing.map(|it| format!("; {}", it.describe())).collect();
        let counts = format!(
            "new voters {}: a quorum is {}, with {} up{}",
            list(voters),
            rules::quorum_size(voters),
            up.len(),
            if joiner.is_some() && self.options.dry_run { " after the wait" } else { "" }
        );

        match rules::spare_voters(voters, &up) {
            None => {
                let verb = if is_in_doubt { "may" } else { "would" };
                let text = format!("refused, because the quorum {verb} be lost: {counts}{causes}");
                return Err(CommandError::new(text));
            }
            Some(0) => self.step(format!("{counts}, so none may fail{causes}")),
            Some(spare) => self.step(format!("{counts}, so {spare} may fail{causes}")),
        }
        Ok(())
    }

    async fn commit(&mut self, edit: Edit<'_>, action: &str) -> CommandResult {
        if self.options.dry_run {
            self.step(format!("would {action}"));
            return Ok(());
        }
        self.step(format!("asking the leader to {action}"));
        self.config = self.admin.commit(edit, &self.config, self.options.limit).await?;
        self.step(format!("committed version {:x}", self.config.version));
        Ok(())
    }

    /// Waits until a server meets `goal`, and invites it if it is not a member. A dry run invites
    /// no server, and looks only once.
    async fn wait_for(&mut self, member: &Member, goal: Goal, action: &str) -> CommandResult {
        let action = format!("server {} to {action}", member.id);
        if self.options.dry_run {
            let obstacle = self.find_obstacle(member, goal).await?;
            let now = obstacle.map_or_else(|| "it is ready".to_owned(), |it| it.cause);
            self.step(format!("would wait for {action}; now {now}"));
            return Ok(());
        }

        self.step(format!("waiting for {action}"));
        let mut wait = Wait::new(action, self.options.limit);
        let is_joiner = self.config.member(member.id).is_none();
        let mut invitation_due = Instant::now();
        loop {
            if is_joiner && Instant::now() >= invitation_due {
                self.admin.invite(member).await?;
                invitation_due = Instant::now() + INVITATION_INTERVAL;
            }

            let Some(obstacle) = self.find_obstacle(member, goal).await? else { return Ok(()) };
            wait.pause(self.admin, obstacle).await?;
        }
    }

    /// Returns why a server does not meet `goal` yet.
    async fn find_obstacle(
        &mut self,
        member: &Member,
        goal: Goal,
    ) -> CommandResult<Option<Obstacle>> {
        self.check_version().await?;
        let before = self.admin.last_zxid();
        let reports = self.admin.surveyor.survey(&self.config, slice::from_ref(member)).await;
        if let Some(report) = reports.iter().find(|report| !goal.is_met_by(&report.state)) {
            let is_joiner = self.config.member(member.id).is_none();
            let may_be_refused = is_joiner && report.state.is_looking;
            let advice = may_be_refused.then_some(MAY_BE_REFUSED);
            return Ok(Some(Obstacle { cause: report.describe(), advice }));
        }

        // A zxid between two of the ensemble's own is evidence of the same history.
        self.check_version().await?;
        let current = before..=self.admin.last_zxid();
        let zxid =
            reports.iter().filter_map(|it| it.state.zxid).find(|zxid| !current.contains(zxid));
        Ok(zxid.map(|zxid| {
            let cause = format!(
                "server {} is at zxid {:#x}, the ensemble at {:#x}",
                member.id, zxid.0, before.0
            );
            Obstacle { cause, advice: None }
        }))
    }

    async fn check_version(&mut self) -> CommandResult {
        match self.admin.read_config(self.options.limit).await? {
            config if config.version == self.config.version => Ok(()),
            config => Err(outdated(self.config.version, &config)),
        }
    }

    /// Waits until a quorum of the voters serves under a new leader.
    async fn wait_for_quorum(&mut self) -> CommandResult {
        let action = "a quorum to serve under a new leader";
        self.step(format!("waiting for {action}"));

        let mut wait = Wait::new(action.to_owned(), self.options.limit);
        loop {
            let reports = self.admin.survey_voters(&self.config).await;
            if rules::spare_voters(&rules::voters(&self.config), &able_to_vote(&reports)).is_some()
            {
                return Ok(());
            }

            let missing = reports.iter().filter(|report| !report.state.can_vote());
            let cause = missing.map(Report::describe).collect::<Vec<_>>().join("; ");
            wait.pause(self.admin, Obstacle { cause, advice: None }).await?;
        }
    }

    fn step(&mut self, text: String) {
        self.admin.notify(&formats::escape::escape_field(&text));
        self.steps.push(text);
    }

    fn finish_change(self, result: &str) -> ChangeOutcome {
        let is_dry_run = self.options.dry_run;
        self.finish(if is_dry_run { "dry run: the checks passed" } else { result })
    }

    fn finish(self, result: &str) -> ChangeOutcome {
        let version = self.config.version;
        let has_changed = version != self.first_version;
        let summary = match has_changed {
            true => format!("{result}; the configuration has version {version:x}"),
            false => format!("{result}; nothing changed"),
        };
        ChangeOutcome { summary, has_changed, config: self.config, steps: self.steps }
    }
}

fn committed(error: CommandError) -> CommandError {
    error.advise("the change itself is committed")
}

fn able_to_vote(reports: &[Report]) -> Ids {
    reports.iter().filter(|report| report.state.can_vote()).map(|report| report.id).collect()
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Participant => "a voter",
        Role::Observer => "an observer",
    }
}

fn list(ids: &Ids) -> String {
    ids.iter().map(i64::to_string).collect::<Vec<_>>().join(", ")
}
