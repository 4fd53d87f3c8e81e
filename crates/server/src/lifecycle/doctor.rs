//! The checks of `rookeeper doctor`: a dry run of startup and recovery that changes no file.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use base::Zxid;
use engine::{quarantine_notice, read_identity};
use formats::finding::{Finding, Kind};
use node::zab::EnsembleId;
use platform::file;
use storage::{
    CREATE_DIRECTORY, Case, DataDirectory, Epochs, Error, Origin, OverlayDisk, Progress, Recovered,
};

use crate::clock::Clock;
use crate::config::ServerConfig;
use crate::health::counters;
use crate::health::disk::{DiskCheck, TreeSize, nearest};
use crate::lifecycle::audit::probe_audit;
use crate::lifecycle::differences::{self, DataFacts};
use crate::lifecycle::ports::probe_ports;
use crate::lifecycle::recovery::check_database;
use crate::lifecycle::settings::engine_settings;
use crate::lifecycle::{ServerError, auth_gaps};
use crate::net::tls::ServerTls;
use crate::quorum::has_quorum_without_me;

/// What a start writes at the least: a watermark, and the beginning of a log.
const START_BYTES: usize = 16 << 10;

const RESYNC: &str = "if `doctor` finds intact data on the other voters, restart this member, which \
    then gets the leader's; if not, and it still runs, first save its tree with `rookeeper export`";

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
    /// What is wrong with the data, its disk and the ports. With [`Kind::DataDamaged`], a member
    /// would start without its data, and resync.
    pub findings: Vec<Finding>,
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
        check_room(config, &recovered)?;
        let mut report = DoctorReport::describe(config, &directory, &recovered, &ports_in_use)?;
        engine::boot::<()>(Arc::new(directory), &settings, recovered, Clock::start().now(), 0)?;

        if let Some(loss) = loss {
            // The other errors describe the empty tree.
            report.findings.retain(|it| !it.is(Kind::KeptOut) && !it.is(Kind::AclScheme));
            let mut finding = Finding::of_message(Kind::DataDamaged, &loss.to_string());
            finding.remedy = format!("{RESYNC}; otherwise {}", finding.remedy);
            report.findings.push(finding);
        }
        Ok(report)
    }

    fn describe(
        config: &ServerConfig,
        directory: &DataDirectory,
        recovered: &Recovered,
        ports_in_use: &[String],
    ) -> Result<DoctorReport, Error> {
        let tree = &recovered.tree;
        let is_in_use = DataDirectory::is_in_use(&config.dirs.options());

        // An unfinished snapshot is no leftover while its server runs.
        let found = recovered.warnings().filter(|it| it.case != Case::Unfinished || !is_in_use);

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

        let disk = DiskCheck::new(config);
        let mut findings = disk.check_space(directory, TreeSize::of(tree), false);
        findings.extend(disk.check_permissions());
        findings.extend(counters::check(tree, false));
        findings.extend(auth_gaps::find(config, tree));
        findings.extend(
            quarantine
                .map(|reason| Finding::of_message(Kind::KeptOut, &quarantine_notice(&reason))),
        );

        findings.extend(found.map(|it| Finding::of_message(Kind::DataIrregular, &it.to_string())));
        findings.extend(
            differences::find_risks(facts).map(|it| Finding::of_message(Kind::Compatibility, &it)),
        );
        findings.extend(check_ports(ports_in_use).filter(|_| !is_in_use));
        findings.extend(check_history(config));
        findings.extend(check_autocreate(config, recovered));

        Ok(DoctorReport {
            differences: differences::find(config, facts),
            findings,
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

fn check_ports(in_use: &[String]) -> Option<Finding> {
    let problem = format!("{} is in use by a running server or another process", in_use.join(", "));
    let remedy = "stop it before this server starts";
    (!in_use.is_empty()).then(|| Finding::new(Kind::PortInUse, problem, remedy))
}

fn check_history(config: &ServerConfig) -> Option<Finding> {
    let problem = format!(
        "autopurge keeps only {} snapshots, so a few restarts can erase what `rookeeper undo` needs",
        config.purge.snap_retain_count
    );
    let is_short = config.purge.interval.is_some() && config.history.retention_ms.is_none();
    is_short.then(|| Finding::new(Kind::HistoryShort, problem, "set rookeeper.historyRetention=7d"))
}

/// A new ensemble needs the default for its first start, so the advice waits until there is data.
fn check_autocreate(config: &ServerConfig, recovered: &Recovered) -> Option<Finding> {
    let ensemble = config.ensemble.as_ref()?;
    let has_joined = recovered.epochs.current.is_some_and(|epoch| epoch > 0);
    let applies = config.snapshots.db_autocreate && has_joined && has_quorum_without_me(ensemble);

    let problem = "after a lost disk this member would look new, and its vote could elect a leader \
                   that lacks acknowledged writes";
    let remedy = "add db.autocreate=false to zoo.cfg on every member";
    applies.then(|| Finding::new(Kind::Autocreate, problem, remedy))
}

/// The dry run writes only to memory, so it does not notice a full disk by itself.
fn check_room(config: &ServerConfig, recovered: &Recovered) -> Result<(), Error> {
    // A start purges before it writes.
    if recovered.purged.as_ref().is_ok_and(|files| !files.is_empty()) {
        return Ok(());
    }

    for dir in [&config.dirs.data_dir, &config.dirs.data_log_dir] {
        let folder = dir.join("version-2");
        if let Err(error) = file::check_room(nearest(&folder), START_BYTES)
            && matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
        {
            let what = format!("the server would stop at its first write: {error}");
            let remedy = "free space with `rookeeper purge`, or enlarge the disk";
            return Err(Error::Directory { path: folder, what, remedy });
        }
    }
    Ok(())
}

/// Checks that this user can create files in `version-2`, or can create what is missing of that
/// path.
fn check_writable(data_dir: &Path) -> Result<(), Error> {
    let folder = data_dir.join("version-2");
    let folder = std::path::absolute(&folder).unwrap_or(folder);
    let existing = nearest(&folder);
    let refusal = |what, remedy| Error::Directory { path: data_dir.to_owned(), what, remedy };

    match file::check_writable(existing) {
        Ok(()) => Ok(()),
        Err(_) if !existing.exists() => {
            Err(refusal("its drive does not exist".into(), "correct the path"))
        }
        // Write access to a parent such as `/var/lib` would be the wrong remedy.
        Err(error) if matches!(data_dir.try_exists(), Ok(false)) => {
            Err(refusal(format!("it is missing, and cannot be created: {error}"), CREATE_DIRECTORY))
        }
        Err(error) => Err(Error::Directory {
            path: existing.to_owned(),
            what: format!("not writable by this user: {error}"),
            remedy: "give the server's user read and write access, or run this command as that user",
        }),
    }
}
