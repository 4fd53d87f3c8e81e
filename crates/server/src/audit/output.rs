//! The audit thread: writes records to the server's log, or to a file of their own.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use platform::file::{is_at, write_options};

use super::AUDIT_TARGET;
use super::queue::RecordQueue;
use super::record::{Actor, Event, Record, Verdict};

/// The size of the records in one write to the file.
const CHUNK_BYTES: usize = 64 << 10;

/// The pause before a failed write is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Output {
    file: Option<AuditFile>,
    server_user: String,
}

impl Output {
    pub(super) fn open(file: Option<&Path>, server_user: String) -> io::Result<Output> {
        Ok(Output { file: file.map(AuditFile::open).transpose()?, server_user })
    }

    pub(super) fn run(mut self, queue: &RecordQueue) {
        while let Some((records, dropped)) = queue.take() {
            self.write_batch(&records, dropped);
        }
    }

    fn write_batch(&mut self, records: &[Record], dropped: u64) {
        let mut bytes = 0;
        let ends_chunk = |record: &Record| {
            bytes += record.event.bytes() + record.actor.bytes();
            let is_full = bytes >= CHUNK_BYTES;
            bytes %= CHUNK_BYTES;
            is_full
        };
        for chunk in records.split_inclusive(ends_chunk) {
            let line = |it: &Record| (it.time, it.verdict, it.fields(&self.server_user));
            self.write(chunk.iter().map(line).collect());
        }

        if dropped > 0 {
            tracing::error!(
                count = dropped,
                "audit lines dropped; the log is not written fast enough"
            );
            let event = Event::new("auditLinesDropped", None);
            let gap = Record::new(Actor::Server(None), event, Verdict::Failure);
            let fields = format!("{}\tcount={dropped}", gap.fields(&self.server_user));
            self.write(vec![(gap.time, gap.verdict, fields)]);
        }
    }

    fn write(&mut self, lines: Vec<(Timestamp, Verdict, String)>) {
        match &mut self.file {
            Some(file) => file.append(&lines.into_iter().map(with_prefix).collect::<String>()),
            None => lines.iter().for_each(|(_, verdict, fields)| log(*verdict, fields)),
        }
    }
}

fn log(verdict: Verdict, fields: &str) {
    match verdict {
        Verdict::Failure => tracing::error!(target: AUDIT_TARGET, "{fields}"),
        Verdict::Success | Verdict::Invoked => tracing::info!(target: AUDIT_TARGET, "{fields}"),
    }
}

fn with_prefix((time, verdict, fields): (Timestamp, Verdict, String)) -> String {
    let level = if verdict == Verdict::Failure { "ERROR" } else { "INFO" };
    format!("{time:.3} {level} audit: {fields}\n")
}

/// A file that is opened again once it has been renamed or removed, so that it can be rotated.
struct AuditFile {
    path: PathBuf,
    file: File,
}

impl AuditFile {
    fn open(path: &Path) -> io::Result<AuditFile> {
        let file = write_options(0o640).create(true).append(true).open(path)?;
        Ok(AuditFile { path: path.to_owned(), file })
    }

    /// Tries until the lines are written or the process ends. Later ones wait in the queue.
    fn append(&mut self, lines: &str) {
        let mut written = 0;
        let mut has_failed = false;

        while let Err(error) = self.write_rest(lines.as_bytes(), &mut written) {
            if !std::mem::replace(&mut has_failed, true) {
                tracing::error!(%error, "cannot write the audit log; its lines wait in memory");
            }
            std::thread::sleep(RETRY_INTERVAL);
        }

        if has_failed {
            tracing::info!("the audit log is written again");
        }
    }

    /// Continues after `written` bytes, because a full disk may have taken a part of a line.
    fn write_rest(&mut self, lines: &[u8], written: &mut usize) -> io::Result<()> {
        if !is_at(&self.file, &self.path) {
            *self = AuditFile::open(&self.path)?;

            // The new file begins with a whole line.
            let last_end = lines[..*written].iter().rposition(|byte| *byte == b'\n');
            *written = last_end.map_or(0, |at| at + 1);
        }

        while *written < lines.len() {
            match self.file.write(&lines[*written..])? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                count => *written += count,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn record(operation: &'static str) -> Record {
        Record::new(Actor::Server(None), Event::new(operation, None), Verdict::Success)
    }

    fn lines(path: &Path) -> Vec<String> {
        let text = fs::read_to_string(path).unwrap();
        text.lines().map(|line| line.split_once("operation=").unwrap().1.to_owned()).collect()
    }

    /// C-115
    #[test]
    fn a_full_queue_drops_records_and_says_how_many() {
        let folder = tempfile::tempdir().unwrap();
        let (path, queue) = (folder.path().join("audit"), RecordQueue::new(1));
        ["a", "b", "c"].into_iter().for_each(|operation| queue.push(record(operation)));
        assert!(queue.has_overflowed());
        assert!(!queue.close(Duration::ZERO));
        Output::open(Some(&path), "zk".into()).unwrap().run(&queue);
        assert_eq!(
            lines(&path),
            ["a\tresult=success", "auditLinesDropped\tresult=failure\tcount=2"]
        );
    }

    /// Windows cannot move a directory that has an open file.
    #[cfg(unix)]
    #[test]
    fn a_failed_write_is_continued_with_a_whole_line_in_a_new_file() {
        let folder = tempfile::tempdir().unwrap();
        let (dir, moved) = (folder.path().join("logs"), folder.path().join("moved"));
        fs::create_dir(&dir).unwrap();
        let mut file = AuditFile::open(&dir.join("audit")).unwrap();
        let mut written = 6;

        fs::rename(&dir, &moved).unwrap();
        file.write_rest(b"one\ntwo\n", &mut written).unwrap_err();
        fs::create_dir(&dir).unwrap();
        file.write_rest(b"one\ntwo\n", &mut written).unwrap();

        assert_eq!(fs::read_to_string(dir.join("audit")).unwrap(), "two\n");
    }
}
