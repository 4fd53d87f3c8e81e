//! The steps of `transfer-leader`.

use std::time::Duration;

use command::{CommandError, CommandResult};
use rookeeper_client::{EnsembleConfig, Role};

use super::admin::{Admin, TransferReply};
use super::survey::{Report, find_leader};
use super::wait::{Obstacle, Wait};
use crate::members::Mode;

/// The result of a transfer, also of one that was not needed.
#[derive(Debug)]
pub struct TransferOutcome {
    /// A line for the operator.
    pub summary: String,
    /// False if the successor led already.
    pub has_changed: bool,
    /// The leader at the end.
    pub leader: i64,
    /// The leader at the start, if it was found.
    pub previous: Option<i64>,
    /// The steps that the caller was notified of.
    pub steps: Vec<String>,
}

/// One run of the command.
struct Transfer<'a> {
    admin: &'a mut Admin,
    config: EnsembleConfig,
    /// The time limit of each step.
    limit: Duration,
    /// The steps so far.
    steps: Vec<String>,
}

/// Makes server `id` the leader, or else a follower that is in sync. `limit` applies to each step.
pub async fn transfer_leader(
    admin: &mut Admin,
    id: Option<i64>,
    limit: Duration,
) -> CommandResult<TransferOutcome> {
    let config = admin.read_config(admin.timeout()).await?;
    let candidates = candidates(admin, &config, id)?;
    let mut transfer = Transfer { admin, config, limit, steps: Vec::new() };

    let (previous, successor) = transfer.choose(&candidates, id.is_some()).await?;
    let has_changed = previous != Some(successor);
    let summary = if has_changed {
        transfer.request(successor).await?;
        transfer.wait_for_leader(previous, successor).await?;
        format!("server {successor} is now the leader")
    } else {
        format!("server {successor} is already the leader; nothing changed")
    };

    Ok(TransferOutcome { summary, has_changed, leader: successor, previous, steps: transfer.steps })
}

/// Returns the servers from which the next leader is chosen.
fn candidates(admin: &Admin, config: &EnsembleConfig, id: Option<i64>) -> CommandResult<Vec<i64>> {
    let has_weight = |id: &i64| config.groups.is_empty() || config.weights.get(id) != Some(&0);
    let Some(id) = id else {
        let all: Vec<i64> = config.voters().map(|voter| voter.id).filter(has_weight).collect();
        return match all.len() {
            2.. => Ok(all),
            _ => Err(CommandError::new("only one voter may lead; add another first")),
        };
    };

    Err(CommandError::new(match config.member(id).map(|member| member.role) {
        None => format!("server {id} is not a member; see rookeeper cluster list"),
        Some(Role::Observer) => {
            format!("server {id} is an observer; first run {}", admin.suggest("promote", id))
        }
        Some(Role::Participant) if has_weight(&id) => return Ok(vec![id]),
        Some(Role::Participant) => format!("server {id} has weight 0, so it cannot lead"),
    }))
}

impl Transfer<'_> {
    /// Waits until a candidate follows. Returns the leader, if it was found, and that candidate. A
    /// candidate that the operator has named may be the leader itself.
    async fn choose(
        &mut self,
        candidates: &[i64],
        is_named: bool,
    ) -> CommandResult<(Option<i64>, i64)> {
        let mut wait = Wait::new("a successor that is in sync".to_owned(), self.limit);
        loop {
            let mut reports = self.admin.survey_voters(&self.config).await;
            let leader = find_leader(&reports);
            reports.retain(|it| candidates.contains(&it.id) && (is_named || Some(it.id) != leader));

            if let Some(successor) = reports.iter().find(|report| report.state.can_vote()) {
                if let Some(leader) = leader.filter(|leader| *leader != successor.id) {
                    self.step(format!(
                        "server {leader} leads, and server {} follows",
                        successor.id
                    ));
                }
                return Ok((leader, successor.id));
            }

            let cause = reports.iter().map(Report::describe).collect::<Vec<_>>().join("; ");
            wait.pause(self.admin, Obstacle { cause, advice: None }).await?;
        }
    }

    /// Repeats the request until the leader accepts it.
    async fn request(&mut self, successor: i64) -> CommandResult {
        let action = format!("the leader to hand over to server {successor}");
        self.step(format!("asking {action}"));

        let mut wait = Wait::new(action, self.limit);
        let mut may_be_pending = false;
        loop {
            let cause = match self.admin.request_transfer(successor).await? {
                TransferReply::Accepted => return Ok(()),
                TransferReply::NotReady => {
                    format!("server {successor} is not in sync, or another change is in progress")
                }
                TransferReply::Lost => {
                    may_be_pending = true;
                    // This waits for a leader, and replaces an expired session.
                    self.config = self.admin.read_config(self.limit).await.map_err(unknown)?;
                    "no reply arrived".to_owned()
                }
            };

            let paused = wait.pause(self.admin, Obstacle { cause, advice: None }).await;
            paused.map_err(|error| if may_be_pending { unknown(error) } else { error })?;
        }
    }

    async fn wait_for_leader(&mut self, previous: Option<i64>, successor: i64) -> CommandResult {
        let action = format!("server {successor} to lead");
        self.step(format!("waiting for {action}"));

        let mut wait = Wait::new(action, self.limit);
        loop {
            let reports = self.admin.survey_voters(&self.config).await;
            let report = reports.iter().find(|report| report.id == successor);
            if report.is_some_and(|report| report.state.mode == Mode::Leader) {
                return Ok(());
            }

            let cause = report.map_or_else(|| "it is no longer a voter".into(), Report::describe);
            if let Some(other) =
                find_leader(&reports).filter(|it| previous.is_some_and(|old| old != *it))
            {
                let text = format!("server {other} was elected instead, and {cause}");
                return Err(CommandError::new(text));
            }

            wait.pause(self.admin, Obstacle { cause, advice: None }).await.map_err(unknown)?;
        }
    }

    fn step(&mut self, text: String) {
        self.admin.notify(&text);
        self.steps.push(text);
    }
}

/// The error for a hand-over whose outcome is not known.
fn unknown(error: CommandError) -> CommandError {
    CommandError::unavailable(error.text)
        .advise("the leader may still change, so check rookeeper status")
}
