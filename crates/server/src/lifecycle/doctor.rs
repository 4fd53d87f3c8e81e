//! The checks of `rookeeper doctor`: a dry run of startup and recovery that changes no file.

use std::path::Path;
use std::sync::Arc;

use base::Zxid;
use engine::{quarantine_notice, read_identity};
use node::zab::EnsembleId;
use platform::file;
use storage::{Case, DataDirectory, Epochs, Error, Origin, OverlayDisk, Progress, Recovered};

use crate::clock::Clock;
use crate::config::ServerConfig;
use crate::disk::space::low_space_note;
use crate::lifecycle::audit::probe_audit;
use crate::lifecycle::differences::{self, DataFacts};
use crate::lifecycle::ports::probe_ports;
use crate::lifecycle::recovery::check_database;
use crate::lifecycle::settings::engine_settings;
use crate::lifecycle::{ServerError, auth_gaps};
use crate::net::tls::ServerTls;

/// The state that a server would recover from a data directory.
#[derive(Clone, Debug)]
pub struct DoctorReport {
    /// The zxid of the last transaction.
    pub zxid: Zxid,
    /// The source from which the state was recovered.
    pub origin: Origin,
    /// Number of znodes.
    pub znodes: usize,
    /// Number of sessions.
    pub sessions: usize,
    /// Number of ephemeral znodes.
    pub ephemerals: usize,
    /// True if an ACL or `superDigest` has the hash of a password.
    pub has_digest_logins: bool,
    /// False if a path is not ASCII.
    pub has_portable_digest: bool,
    /// True if a port of the configuration is in use, probably by this server.
    pub is_running: bool,
    /// The epoch files.
    pub epochs: Epochs,
    /// The committed id of the member's ensemble, if it has one.
    pub ensemble_id: Option<EnsembleId>,
    /// Messages that the server would log at startup, one line each.
    pub notes: Vec<String>,
    /// The damage because of which a member would start without its data, and resync.
    pub loss: Option<String>,
    /// Reasons why the server would start, but not serve its clients as they expect.
    pub problems: Vec<String>,
    /// Differences from Apache ZooKeeper that apply to this configuration and data.
    pub differences: Vec<String>,
}

impl DoctorReport {
    /// Loads the data as a startup with `config` would. Safe while a server runs on the directory.
    ///
    /// # Errors
    /// Returns the error with which startup would fail.
    pub fn collect(
        config: &ServerConfig,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<DoctorReport, ServerError> {
        probe_audit(config)?;
        ServerTls::load(&config.tls)?;
        let ports_in_use = probe_ports(config)?;
        check_writable(&config.dirs.data_dir)?;
        check_writable(&config.dirs.data_log_dir)?;

        // These are the steps of a start, without its snapshot, which would stay in memory here.
        let disk = Arc::new(OverlayDisk::default());
        let directory = DataDirectory::open_on(disk, &config.dirs.options())?;
        let settings = engine_settings(config);
        let (recovered, loss) = engine::recover_tree(&directory, &settings, progress)?;
        check_database(config, &recovered)?;
        let report = DoctorReport::describe(config, &directory, &recovered, &ports_in_use)?;
        engine::boot::<()>(Arc::new(directory), &settings, recovered, Clock::start().now(), 0)?;

        Ok(DoctorReport { loss: loss.as_ref().map(ToString::to_string), ..report })
    }

    fn describe(
        config: &ServerConfig,
        directory: &DataDirectory,
        recovered: &Recovered,
        ports_in_use: &[String],
    ) -> Result<DoctorReport, Error> {
        let tree = &recovered.tree;
        let in_use = |address: &String| {
            format!("{address} is in use by a running server or another process")
        };

        // An unfinished snapshot is no leftover while its server runs.
        let found = recovered.warnings().filter(|finding| {
            finding.case != Case::Unfinished || !DataDirectory::is_in_use(&config.dirs.options())
        });

        // A standalone server reads neither file, so an unreadable one does not stop it.
        let is_member = config.ensemble.is_some();
        let quarantine = if is_member { directory.quarantine_reason()? } else { None };
        let identity = match read_identity(directory) {
            Err(_) if !is_member => None,
            stored => stored?.map(|stored| stored.identity),
        };

        let facts = DataFacts {
            snapshot_bytes: directory.snapshot_bytes()?,
            longest_acl: tree.longest_acl(),
            needed_logs: directory.count_needed_logs()?,
        };

        Ok(DoctorReport {
            differences: differences::find(config, facts),
            problems: quarantine
                .map(|reason| quarantine_notice(&reason))
                .into_iter()
                .chain(auth_gaps::find(config, tree))
                .collect(),
            loss: None,
            is_running: !ports_in_use.is_empty(),
            has_portable_digest: tree.has_portable_digest(),
            has_digest_logins: config.access.super_digest.is_some()
                || tree.acl_schemes().contains("digest"),
            zxid: tree.last_zxid(),
            origin: recovered.origin,
            znodes: tree.node_count(),
            sessions: tree.sessions().count(),
            ephemerals: tree.ephemeral_count(),
            epochs: recovered.epochs,
            ensemble_id: identity.filter(|it| it.is_committed).map(|it| it.id),
            notes: ports_in_use
                .iter()
                .map(in_use)
                .chain(found.map(ToString::to_string))
                .chain(differences::find_risks(facts))
                .chain(unwritable_config(config))
                .chain(short_history(config))
                .chain(low_space(config))
                .chain(high_counter(tree))
                .collect(),
        })
    }
}

/// The kind of server that has run on a data directory. No file records its release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierServer {
    /// Every release of Rookeeper leaves its lock file.
    Rookeeper,
    /// There are logs, but no lock file.
    Java,
}

