//! Closes a session, through any member that can (C-196), or only its connection.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use command::{CommandError, CommandResult};
use futures_util::future::join_all;
use rookeeper_client::admin::AdminRequest;
use rookeeper_client::{ErrorCode, SessionId};

use super::link::{Link, LinkError};
use super::row::{SessionRow, SessionState};
use super::survey::{Problem, Surveyor};
use crate::members::Row;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A request is lost with its leader, so it is repeated this often.
const REPEAT_INTERVAL: Duration = Duration::from_secs(3);

/// The session must end within this multiple of the limit for one request.
const END_TIMEOUTS: u32 = 4;

/// The texts for an action that the client may not take, and that no member can take.
struct Failures {
    denied: &'static str,
    unsupported: &'static str,
}

const CLOSE: Failures = Failures {
    denied: "permission denied: closing a session needs the superuser",
    unsupported: "no member can close a session:",
};
const DISCONNECT: Failures = Failures {
    denied: "permission denied: disconnecting a session needs the superuser",
    unsupported: "no member can disconnect a session:",
};

/// A member that may be able to close the session, and what it knows about it.
struct Candidate<'m> {
    member: &'m Row,
    link: Link,
    known: Option<SessionRow>,
}

impl Surveyor {
    /// Closes a session, and waits until its ephemerals are gone. Returns what it was before.
    pub async fn close(&self, session: SessionId) -> CommandResult<SessionRow> {
        let rows = self.inspector.survey(&*self.members().await).await;
        let (mut candidates, mut errors) = self.locate_on_all(&rows, session).await;

        let mut row = SessionRow::unknown(session);
        candidates.iter().filter_map(|it| it.known.clone()).for_each(|known| row.merge(known));

        let is_connected = |known: &SessionRow| known.state == SessionState::Connected;
        candidates.sort_by_key(|it| Reverse(it.known.as_ref().map(is_connected)));
        for Candidate { member, link, .. } in candidates {
            match link.ask(AdminRequest::CloseSession { session }).await {
                // Without a reply, the request may have been executed.
                Ok(_) | Err(LinkError::Unavailable(_)) => {
                    return wait_for_end(&link, session).await.map(|()| row);
                }
                Err(error) => errors.push((member, error)),
            }
        }
        Err(explain(&CLOSE, session, &errors))
    }

    /// Closes the connection of a session, and keeps the session. Returns what it was before.
    pub async fn disconnect(&self, session: SessionId) -> CommandResult<SessionRow> {
        let rows = self.inspector.survey(&*self.members().await).await;
        let (candidates, mut errors) = self.locate_on_all(&rows, session).await;
        let is_alive = candidates.iter().any(|it| it.known.is_some());

        for Candidate { member, link, known } in candidates {
            match link.ask(AdminRequest::DisconnectSession { session }).await {
                Ok(_) => return Ok(known.unwrap_or_else(|| SessionRow::unknown(session))),
                Err(error) => errors.push((member, error)),
            }
        }

        // Every member that knows the session answers that it has no connection of it.
        let others = Vec::from_iter(errors.iter().filter(|it| it.1 != LinkError::NoSession));
        if !is_alive || others.len() == errors.len() {
            return Err(explain(&DISCONNECT, session, &errors));
        }
        let unless = if others.is_empty() { "" } else { ", unless it is to one of these:" };
        let error = CommandError::new(format!("session {session} is not connected{unless}"));
        Err(with_problems(error, &others))
    }

    async fn locate_on_all<'m>(
        &self,
        rows: &'m [Row],
        session: SessionId,
    ) -> (Vec<Candidate<'m>>, Vec<(&'m Row, LinkError)>) {
        let mut candidates = Vec::new();
        let mut errors = Vec::new();
        let found = join_all(rows.iter().map(|member| self.locate(member, session))).await;
        for (member, result) in rows.iter().zip(found) {
            match result {
                Ok(candidate) => candidates.push(candidate),
                Err(error) => errors.push((member, error)),
            }
        }
        (candidates, errors)
    }

    async fn locate<'m>(
        &self,
        member: &'m Row,
        session: SessionId,
    ) -> Result<Candidate<'m>, LinkError> {
        let link = self.link(member)?;
        link.sync().await;
        let known = match link.describe(session).await {
            // The member is asked all the same, so that its audit log has the attempt.
            Err(LinkError::Denied) => None,
            known => known?,
        };

        if !member.srvr.mode.is_serving() && known.as_ref().is_none_or(|it| it.local != Some(true))
        {
            return Err(LinkError::Unavailable("it is read-only".into()));
        }
        Ok(Candidate { member, link, known })
    }
}

async fn wait_for_end(link: &Link, session: SessionId) -> CommandResult {
    let waiting = async {
        let mut asked = Instant::now();
        while !matches!(link.describe(session).await, Ok(None)) {
            tokio::time::sleep(POLL_INTERVAL).await;
            if asked.elapsed() >= REPEAT_INTERVAL {
                // The next description shows the outcome.
                let _ = link.ask(AdminRequest::CloseSession { session }).await;
                asked = Instant::now();
            }
        }
    };

    let limit = END_TIMEOUTS * link.timeout;
    tokio::time::timeout(limit, waiting).await.map_err(|_| {
        let seconds = limit.as_secs_f64();
        CommandError::unavailable(format!(
            "session {session} has not ended within {seconds} s; it may still end"
        ))
    })
}

fn explain(texts: &Failures, session: SessionId, errors: &[(&Row, LinkError)]) -> CommandError {
    let has = |wanted| errors.iter().any(|(_, error)| *error == wanted);
    let others: Vec<_> = errors.iter().filter(|it| it.1 != LinkError::NoSession).collect();

    // A local operator is denied by all other members.
    let error = if has(LinkError::Denied) && !has(LinkError::NoSession) {
        return CommandError { code: Some(ErrorCode::NoAuth), ..CommandError::new(texts.denied) };
    } else if has(LinkError::NoSession) {
        let unless = if others.is_empty() { "" } else { ", unless it is local to one of these:" };
        CommandError::new(format!("session {session} does not exist{unless}"))
    } else if others.iter().any(|(_, error)| error.is_lasting()) {
        CommandError::new(texts.unsupported)
    } else {
        CommandError::unavailable("no member is available:")
    };

    with_problems(error, &others)
}

fn with_problems(error: CommandError, problems: &[&(&Row, LinkError)]) -> CommandError {
    problems
        .iter()
        .fold(error, |all, (member, it)| all.with_line(&Problem::new(member, it).to_string()))
}
