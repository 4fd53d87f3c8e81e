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
    let process_user = user_name().unwrap_or_else(platform::host::user_id);
    let user = principal.unwrap_or(&process_user).to_owned();

    let log = AuditLog::start(audit, user).map_err(|source| match &audit.file {
        Some(path) => ServerError::AuditFile { path: path.clone(), source },
        None => ServerError::Thread(source),
    })?;
    record_logins(&log, config, &process_user);
    Ok(Some(log))
}

/// Records the JAAS sections whose credentials the configuration has loaded, in Java's order.
fn record_logins(log: &AuditLog, config: &ServerConfig, process_user: &str) {
    let for_clients = config.access.sasl.login.as_ref().map(|login| &login.server);
    let quorum = config.ensemble.as_ref().and_then(|ensemble| ensemble.sasl.as_ref());
    for login in for_clients.into_iter().chain(quorum.map(|sasl| &sasl.server)) {
        log.record_login(login.user().unwrap_or(process_user));
    }

    // With Kerberos, a learner has logged in only once it has a ticket, which the start does not
    // wait for (C-070).
    let Some(learner) = quorum.and_then(|sasl| sasl.learner.as_ref()) else { return };
    match learner.digest_user() {
        Some(user) => log.record_login(user),
        None => log.observe_logins(learner),
    }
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