impl EarlierServer {
    /// Returns `None` for a directory that is new, freshly restored or unreadable.
    #[must_use]
    pub fn find(config: &ServerConfig) -> Option<EarlierServer> {
        if config.dirs.data_dir.join("version-2").join(storage::LOCK_FILE).exists() {
            return Some(EarlierServer::Rookeeper);
        }

        let mut files = config.dirs.data_log_dir.join("version-2").read_dir().ok()?.flatten();
        let has_logs = files.any(|file| file.file_name().to_string_lossy().starts_with("log."));
        has_logs.then_some(EarlierServer::Java)
    }
}

fn short_history(config: &ServerConfig) -> Option<String> {
    (config.purge.interval.is_some() && config.history.retention_ms.is_none()).then(|| {
        format!(
            "autopurge keeps only {} snapshots, so a few restarts can erase what `rookeeper undo` \
             needs; set rookeeper.historyRetention=7d",
            config.purge.snap_retain_count
        )
    })
}

/// Warns once half of a counter's range is used.
fn high_counter(tree: &tree::Tree) -> Option<String> {
    let (path, counter) = tree.highest_counter();
    (counter > i32::MAX / 2).then(|| {
        format!(
            "the sequence counter of {} is {counter}; it stops at 2147483647, and sequential names \
             then repeat; delete and create that znode again before then (C-223)",
            formats::escape::escape_field(&path)
        )
    })
}

fn low_space(config: &ServerConfig) -> impl Iterator<Item = String> {
    let mut dirs = vec![&config.dirs.data_dir, &config.dirs.data_log_dir];
    dirs.dedup();
    dirs.into_iter().filter_map(|dir| low_space_note(dir))
}

/// A member starts without writing its configuration, but forgets each reconfiguration.
fn unwritable_config(config: &ServerConfig) -> Option<String> {
    let folder = config.ensemble.as_ref()?.files.as_ref()?.main.parent()?;
    let error = file::check_writable(folder).err()?;
    Some(format!(
        "reconfigEnabled needs to write in {} ({error}); a restart would begin with outdated members",
        folder.display()
    ))
}

/// Checks that this user can create files in `version-2`, or in its nearest existing ancestor.
fn check_writable(data_dir: &Path) -> Result<(), Error> {
    let folder = data_dir.join("version-2");
    // A missing directory is rejected elsewhere.
    let folder = std::path::absolute(&folder).unwrap_or(folder);
    let nearest =
        folder.ancestors().find(|folder| folder.exists()).ok_or_else(|| Error::Directory {
            path: data_dir.to_owned(),
            what: "its drive does not exist".into(),
            remedy: "correct the path",
        })?;

    file::check_writable(nearest).map_err(|error| Error::Directory {
        path: nearest.to_owned(),
        what: format!("not writable by this user: {error}"),
        remedy: "give the server's user read and write access, or run this command as that user",
    })
}
