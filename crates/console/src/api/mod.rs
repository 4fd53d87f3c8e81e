//! The operations that the page calls, each as `POST /api/NAME` with a JSON object. They are not a
//! stable interface.

mod arguments;
mod cluster;
mod helpers;
mod session;
mod subtree;
mod tree;
mod znode;

use std::time::Duration;

use rookeeper_client::Client;
use serde_json::{Value, json};
use tokio::sync::{Semaphore, SemaphorePermit};

pub(crate) use self::arguments::Arguments;
use self::cluster::Cluster;
use crate::Options;
use crate::error::ApiError;
use crate::tabs::Tabs;

type Reply = Result<Value, ApiError>;

/// How long a request waits for an operation of which only a few may run.
const TURN_TIMEOUT: Duration = Duration::from_secs(10);

/// A child list can take megabytes, so few requests for them run at a time.
const LISTINGS_MAX: usize = 4;

pub(crate) struct Api {
    options: Options,
    tabs: Tabs,
    cluster: Cluster,
    /// Subtree operations hold the subtree in memory, so one runs at a time.
    subtree_turn: Semaphore,
    listing_turn: Semaphore,
}

impl Api {
    pub(crate) fn new(options: Options) -> Api {
        let cluster = Cluster::new(&options);
        let (subtree_turn, listing_turn) = (Semaphore::new(1), Semaphore::new(LISTINGS_MAX));
        Api { options, tabs: Tabs::default(), cluster, subtree_turn, listing_turn }
    }

    /// Runs an operation for the tab with the key `tab`.
    pub(crate) async fn run(&self, operation: &str, tab: &str, arguments: &Arguments) -> Reply {
        match operation {
            "open" => return session::open(&self.options, &self.tabs, arguments).await,
            "close" => {
                self.tabs.close(tab);
                return Ok(json!({}));
            }
            "cluster" => return Ok(self.cluster.status(arguments.flag("withMetrics")).await),
            "digest" => return helpers::digest(arguments),
            "check-yaml" => return helpers::check_yaml(arguments),
            _ => {}
        }
        let client = self.tabs.client(tab)?;
        if operation == "status" {
            return Ok(session::status(&self.options, client.as_ref()));
        }
        let client = client.ok_or_else(ApiError::refused)?;
        let reply = self.run_in_session(operation, &client, arguments).await;
        if reply.as_ref().is_err_and(|error| error.kind == "AuthFailed") {
            self.tabs.record_refusal(tab);
        }
        reply
    }

    async fn run_in_session(
        &self,
        operation: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let _turn = match operation {
            "children" | "scan" => Some(take_turn(&self.listing_turn).await?),
            _ => None,
        };
        match operation {
            "identities" => session::identities(client).await,
            "word" => self.cluster.word(client, arguments).await,
            "stats" => tree::stats(client, arguments).await,
            "children" => tree::children(client, arguments).await,
            "scan" => tree::scan(client, arguments).await,
            "previews" => tree::previews(client, arguments).await,
            "sample" => tree::sample_writes(client).await,
            "get" => znode::get(client, arguments).await,
            "set" => znode::set(self.writable(client)?, arguments).await,
            "set-acl" => znode::set_acl(self.writable(client)?, arguments).await,
            "create" => znode::create(self.writable(client)?, arguments).await,
            _ => self.run_on_subtree(operation, client, arguments).await,
        }
    }

    async fn run_on_subtree(
        &self,
        operation: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let _turn = take_turn(&self.subtree_turn).await?;
        match operation {
            "count" => subtree::count(client, arguments).await,
            "export" => subtree::export(client, arguments).await,
            "compare" => subtree::compare(client, arguments).await,
            "preview-import" => subtree::preview_import(client, arguments).await,
            "import" => subtree::import(self.writable(client)?, arguments).await,
            "copy" => subtree::copy(self.writable(client)?, arguments).await,
            "delete" => subtree::delete(self.writable(client)?, arguments).await,
            _ => Err(ApiError::invalid("unknown operation")),
        }
    }

    /// Returns the client for an operation that writes.
    fn writable<'c>(&self, client: &'c Client) -> Result<&'c Client, ApiError> {
        if self.options.is_read_only {
            return Err(ApiError::new("ReadOnly", "this console is read-only"));
        }
        Ok(client)
    }
}

pub(crate) async fn take_turn(turn: &Semaphore) -> Result<SemaphorePermit<'_>, ApiError> {
    let permit = tokio::time::timeout(TURN_TIMEOUT, turn.acquire()).await;
    let busy = || ApiError::new("Busy", "another large operation is running; try again");
    permit.ok().and_then(Result::ok).ok_or_else(busy)
}
