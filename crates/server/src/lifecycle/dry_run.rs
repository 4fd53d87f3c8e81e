//! A dry run of startup and recovery, which changes no file.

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
use crate::lifecycle::lone_member::LoneMemberCheck;
use crate::lifecycle::ports::probe_ports;
use crate::lifecycle::recovery::check_database;
use crate::lifecycle::settings::engine_settings;
use crate::lifecycle::{ServerError, auth_gaps};
use crate::net::tls::ServerTls;

/// What a start writes at the least: a watermark, and the beginning of a log.
const START_BYTES: usize = 16 << 10;

/// What a write looks like while it is in progress. These are leftovers only once the server has
/// stopped.
const IN_PROGRESS: [Case; 5] =
    [Case::Unfinished, Case::TornTail, Case::DataBehindEnd, Case::LogHeaderShort, Case::LogBlank];

/// The state that a server would recover from a data directory.
#[derive(Clone, Debug)]
pub struct DryRun {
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
    /// The number of entries in the longest ACL.
    pub longest_acl: usize,
    /// True if an ACL has the hash of a password.
    pub has_digest_acls: bool,
    /// False if a path is not ASCII.
    pub has_portable_digest: bool,
    /// The size of the newest snapshot.
    pub snapshot_bytes: u64,
    /// The number of logs that recovery needs.
    pub needed_logs: usize,
    /// The ports of the configuration that are in use, probably by this server.
    pub ports_in_use: Vec<String>,
    /// True if a server is seen to run on the directories.
    pub is_in_use: bool,
    /// The epoch files.
    pub epochs: Epochs,
    /// The committed id of the member's ensemble, if it has one.
    pub ensemble_id: Option<EnsembleId>,
    /// What the server would report about its data and its disk.
    pub findings: Vec<Finding>,
    /// The damage because of which a member would start without its data, and resync.
    pub loss: Option<storage::Finding>,
}

impl DryRun {
    /// Loads the data as a startup with `config` would. Safe while a server runs on the directory.
    ///
    /// # Errors
    /// Returns the error with which startup would fail.
    pub fn run(
        config: &ServerConfig,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<DryRun, ServerError> {
        probe_audit(config)?;
        ServerTls::load(&config.tls)?;
        let ports_in_use = probe_ports(config)?;
        check_writable(&config.dirs.data_dir)?;
        check_writable(&config.dirs.data_log_dir)?;

        // These are the steps of a start, without its snapshot, which would stay in memory here.
        let disk = Arc::new(OverlayDisk::default());
        let directory = DataDirectory::open_on(disk, &config.dirs.options())?;
        let settings = engine_settings(config);
        let lone_member = LoneMemberCheck::begin(config)?;
        let (recovered, loss) = engine::recover_tree(&directory, &settings, progress)?;
        check_database(config, &recovered)?;
        lone_member.finish(&recovered.tree)?;
        check_room(config, &recovered)?;
        let mut report = DryRun::describe(config, &directory, &recovered, ports_in_use)?;
        engine::boot::<()>(Arc::new(directory), &settings, recovered, Clock::start().now(), 0)?;

        if loss.is_some() {
            // These errors describe the empty tree.
            report.findings.retain(|it| !it.is(Kind::KeptOut) && !it.is(Kind::AclScheme));
        }
        Ok(DryRun { loss, ..report })
    }

    fn describe(
        config: &ServerConfig,
        directory: &DataDirectory,
        recovered: &Recovered,
        ports_in_use: Vec<String>,
    ) -> Result<DryRun, Error> {
        let tree = &recovered.tree;
        let is_in_use = DataDirectory::is_in_use(&config.dirs.options());

        let found =
            recovered.warnings().filter(|it| !(is_in_use && IN_PROGRESS.contains(&it.case)));

        // A standalone server reads neither file, so an unreadable one does not stop it.
        let is_member = config.ensemble.is_some();
        let quarantine = if is_member { directory.quarantine_reason()? } else { None };
        let identity = match read_identity(directory) {
            Err(_) if !is_member => None,
            stored => stored?.map(|stored| stored.identity),
        };

        let disk = DiskCheck::new(config);
        let mut findings = disk.check_space(directory, TreeSize::of(tree), false);
        findings.extend(disk.check_permissions());
        findings.extend(counters::check(tree, None));
        findings.extend(auth_gaps::find(config, tree));
        findings.extend(
            quarantine
                .map(|reason| Finding::of_message(Kind::KeptOut, &quarantine_notice(&reason))),
        );
        findings.extend(found.map(|it| Finding::of_message(Kind::DataIrregular, &it.to_string())));

        Ok(DryRun {
            findings,
            loss: None,
            ports_in_use,
            is_in_use,
            snapshot_bytes: directory.snapshot_bytes()?,
            needed_logs: directory.count_needed_logs()?,
            longest_acl: tree.longest_acl(),
            has_digest_acls: tree.acl_schemes().contains("digest"),
            has_portable_digest: tree.has_portable_digest(),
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
