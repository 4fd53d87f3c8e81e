//! What a server would find in its data directory, and say about it, without a change to anything.

use std::path::Path;
use std::sync::Arc;

use base::Zxid;
use rustix::fs::{Access, access};
use storage::{DataDirectory, Epochs, Error, Origin, OverlayDisk, Progress};

use crate::auth_gaps;
use crate::config::ServerConfig;
use crate::listening::probe_ports;
use crate::recovery::{quarantine_notice, recovery_options};
use crate::server::ServerError;

/// What is in a data directory, as a server would begin with it.
#[derive(Clone, Debug)]
pub struct DoctorReport {
    /// The last transaction.
    pub zxid: Zxid,
    /// What the state is made of.
    pub origin: Origin,
    /// Number of znodes.
    pub znodes: usize,
    /// Number of sessions, and of ephemeral znodes.
    pub sessions: usize,
    /// See [`Examination::sessions`].
    pub ephemerals: usize,
    /// The epoch files.
    pub epochs: Epochs,
    /// What the server would say at its start, a line each.
    pub notes: Vec<String>,
    /// Reasons why the server would start, but not serve its clients as they expect.
    pub problems: Vec<String>,
}

impl DoctorReport {
    /// Loads what is there, as a start with this configuration would. A server may run on it meanwhile.
    ///
    /// # Errors
    /// What the start would be refused with.
    pub fn collect(
        config: &ServerConfig,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<DoctorReport, ServerError> {
        let ports_in_use = probe_ports(config)?;
        check_writable(&config.dirs.data_dir)?;
        check_writable(&config.dirs.data_log_dir)?;
        let disk = Arc::new(OverlayDisk::default());
        let directory = DataDirectory::open_on(disk, &config.dirs.options())?;
        let recovered = directory.recover(&recovery_options(config), progress)?;
        let tree = &recovered.tree;
        let in_use = |address: &String| {
            format!("{address} is in use, by the server that runs here now or by another process")
        };
        let found = recovered.warnings().map(ToString::to_string);
        let quarantine = directory.quarantine_reason()?.filter(|_| config.ensemble.is_some());
        Ok(DoctorReport {
            problems: quarantine
                .iter()
                .map(|reason| quarantine_notice(reason))
                .chain(auth_gaps::find(config, tree))
                .collect(),
            zxid: tree.last_zxid(),
            origin: recovered.origin,
            znodes: tree.node_count(),
            sessions: tree.sessions().count(),
            ephemerals: tree.ephemeral_count(),
            epochs: recovered.epochs,
            notes: ports_in_use.iter().map(in_use).chain(found).collect(),
        })
    }
}

/// This user may put files into the folder, or into the one that it would be made in.
fn check_writable(data_dir: &Path) -> Result<(), Error> {
    let folder = data_dir.join("version-2");
    // What does not exist at all is refused elsewhere.
    let folder = std::path::absolute(&folder).unwrap_or(folder);
    let Some(nearest) = folder.ancestors().find(|folder| folder.exists()) else { return Ok(()) };
    access(nearest, Access::WRITE_OK | Access::EXEC_OK).map_err(|error| Error::Directory {
        path: nearest.to_owned(),
        what: format!("this user may not write in it: {error}"),
        remedy: "let the server's user read and write it, or ask as that user",
    })
}
