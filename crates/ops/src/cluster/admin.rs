//! The session through which the configuration is read and changed.

use std::time::Duration;

use command::{CommandError, CommandResult, Suggestion};
use futures_util::future::LocalBoxFuture;
use rookeeper_client::{
    Client, EnsembleConfig, ErrorCode, Member, ReadError, ReconfigError, Server, SetError, State,
    Zxid,
};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::invitation::invite;
use super::rules;
use super::survey::{Report, Surveyor};
use crate::members::Inspector;
use crate::{close_session, is_connection_error};

pub(super) const CONFIG: &str = "/zookeeper/config";

/// The delay between two looks at a state that is waited for.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);

const NO_PERMISSION: &str = "no permission to write /zookeeper/config; pass --config zoo.cfg on a \
    member, or authenticate as the super user \
    (DigestAuthenticationProvider.superDigest on the servers, and --auth \
    digest:super:PASSWORD), or as a user to whom the super user has granted the right with setAcl";

const NO_TRANSFER: &str = "the leader cannot hand over on request, because it runs Apache \
    ZooKeeper; restart it instead, and the others elect a leader";

/// A change of one member.
#[derive(Clone, Copy)]
pub(super) enum Edit<'a> {
    /// Adds a member, or replaces the one with its id.
    Join(&'a Member),
    Leave(i64),
}

impl Edit<'_> {
    fn is_in(self, config: &EnsembleConfig) -> bool {
        match self {
            Edit::Join(member) => rules::has_member(config, member),
            Edit::Leave(id) => config.member(id).is_none(),
        }
    }
}

/// The result of a request to transfer the leadership.
pub(super) enum TransferReply {
    /// The hand-over has begun, or the successor leads already.
    Accepted,
    NotReady,
    Lost,
}

/// The program that runs an operation. It has the options of the connection, and the user.
pub trait Caller {
    /// The connect string. It has no chroot, because the configuration is outside every chroot.
    fn servers(&self) -> &str;

    /// Opens a session with those servers, at the start and after an expiry.
    fn open_session(&self) -> LocalBoxFuture<'_, CommandResult<Client>>;

    /// Replaces the error of a request with its cause, if that lies in the session.
    fn explain_error(&self, client: &Client, error: CommandError) -> CommandError;

    /// The options that make a suggested command reach the same ensemble.
    fn to_words(&self) -> [String; 2];

    /// Receives a step, or the progress of a wait.
    fn notify(&self, line: &str);
}

/// A session with an ensemble, and the addresses at which its members were found.
pub struct Admin {
    caller: Box<dyn Caller>,
    client: Client,
    timeout: Duration,
    pub(super) surveyor: Surveyor,
}

impl Admin {
    /// Opens the session. The members are also looked for at `seeds`, and the inspector's timeout
    /// limits each request.
    pub async fn connect(
        caller: Box<dyn Caller>,
        inspector: Inspector,
        seeds: Vec<Server>,
    ) -> CommandResult<Admin> {
        let timeout = inspector.timeout;
        let client = caller.open_session().await?;
        Ok(Admin { caller, client, timeout, surveyor: Surveyor::new(inspector, seeds) })
    }

    /// Closes the session.
    pub async fn close(&self) {
        close_session(&self.client).await;
    }

    /// Returns the committed configuration, and a report on each of its members, in their order.
    pub async fn list(&mut self) -> CommandResult<(EnsembleConfig, Vec<Report>)> {
        let config = self.read_config(self.timeout()).await?;
        let mut reports = self.surveyor.survey(&config, &config.members).await;
        reports.iter_mut().for_each(|report| report.state.accept_reported_role());
        Ok((config, reports))
    }

    pub(super) fn client(&self) -> &Client {
        &self.client
    }

    pub(super) fn notify(&self, line: &str) {
        self.caller.notify(line);
    }

    /// A `rookeeper cluster` command for the same ensemble.
    pub(super) fn suggest(&self, verb: &str, operand: impl std::fmt::Display) -> Suggestion {
        Suggestion::new("rookeeper cluster").arg(verb).arg(operand).args(self.caller.to_words())
    }

    /// The time limit of one request.
    pub(super) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// A zxid that is at least as new as the last [`read_config`](Self::read_config).
    pub(super) fn last_zxid(&self) -> Zxid {
        self.client.last_zxid()
    }

    pub(super) async fn survey_voters(&mut self, config: &EnsembleConfig) -> Vec<Report> {
        self.surveyor.survey(config, &config.voters().cloned().collect::<Vec<_>>()).await
    }

