//! What the scenarios ask of a participant, and the processes that all cases share.

use std::time::Duration;

use anyhow::Result;
use harness::library::recipes::{sessions, start, within};
use harness::{Endpoint, ForeignClient, Server};
use rookeeper_client::{Client, ReadError};
use rookeeper_recipes::Sessions;
use tokio::runtime::Runtime;

use super::command::CommandParticipant;
use super::foreign::{ForeignParticipant, SharedClient};
use super::library::LibraryParticipant;
use super::table::{Column, Entry};

/// The limit for each step of a case.
pub const DEADLINE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
pub enum Action {
    /// Take what the recipe holds: a lock, the lead, a place in a barrier or group, a znode, a
    /// registration, or the first item of a queue.
    Acquire,
    Release,
    /// Add an item, with a priority if the queue has priorities.
    Put(u8, &'static str),
    /// Remove this many items, and return them.
    Take(usize),
    SetBarrier,
    RemoveBarrier,
    AwaitBarrier,
    /// Return the next number of a counter or allocator, or lengthen a value and return its length.
    Increment,
    /// Return the sorted names of the members or instances.
    List,
}

/// One user of a path.
pub trait Participant: Send {
    /// Returns when the action is complete. The words of the result are separated by spaces.
    fn perform(&mut self, action: Action) -> Result<String>;
}

/// Who a participant is, and where.
#[derive(Clone, Copy)]
pub struct Seat<'b> {
    pub bench: &'b Bench,
    pub entry: &'b Entry,
    pub path: &'b str,
    pub id: &'static str,
}

pub struct Bench {
    pub curator: SharedClient,
    pub kazoo: SharedClient,
    pub sessions: Sessions,
    runtime: Runtime,
    pub server: Server,
}

impl Bench {
    pub fn start() -> Result<Bench> {
        let server = start()?;
        let endpoint = Endpoint::plain(server.addr().to_string());
        let curator = SharedClient::new(ForeignClient::on_curator(&endpoint, server.folder())?);
        let kazoo = SharedClient::new(ForeignClient::on_kazoo(&endpoint)?);

        let runtime = Runtime::new()?;
        let sessions = runtime.block_on(sessions(&server))?;
        Ok(Bench { curator, kazoo, sessions, runtime, server })
    }

    pub fn block_on<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        self.runtime.block_on(async { within("the Rust client", work).await? })
    }

    /// Returns an unused path. Its parent is the case's too, since some recipes create siblings.
    pub fn new_path(&self, case: usize) -> Result<String> {
        let parent = format!("/case-{case}");
        self.block_on(async { Ok(self.sessions.client().create(&parent, b"").await?) })?;
        Ok(format!("{parent}/path"))
    }

    /// Returns two participants on `path`, named `first` and `second`.
    pub fn pair<'b>(
        &'b self,
        path: &'b str,
        first: &'b Entry,
        second: &'b Entry,
    ) -> (Box<dyn Participant + 'b>, Box<dyn Participant + 'b>) {
        let seat = |entry, id| Seat { bench: self, entry, path, id };
        (seat(first, "first").participant(), seat(second, "second").participant())
    }

    /// Counts the ephemeral znodes of the case that has `path`.
    pub fn count_ephemerals(&self, path: &str) -> Result<usize> {
        let parent = path.trim_end_matches("/path");
        self.block_on(count_ephemerals(&self.sessions.client(), parent))
    }
}

impl<'b> Seat<'b> {
    pub fn participant(self) -> Box<dyn Participant + 'b> {
        match self.entry.column {
            Column::Rust => Box::new(LibraryParticipant::new(self)),
            Column::Command => Box::new(CommandParticipant::new(self)),
            Column::Curator | Column::Kazoo => Box::new(ForeignParticipant::new(self)),
        }
    }
}

async fn count_ephemerals(client: &Client, root: &str) -> Result<usize> {
    let mut count = 0;
    let mut unread = vec![root.to_owned()];
    while let Some(path) = unread.pop() {
        let children = match client.children(&path).await {
            Err(ReadError::NoNode) => continue,
            children => children?,
        };
        count += usize::from(children.stat.ephemeral_owner > 0);
        unread.extend(children.names.iter().map(|name| format!("{path}/{name}")));
    }
    Ok(count)
}
