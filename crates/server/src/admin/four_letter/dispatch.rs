//! Answers a word: takes its view from the `StatusCollector`, and formats that.

use std::fmt::{self, Write};
use std::sync::atomic::Ordering;

use tree::ConnId;

use super::{
    BoundedText, CONNECTION_STATS_RESET, IMOK, NOT_SERVING, SERVER_STATS_RESET, Word, answer, conf,
    cons, dirs, dump, envi, hash, isro, mntr, srvr, stat, trace_mask, wchc, wchp, wchs,
};
use crate::admin::status::StatusCollector;
use crate::admin::views::{DumpView, Mode, MonitorView};
use crate::memory::headroom;
use crate::metrics::Counter;

/// Returns the response to a word. `after` holds the bytes that followed the word.
pub(crate) fn answer_word(
    status: &StatusCollector,
    requester: ConnId,
    word: Word,
    after: &[u8],
) -> String {
    if !status.whitelist.allows(word) {
        return word.not_in_whitelist();
    }
    let bytes_max = headroom::answer_bytes_max();
    match (word, status.mode()) {
        (Word::Ruok, _) => IMOK.into(),
        (Word::Isro, mode) => isro(mode).into(),
        (Word::Gtmk, _) => status.trace_mask.load(Ordering::Relaxed).to_string(),
        (Word::Stmk, _) => {
            let Some(mask) = trace_mask(after) else { return String::new() };
            status.trace_mask.store(mask, Ordering::Relaxed);
            mask.to_string()
        }
        (Word::Envi, _) => answer(bytes_max, |out| envi(out, &status.environment)),
        (_, None) => NOT_SERVING.into(),
        (Word::Crst, _) => {
            status.reset_connections();
            CONNECTION_STATS_RESET.into()
        }
        (Word::Srst, _) => {
            status.driver.metrics.reset();
            SERVER_STATS_RESET.into()
        }
        (Word::Srvr, Some(mode)) if after.starts_with(b"digest") => answer(bytes_max, |out| {
            srvr(out, &status.server(mode))?;
            write_digest(status, out)
        }),
        (_, Some(mode)) => answer(bytes_max, |out| write(status, mode, requester, word, out)),
    }
}

/// The lines that `srvrdigest` adds to `srvr`, with which `rookeeper status` compares the members
/// under the default whitelist (C-143).
fn write_digest(status: &StatusCollector, out: &mut BoundedText) -> fmt::Result {
    if let Some((zxid, digest)) = status.digest() {
        writeln!(out, "Digest: {digest:#x} at {zxid}")?;
    }
    let mismatches = status.driver.metrics.snapshot().counter(Counter::DigestMismatchesCount);
    writeln!(out, "Digest mismatches: {mismatches}")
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
        Word::Srvr => srvr(out, &status.server(mode)),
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
            status.with_ephemerals(|ephemerals| {
                dump(out, &sessions, locals.as_ref(), ephemerals, &connections)
            })
        }
        Word::Wchs => wchs(out, status.watch_summary()),
        Word::Wchc => status.with_watches(|watches| wchc(out, watches.by_session())),
        Word::Wchp => status.with_watches(|watches| wchp(out, watches.by_path())),
        _ => Ok(()),
    }
}
