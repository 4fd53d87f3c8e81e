//! The two questions that every source answers. Both block.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use jiff::Timestamp;
use storage::{DataDirectory, OverlayDisk};
use zab::{EnsembleId, Identity, StoredIdentity};

use super::archive;
use super::change::{Change, Znode};
use super::directory::Directory;
use super::event::{Emit, Event, Summary};
use super::moment::{Moment, Point, show_time};
use super::query::{Listing, Query, Selection};
use super::server::Server;
use super::subtree::{check_memory, weigh};
use crate::Result;
use crate::backup::archive::{open, read_ensemble_file};

const UNEXPECTED: &str = "the source sent something that the query did not ask for";

/// Where the history comes from.
#[derive(Clone)]
pub enum Source {
    /// A server's directories.
    Directory(Directory),
    /// An archive of `rookeeper backup`; `-` is standard input.
    Archive(PathBuf),
    /// A server's admin port.
    Server(Server),
}

/// The selected znodes at a moment.
#[derive(Clone, Debug)]
pub struct State {
    /// The last transaction up to that moment.
    pub at: Point,
    /// The znodes by absolute path, ephemerals included. Empty if the topmost one did not exist.
    pub znodes: BTreeMap<String, Znode>,
    /// What the operator should know about the source.
    pub notes: Vec<String>,
}

impl Source {
    /// True if a server runs on the source's files.
    #[must_use]
    pub fn is_running(&self) -> bool {
        match self {
            Source::Directory(it) => DataDirectory::is_in_use(&it.dirs),
            Source::Archive(_) => false,
            Source::Server(_) => true,
        }
    }

    /// The committed id of the ensemble that a directory or an archive belongs to, if readable.
    #[must_use]
    pub fn read_ensemble_id(&self) -> Option<EnsembleId> {
        let identity: Identity = match self {
            Source::Directory(it) => {
                let disk = Arc::new(OverlayDisk::default());
                let directory = DataDirectory::open_on(disk, &it.dirs).ok()?;
                let text = directory.read_ensemble_file().ok()??;
                // A member that an operator has emptied belongs to no ensemble.
                if !directory.has_data_files().ok()? {
                    return None;
                }
                text.parse::<StoredIdentity>().ok()?.identity
            }
            Source::Archive(path) => read_ensemble_file(path)?.parse().ok()?,
            Source::Server(_) => return None,
        };
        identity.is_committed.then_some(identity.id)
    }

    /// Returns the znodes at a moment. `progress` receives the bytes read and their total.
    ///
    /// # Errors
    /// Returns an error if the source cannot be read, or does not cover the moment.
    pub fn state_at(
        &self,
        selection: &Selection,
        moment: Moment,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<State> {
        self.state_within(selection, moment, usize::MAX, progress)
    }

    /// Like [`state_at`](Self::state_at), with a limit on the memory of the znodes.
    ///
    /// # Errors
    /// Also returns an error if they need more than `bytes_max`.
    pub fn state_within(
        &self,
        selection: &Selection,
        moment: Moment,
        bytes_max: usize,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<State> {
        let mut znodes = Vec::new();
        let mut keep = |path, znode| znodes.push((path, znode));
        let summary = self.visit_state(selection, moment, bytes_max, progress, &mut keep)?;
        Ok(State { at: summary.to, znodes: znodes.into_iter().collect(), notes: summary.notes })
    }

    /// Passes the znodes at a moment to `each`, in any order.
    ///
    /// # Errors
    /// Returns the errors of [`state_within`](Self::state_within).
    pub fn visit_state(
        &self,
        selection: &Selection,
        moment: Moment,
        bytes_max: usize,
        progress: &mut dyn FnMut(u64, u64),
        each: &mut dyn FnMut(String, Znode),
    ) -> Result<Summary> {
        let mut bytes = 0;
        self.scan(&Query::State(selection.clone(), moment), bytes_max, &mut |event| {
            match event {
                Event::Progress(done, total) => progress(done, total),
                Event::Znode(path, znode) if selection.contains(&path) => {
                    bytes += weigh(&path, &znode);
                    check_memory(bytes, bytes_max)?;
                    each(path, znode);
                }
                _ => return Err(UNEXPECTED.to_owned()),
            }
            Ok(())
        })
    }

    /// Passes the changes to `each`, oldest first.
    ///
    /// # Errors
    /// Returns an error if the source cannot be read, or `each` fails.
    pub fn changes(
        &self,
        listing: &Listing,
        progress: &mut dyn FnMut(u64, u64),
        each: &mut dyn FnMut(Change) -> Result<()>,
    ) -> Result<Summary> {
        self.changes_within(listing, usize::MAX, progress, each)
    }

    /// Like [`changes`](Self::changes), with a limit on the memory of the selected znodes.
    ///
    /// # Errors
    /// Also returns an error if they need more than `bytes_max`.
    pub fn changes_within(
        &self,
        listing: &Listing,
        bytes_max: usize,
        progress: &mut dyn FnMut(u64, u64),
        each: &mut dyn FnMut(Change) -> Result<()>,
    ) -> Result<Summary> {
        self.scan(&Query::Changes(listing.clone()), bytes_max, &mut |event| {
            match event {
                Event::Progress(done, total) => progress(done, total),
                Event::Change(change) => each(change)?,
                _ => return Err(UNEXPECTED.to_owned()),
            }
            Ok(())
        })
    }

    fn scan(&self, query: &Query, bytes_max: usize, emit: Emit<'_>) -> Result<Summary> {
        query.selection().validate()?;
        let now_ms = Timestamp::now().as_millisecond();
        if let Some(Moment::Time(ms)) = query.moment()
            && ms > now_ms
        {
            return Err(format!(
                "{} is in the future; it is now {}",
                show_time(ms),
                show_time(now_ms)
            ));
        }

        match self {
            Source::Directory(directory) => directory.scan(query, bytes_max, emit),
            Source::Archive(path) => archive::scan(
                open(Some(path.as_path()).filter(|it| it.as_os_str() != "-"))?,
                query,
                bytes_max,
                emit,
            ),
            Source::Server(server) => server.scan(query, emit),
        }
    }
}
