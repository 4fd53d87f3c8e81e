//! What the disk of a member does besides adding to the log.

use base::Zxid;
use node::zab::{Input, Ticket};
use node::{Chore, Entry, News, Reread};
use storage::{Aside, EpochFile, Error, Old, RecoveryOptions, is_all_there_is};

use crate::disk_thread::DiskThread;
use crate::inbox::Message;
use crate::recovery::quarantine_notice;
use crate::server::random_seed;

/// What a member's disk thread has besides the log.
#[derive(Default)]
pub(crate) struct MemberDisk {
    /// A state that was taken, and what was logged behind it.
    pub(crate) aside: Option<Aside>,
    /// Whether the tree is not what the files hold: no snapshot may be taken of it.
    pub(crate) has_other_tree: bool,
    /// The last transaction that was logged since the start, if any, and was not taken back.
    pub(crate) last: Zxid,
    /// What becomes of the files when a state takes their place.
    pub(crate) old: Old,
    /// How the tree is made again.
    pub(crate) recovery: RecoveryOptions,
}

impl DiskThread {
    /// # Errors
    /// When the disk fails: nobody knows then what this server holds, and it must not say anything any more.
    pub(crate) fn do_chore(&mut self, chore: Chore) -> Result<(), Error> {
        match chore {
            // The log's own business.
            Chore::Append(_) => {}
            Chore::Truncate(to, reread) => self.truncate(to, reread)?,
            Chore::Reload => {
                self.finish_snapshot();
                self.log.roll()?;
                self.begin_log(self.member.last);
                self.reload()?;
            }
            Chore::SaveAcceptedEpoch(epoch) => {
                self.directory.save_epoch(EpochFile::Accepted, epoch)?;
                self.report(Input::AcceptedEpochSaved(epoch));
            }
            Chore::SaveCurrentEpoch(epoch) => {
                // Whoever takes part in an epoch has the tree that belongs to its files.
                self.member.has_other_tree = false;
                self.directory.save_epoch(EpochFile::Current, epoch)?;
                self.report(Input::CurrentEpochSaved(epoch));
            }
            Chore::StepAside { state, own, is_resync } => {
                if let Some(links) = &self.hub.links {
                    self.member.aside = links.asides.lock().choose(&state)?;
                }
                if is_resync {
                    self.member.old = Old::Kept;
                } else if is_all_there_is(own, state.zxid) {
                    tracing::warn!(
                        "this server holds transactions up to {own}, which the ensemble does not know: its files are kept as `replaced.*`"
                    );
                    self.member.old = Old::Kept;
                }
            }
            Chore::Discard(ticket) => {
                if let Some(links) = &self.hub.links {
                    links.asides.lock().discard(&ticket)?;
                }
            }
            Chore::Halt => {
                return Err(Error::Directory {
                    path: self.directory.layout().snap_dir.clone(),
                    what: "the ensemble gets other members than the lines server.N name".to_owned(),
                    remedy: "write the new list into the configuration of this server, and start it again",
                });
            }
            Chore::Quarantine { own, leader } => {
                let reason = format!(
                    "this server (zxid {own}) is ahead of a leader that has a quorum (zxid {leader})"
                );
                self.directory.quarantine(&reason)?;
                tracing::error!("{}", quarantine_notice(&reason));
            }
            Chore::StepBack => self.member.aside.take().map_or(Ok(()), Aside::discard)?,
            Chore::Adopt(epoch) => {
                self.finish_snapshot();
                self.log.roll()?;
                self.member
                    .aside
                    .take()
                    .expect("a state is adopted that was taken")
                    .adopt(epoch, self.member.old)?;
                self.member.has_other_tree = false;
                self.begin_log(Zxid::ZERO);
                self.since_snapshot = (0, 0);
                self.note_newest_snapshot();
                self.member.old = Old::Removed;
                self.report(Input::CurrentEpochSaved(epoch));
            }
        }
        Ok(())
    }

    /// Removes the transactions after `to` from the log, and reloads the tree if it had applied any.
    fn truncate(&mut self, to: Ticket, reread: Reread) -> Result<(), Error> {
        if reread == Reread::Wanted {
            // The one under way may hold what is taken back; else it may go on.
            self.finish_snapshot();
        }
        self.log.roll()?;
        let removed = self.directory.truncate(to.zxid)?;
        self.begin_log(to.zxid);
        self.member.last = self.member.last.min(to.zxid);
        self.hub.persisted(to);
        tracing::warn!(to = %to.zxid, ?removed, "took back what the ensemble has not decided");
        if reread == Reread::Wanted { self.reload() } else { Ok(()) }
    }

    /// Builds the tree from the files. No log file may be open.
    fn reload(&mut self) -> Result<(), Error> {
        // An abandoned snapshot transfer must free its tree first.
        if let Some(links) = &self.hub.links {
            drop(links.transfer.blocking_lock());
        }
        // Each tree has a seed of its own.
        self.member.recovery.tree.hash_seed = random_seed();
        self.member.has_other_tree = true;
        let recovered = self.directory.recover(&self.member.recovery, &mut |_| {})?;
        self.tell(News::Reread(Box::new(recovered.tree)));
        Ok(())
    }

    fn report(&self, input: Input<Entry>) {
        self.tell(News::Agreement(input));
    }

    fn tell(&self, news: News) {
        self.hub.tell([Message::News(news)]);
    }
}
