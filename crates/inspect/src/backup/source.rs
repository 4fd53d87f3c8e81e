//! Selects the data of a backup, and checks that it is complete and of the server that was synced.

use std::path::Path;
use std::time::{Duration, Instant};

use super::archive::{Installation, Members, Synced};
use crate::admin_port::Download;
use crate::{Observer, Result};
use storage::{
    BackupFiles, BackupQuery, BackupStart, DataDirectory, DirectoryOptions, Layout, LogLocation,
    QUARANTINE_FILE, RealDisk,
};

use super::write_back::WriteBack;

/// How long a member may take to log the synced zxid, and to create its first log.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
const FIRST_LOG_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two looks at the log.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(200);

const VERIFYING: &str = "verifying the files:";

/// Where the data comes from.
pub enum Source<'a> {
    /// A server's directories.
    Directory(Directory),
    /// The `snapshot` command of an AdminServer.
    Server(Download<'a>),
}

/// A server's directories, as a source.
pub struct Directory {
    /// Their paths.
    pub dirs: DirectoryOptions,
    /// False if the log directory is only assumed to be the data directory.
    pub is_log_dir_named: bool,
    /// The members in the server's configuration, if that is named.
    pub members: Option<Members>,
    /// The snapshot to start at.
    pub start: BackupStart,
}

impl Source<'_> {
    /// The identity of the source's ensemble. An AdminServer's snapshot comes without it.
    pub(super) fn read_ensemble_file(&self) -> Result<Option<String>> {
        let Source::Directory(Directory { dirs, .. }) = self else { return Ok(None) };
        let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
        layout.read_ensemble_file(&RealDisk).map_err(|error| error.to_string())
    }

    /// Returns the verified files and their origin. A download is kept in `spool_dir`.
    pub(super) fn read(
        &self,
        synced: Option<&Synced>,
        spool_dir: &Path,
        is_background: bool,
        observer: &dyn Observer,
    ) -> Result<(BackupFiles, Installation)> {
        let (selected, mut origin) = match self {
            Source::Directory(directory) => directory.read(synced, observer)?,
            Source::Server(download) => {
                read_server(download, spool_dir, synced, is_background, observer)?
            }
        };

        let is_configured = matches!(self, Source::Directory(it) if it.members.is_some());
        match synced {
            Some(_) if selected.has_session && is_configured => {}
            Some(synced) if selected.has_session => {
                origin.members = synced.members.clone().or(origin.members);
            }
            Some(synced) => observer.notice(&synced.describe_doubt(&origin)),
            None => {}
        }
        Ok((selected, origin))
    }
}

/// The members that the files list. A member's first snapshot lists none.
fn listed_members(selected: &BackupFiles) -> Option<Members> {
    Some(Members::parse(&selected.config)).filter(|members| !members.is_standalone())
}

impl Directory {
    fn read(
        &self,
        synced: Option<&Synced>,
        observer: &dyn Observer,
    ) -> Result<(BackupFiles, Installation)> {
        let layout = Layout::new(&self.dirs.data_dir, &self.dirs.data_log_dir);
        observer.notice(&format!("reading {}", self.dirs.data_dir.display()));
        if layout.snap_dir.join(QUARANTINE_FILE).exists() {
            observer
                .notice("warning: this member is quarantined; its history is not the ensemble's");
        }

        let query = BackupQuery { start: self.start, session: synced.and_then(|it| it.session) };
        let started = Instant::now();
        loop {
            let selected = BackupFiles::select(
                &RealDisk,
                &layout,
                query,
                &mut observer.begin(VERIFYING, None),
            )
            .map_err(|error| error.to_string())?;

            // Only an election starts an epoch.
            let is_standalone = !selected.is_member && selected.epoch.0 == 0;
            let stored = listed_members(&selected).or(is_standalone.then(Members::default));
            let origin = Installation::local(&self.dirs.data_dir, self.members.clone().or(stored));

            let has_log = selected.log == LogLocation::Found;
            let timeout = if has_log { CATCH_UP_TIMEOUT } else { FIRST_LOG_TIMEOUT };
            // A member can apply a transaction before it has logged it.
            let may_lag = |it: &Synced| !it.is_in(&selected) && !it.is_foreign(&selected, &origin);
            if synced.is_some_and(may_lag) && started.elapsed() < timeout {
                std::thread::sleep(CATCH_UP_PAUSE);
                continue;
            }

            self.check_log(&layout, &selected, synced, observer)?;
            let remedy = "check dataLogDir and --server, or back up another member";
            synced.map_or(Ok(()), |it| it.check(&selected, &origin, remedy))?;
            return Ok((selected, origin));
        }
    }

    /// Without its log, a snapshot lacks the latest writes. In doubt the operator has to decide.
    fn check_log(
        &self,
        layout: &Layout,
        selected: &BackupFiles,
        synced: Option<&Synced>,
        observer: &dyn Observer,
    ) -> Result<()> {
        let dir = layout.log_dir.display();
        let last = selected.range.last;
        let is_trusted = match selected.log {
            LogLocation::Found => return Ok(()),
            LogLocation::Elsewhere => {
                return Err(format!(
                    "{dir} has no transaction log, because its server has a dataLogDir; \
                     name that with --data-log-dir, or pass the server's zoo.cfg to --config"
                ));
            }
            _ if synced.is_some_and(|it| it.is_in(selected)) && selected.has_session => {
                return Ok(());
            }
            _ if self.is_log_dir_named => true,
            LogLocation::NoneExpected => {
                synced.is_none_or(|it| it.is_in(selected))
                    && !DataDirectory::is_used_by_java(&self.dirs)
            }
            LogLocation::Unknown => false,
        };

        if !is_trusted {
            return Err(format!(
                "{dir} has no transaction log, so writes after {last} would be missing; name the \
                 server's dataLogDir with --data-log-dir, or pass its zoo.cfg to --config. If it \
                 has none, pass the data directory to --data-log-dir too"
            ));
        }
        observer.notice(&format!("warning: {dir} has no transaction log; check dataLogDir"));
        Ok(())
    }
}

fn read_server(
    download: &Download<'_>,
    dir: &Path,
    synced: Option<&Synced>,
    is_background: bool,
    observer: &dyn Observer,
) -> Result<(BackupFiles, Installation)> {
    let url = &download.url;
    let spool = tempfile::tempfile_in(dir)
        .map_err(|error| format!("cannot create a file in {}: {error}", dir.display()))?;

    observer.notice(&format!("downloading a snapshot from {url}"));
    let start_progress = |total| observer.begin("downloading", Some(total));
    let snapshot = download.save_to(&mut WriteBack::new(&spool, is_background), start_progress);
    let snapshot = snapshot.map_err(|error| format!("{url}: {error}"))?;

    let session = synced.and_then(|it| it.session);
    let progress = &mut observer.begin(VERIFYING, None);
    let selected = BackupFiles::from_snapshot(spool.into(), &snapshot, session, progress);
    let selected = selected.map_err(|error| format!("{url} sent a damaged snapshot: {error}"))?;

    // A member that serves has set its list.
    let members = Some(Members::parse(&selected.config));
    let origin = Installation { host: Some(url.host.clone()), place: url.to_string(), members };
    let remedy = "name the same member in --server and in the URL";
    synced.map_or(Ok(()), |it| it.check(&selected, &origin, remedy))?;
    Ok((selected, origin))
}
