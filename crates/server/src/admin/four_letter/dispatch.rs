//! Answers a word: takes its view from the `StatusCollector`, and formats that.

use std::fmt::{self, Write};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use formats::member_report::{MemberReport, Question};
use metrics::{Counter, resident_bytes};
use tree::ConnId;

use super::cause::{recheck, report_findings};
use super::text::truncation_notice;
use super::usage::answer_usage;
use super::{
    BoundedText, CONNECTION_STATS_RESET, IMOK, NOT_SERVING, SERVER_STATS_RESET, Word, answer, conf,
    cons, dirs, dump, envi, hash, isro, mntr, srvr, stat, trace_mask, wchc, wchp, wchs,
};
use crate::admin::lanes::Lane;
use crate::admin::status::StatusCollector;
use crate::admin::views::{DumpView, Mode, MonitorView};
use crate::memory::headroom;

/// The text after `srvr` that asks for the start of the history.
const HISTORY: &[u8] = Question::History.suffix();

fn lane(word: Word) -> Option<Lane> {
    match word {
        Word::Mntr => Some(Lane::Metrics),
        Word::Conf | Word::Dirs => Some(Lane::Files),
        Word::Cons | Word::Crst | Word::Stat => Some(Lane::Connections),
        Word::Dump | Word::Wchc | Word::Wchp => Some(Lane::Paths),
        _ => None,
    }
}

/// True if an I/O thread must use [`answer_slow_word`] for the word.
pub(crate) fn is_slow_word(word: Word, after: &[u8]) -> bool {
    let is_history = word == Word::Srvr && after.starts_with(HISTORY);
    is_history || word == Word::Wchs || lane(word).is_some()
}

/// Returns the response to a word without holding up the calling thread.
pub(crate) async fn answer_slow_word(
    status: Arc<StatusCollector>,
    requester: ConnId,
    word: Word,
) -> String {
    if word == Word::Wchs {
        status.wait_for_reclaim().await;
    }
    let (lane, after) = match word {
        Word::Srvr => (Some(Lane::Files), HISTORY),
        _ => (lane(word), &[][..]),
    };
    let report = move || answer_word(&status, requester, word, after);
    let Some(lane) = lane else { return report() };
    lane.run(report).await.unwrap_or_else(|error| format!("{error}\n{}", truncation_notice(0)))
}

/// Returns the response to [`Question::Recheck`] from the client at `peer`.
pub(crate) async fn answer_recheck(
    status: Arc<StatusCollector>,
    requester: ConnId,
    peer: IpAddr,
) -> String {
    recheck(&status).await;
    let srvr = answer_word(&status, requester, Word::Srvr, &[]);
    format!("{srvr}{}", report_findings(&status, peer))
}

/// Returns the response to an allowed word. `after` holds the bytes that followed the word.
pub(crate) fn answer_word(
    status: &StatusCollector,
    requester: ConnId,
    word: Word,
    after: &[u8],
) -> String {
    let bytes_max = headroom::answer_bytes_max();
    match (word, status.mode()) {
        // `ruoklive` asks only whether the process responds (C-244).
        (Word::Ruok, _) if !after.starts_with(b"live") && status.driver.awaits_admission() => {
            NOT_SERVING.into()
        }
        (Word::Ruok, _) => IMOK.into(),
        (Word::Isro, mode) => isro(mode).into(),
        (Word::Gtmk, _) => status.trace_mask.load(Ordering::Relaxed).to_string(),
        (Word::Stmk, _) => {
            let Some(mask) = trace_mask(after) else { return String::new() };
            status.trace_mask.store(mask, Ordering::Relaxed);
            mask.to_string()
        }
        (Word::Envi, _) => answer(bytes_max, |out| envi(out, &status.environment)),
        (Word::Srvr, _) if after.starts_with(Question::Usage.suffix()) => answer_usage(status),
        (_, None) => NOT_SERVING.into(),
        (Word::Crst, _) => {
            status.reset_connections();
            CONNECTION_STATS_RESET.into()
        }
        (Word::Srst, _) => {
            status.driver.metrics.reset();
            SERVER_STATS_RESET.into()
        }
        (Word::Srvr, Some(mode)) => answer(bytes_max, |out| {
            srvr(out, &status.server(mode))?;
            write!(out, "{}", report(status, after))
        }),
        (_, Some(mode)) => answer(bytes_max, |out| write(status, mode, requester, word, out)),
    }
}

/// What `suffix` asks a serving server to add to `srvr`.
fn report(status: &StatusCollector, suffix: &[u8]) -> MemberReport {
    let mut report = MemberReport::default();
    if suffix.starts_with(Question::Digest.suffix()) {
        add_digest(status, &mut report);
    } else if suffix.starts_with(Question::Memory.suffix()) {
        report.resident_bytes = resident_bytes();
    } else if suffix == HISTORY
        && let Some((zxid, time_ms)) =
            status.history_start.get(status.driver.shared.directory.layout())
    {
        report.history_zxid = Some(zxid.0.cast_unsigned());
        report.history_time_ms = time_ms;
    }
    report
}

/// With this, `rookeeper status` compares the members under the default whitelist (C-143).
fn add_digest(status: &StatusCollector, report: &mut MemberReport) {
    let config = status.driver.lock().engine.core.membership().map(|it| it.committed.clone());
    report.voters = config.map(|it| it.quorum.voters().map(|voter| voter.0).collect());

    let identity = status.driver.lock().engine.core.identity_report().and_then(|it| it.identity);
    report.ensemble_id = identity.filter(|it| it.is_committed).map(|it| it.id.to_string());

    if let Some((zxid, digest, is_portable)) = status.digest() {
        report.depends_on_charset = !is_portable;
        report.digest = Some((zxid.0.cast_unsigned(), digest));
    }
    report.mismatches =
        Some(status.driver.metrics.snapshot().counter(Counter::DigestMismatchesCount));
}

fn write(
    status: &StatusCollector,
    mode: Mode,
    requester: ConnId,
    word: Word,
    out: &mut BoundedText,
) -> fmt::Result {
    let connections = || status.clients(Some(requester)).map(|it| it.connection);
    match word {
        Word::Stat => stat(out, &status.server(mode), connections()),
        Word::Cons => cons(out, connections()),
        Word::Conf => conf(out, &status.conf()),
        Word::Dirs => dirs(out, status.sizes()),
        Word::Mntr => {
            let MonitorView { version, mode, leader, entries } = status.monitor(mode);
            mntr(out, version, mode, leader, &entries)
        }
        Word::Hash => hash(out, status.digests()),
        Word::Dump => {
            let DumpView { sessions, locals, connections } = status.dump(mode);
            dump(out, &sessions, locals.as_ref(), status.ephemerals(), &connections)
        }
        Word::Wchs => wchs(out, status.watch_summary()),
        Word::Wchc => wchc(out, status.watches_by_session()),
        Word::Wchp => wchp(out, status.watches_by_path()),
        _ => Ok(()),
    }
}
