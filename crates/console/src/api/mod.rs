//! The operations that the page calls, each as `POST /api/NAME` with a JSON object. They are not a
//! stable interface.

mod acls;
mod arguments;
mod charset;
mod cluster;
mod compute;
mod deletions;
mod diff;
mod extent;
mod helpers;
mod history;
mod lease;
mod member;
mod names;
mod search;
mod session;
mod sessions;
mod sources;
mod space;
mod subtree;
mod timeline;
mod trace;
mod tree;
mod visibility;
mod znode;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rookeeper_client::Client;
use serde_json::{Value, json};
use tokio::sync::{AcquireError, Semaphore, SemaphorePermit};

pub(crate) use self::arguments::Arguments;
use self::cluster::Cluster;
use self::sessions::Surveyors;
use self::space::Space;
use self::trace::Traces;
use crate::error::ApiError;
use crate::limits::Limits;
use crate::monitor::Monitor;
use crate::tabs::Tabs;
use crate::{Ensemble, Options};

type Reply = Result<Value, ApiError>;

/// How long a request waits for an operation of which only a few may run.
const TURN_TIMEOUT: Duration = Duration::from_secs(10);

/// A znode's data, ACL or child list can take megabytes, so few requests for them run at a time.
const ZNODE_REQUESTS_MAX: usize = 4;

/// The operations on one ensemble.
pub(crate) struct Api {
    ensemble: Ensemble,
    /// The names of all ensembles of the console.
    names: Vec<String>,
    has_token: bool,
    memory_bytes: usize,
    available_memory: fn(usize) -> usize,
    tabs: Tabs,
    cluster: Cluster,
    surveyors: Surveyors,
    traces: Traces,
    space: Space,
    /// Subtree operations hold the subtree in memory, so one runs at a time.
    subtree_turn: Semaphore,
    /// Reads of many znodes have several large replies in flight, so one runs at a time.
    batch_turn: Semaphore,
    /// A scan of the history has a thread, which can outlive its request.
    scan_turn: Arc<Semaphore>,
    znode_turn: Semaphore,
    list_turn: Semaphore,
    report_turn: Semaphore,
}

impl Api {
    pub(crate) fn new(mut ensemble: Ensemble, options: &Options, names: &[String]) -> Api {
        let limits = options.limits();
        let host = ensemble.host_status.take();
        let cluster = Cluster::new(&ensemble, host, &limits);
        Api {
            ensemble,
            names: names.to_vec(),
            has_token: options.token.is_some(),
            memory_bytes: options.memory_bytes,
            available_memory: options.available_memory,
            tabs: Tabs::default(),
            cluster,
            surveyors: Surveyors::default(),
            traces: Traces::default(),
            space: Space::default(),
            subtree_turn: Semaphore::new(1),
            batch_turn: Semaphore::new(1),
            scan_turn: Arc::new(Semaphore::new(1)),
            znode_turn: Semaphore::new(ZNODE_REQUESTS_MAX),
            list_turn: Semaphore::new((limits.reads_in_flight / 2).clamp(1, ZNODE_REQUESTS_MAX)),
            report_turn: Semaphore::new(limits.reports),
        }
    }

    pub(crate) fn monitor(&self) -> Rc<Monitor> {
        self.cluster.monitor.clone()
    }

    /// Runs an operation for the tab with the key `tab`.
    pub(crate) async fn run(
        &self,
        operation: &str,
        tab: &str,
        arguments: &Arguments,
        is_proxied: bool,
    ) -> Reply {
        match operation {
            "open" => return session::open(self, arguments).await,
            "close" => {
                self.tabs.close(tab);
                self.surveyors.remove(tab);
                self.traces.stop(tab, None);
                self.space.close_tab(tab);
                return Ok(json!({}));
            }
            "trace-stop" => {
                self.traces.stop(tab, Some(arguments.number("trace")?));
                return Ok(json!({}));
            }
            "cluster" => return Ok(self.cluster.status(arguments.flag("withMetrics")).await),
            "series" => return self.cluster.series(arguments),
            "member" => return self.cluster.member(arguments).await,
            "digest" => return helpers::digest(arguments),
            _ => {}
        }

        let client = self.tabs.client(tab)?;
        if operation == "status" {
            let cause = self.cluster.explain_disconnect(client.as_ref()).await;
            return Ok(session::status(self, client.as_ref(), cause));
        }

        let client = client.ok_or_else(ApiError::refused)?;
        let reply = match operation {
            "close-session" => self.close_session(tab, &client, arguments, is_proxied).await,
            _ => self.run_in_session(operation, tab, &client, arguments).await,
        };
        if reply.as_ref().is_err_and(|error| error.kind == "AuthFailed") {
            self.tabs.record_refusal(tab);
        }
        reply
    }