    /// Reads the committed configuration. While there is no leader, it waits up to `limit`, but at
    /// least for the time limit of one request.
    pub(super) async fn read_config(&mut self, limit: Duration) -> CommandResult<EnsembleConfig> {
        let limit = limit.max(self.timeout());
        let deadline = Instant::now() + limit;
        let node = loop {
            let reading = async {
                self.client.sync("/").await.map_err(|error| (error.code(), error.to_string()))?;
                let failed = |error: ReadError| (error.code(), error.to_string());
                self.client.config().await.map_err(failed)
            };
            match timeout_at(deadline, reading).await {
                Ok(Ok(node)) => break node,
                Ok(Err((Some(ErrorCode::ConnectionLoss), _))) => sleep(POLL_INTERVAL).await,
                Ok(Err(_)) if self.client.status().state == State::Expired => {
                    self.client = self.caller.open_session().await?;
                }
                Ok(Err((Some(ErrorCode::NoNode), _))) => {
                    let text = "there is no member list; that needs ZooKeeper 3.5 or later";
                    return Err(CommandError::new(text));
                }
                Ok(Err((code, text))) => {
                    let error = CommandError::request(CONFIG, code, &text);
                    return Err(self.caller.explain_error(&self.client, error));
                }
                Err(_) => {
                    return Err(CommandError::unavailable(format!(
                        "cannot read the configuration from {} within {} s; see rookeeper status",
                        self.caller.servers(),
                        limit.as_secs_f64()
                    )));
                }
            }
        };

        match EnsembleConfig::try_from(&node) {
            Ok(config) if config.members.is_empty() => Err(CommandError::new(
                "the server runs standalone and has no members; to grow it, restart it with its \
                 own server line, standaloneEnabled=false and reconfigEnabled=true",
            )),
            Ok(config) => Ok(config),
            Err(error) => Err(CommandError::new(format!("{CONFIG}: {error}"))),
        }
    }

    /// Checks that the servers allow reconfiguration, and that this session has the right to it.
    ///
    /// Both requests name a version that cannot match, so they change nothing. The second is needed
    /// because a `reconfig` checks the right last.
    pub(super) async fn check_access(&self) -> CommandResult {
        let checks = async {
            match self.client.reconfigure().version(i64::MAX).await {
                Ok(_) | Err(ReconfigError::BadVersion | ReconfigError::ReconfigInProgress) => {}
                Err(error) => return Err(explain(&error)),
            }
            match self.client.set(CONFIG, b"").version(i32::MAX).await {
                Err(SetError::NoAuth) => Err(CommandError::new(NO_PERMISSION)),
                Err(error) if is_connection_error(error.code()) => {
                    Err(CommandError::request(CONFIG, error.code(), &error))
                }
                _ => Ok(()),
            }
        };

        let silent =
            |_| Err(CommandError::unavailable("the ensemble does not respond; nothing changed"));
        timeout(self.timeout(), checks).await.unwrap_or_else(silent)
    }

