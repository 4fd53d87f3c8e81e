//! The directories for snapshots and logs.

use std::path::{MAIN_SEPARATOR, Path, PathBuf};

use super::prelude::*;
use crate::HostEnv;

topic! { "Directories";
    /// Directory for snapshots and `myid`. Data files are in its subdirectory `version-2`.
    DATA_DIR: Raw = file("dataDir").raw("path", "required");
    /// Directory for transaction logs.
    DATA_LOG_DIR: Raw = file("dataLogDir").raw("path", "same as dataDir");
    /// Create missing data directories.
    AUTOCREATE: Flag = property("datadir.autocreate").flag(true);
    /// Treat an empty data directory as a new database. If false, that needs a file named
    /// `initialize` in `dataDir`.
    DB_AUTOCREATE: Flag = property("db.autocreate").flag(true);
}

/// The snapshot and log directories. Both paths are absolute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dirs {
    pub data_dir: PathBuf,
    pub data_log_dir: PathBuf,
    pub autocreate: bool,
}

impl Dirs {
    pub(crate) fn read(settings: &Settings, env: &impl HostEnv) -> Result<Dirs, ConfigError> {
        let missing =
            || settings.missing(DATA_DIR.name, "write dataDir=/a/directory/for/snapshots");
        let dirs = Dirs::at(
            directory(settings.get(&DATA_DIR).ok_or_else(missing)?, env, settings)?,
            settings,
        );
        let Some(logs) = settings.get(&DATA_LOG_DIR) else { return Ok(dirs) };
        Ok(Dirs { data_log_dir: directory(logs, env, settings)?, ..dirs })
    }

    /// Keeps both snapshots and logs in `data_dir`.
    pub(crate) fn at(data_dir: PathBuf, settings: &Settings) -> Dirs {
        Dirs { data_log_dir: data_dir.clone(), data_dir, autocreate: settings.get(&AUTOCREATE) }
    }

    /// The options for opening these directories.
    #[must_use]
    pub fn options(&self) -> storage::DirectoryOptions {
        let Dirs { data_dir, data_log_dir, autocreate } = self.clone();
        storage::DirectoryOptions { data_dir, data_log_dir, autocreate }
    }
}

fn directory(
    setting: Setting,
    env: &impl HostEnv,
    settings: &Settings,
) -> Result<PathBuf, ConfigError> {
    if setting.value.is_empty() {
        return Err(setting.invalid("write the path of a directory"));
    }

    let path = Path::new(&setting.value);
    let absolute = env.working_dir().join(path);
    if !path.has_root() && !setting.value.replace(MAIN_SEPARATOR, "/").starts_with("./") {
        settings.add_notice(setting.warning(format!(
            "a relative path, taken as {}; start it with ./ if that is intended",
            absolute.display()
        )));
    }
    Ok(absolute)
}
