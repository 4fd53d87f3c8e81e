//! The causes and remedies that `srvrcause` adds, for `rookeeper status` and failed commands.

use std::net::IpAddr;

use formats::member_report::MemberReport;
use storage::ReplacedFiles;

use crate::admin::status::StatusCollector;

/// For how long `status` names files that a member has set aside, in milliseconds.
const RECENT_MS: i64 = 7 * 24 * 60 * 60 * 1000;

const LOW_MEMORY: &str =
    "it is low on memory, and refuses writes that add data; delete znodes, or give it more";

/// Reports why a serving member may refuse the client at `peer`, a fault of its limits file, and
/// history that it has given up.
pub(crate) fn explain_refusals(status: &StatusCollector, peer: IpAddr) -> MemberReport {
    let mut report = MemberReport::default();
    if status.driver.memory.is_short() {
        report.low_memory = Some(LOW_MEMORY.into());
    }

    let limits = &status.services.limits;
    let rules = limits.exceeded_by(peer, status.driver.clock.mono_ms()).join(", ");
    if !rules.is_empty() {
        report.exceeded_limits = Some(format!("{peer} has exceeded its client limits ({rules})"));
    }

    // The rest quotes the file, and anyone can send this word.
    if let Some(place) = limits.file_error.lock().as_ref().and_then(|it| it.split(':').next()) {
        report.warning = Some(format!(
            "its limits file is invalid ({place}), so it keeps the last valid rules; \
             run `rookeeper doctor zoo.cfg` there"
        ));
    }

    if let Some(kept) = *status.driver.shared.kept_history.lock() {
        explain_kept(kept, status.driver.clock.now().wall_ms, &mut report);
    }
    report
}

fn explain_kept(kept: ReplacedFiles, now_ms: i64, report: &mut MemberReport) {
    const ADVICE: &str = "remove those files once you do not need them";
    if let Some(after) = kept.lost_after {
        report.lost = Some(format!(
            "it has given up its transactions after zxid {after}, which the leader lacks; it \
             keeps them in version-2/replaced.*; {ADVICE}"
        ));
    } else if kept.kept_ms.is_none_or(|ms| now_ms.saturating_sub(ms) < RECENT_MS) {
        report.note =
            Some(format!("it keeps data that it has given up in version-2/replaced.*; {ADVICE}"));
    }
}
