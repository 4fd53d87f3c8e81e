//! Restricts the built-in znodes to `ZOO_CLIENT_USER` once the server serves, as Bitnami's image
//! does.
//!
//! The writes go through the ensemble, because members that start from different trees cannot join.
//! This process runs beside the server for as long as there is no quorum.

use std::fs::{self, File};
use std::process::{ExitCode, Stdio};
use std::thread::sleep;
use std::time::Duration;

use super::health::{self, Level};
use super::log;
use super::server::add_login;
use super::system::System;
use crate::host::Host;
use crate::zoo_cfg::ZooCfg;
use crate::{ACLS_PENDING, Result, parent};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const BACKOFF: Duration = Duration::from_secs(5);

/// The variables that could make the client use TLS or another login.
const CLIENT_VARIABLES: &str = "ROOKEEPER_KEY_STORE ROOKEEPER_TRUST_STORE JVMFLAGS \
    JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS _JAVA_OPTIONS";

pub(super) fn spawn(system: &System<'_>, config: &str) -> Result {
    let child = system.program("initial-acls.sh").arg(config).stdin(Stdio::null()).spawn();
    child.map(drop).map_err(|error| format!("cannot set the initial ACLs: {error}"))
}

pub(super) fn run(system: &System<'_>, path: &str) -> Result<ExitCode> {
    let config = ZooCfg::read(system, path).ok_or_else(|| format!("cannot read {path}"))?;
    let record = config.in_data_dir(ACLS_PENDING);

    // The entry point and `zkServer.sh` both start this, because either can run without the other.
    let lock = File::open(&record).ok().filter(|file| file.try_lock().is_ok());
    let Some(user) = lock.as_ref().and_then(|_| system.read_text(&record)) else {
        return Ok(ExitCode::SUCCESS);
    };

    while health::check(system, Level::Serving).is_err() {
        sleep(POLL_INTERVAL);
    }
    let address = config.client_address(system).ok_or_else(|| {
        format!("cannot set the initial ACLs: {path} has no plaintext client port")
    })?;

    let set_acl = |znode| -> Result {
        let mut shell = system.program("rookeeper");
        for name in CLIENT_VARIABLES.split(' ') {
            shell.env_remove(name);
        }
        add_login(system, &mut shell, parent(path), &config);

        // Version 0 keeps an ACL that was changed before this member lost its disk.
        shell.args(["shell", "--server", &address, "setAcl", "-v", "0", znode]);
        let output = shell
            .arg(format!("sasl:{}:crdwa", user.trim()))
            .output()
            .map_err(|it| it.to_string())?;

        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let was_changed =
            text.contains("version No is not valid") || text.contains("Insufficient permission");
        if output.status.success() || was_changed { Ok(()) } else { Err(text) }
    };

    for znode in ["/", "/zookeeper", "/zookeeper/quota"] {
        while let Err(error) = set_acl(znode) {
            log(&format!("warning: cannot set the ACL of {znode}; trying again: {error}"));
            sleep(BACKOFF);
        }
    }

    fs::remove_file(&record).map_err(|error| format!("cannot remove {record}: {error}"))?;
    log("the initial ACLs are set");
    Ok(ExitCode::SUCCESS)
}
