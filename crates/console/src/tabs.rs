//! The ZooKeeper session of each browser tab.
//!
//! A tab holds a random key, which it sends in a header. Cookies are not used, because browsers
//! send them to every port of a host.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ops::Login;
use rookeeper_client::{Client, ClientBuilder, State};
use tokio::time::Instant;

use crate::error::ApiError;
use crate::guard::{is_same_secret, random_token};

/// Well below the 60 connections that a server allows one address by default.
const TABS_MAX: usize = 32;

/// A session without a request for this long is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// While all sessions are taken, one that was idle this long makes room. A hidden tab still sends
/// a request each minute.
const EVICTION_AGE: Duration = Duration::from_secs(90);

/// How long a tab whose credentials were refused stays away. Its page would otherwise make the
/// server accept and close a connection for every request.
const REFUSAL_BACKOFF: Duration = Duration::from_secs(60);

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

struct Tab {
    key: String,
    /// Has the tab's credentials, for the session that replaces an expired one.
    builder: ClientBuilder,
    login: Login,
    /// The session, or the time at which the server refused it.
    client: Result<Client, Instant>,
    last_used: Instant,
}

#[derive(Default)]
pub(crate) struct Tabs(Rc<RefCell<Vec<Tab>>>);

impl Tabs {
    /// Starts a session, and returns its key.
    pub(crate) fn open(&self, builder: ClientBuilder, login: Login) -> Result<String, ApiError> {
        let mut tabs = self.0.borrow_mut();
        if tabs.len() >= TABS_MAX {
            tabs.retain(|tab| tab.last_used.elapsed() < EVICTION_AGE);
        }
        if tabs.len() >= TABS_MAX {
            let message = format!("the console has {TABS_MAX} open tabs; close one and wait");
            return Err(ApiError::new("Busy", message));
        }

        let key = random_token().map_err(|error| ApiError::new("Busy", error.to_string()))?;
        let builder = login.apply(builder);
        let client = Ok(start(&builder)?);
        tabs.push(Tab { key: key.clone(), builder, login, client, last_used: Instant::now() });
        tokio::task::spawn_local(close_when_idle(self.0.clone(), key.clone()));
        Ok(key)
    }

    /// Returns the session of a tab, unless the server refused it. An expired one is replaced.
    pub(crate) fn client(&self, key: &str) -> Result<Option<Client>, ApiError> {
        let mut tabs = self.0.borrow_mut();
        let tab = tabs.iter_mut().find(|tab| is_same_secret(&tab.key, key));
        let tab = tab.ok_or_else(|| ApiError::new("NoSession", "the session was closed"))?;
        tab.last_used = Instant::now();

        let is_over = match &tab.client {
            Ok(client) => client.status().state == State::Expired,
            Err(refused) => refused.elapsed() >= REFUSAL_BACKOFF,
        };
        if is_over {
            tab.client = Ok(start(&tab.builder)?);
        }
        Ok(tab.client.clone().ok())
    }

    /// The credentials of a tab, for its sessions with single members.
    pub(crate) fn login(&self, key: &str) -> Login {
        let tabs = self.0.borrow();
        tabs.iter().find(|tab| tab.key == key).map(|tab| tab.login.clone()).unwrap_or_default()
    }

    /// Ends the session of a tab, because the server requires other credentials.
    pub(crate) fn record_refusal(&self, key: &str) {
        if let Some(tab) = self.0.borrow_mut().iter_mut().find(|tab| tab.key == key) {
            tab.client = Err(Instant::now());
        }
    }

    pub(crate) fn close(&self, key: &str) {
        self.0.borrow_mut().retain(|tab| !is_same_secret(&tab.key, key));
    }
}

pub(crate) fn start(builder: &ClientBuilder) -> Result<Client, ApiError> {
    builder.clone().start().map_err(|error| ApiError::invalid(error.to_string()))
}

async fn close_when_idle(tabs: Rc<RefCell<Vec<Tab>>>, key: String) {
    while tabs.borrow().iter().any(|tab| tab.key == key) {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        tabs.borrow_mut().retain(|tab| tab.last_used.elapsed() < IDLE_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_full_table_evicts_only_idle_tabs() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let builder = Client::connect(&silent.local_addr().unwrap().to_string());
        let test = async {
            let tabs = Tabs::default();
            let keys: Vec<_> = (0..TABS_MAX)
                .map(|_| tabs.open(builder.clone(), Login::Anonymous).unwrap())
                .collect();
            assert_eq!(tabs.open(builder.clone(), Login::Anonymous).unwrap_err().kind, "Busy");
            tabs.0.borrow_mut()[0].last_used -= EVICTION_AGE;
            tabs.open(builder.clone(), Login::Anonymous).unwrap();
            assert_eq!(tabs.client(&keys[0]).unwrap_err().kind, "NoSession");
            tabs.client(&keys[1]).unwrap();
        };
        tokio::task::LocalSet::new().run_until(test).await;
    }
}
