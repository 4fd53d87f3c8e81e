//! The surveyor's session on one member.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rookeeper_client::admin::{AdminReply, AdminRequest, ErrorCount};
use rookeeper_client::{Client, ErrorCode, RequestError, SessionId};

use super::row::{SessionRow, SessionState, result_name};

/// Why a member does not answer an operator's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LinkError {
    Java,
    Unimplemented,
    Denied,
    /// The member does not serve this client at all, for this reason.
    AuthFailed(String),
    NoSession,
    TooManyTraces,
    Unavailable(String),
}

impl LinkError {
    /// True if the member would answer the same again.
    pub(super) fn is_lasting(&self) -> bool {
        !matches!(self, LinkError::NoSession | LinkError::TooManyTraces | LinkError::Unavailable(_))
    }
}

impl fmt::Display for LinkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LinkError::Java => "it is not a Rookeeper server",
            LinkError::Unimplemented => "it does not support this request",
            LinkError::Denied => "permission denied: this needs the superuser",
            LinkError::NoSession => "no such session",
            LinkError::TooManyTraces => "too many traces run there",
            LinkError::AuthFailed(reason) | LinkError::Unavailable(reason) => reason,
        })
    }
}

impl From<RequestError> for LinkError {
    fn from(error: RequestError) -> LinkError {
        match error.code() {
            Some(ErrorCode::Unimplemented) => LinkError::Unimplemented,
            Some(ErrorCode::NoAuth) => LinkError::Denied,
            Some(ErrorCode::NoNode) => LinkError::NoSession,
            Some(ErrorCode::QuotaExceeded) => LinkError::TooManyTraces,
            Some(ErrorCode::AuthFailed | ErrorCode::SessionClosedRequireSaslAuth) => {
                LinkError::AuthFailed("the server requires valid credentials".into())
            }
            _ => LinkError::Unavailable(error.to_string()),
        }
    }
}

#[derive(Clone)]
pub(super) struct Link {
    pub(super) client: Client,
    /// The limit for each request.
    pub(super) timeout: Duration,
}

impl Link {
    pub(super) async fn ask(&self, request: AdminRequest) -> Result<AdminReply, LinkError> {
        let reply = tokio::time::timeout(self.timeout, self.client.admin(&request)).await;
        let late =
            |_| LinkError::Unavailable(format!("no reply within {} s", self.timeout.as_secs_f64()));
        match (reply.map_err(late).and_then(|it| Ok(it?)), self.client.last_connect_error()) {
            (Err(LinkError::Unavailable(_)), Some(cause)) => Err(LinkError::Unavailable(cause)),
            (Err(LinkError::AuthFailed(_)), Some(cause)) => Err(LinkError::AuthFailed(cause)),
            (reply, _) => reply,
        }
    }

    /// Returns `None` if the member knows no such session.
    pub(super) async fn describe(
        &self,
        session: SessionId,
    ) -> Result<Option<SessionRow>, LinkError> {
        match self.ask(AdminRequest::DescribeSession { session }).await {
            Err(LinkError::NoSession) => Ok(None),
            reply => Ok(Some(SessionRow::from_detail(reply?.read()?))),
        }
    }

    /// Adds the errors of the sessions that are connected to this member, if its release counts them.
    pub(super) async fn add_errors(&self, rows: &mut [SessionRow]) -> Result<(), LinkError> {
        let is_connected = |row: &&mut SessionRow| row.state == SessionState::Connected;
        let mut rows: BTreeMap<_, _> =
            rows.iter_mut().filter(is_connected).map(|it| (it.id, it)).collect();
        if rows.is_empty() {
            return Ok(());
        }

        let sessions = rows.keys().copied().collect();
        let reply = match self.ask(AdminRequest::CountErrors { sessions }).await {
            Err(LinkError::Unimplemented) => return Ok(()),
            reply => reply?,
        };

        rows.values_mut().for_each(|row| row.errors = Some(BTreeMap::new()));
        for ErrorCount { session, code, count } in reply.read::<Vec<_>>()? {
            if let Some(errors) = rows.get_mut(&session).and_then(|row| row.errors.as_mut()) {
                errors.insert(result_name(code), count);
            }
        }
        Ok(())
    }

    /// Waits until the member has caught up, or has connected again. A failure shows in the next
    /// request.
    pub(super) async fn sync(&self) {
        let syncing = async {
            while self.client.sync("/").await == Err(RequestError::ConnectionLost.into()) {}
        };
        let _ = tokio::time::timeout(self.timeout, syncing).await;
    }
}