    async fn run_in_session(
        &self,
        operation: &str,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let _turn = match operation {
            "get" | "set" | "set-acl" => Some(take_turn(&self.znode_turn).await?),
            "scan" | "previews" => Some(take_turn(&self.batch_turn).await?),
            "word" | "sample" | "sessions" => Some(take_turn(&self.report_turn).await?),
            _ => None,
        };
        let _list_turn = match operation {
            "children" | "scan" => Some(take_turn(&self.list_turn).await?),
            _ => None,
        };

        let limits = &self.limits();
        match operation {
            "check-yaml" => helpers::check_yaml(arguments, limits.yaml_bytes),
            "detect-charset" => charset::detect(arguments),
            "encode-characters" => charset::encode(arguments),
            "diff" => diff::compare(arguments).await,
            "identities" => session::identities(client).await,
            "word" => self.cluster.word(client, arguments).await,
            "sessions" => self.list_sessions(tab, client, arguments).await,
            "trace-start" => self.start_trace(tab, client, arguments).await,
            "trace-poll" => self.traces.poll(tab, arguments.number("trace")?).await,
            "stats" => tree::stats(client, arguments).await,
            "children" => tree::children(client, arguments, limits).await,
            "scan" => tree::scan(client, arguments, limits).await,
            "previews" => tree::previews(client, arguments, limits).await,
            "sample" => tree::sample_writes(client, limits).await,
            "get" => znode::get(client, arguments).await,
            "set" => znode::set(self.writable(client)?, arguments).await,
            "set-acl" => znode::set_acl(self.writable(client)?, arguments).await,
            "create" => znode::create(self.writable(client)?, arguments).await,
            "history" => self.history(tab, client, arguments).await,
            _ if operation.starts_with("space-") => {
                self.run_on_space(operation, tab, client, arguments).await
            }
            _ => self.run_on_subtree(operation, tab, client, arguments).await,
        }
    }

    async fn run_on_subtree(
        &self,
        operation: &str,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let _turn = take_turn(&self.subtree_turn).await?;
        let limits = &self.limits();
        match operation {
            "count" => subtree::count(client, arguments, limits).await,
            "export" => subtree::export(client, arguments, limits).await,
            "compare" => subtree::compare(client, arguments, limits).await,
            "preview-import" => subtree::preview_import(client, arguments, limits).await,
            "preview-copy" => subtree::preview_copy(client, arguments, limits).await,
            "import" => subtree::import(self.writable(client)?, arguments, limits).await,
            "copy" => subtree::copy(self.writable(client)?, arguments, limits).await,
            "delete" => subtree::delete(self.writable(client)?, arguments, limits).await,
            "preview-acls" => acls::preview(client, arguments, limits).await,
            "set-acls" => acls::apply(self.writable(client)?, arguments, limits).await,
            "can-undo" => self.can_undo(tab, client, arguments, limits).await,
            "undo" => self.undo(tab, self.writable(client)?, arguments, limits).await,
            _ => Err(ApiError::invalid("unknown operation")),
        }
    }

    /// The limits of an operation that starts now.
    fn limits(&self) -> Limits {
        Limits::new((self.available_memory)(self.memory_bytes))
    }

    /// Returns the client for an operation that writes.
    fn writable<'c>(&self, client: &'c Client) -> Result<&'c Client, ApiError> {
        if self.ensemble.is_read_only {
            return Err(ApiError::new("ReadOnly", "this console is read-only"));
        }
        Ok(client)
    }
}

pub(crate) async fn take_turn(turn: &Semaphore) -> Result<SemaphorePermit<'_>, ApiError> {
    wait_for_turn(turn.acquire()).await
}

async fn wait_for_turn<P>(
    turn: impl Future<Output = Result<P, AcquireError>>,
) -> Result<P, ApiError> {
    let permit = tokio::time::timeout(TURN_TIMEOUT, turn).await;
    permit.ok().and_then(Result::ok).ok_or_else(ApiError::busy)
}

/// Parses the body of a request, and runs all that the operations do with it without a server.
pub fn fuzz_arguments(body: &[u8]) {
    let Ok(arguments) = Arguments::parse(body) else { return };
    let limits = Limits::new(64 << 20);
    if let (Ok(Some(data)), Ok(Some(matcher))) =
        (arguments.bytes("data"), search::Matcher::parse(&arguments, "value"))
    {
        matcher.excerpt(&data);
    }

    let results = [
        arguments.path("path").map(drop),
        arguments.number::<i32>("version").map(drop),
        arguments.acl().map(drop),
        helpers::digest(&arguments).map(drop),
        helpers::check_yaml(&arguments, limits.yaml_bytes).map(drop),
        charset::detect(&arguments).map(drop),
        charset::encode(&arguments).map(drop),
        subtree::parse_file(&arguments, &limits).map(drop),
    ];
    assert!(results.into_iter().filter_map(Result::err).all(|error| !error.message.is_empty()));
}
