//! The sessions of all members, as far as a tab's credentials may see them.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ops::sessions::{Order, Problem, SessionRow, Survey, Surveyor, find_owner, parse_session_id};
use rookeeper_client::{Client, ErrorCode, SessionId};
use serde_json::json;
use tokio::time::Instant;

use super::session::check_accepted;
use super::{Api, Arguments, Reply, take_turn};
use crate::error::ApiError;

const ROWS_MAX: usize = 200;
const PATHS_MAX: usize = 10;

/// Each has a connection to every member. Together with the tabs and the traces, they stay below
/// the 60 that a server allows one address by default.
const SURVEYORS_MAX: usize = 8;

/// A tab that has not asked for this long has left the page.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

struct Entry {
    tab: String,
    surveyor: Rc<Surveyor>,
    last_used: Instant,
}

/// The surveyors of the tabs that show sessions, the least recently used first. Dropping one closes
/// its sessions.
#[derive(Default)]
pub(super) struct Surveyors(Rc<RefCell<Vec<Entry>>>);

impl Surveyors {
    fn get_or_insert(&self, tab: &str, create: impl FnOnce() -> Surveyor) -> Rc<Surveyor> {
        let surveyor = self.remove(tab).unwrap_or_else(|| {
            tokio::task::spawn_local(drop_when_idle(self.0.clone(), tab.to_owned()));
            Rc::new(create())
        });

        let mut entries = self.0.borrow_mut();
        if entries.len() == SURVEYORS_MAX {
            entries.remove(0);
        }
        entries.push(Entry {
            tab: tab.into(),
            surveyor: surveyor.clone(),
            last_used: Instant::now(),
        });
        surveyor
    }

    pub(super) fn remove(&self, tab: &str) -> Option<Rc<Surveyor>> {
        let mut entries = self.0.borrow_mut();
        let index = entries.iter().position(|entry| entry.tab == tab)?;
        Some(entries.remove(index).surveyor)
    }
}

async fn drop_when_idle(entries: Rc<RefCell<Vec<Entry>>>, tab: String) {
    while entries.borrow().iter().any(|entry| entry.tab == tab) {
        tokio::time::sleep(IDLE_TIMEOUT).await;
        entries.borrow_mut().retain(|entry| entry.last_used.elapsed() < IDLE_TIMEOUT);
    }
}

impl Api {
    /// The surveyor can send `cons`, so the server must have accepted the tab's session.
    async fn surveyor(&self, tab: &str, client: &Client) -> Result<Rc<Surveyor>, ApiError> {
        check_accepted(client).await?;
        Ok(self.surveyors.get_or_insert(tab, || self.cluster.surveyor(self.tabs.login(tab))))
    }

    /// Lists the session `id`, or the first of those that match `filter` or are in `also`.
    pub(super) async fn list_sessions(
        &self,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
    ) -> Reply {
        let only = arguments.has("id").then(|| session_id(arguments)).transpose()?;
        let order = Order::parse(arguments.text("sort")?).map_err(ApiError::invalid)?;
        let filter = arguments.text("filter")?;
        let also = arguments.list("also")?;
        let mut also: Vec<SessionId> = also.into_iter().flat_map(parse_session_id).collect();

        let surveyor = self.surveyor(tab, client).await?;
        let Survey { mut sessions, mut paths, problems, .. } = surveyor.survey(only).await;
        if filter.starts_with('/') {
            also.extend(owner_of(client, filter).await);
        }
        sessions.retain(|row| also.contains(&row.id) || contains(row, filter));

        order.sort(&mut sessions);
        let total = sessions.len();
        sessions.truncate(ROWS_MAX);
        paths.truncate(PATHS_MAX);

        Ok(json!({
            "sessions": sessions,
            "total": total,
            "paths": paths,
            "problems": problems.iter().map(Problem::to_string).collect::<Vec<_>>(),
            "isDenied": problems.iter().any(|problem| problem.denied),
        }))
    }

    pub(super) async fn close_session(
        &self,
        tab: &str,
        client: &Client,
        arguments: &Arguments,
        is_proxied: bool,
    ) -> Reply {
        let client = self.writable(client)?;
        let id = session_id(arguments)?;
        let _turn = take_turn(&self.report_turn).await?;
        let mut surveyor = self.surveyor(tab, client).await?;

        // Such a browser is on the machine of a developer's servers, and so may do what a local
        // `rookeeper sessions close` may. All other requests stay without those rights.
        if self.ensemble.is_local_only && !is_proxied {
            surveyor = Rc::new(self.cluster.local_surveyor(self.tabs.login(tab)));
        }

        match surveyor.close(id).await {
            Err(error) if error.code == Some(ErrorCode::NoAuth) => {
                Err(error.advise(&format!("sign in, or run: rookeeper sessions close {id}")).into())
            }
            closed => Ok(json!(closed?)),
        }
    }
}

/// The path is whatever has been typed so far, so a large directory is not listed.
async fn owner_of(client: &Client, path: &str) -> Option<SessionId> {
    let stat = client.exists(path).await.ok()??;
    usize::try_from(stat.num_children).ok().filter(|children| *children <= ROWS_MAX)?;
    find_owner(client, path).await.ok().map(|(owner, _)| owner)
}

pub(super) fn session_id(arguments: &Arguments) -> Result<SessionId, ApiError> {
    parse_session_id(arguments.text("id")?).map_err(ApiError::invalid)
}

fn contains(row: &SessionRow, text: &str) -> bool {
    let mut names = row.identities.iter().flatten().chain(&row.address);
    text.is_empty() || row.id.to_string().contains(text) || names.any(|name| name.contains(text))
}
