//! The servers from which a live view finds the members.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rookeeper_client::{Client, Server};

use crate::ClientSettings;

/// The servers of a connect string. Those of `dns-srv://` are looked up again from time to time,
/// because the view may outlive all of them. Clones share the result.
#[derive(Clone)]
pub struct Seeds {
    connect_string: String,
    refresh_interval: Duration,
    /// The servers, and when they were last looked up.
    known: Rc<RefCell<(Vec<Server>, Instant)>>,
}

impl Seeds {
    /// `known` are the servers of `connect_string`, or none if they have not been looked up.
    #[must_use]
    pub fn new(connect_string: &str, known: Vec<Server>, settings: &ClientSettings) -> Seeds {
        // A list never changes, and each lookup would start a thread in an idle console.
        let is_list = Client::connect(connect_string).servers().is_ok_and(|it| !it.is_empty());
        let refresh_interval =
            if is_list { Duration::ZERO } else { settings.security.srv_refresh_interval() };

        Seeds {
            connect_string: connect_string.to_owned(),
            refresh_interval,
            known: Rc::new(RefCell::new((known, Instant::now()))),
        }
    }

    /// Returns the servers. If a lookup fails, they are those of the last one that succeeded.
    pub async fn get(&self) -> Vec<Server> {
        let (known, looked_up) = self.known.borrow().clone();
        let is_due =
            !self.refresh_interval.is_zero() && looked_up.elapsed() >= self.refresh_interval;
        if !is_due && !known.is_empty() {
            return known;
        }

        let builder = Client::connect(&self.connect_string);
        let found = tokio::task::spawn_blocking(move || builder.find_servers()).await;
        let servers = found.ok().and_then(Result::ok).unwrap_or(known);

        self.known.replace((servers.clone(), Instant::now()));
        servers
    }
}