    /// Invites a joiner. A lost request is no error, because the caller repeats it.
    pub(super) async fn invite(&self, joiner: &Member) -> CommandResult {
        match timeout(self.timeout(), invite(&self.client, &joiner.to_string())).await {
            Ok(Err(error)) if !is_connection_error(error.code()) => Err(explain(&error)),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Applies `edit` if the configuration is still `current`, and returns the new configuration.
    ///
    /// A change of the leader or of the server's role loses the reply. The configuration then shows
    /// the outcome. If it is unchanged, the request is sent again: the version lets at most one of
    /// the copies succeed.
    pub(super) async fn commit(
        &mut self,
        edit: Edit<'_>,
        current: &EnsembleConfig,
        limit: Duration,
    ) -> CommandResult<EnsembleConfig> {
        let version = current.version;
        let deadline = Instant::now() + limit;
        let unknown = |error: CommandError| {
            error.advise("the change may still be committed, so check rookeeper cluster list")
        };

        let mut may_be_pending = false;
        loop {
            let cause = match timeout(self.timeout(), self.send(edit, current)).await {
                Ok(Ok(Some(config))) => return Ok(config),
                Ok(Err(ReconfigError::BadVersion)) => "the version does not match",
                Ok(Err(ReconfigError::ReconfigInProgress)) => "another change is pending",
                // A follower that has just caught up may not be counted yet.
                Ok(Err(ReconfigError::NewConfigNoQuorum)) => {
                    "the leader has no quorum of the new voters in sync"
                }
                Ok(Err(error)) if !is_connection_error(error.code()) => {
                    return Err(explain(&error));
                }
                Ok(_) | Err(_) => {
                    self.notify("the reply was lost; reading the configuration for the outcome");
                    may_be_pending = true;
                    "no reply arrived"
                }
            };

            let config = self.read_config(limit).await.map_err(unknown)?;
            if config.version != version {
                return if edit.is_in(&config) {
                    Ok(config)
                } else {
                    Err(outdated(version, &config))
                };
            }

            if Instant::now() >= deadline {
                let text = format!("not committed within {} s: {cause}", limit.as_secs_f64());
                return Err(match may_be_pending {
                    true => unknown(CommandError::unavailable(text)),
                    false => CommandError::new(text),
                });
            }

            self.notify(&format!("{cause}; retrying"));
            sleep(5 * POLL_INTERVAL).await;
        }
    }

    /// Asks the leader to hand over to `successor`. The request can be repeated safely.
    ///
    /// It is a `reconfig` that other servers reject, and its reply is always an error code (C-126).
    pub(super) async fn request_transfer(&self, successor: i64) -> CommandResult<TransferReply> {
        let line = format!("leader={successor}");
        match timeout(self.timeout(), self.client.reconfigure().joining(&line)).await {
            Ok(Ok(_)) => Err(CommandError::new(NO_TRANSFER)),
            Ok(Err(ReconfigError::ReconfigInProgress)) => Ok(TransferReply::Accepted),
            Ok(Err(ReconfigError::NewConfigNoQuorum)) => Ok(TransferReply::NotReady),
            Ok(Err(error)) if !is_connection_error(error.code()) => Err(explain_transfer(&error)),
            Ok(Err(_)) | Err(_) => Ok(TransferReply::Lost),
        }
    }

    /// Returns `None` if the reply cannot be parsed.
    async fn send(
        &self,
        edit: Edit<'_>,
        current: &EnsembleConfig,
    ) -> Result<Option<EnsembleConfig>, ReconfigError> {
        let request = self.client.reconfigure().version(current.version);
        let node = match edit {
            // Servers accept a line without a client port only as part of a whole list.
            Edit::Join(member)
                if member.client_bind_address.is_none()
                    && member.secure_bind_address().is_none() =>
            {
                let others = current.members.iter().filter(|other| other.id != member.id);
                let lines: Vec<String> = others.chain([member]).map(Member::to_string).collect();
                request.members(&lines.join(",")).await?
            }
            Edit::Join(member) => request.joining(&member.to_string()).await?,
            Edit::Leave(id) => request.leaving(&id.to_string()).await?,
        };
        Ok(EnsembleConfig::try_from(&node).ok())
    }
}

/// The error for a configuration that someone else has changed.
pub(super) fn outdated(expected: i64, config: &EnsembleConfig) -> CommandError {
    CommandError::new(format!(
        "the configuration has version {:x}, not {expected:x}, so someone else has changed it; \
         check rookeeper cluster list",
        config.version
    ))
}

fn explain(error: &ReconfigError) -> CommandError {
    CommandError::new(match error.code() {
        Some(ErrorCode::NoAuth) => NO_PERMISSION,
        Some(ErrorCode::ReconfigDisabled) => {
            "reconfiguration is disabled; set reconfigEnabled=true on every member, with a rolling \
             restart"
        }
        Some(ErrorCode::Unimplemented) => "the leader does not support reconfiguration",
        Some(ErrorCode::BadArguments) => {
            "the leader rejected the new configuration; members need distinct addresses, a single \
             voter needs standaloneEnabled=false, and several addresses need multiAddress.enabled"
        }
        code => return CommandError::request(CONFIG, code, error),
    })
}

fn explain_transfer(error: &ReconfigError) -> CommandError {
    CommandError::new(match error.code() {
        Some(ErrorCode::NoAuth) => NO_PERMISSION,
        Some(ErrorCode::Unimplemented) => {
            "fast failover is off, because a voter runs Apache ZooKeeper, has \
             rookeeper.failoverTimeout=0, or has not been up since the others started; restart the \
             leader instead, and the others elect a leader"
        }
        // The successor is known to be a voter that may lead, so the request was not understood.
        Some(
            ErrorCode::ReconfigDisabled | ErrorCode::BadArguments | ErrorCode::MarshallingError,
        ) => NO_TRANSFER,
        code => return CommandError::request(CONFIG, code, error),
    })
}
