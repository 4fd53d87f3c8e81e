//! The audit thread: writes records to the server's log, or to a file of their own.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use platform::file::{is_at, write_options};

use super::AUDIT_TARGET;
use super::queue::RecordQueue;
use super::record::{Actor, Event, Record, Verdict};

/// The size of the records in one write to the file.
const CHUNK_BYTES: usize = 64 << 10;

pub(super) struct Output {
    file: Option<AuditFile>,
    server_user: String,
    /// The number of lost lines that the audit log does not mention yet.
    lost: u64,
}

impl Output {
    pub(super) fn open(file: Option<&Path>, server_user: String) -> io::Result<Output> {
        Ok(Output { file: file.map(AuditFile::open).transpose()?, server_user, lost: 0 })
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
        records.split_inclusive(ends_chunk).for_each(|chunk| self.write(chunk));

        if dropped > 0 {
            tracing::error!(
                count = dropped,
                "audit lines dropped; the log is not written fast enough"
            );
            self.lost += dropped;
            self.write(&[]);
        }
    }

    /// Writes the records, after a line for any that were lost before them.
    fn write(&mut self, records: &[Record]) {
        let gap = (self.lost > 0).then(|| {
            let event = Event::new("auditLinesDropped", None);
            let record = Record::new(Actor::Server(None), event, Verdict::Failure);
            let fields = format!("{}\tcount={}", record.fields(&self.server_user), self.lost);
            (record.time, record.verdict, fields)
        });
        let lines = records.iter().map(|it| (it.time, it.verdict, it.fields(&self.server_user)));
        let lines = gap.into_iter().chain(lines);

        let written = match &mut self.file {
            Some(file) => file.append(&lines.map(with_prefix).collect::<String>()),
            None => {
                lines.for_each(|(_, verdict, fields)| log(verdict, &fields));
                Ok(())
            }
        };

        match written {
            Ok(()) => self.lost = 0,
            Err(error) => {
                self.lost += records.len() as u64;
                tracing::error!(count = self.lost, %error, "audit lines dropped; cannot write the file");
            }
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
    /// True after a failed write, which may have left part of a line.
    is_torn: bool,
}

impl AuditFile {
    fn open(path: &Path) -> io::Result<AuditFile> {
        let file = write_options(0o640).create(true).append(true).open(path)?;
        Ok(AuditFile { path: path.to_owned(), file, is_torn: false })
    }

    fn append(&mut self, lines: &str) -> io::Result<()> {
        if !is_at(&self.file, &self.path) {
            *self = AuditFile::open(&self.path)?;
        }
        if std::mem::replace(&mut self.is_torn, true) {
            self.file.write_all(b"\n")?;
        }
        self.file.write_all(lines.as_bytes())?;
        self.is_torn = false;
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
        assert!(!queue.close(std::time::Duration::ZERO));
        Output::open(Some(&path), "zk".into()).unwrap().run(&queue);
        assert_eq!(
            lines(&path),
            ["a\tresult=success", "auditLinesDropped\tresult=failure\tcount=2"]
        );
    }

    /// Windows cannot move a directory that has an open file.
    #[cfg(unix)]
    #[test]
    fn a_moved_file_is_replaced_and_failed_writes_are_counted() {
        let folder = tempfile::tempdir().unwrap();
        let (dir, moved) = (folder.path().join("logs"), folder.path().join("moved"));
        fs::create_dir(&dir).unwrap();
        let mut output = Output::open(Some(&dir.join("audit")), "zk".into()).unwrap();
        output.write(&[record("a")]);
        fs::rename(&dir, &moved).unwrap();
        output.write(&[record("b")]);
        fs::create_dir(&dir).unwrap();
        output.write(&[record("c")]);
        assert_eq!(lines(&moved.join("audit")), ["a\tresult=success"]);
        let after = ["auditLinesDropped\tresult=failure\tcount=1", "c\tresult=success"];
        assert_eq!(lines(&dir.join("audit")), after);
    }
}
