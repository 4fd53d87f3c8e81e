//! The admin server: ZooKeeper's commands as JSON over HTTP, and the health checks.
//!
//! A command is checked in Java's order: its name, whether the server serves, authentication, the
//! method, whether it is enabled, and its rate limit.

mod auth;
mod busiest;
mod clients;
mod ensemble;
mod history;
mod rate_limit;
mod reply;
mod restore;
mod server;
mod shed;
mod snapshot;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::Visibility;
use serde_json::json;
use wire::Id;

pub(crate) use self::auth::Authorizer;
pub use self::auth::fuzz_admission;
use self::rate_limit::RateLimiter;
use self::reply::{Refusal, Reply, to_json};
pub(crate) use self::restore::remove_spool;
use self::table::{COMMANDS, Command};
use super::status::{StatusCollector, StatusSlot};
use super::views::Mode;
use crate::config::Admin;
use crate::http::{Handler, Method, Request, Response, StatusCode, respond, respond_text};

const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests";

pub(crate) struct AdminServer {
    config: Admin,
    authorizer: Arc<Authorizer>,
    status: Arc<StatusSlot>,
    snapshots: RateLimiter,
    restores: RateLimiter,
}

impl Handler for AdminServer {
    async fn handle(&self, mut request: Request) -> Response {
        if self.config.checks_host && !auth::has_known_host(&request) {
            let text = "this host name is not allowed; use localhost or an IP address, or set \
                        rookeeper.adminCheckHost=false";
            return respond_text(StatusCode::FORBIDDEN, text);
        }

        let uri = request.head.uri.clone();
        match (uri.path(), uri.path().strip_prefix(&self.config.command_url)) {
            ("/health/live", _) => health(StatusCode::OK, &json!({"live": true})),
            ("/health/ready", _) => self.readiness(),
            (_, Some("" | "/")) => self.index(),
            (_, Some(rest)) if rest.starts_with('/') => self.run(&rest[1..], &mut request).await,
            _ => {
                let text = format!("not found; the commands are at {}/", self.config.command_url);
                respond_text(StatusCode::NOT_FOUND, &text)
            }
        }
    }
}

impl AdminServer {
    pub(crate) fn new(config: Admin, authorizer: Authorizer, status: Arc<StatusSlot>) -> Self {
        let interval = Duration::from_millis(config.rate_limit_ms.into());
        // Java's `snapshot` reads the interval as microseconds, and backups rely on that (C-109).
        let snapshots = RateLimiter::new(interval / 1000);
        let restores = RateLimiter::new(interval);
        AdminServer { config, authorizer: Arc::new(authorizer), status, snapshots, restores }
    }

    fn readiness(&self) -> Response {
        let mode = self.status.get().and_then(|status| status.mode());
        let status = mode.map_or(StatusCode::SERVICE_UNAVAILABLE, |_| StatusCode::OK);
        health(status, &json!({"ready": mode.is_some(), "server_state": mode}))
    }

    fn index(&self) -> Response {
        let url = &self.config.command_url;
        let link = |name| format!("<a href=\"{url}/{name}\">{name}</a>\n<br/>\n");
        let page: String = COMMANDS.iter().map(|(_, name, _)| link(name)).collect();
        respond(StatusCode::OK, "text/html", page.into_bytes().into())
    }

    /// As in Java, a refusal before the command starts shows the name as it was asked.
    async fn run(&self, name: &str, request: &mut Request) -> Response {
        let Some((command, primary)) = Command::find(name) else {
            return Reply(name).refuse(&Refusal::ok(format!("Unknown command: {name}")));
        };
        let (status, mode) = match self.admit(command, request) {
            Ok(admitted) => admitted,
            Err(refusal) => return Reply(name).refuse(&refusal),
        };

        // Where a login is optional, it only shows more of the paths.
        let identities = self.authorizer.identify(request).unwrap_or_default();

        let reply = Reply(primary);
        let result = match (command, mode) {
            (Command::Snapshot, _) => self.snapshot(status, request, reply).await,
            (Command::History, _) => self.history(status, request).await,
            (Command::Restore, _) => self.restore(status, request, reply).await,
            (Command::ShedConnections, _) => shed::shed_connections(status, request, reply).await,
            (Command::Environment, _) => Ok(reply
                .show(status.environment.entries().iter().cloned().collect::<BTreeMap<_, _>>())),
            (Command::SystemProperties, _) => Ok(reply.show(self.system_properties(status))),
            (Command::Busiest, _) => {
                busiest::busiest(status, status.visibility(&identities), request, reply)
            }
            (Command::GetTraceMask, _) => Ok(trace_mask(status, reply)),
            (Command::SetTraceMask, _) => set_trace_mask(status, request, reply),
            (Command::ZabState, _) => Ok(reply.show(ensemble::zab_state(status, mode))),
            (Command::InitialConfiguration, Some(mode)) => {
                let text = self.config.disclosed.file.as_ref().filter(|_| mode == Mode::Standalone);
                Ok(reply.show(json!({"initial_configuration": text})))
            }
            (_, Some(mode)) => {
                Self::query_in_lane(command, status.clone(), mode, identities, reply).await
            }
            (_, None) => Err(Refusal::internal(NOT_SERVING)),
        };

        result.unwrap_or_else(|refusal| reply.refuse(&refusal))
    }

