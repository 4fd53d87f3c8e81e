//! The Space page: measures subtrees, and deletes their leftovers.
//!
//! Both can take minutes, so a request only starts a job, which the page then polls.

mod cleanup;
mod jobs;
mod usage;

use command::CommandResult;
use rookeeper_client::Client;

use self::cleanup::PlanSlot;
use self::jobs::Jobs;
use super::{Api, Arguments, Reply};
use crate::error::ApiError;

/// What outlives a request of the Space page.
#[derive(Default)]
pub(super) struct Space {
    jobs: Jobs,
    plan: PlanSlot,
}

impl Space {
    /// Stops the jobs of a tab, which would otherwise keep its session and credentials in use.
    pub(super) fn close_tab(&self, tab: &str) {
        self.jobs.cancel_all(tab);
        self.plan.discard(tab);
    }
}

impl Api {
    pub(super) async fn run_on_space(
        &self,
        operation: &str,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let jobs = &self.space.jobs;
        match operation {
            "space-scan" => usage::start_scan(jobs, tab, client, arguments),
            "space-plan" => self.start_plan(tab, client, arguments),
            "space-prepare" => self.prepare_cleanup(tab, self.writable(client)?, arguments).await,
            "space-apply" => self.start_cleanup(tab, self.writable(client)?, arguments),
            "space-poll" => jobs.wait(tab, arguments.number("job")?).await,
            "space-cancel" => jobs.cancel(tab, arguments.number("job")?),
            _ => Err(ApiError::invalid("unknown operation")),
        }
    }
}

/// Runs a walk, and names a child list that is too long, which looks like a lost connection.
async fn run_walk<T>(
    client: &Client,
    walk: impl Future<Output = CommandResult<T>>,
) -> Result<T, ApiError> {
    // A reply to an earlier request must not be taken for the cause.
    drop(client.take_oversized_reply());

    walk.await.map_err(|error| match client.take_oversized_reply().and_then(|it| it.path) {
        Some(path) => {
            let problem = format!("the child list of {path} is too long for this console");
            ApiError::new("TooLarge", format!("{problem}; use rookeeper du and rookeeper find"))
        }
        None => error.into(),
    })
}
