//! The causes and remedies that `srvrcause` adds, for `rookeeper status` and failed commands.

use std::net::IpAddr;

use storage::ReplacedFiles;

use crate::admin::status::StatusCollector;

/// For how long `status` names files that a member has set aside, in milliseconds.
const RECENT_MS: i64 = 7 * 24 * 60 * 60 * 1000;

/// The lines on why a serving member may refuse the client at `peer`, on its limits file, and
/// on history that it has given up.
pub(crate) fn explain_refusals(status: &StatusCollector, peer: IpAddr) -> String {
    let mut lines = Vec::new();
    if status.driver.memory.is_short() {
        lines.push("Memory: it is low on memory, and refuses writes that add data; delete znodes, or give it more\n".into());
    }

    let limits = &status.services.limits;
    let rules = limits.exceeded_by(peer, status.driver.clock.mono_ms()).join(", ");
    if !rules.is_empty() {
        lines.push(format!("Limit: {peer} has exceeded its client limits ({rules})\n"));
    }

    // The rest quotes the file, and anyone can send this word.
    if let Some(place) = limits.file_error.lock().as_ref().and_then(|it| it.split(':').next()) {
        lines.push(format!(
            "Warning: its limits file is invalid ({place}), so it keeps the last valid rules; \
             run `rookeeper doctor zoo.cfg` there\n"
        ));
    }

    let kept = *status.driver.shared.kept_history.lock();
    lines.extend(kept.and_then(|kept| explain_kept(kept, status.driver.clock.now().wall_ms)));
    lines.concat()
}

fn explain_kept(kept: ReplacedFiles, now_ms: i64) -> Option<String> {
    const ADVICE: &str = "remove those files once you do not need them";
    if let Some(after) = kept.lost_after {
        return Some(format!(
            "Lost: it has given up its transactions after zxid {after}, which the leader lacks; it \
             keeps them in version-2/replaced.*; {ADVICE}\n"
        ));
    }

    let is_recent = kept.kept_ms.is_none_or(|ms| now_ms.saturating_sub(ms) < RECENT_MS);
    is_recent.then(|| {
        format!("Note: it keeps data that it has given up in version-2/replaced.*; {ADVICE}\n")
    })
}