    fn admit(
        &self,
        command: Command,
        request: &Request,
    ) -> Result<(&Arc<StatusCollector>, Option<Mode>), Refusal> {
        let status = self.status.get().ok_or_else(|| match command {
            Command::Monitor => Refusal::internal(NOT_SERVING),
            _ => Refusal::ok(NOT_SERVING),
        })?;

        let mode = status.mode();
        if command.needs_serving() && mode.is_none() {
            return Err(Refusal::ok(NOT_SERVING));
        }

        if let Some(access) = command.access() {
            self.authorizer.check(request, access).inspect_err(|it| log_refusal(request, it))?;
        }

        match (command.is_post(), request.head.method == Method::POST) {
            (true, false) => Err(Refusal::internal("this command needs POST")),
            (false, true) => Err(Refusal::internal("this command needs GET")),
            _ => Ok((status, mode)),
        }
    }

    async fn query_in_lane(
        command: Command,
        status: Arc<StatusCollector>,
        mode: Mode,
        identities: Vec<Id<'static>>,
        reply: Reply<'static>,
    ) -> Result<Response, Refusal> {
        if command == Command::WatchSummary {
            status.wait_for_reclaim().await;
        }
        let query =
            move || Self::query(command, &status, mode, status.visibility(&identities), reply);
        match command.lane() {
            Some(lane) => lane.run(query).await?,
            None => query(),
        }
    }

    /// Runs a command that needs only the status of a serving server.
    fn query(
        command: Command,
        status: &StatusCollector,
        mode: Mode,
        visibility: Visibility<'_>,
        reply: Reply<'_>,
    ) -> Result<Response, Refusal> {
        Ok(match command {
            Command::Configuration => reply.show(status.conf()),
            Command::Connections => reply.show(clients::connections(status, true)),
            Command::Dirs => reply.show(status.sizes()),
            Command::Dump => reply.show(clients::dump(status, mode, visibility)),
            Command::Hash => reply.show(server::digests(status)),
            Command::IsReadOnly => reply.show(json!({"read_only": mode == Mode::ReadOnly})),
            Command::LastSnapshot => reply.show(server::last_snapshot(status)),
            Command::Leader => reply.show(ensemble::leader(status, mode)?),
            Command::Monitor => reply.show(status.monitor(mode)),
            Command::Observers => reply.show(ensemble::observers(status)),
            Command::ServerStats => reply.show(server::stats(status, mode, None)),
            Command::Stats => {
                reply.show(server::stats(status, mode, Some(clients::connections(status, false))))
            }
            Command::VotingView => reply.show(ensemble::voting_view(status, mode)),
            Command::WatchSummary => reply.show(status.watch_summary()),
            Command::Watches => {
                clients::check_watch_count(status)?;
                reply.show(clients::watches_by_session(status, visibility))
            }
            Command::WatchesByPath => {
                clients::check_watch_count(status)?;
                reply.show(clients::watches_by_path(status, visibility))
            }
            Command::Ruok => reply.show(()),
            Command::ConnectionStatReset => {
                status.reset_connections();
                reply.show(())
            }
            Command::ObserverConnectionStatReset => {
                status.observers().iter().for_each(|link| link.stats.reset());
                reply.show(())
            }
            Command::StatReset => {
                status.driver.metrics.reset();
                reply.show(())
            }
            _ => unreachable!("{command:?} is no query"),
        })
    }

    /// The properties that were set, and those that a JVM defines itself.
    fn system_properties<'s>(&'s self, status: &'s StatusCollector) -> BTreeMap<&'s str, &'s str> {
        let is_property =
            |key: &str| !["zookeeper.", "host.", "os.memory."].iter().any(|it| key.starts_with(it));
        let own = status.environment.entries().iter().map(|(key, value)| (*key, value.as_str()));
        let set = self.config.disclosed.properties.iter();
        let set = set.map(|(key, value)| (key.as_str(), value.as_str()));
        set.chain(own.filter(|(key, _)| is_property(key))).collect()
    }
}

fn log_refusal(request: &Request, refusal: &Refusal) {
    tracing::warn!(peer = %request.peer, why = refusal.error, "admin command refused");
}

fn health(status: StatusCode, view: &serde_json::Value) -> Response {
    respond(status, "application/json", to_json(view).expect("the view is short").into())
}

fn trace_mask(status: &StatusCollector, reply: Reply<'_>) -> Response {
    reply.show(json!({"tracemask": status.trace_mask.load(Ordering::Relaxed)}))
}

fn set_trace_mask(
    status: &StatusCollector,
    request: &Request,
    reply: Reply<'_>,
) -> Result<Response, Refusal> {
    const USAGE: &str = "setTraceMask requires long traceMask argument";
    let text = request.query("traceMask").next().ok_or_else(|| Refusal::ok(USAGE))?;
    let mask = text.parse().map_err(|_| Refusal::ok(format!("{USAGE}, got {text}")))?;
    status.trace_mask.store(mask, Ordering::Relaxed);
    Ok(trace_mask(status, reply))
}
