//! The Space page: measures subtrees, and deletes their leftovers.
//!
//! Both can take minutes, so a request only starts a job, which the page then polls.

mod cleanup;
mod jobs;
mod usage;

use command::CommandResult;
use ops::undo::Chroot;
use rookeeper_client::{Client, ClientBuilder};

use self::cleanup::PlanSlot;
use self::jobs::Jobs;
use super::{Api, Arguments, Reply, session};
use crate::error::ApiError;
use crate::tabs;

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
            "space-scan" => self.start_scan(tab, client, arguments),
            "space-plan" => self.start_plan(tab, client, arguments),
            "space-prepare" => {
                self.writable(client)?;
                self.prepare_cleanup(tab, arguments).await
            }
            "space-apply" => {
                self.writable(client)?;
                self.start_cleanup(tab, arguments)
            }
            "space-poll" => jobs.wait(tab, arguments.number("job")?).await,
            "space-cancel" => jobs.cancel(tab, arguments.number("job")?),
            _ => Err(ApiError::invalid("unknown operation")),
        }
    }

    /// Prepares a further session with the credentials of a tab.
    fn connect_as(&self, tab: &str, servers: &str) -> ClientBuilder {
        self.tabs.login(tab).apply(session::builder(self, servers))
    }

    /// Returns what starts a session without a chroot. A job calls it only in its turn, so that
    /// waiting jobs hold no connections.
    fn without_chroot(
        &self,
        tab: &str,
        client: &Client,
    ) -> impl FnOnce() -> Result<Client, ApiError> + use<> {
        let builder = self.connect_as(tab, Chroot::strip(&self.ensemble.servers));
        let client = client.clone();
        move || if client.chroot() == "/" { Ok(client) } else { tabs::start(&builder) }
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
