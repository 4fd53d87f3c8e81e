//! Prints changes as they are found, one row or line of JSON for each.

use std::cell::RefCell;
use std::fmt::Write as _;
use std::io::{self, IsTerminal};

use command::{Color, CommandError, CommandResult, Progress, eprint_line, paint, write_output};
use formats::escape::{escape_field, escape_json};
use inspect::history::{
    Cause, Change, Client, Clients, Listing, Source, Summary, show_time, zone_name,
};
use serde::Serialize;

use super::undo_hints::UndoHints;
use super::warn;

/// Output is written once there is so much of it, and at each report of progress.
const BUFFER_BYTES: usize = 64 << 10;
/// The least widths of the columns before the client. Later rows are unknown when one is printed.
const WIDTHS: [usize; 5] = [29, 12, 20, 24, 17];
/// The column that the first row can widen, because a zxid grows with the epoch.
const ZXID_COLUMN: usize = 1;
const HEADER: [&str; 6] = ["TIME", "ZXID", "OPERATION", "PATH", "SESSION", "CLIENT"];

pub(super) fn print(
    source: &Source,
    mut others: Vec<Source>,
    listing: &Listing,
    is_json: bool,
    undo_options: &[String],
) -> CommandResult {
    others.push(source.clone());
    let (clients, unread) = Clients::read(&others);
    let printer = RefCell::new(Printer {
        clients,
        is_json,
        has_diffs: listing.has_values,
        is_terminal: io::stdout().is_terminal(),
        bar: Progress::bytes("scanning", 0),
        buffer: String::new(),
        time: (0, show_time(0)),
        widths: WIDTHS,
        count: 0,
        lacks_member: false,
    });

    let mut progress = |done, total| printer.borrow_mut().show_progress(done, total);
    let mut hints = UndoHints::default();
    let scanned = source.changes(listing, &mut progress, &mut |change| {
        printer.borrow_mut().add(&change).map(|()| hints.add(change))
    });
    let (count, lacks_member) = printer.into_inner().finish();

    let Summary { from, to, mut missing, notes } = scanned.map_err(CommandError::new)?;
    missing.extend(unread);
    warn(&notes);

    let changes = if count == 1 { "change" } else { "changes" };
    let range = match listing.since.filter(|_| missing.is_empty()) {
        Some(since) => format!("since {since}; the last transaction is {to}"),
        None => format!("from {from} to {to}"),
    };
    eprint_line(&format!("{count} {changes} {range}; time zone {}", zone_name()));

    if lacks_member {
        eprint_line(match source {
            Source::Archive(_) => {
                "note: an archive does not record clients; to name them, add each member with \
                 --clients-from"
            }
            Source::Directory(_) | Source::Server(_) => {
                "note: a member knows only its own clients; for an unknown one, run this on each \
                 other member, or add them with --clients-from"
            }
        });
    }
    if !is_json {
        hints.print(listing.selection.depth, undo_options);
    }

    if missing.is_empty() { Ok(()) } else { Err(CommandError::new(missing.join("\n"))) }
}

#[derive(Serialize)]
struct JsonRow<'a> {
    time: &'a str,
    #[serde(flatten)]
    change: &'a Change,
    client: Option<Client<'a>>,
    session_member: Option<u8>,
}

struct Printer {
    clients: Clients,
    is_json: bool,
    has_diffs: bool,
    is_terminal: bool,
    bar: Progress,
    buffer: String,
    /// The last time that was formatted. A busy server has many changes in a millisecond.
    time: (i64, String),
    widths: [usize; 5],
    count: u64,
    /// True if another member may know a client.
    lacks_member: bool,
}

impl Printer {
    fn add(&mut self, change: &Change) -> Result<(), String> {
        if self.time.0 != change.time_ms {
            self.time = (change.time_ms, show_time(change.time_ms));
        }

        let client = self.clients.find(change);
        let session_member = change.session_member();
        self.lacks_member |= client.is_none() && session_member.is_some();

        if self.is_json {
            let row = JsonRow { time: &self.time.1, change, client, session_member };
            let json = serde_json::to_string(&row).map_err(|error| error.to_string())?;
            let _ = writeln!(self.buffer, "{}", escape_json(&json));
        } else {
            self.add_text(change);
        }

        self.count += 1;
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush();
        }
        Ok(())
    }

    fn add_text(&mut self, change: &Change) {
        let zxid = change.zxid.to_string();
        let session = change.session.to_string();
        if self.count == 0 {
            self.widths[ZXID_COLUMN] = zxid.len().max(WIDTHS[ZXID_COLUMN]);
            write_row(HEADER, self.widths, &mut self.buffer);
        }

        let cause = match change.cause {
            Cause::Request => "",
            Cause::Multi => " (multi)",
            Cause::SessionEnd => " (session end)",
            Cause::Cleanup => " (cleanup)",
        };
        let operation = [change.operation.name(), cause].concat();
        let client = self.clients.describe(change);
        let path = escape_field(&change.path);
        let client = escape_field(&client);
        let cells: [&str; 6] = [&self.time.1, &zxid, &operation, &path, &session, &client];
        write_row(cells, self.widths, &mut self.buffer);

        if !self.has_diffs {
            return;
        }
        for line in change.diff().lines() {
            match line.bytes().next().filter(|_| self.is_terminal) {
                Some(b'+') => self.buffer += &paint(Color::Green, line, &io::stdout()),
                Some(b'-') => self.buffer += &paint(Color::Red, line, &io::stdout()),
                _ => self.buffer += line,
            }
            self.buffer.push('\n');
        }
    }

    fn show_progress(&mut self, done: u64, total: u64) {
        self.flush();
        self.bar.set_total(total);
        self.bar.set_position(done);
    }

    fn flush(&mut self) {
        self.bar.suspend(|| write_output(self.buffer.as_bytes()));
        self.buffer.clear();
    }

    fn finish(mut self) -> (u64, bool) {
        self.flush();
        (self.count, self.lacks_member)
    }
}

fn write_row([cells @ .., last]: [&str; 6], widths: [usize; 5], out: &mut String) {
    const SPACES: &str = "                                ";
    for (cell, width) in cells.into_iter().zip(widths) {
        out.extend([cell, &SPACES[..2 + width.saturating_sub(cell.chars().count())]]);
    }
    out.extend([last, "\n"]);
}
