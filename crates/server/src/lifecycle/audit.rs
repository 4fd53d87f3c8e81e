//! Starts the audit log, if it is enabled.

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
