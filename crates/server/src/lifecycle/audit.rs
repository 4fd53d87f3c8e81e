//! Starts the audit log, if it is enabled.

use std::fs::File;
use std::io::ErrorKind;

use super::ServerError;
use crate::admin::four_letter::user_name;
use crate::audit::AuditLog;
use crate::config::ServerConfig;

pub(super) fn start_audit(config: &ServerConfig) -> Result<Option<AuditLog>, ServerError> {
    let Some(audit) = &config.audit else { return Ok(None) };
    let principal = config.access.sasl.login.as_ref().and_then(|login| login.principal());
    let user = principal.map(str::to_owned).or_else(user_name);
    let user = user.unwrap_or_else(platform::host::user_id);
    let started = AuditLog::start(audit, user).map_err(|source| match &audit.file {
        Some(path) => ServerError::AuditFile { path: path.clone(), source },
        None => ServerError::Thread(source),
    });
    started.map(Some)
}

/// Fails if [`start_audit`] could not open its file. Creates and writes nothing.
pub(super) fn probe_audit(config: &ServerConfig) -> Result<(), ServerError> {
    let Some(path) = config.audit.as_ref().and_then(|it| it.file.as_ref()) else { return Ok(()) };

    let probed = match path.metadata() {
        Ok(it) if it.is_file() || it.is_dir() => File::options().append(true).open(path).map(drop),
        // Opening a pipe could block, and closing it could end its reader.
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => std::path::absolute(path)
            .and_then(|it| platform::file::check_writable(it.parent().unwrap_or(&it))),
        Err(error) => Err(error),
    };
    probed.map_err(|source| ServerError::AuditFile { path: path.clone(), source })
}
