//! Turns the state of the core, of the memory and of the limits file into findings.

use engine::{explain_obstacle, explain_refusal};
use formats::finding::{Finding, Kind};
use node::ServerMode;
use storage::ReplacedFiles;
use wire::Passwords;

use crate::driver::Driver;
use crate::net::services::Services;

/// For how long files that a member has set aside are a finding, in milliseconds.
const RECENT_MS: i64 = 7 * 24 * 60 * 60 * 1000;

pub(super) fn check(driver: &Driver, services: &Services) -> Vec<Finding> {
    let kept = *driver.shared.kept_history.lock();
    let findings = [
        check_own_refusal(driver).or_else(|| check_obstacle(driver)),
        check_passwords(driver),
        check_timeouts(driver),
        check_memory(driver),
        check_limits_file(services),
        check_audit(driver),
        kept.and_then(|kept| check_kept_files(kept, driver.clock.now().wall_ms)),
    ];
    findings.into_iter().flatten().chain(check_refused_callers(driver)).collect()
}

fn check_audit(driver: &Driver) -> Option<Finding> {
    let problem = "the audit log has lost lines within the last hour";
    let remedy = "free space on its disk, or move it to a faster one";
    driver.has_audit_overflowed().then(|| Finding::new(Kind::AuditLinesDropped, problem, remedy))
}

fn check_own_refusal(driver: &Driver) -> Option<Finding> {
    let links = driver.links.as_ref()?;
    let (by, refusal) = links.admission.own_refusal()?;

    let message = format!("server {} refuses it: {}", by.0, explain_refusal(links.me, refusal));
    Some(Finding::of_message(Kind::KeptOut, &message))
}

/// These are only notes, because any host can cause them, and an error would stop rolling restarts.
fn check_refused_callers(driver: &Driver) -> impl Iterator<Item = Finding> {
    let refused = driver.links.iter().flat_map(|links| links.admission.refused_callers());

    refused.map(|((server, source), refusal)| {
        let reason = explain_refusal(server, refusal);
        let message = format!("it refuses server {} from {source}: {reason}", server.0);
        Finding::of_message(Kind::ServerRefused, &message)
    })
}

fn check_obstacle(driver: &Driver) -> Option<Finding> {
    if *driver.mode.borrow() != ServerMode::Looking {
        return None;
    }

    let obstacle = driver.lock().engine.core.obstacle()?;
    Some(Finding::of_message(Kind::KeptOut, &explain_obstacle(obstacle)))
}

fn check_passwords(driver: &Driver) -> Option<Finding> {
    let state = driver.lock();
    let core = &state.engine.core;
    let passwords = core.secret()?.passwords;

    // The members agree on the passwords, so one speaks for all if there is a leader.
    let is_primary = matches!(core.mode(), ServerMode::Leading | ServerMode::Standalone);
    if passwords == Passwords::Java {
        return is_primary.then(|| {
            Finding::new(
                Kind::SessionPasswords,
                "session passwords are Java's, so any client can take over another's session",
                "once every member runs this release for good, run \
                 `rookeeper cluster passwords secret --config zoo.cfg` on one",
            )
        });
    }

    let kept_out = core.servers_without_secret();
    let server = kept_out.first().filter(|_| is_primary || core.mode() == ServerMode::Looking)?;
    Some(Finding::new(
        Kind::SessionPasswords,
        format!(
            "server {} is kept out, because it cannot check secret session passwords",
            server.0
        ),
        "start this release there, or run `rookeeper cluster passwords java --config zoo.cfg` on a \
         member that serves",
    ))
}

fn check_timeouts(driver: &Driver) -> Option<Finding> {
    let server = driver.lock().engine.core.find_learner_with_other_timeouts()?.0;
    Some(Finding::new(
        Kind::TimeoutsDiffer,
        format!("server {server} has other timeouts, which turns fast failover off"),
        "give all members the same tickTime, syncLimit, minSessionTimeout and maxSessionTimeout",
    ))
}

fn check_memory(driver: &Driver) -> Option<Finding> {
    let problem = "it is low on memory, and refuses writes that add data";
    let finding = || Finding::new(Kind::MemoryLow, problem, "delete znodes, or give it more");
    driver.memory.is_short().then(finding)
}

fn check_limits_file(services: &Services) -> Option<Finding> {
    let error = services.limits.file_error.lock().clone()?;

    // The rest of the error quotes the file, and anyone can read the findings.
    let place = error.split(':').next()?;
    Some(Finding::new(
        Kind::LimitsFileInvalid,
        format!("its limits file is invalid ({place}), so it keeps the last valid rules"),
        "run `rookeeper doctor zoo.cfg` there",
    ))
}

fn check_kept_files(kept: ReplacedFiles, now_ms: i64) -> Option<Finding> {
    const REMEDY: &str = "remove those files once you do not need them";
    if let Some(after) = kept.lost_after {
        let problem = format!(
            "it has given up its transactions after zxid {after}, which the leader lacks; it \
             keeps them in version-2/replaced.*"
        );
        return Some(Finding::new(Kind::WritesLost, problem, REMEDY));
    }

    let is_recent = kept.kept_ms.is_none_or(|ms| now_ms.saturating_sub(ms) < RECENT_MS);
    let problem = "it keeps data that it has given up in version-2/replaced.*";
    is_recent.then(|| Finding::new(Kind::DataSetAside, problem, REMEDY))
}
