//! `zkTxnLogToolkit.sh`: prints a transaction log, repairs its checksums, or copies it up to a
//! zxid.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use command::options::{OptionSpec, Options, ParsedArgs, flag, value};
use command::{
    ClosedOutput, CommandError, CommandResult, Progress, eprint_if_terminal, eprint_line,
    on_closed_output, print_line,
};
use platform::file::{DATA_FILE_MODE, NewFile};
use storage::frame_entry;

use super::ToolArguments;
use super::records::{self, Format};
use crate::common::output::exit_like_apache;
use crate::common::owner::become_owner;

/// The options of `rookeeper txnlog`.
pub const OPTIONS: &[OptionSpec] = &[
    flag("h", "Print help message").with_long("help"),
    flag("r", "Recovery mode. Re-calculate CRC for broken entries.").with_long("recover"),
    flag("v", "Be verbose in recovery mode: print all entries, not just fixed ones.")
        .with_long("verbose"),
    flag("d", "Dump mode. Dump all entries of the log file (default)").with_long("dump"),
    flag("y", "Non-interactive mode: repair all CRC errors without asking").with_long("yes"),
    flag("c", "Chop mode. Chop txn file to a zxid.").with_long("chop"),
    value("z", "Used with chop. Zxid to which to chop.").with_long("zxid"),
    value("f", "Print as the toolkit of 3.9 (default) or of 3.10, which decodes multis.")
        .with_long("format"),
];

const MAGIC: &[u8] = b"ZKLG";

/// The length of the file header: magic number, version and database id.
const HEADER_LEN: usize = 16;

/// The marker at the end of each entry.
const END: u8 = b'B';

/// Print a transaction log, repair its checksums, or truncate it, as zkTxnLogToolkit.sh does.
#[derive(clap::Args)]
// The toolkit prints its own help, as Apache's does.
#[command(
    disable_help_flag = true,
    override_usage = "rookeeper txnlog [-d | -r [-v] [-y] | -c -z ZXID] [-f 3.10] FILE"
)]
#[command(after_help = "Example:\n  rookeeper txnlog data/version-2/log.1")]
pub struct Txnlog {
    #[command(flatten)]
    tool: ToolArguments,
}

impl Txnlog {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        Ok(exit_like_apache(run_toolkit(&self.tool.arguments)))
    }
}

/// Runs the toolkit with the arguments of `zkTxnLogToolkit.sh`.
///
/// # Errors
/// Returns an error if the arguments are invalid, a file cannot be read or written, the log is
/// damaged, or the user aborts a repair.
fn run_toolkit(arguments: &[String]) -> CommandResult {
    let args = Options::any(OPTIONS).parse(arguments);
    let args =
        args.map_err(|text| CommandError::new(strip_exception_class(&text) + "\n\n" + &usage()))?;
    if args.has("h") {
        print_line(&usage());
        return Ok(());
    }

    let format = match args.value("f") {
        None | Some("3.9") => Format::V3_9,
        Some("3.10") => Format::V3_10,
        Some(other) => {
            return Err(CommandError::new(format!("unknown format {other:?}; write 3.9 or 3.10")));
        }
    };

    let Some(name) = args.words.first() else {
        print_line(&usage());
        return Err(CommandError::new(""));
    };
    let path = Path::new(name);
    let Ok(file) = File::open(path) else {
        return Err(CommandError::new(format!("File doesn't exist or not readable: {name}")));
    };
    warn_of_unused(&args);

    if args.has("r") || (args.has("c") && args.has("z")) {
        // The new file must be completed even if the output is not read.
        on_closed_output(ClosedOutput::Continue);
        become_owner_of_log(path)?;
    }

    match args.value("z").filter(|_| args.has("c")) {
        Some(zxid) => chop(file, path, zxid),
        None => dump(file, path, &args, format),
    }
}

/// In a data directory, the new file is to replace the log, so the server must be able to write it.
fn become_owner_of_log(log: &Path) -> CommandResult {
    let log = std::path::absolute(log).map_err(CommandError::new)?;
    let Some(dir) = log.parent().filter(|it| it.ends_with("version-2")).and_then(Path::parent)
    else {
        return Ok(());
    };

    // A script gets only the output of Apache's toolkit.
    if let Some(advice) = become_owner(dir, dir).map_err(CommandError::new)? {
        eprint_if_terminal(&advice);
    }
    Ok(())
}

/// Warns about arguments that Apache's toolkit ignores silently.
fn warn_of_unused(args: &ParsedArgs) {
    for (option, needed) in [("c", "z"), ("z", "c"), ("y", "r")] {
        if args.has(option) && !args.has(needed) {
            eprint_line(&format!("warning: -{option} has no effect without -{needed}"));
        }
    }
    for option in ["r", "f"] {
        if args.has(option) && args.has("c") && args.has("z") {
            eprint_line(&format!("warning: -{option} has no effect with -c"));
        }
    }
    if let [first, _, ..] = args.words.as_slice() {
        eprint_line(&format!("warning: only the first file, {first}, is read"));
    }
}

fn usage() -> String {
    let mut usage = String::from("usage: TxnLogToolkit [-dhrvc] <txn_log_file_name> (-z <zxid>)");
    for option in OPTIONS {
        let value = if option.takes_value { " <arg>" } else { "" };
        usage += &format!("\n -{},--{}{value}   {}", option.name, option.long, option.description);
    }
    usage + "\n\nExample: rookeeper txnlog data/version-2/log.1"
}

/// Removes the Java exception class from the start of a message.
fn strip_exception_class(text: &str) -> String {
    text.split_once(": ").map_or(text, |(_, text)| text).to_owned()
}

/// Reads a log sequentially, including entries that are damaged.
struct LogReader {
    input: BufReader<File>,
    bytes: u64,
    read: u64,
    /// `None` if stdout is a terminal, where the printed entries show the progress.
    progress: Option<Progress>,
}

/// A log entry as stored, not yet verified.
struct Entry {
    stored_checksum: [u8; 8],
    payload: Vec<u8>,
    has_end_marker: bool,
}

impl LogReader {
    fn new(file: File) -> io::Result<LogReader> {
        let bytes = file.metadata()?.len();
        Ok(LogReader {
            input: BufReader::with_capacity(1 << 20, file),
            bytes,
            read: 0,
            progress: (!io::stdout().is_terminal())
                .then(|| Progress::bytes("reading the log", bytes)),
        })
    }

    fn take<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut taken = [0; N];
        self.input.read_exact(&mut taken)?;
        self.read += N as u64;
        Ok(taken)
    }

    /// Reads the next entry. Returns `None` at the end of the file or at the preallocated zeros.
    fn next(&mut self) -> io::Result<Option<Entry>> {
        let Ok(stored_checksum) = self.take() else { return Ok(None) };
        let Ok(length) = self.take() else { return Ok(None) };
        let length = u64::from(u32::from_be_bytes(length));
        if length == 0 {
            return Ok(None);
        }

        let at = self.read - 12;
        // An entry that extends past the end of the file is incomplete.
        let fits_in_file = length <= self.bytes.saturating_sub(self.read);
        let mut payload = Vec::new();
        self.read += (&mut self.input).take(length).read_to_end(&mut payload)? as u64;
        let has_end_marker = fits_in_file && self.take().is_ok_and(|[mark]| mark == END);

        if !has_end_marker && has_entry(&payload) {
            return Err(io::Error::other(format!(
                "the length of the transaction at {at} is damaged, and others follow it"
            )));
        }
        if !fits_in_file {
            return Ok(None);
        }

        if let Some(progress) = &mut self.progress {
            progress.set_position(self.read);
        }
        Ok(Some(Entry { stored_checksum, payload, has_end_marker }))
    }

    /// True if only zeros remain. Consumes them.
    fn has_ended(&mut self) -> io::Result<bool> {
        loop {
            let chunk = self.input.fill_buf()?;
            let length = chunk.len();
            let is_empty = chunk.iter().all(|byte| *byte == 0);
            if length == 0 || !is_empty {
                return Ok(is_empty);
            }
            self.input.consume(length);
        }
    }
}

impl Entry {
    /// Encodes the entry with its correct checksum, its length and the end marker.
    fn framed(&self) -> Vec<u8> {
        let mut framed = Vec::new();
        frame_entry(&self.payload, &mut framed);
        framed
    }

    fn has_valid_checksum(&self) -> bool {
        self.framed()[..8] == self.stored_checksum
    }

    fn print(&self, prefix: &str, format: Format) -> CommandResult {
        let text = records::entry(&self.payload, format);
        let text =
            text.map_err(|error| CommandError::new(format!("an entry cannot be read: {error}")))?;
        print_line(&format!("{prefix}{}", text.strip_suffix('\n').unwrap_or(&text)));
        Ok(())
    }
}

fn dump(file: File, path: &Path, args: &ParsedArgs, format: Format) -> CommandResult {
    let recovers = args.has("r");
    let mut repaired = if recovers { Some(RepairedLog::create(path)?) } else { None };

    let mut log = LogReader::new(file).map_err(CommandError::new)?;
    let too_short = |_| CommandError::new(format!("{} is too short to be a log", path.display()));
    let header: [u8; HEADER_LEN] = log.take().map_err(too_short)?;
    if !header.starts_with(MAGIC) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        return Err(CommandError::usage(format!("Invalid magic number for {name}")));
    }

    let [_, _, _, _, v0, v1, v2, v3, database @ ..] = header;
    let version = u32::from_be_bytes([v0, v1, v2, v3]);
    let database = i64::from_be_bytes(database);
    print_line(&format!(
        "ZooKeeper Transactional Log File with dbid {database} txnlog format version {version}"
    ));
    if let Some(repaired) = &mut repaired {
        repaired.write(&header)?;
    }

    let mut count = 0;
    while let Some(entry) = log.next().map_err(CommandError::new)? {
        // A torn write: the server crashed or lost power while writing this entry.
        if recovers && !entry.has_end_marker && log.has_ended().map_err(CommandError::new)? {
            print_line("The last transaction was cut short, and is left out.");
            break;
        }

        let mut framed = entry.framed();
        if !entry.has_valid_checksum() {
            let is_repaired = match &mut repaired {
                None => {
                    entry.print("CRC ERROR - ", format)?;
                    false
                }
                Some(repaired) => repaired.confirm_repair(&entry, format, args.has("y"))?,
            };
            if !is_repaired {
                framed[..8].copy_from_slice(&entry.stored_checksum);
            }
        }

        if !recovers || args.has("v") {
            entry.print("", format)?;
        }
        if !entry.has_end_marker {
            return Err(CommandError::new("Last transaction was partial."));
        }

        if let Some(repaired) = &mut repaired {
            repaired.write(&framed)?;
        }
        count += 1;
    }

    print_line(&format!("EOF reached after {count} txns."));
    repaired.map_or(Ok(()), RepairedLog::finish)
}

/// The `.fixed` file that recovery mode writes next to the damaged log.
struct RepairedLog {
    path: PathBuf,
    file: NewFile,
    output: BufWriter<File>,
    count: usize,
}

impl RepairedLog {
    fn create(log: &Path) -> CommandResult<RepairedLog> {
        let path = PathBuf::from(format!("{}.fixed", log.display()));
        let created =
            NewFile::create(&path, DATA_FILE_MODE).and_then(|it| Ok((it.file().try_clone()?, it)));
        let Some((output, file)) = created.ok().filter(|_| path.symlink_metadata().is_err()) else {
            let path = path.display();
            let text = format!("Recovery file {path} already exists or not writable");
            return Err(CommandError::new(text));
        };
        Ok(RepairedLog { path, file, output: BufWriter::new(output), count: 0 })
    }

    fn write(&mut self, bytes: &[u8]) -> CommandResult {
        self.output.write_all(bytes).map_err(CommandError::new)
    }

    /// Returns true if the entry's checksum is to be repaired. Asks the user unless `assume_yes` is
    /// set.
    fn confirm_repair(
        &mut self,
        entry: &Entry,
        format: Format,
        assume_yes: bool,
    ) -> CommandResult<bool> {
        if assume_yes {
            entry.print("CRC FIXED - ", format)?;
            self.count += 1;
            return Ok(true);
        }

        entry.print("CRC ERROR - ", format)?;
        loop {
            print_question("Would you like to fix it (Yes/No/Abort) ? ");
            let mut answer = String::new();
            let read = io::stdin().lock().read_line(&mut answer).map_err(CommandError::new)?;
            match answer.trim().to_uppercase().chars().next() {
                Some('Y') => {
                    self.count += 1;
                    return Ok(true);
                }
                Some('N') => return Ok(false),
                // End of input.
                None if read == 0 => {
                    return Err(CommandError::new("Recovery aborted.").with_exit_code(0));
                }
                Some('A') => return Err(CommandError::new("Recovery aborted.").with_exit_code(0)),
                _ => {}
            }
        }
    }

    fn finish(mut self) -> CommandResult {
        let published = self.output.flush().and_then(|()| self.file.publish(false));
        published.map_err(CommandError::new)?;
        let path = self.path.display();
        let count = self.count;
        print_line(&format!(
            "Recovery file {path} has been written with {count} fixed CRC error(s)"
        ));
        Ok(())
    }
}

fn print_question(text: &str) {
    let mut output = io::stdout().lock();
    // A failure to print the prompt is ignored.
    let _ = output.write_all(text.as_bytes()).and_then(|()| output.flush());
}

/// Writes a copy of the log, up to and including the given zxid, next to the original.
fn chop(file: File, path: &Path, wanted: &str) -> CommandResult {
    let zxid = match wanted.strip_prefix("0x") {
        Some(digits) => i64::from_str_radix(digits, 16),
        None => wanted.parse(),
    };
    let zxid = zxid.map_err(|_| CommandError::new(format!("For input string: \"{wanted}\"")))?;

    let target = PathBuf::from(format!("{}.chopped{zxid}", path.display()));
    match write_chopped(file, &target, zxid).map_err(CommandError::new)? {
        Some(count) => print_line(&format!("Chopping at {zxid:x} new log has {count} records")),
        None => {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            print_line(&format!("Got exception: Failed to chop {name}"));
        }
    }
    Ok(())
}

/// True if a complete entry with a valid checksum starts at any offset.
fn has_entry(bytes: &[u8]) -> bool {
    let entry = |at: usize| {
        let (stored_checksum, rest) = bytes[at..].split_first_chunk()?;
        let (length, rest) = rest.split_first_chunk()?;
        let length = usize::try_from(u32::from_be_bytes(*length)).ok().filter(|it| *it > 0)?;
        let has_end_marker = rest.get(length) == Some(&END);
        let payload = if has_end_marker { rest[..length].to_vec() } else { return None };
        Some(Entry { stored_checksum: *stored_checksum, payload, has_end_marker })
    };
    (0..bytes.len()).filter_map(entry).any(|entry| entry.has_valid_checksum())
}

/// Copies entries up to `zxid` to `target`. Returns their number, or `None` and writes no file if
/// the log lacks `zxid`.
fn write_chopped(file: File, target: &Path, zxid: i64) -> io::Result<Option<usize>> {
    let mut log = LogReader::new(file)?;
    let header: [u8; HEADER_LEN] = log.take()?;

    let chopped = NewFile::create(target, DATA_FILE_MODE)?;
    let mut output = BufWriter::new(chopped.file().try_clone()?);
    output.write_all(&header)?;
    print_line(&format!(
        "ZooKeeper Transactional Log File with dbid {} txnlog format version {}",
        i64::from_be_bytes(header[8..].try_into().unwrap_or_default()),
        u32::from_be_bytes(header[4..8].try_into().unwrap_or_default()),
    ));

    let mut count = 0;
    while let Some(entry) = log.next()? {
        if !entry.has_valid_checksum() || !entry.has_end_marker {
            return Err(io::Error::other(format!(
                "transaction {} of the log is corrupt or incomplete",
                count + 1
            )));
        }

        output.write_all(&entry.framed())?;
        count += 1;

        // The zxid follows the session id (8 bytes) and the cxid (4 bytes).
        let found = entry.payload.get(12..20).and_then(|bytes| bytes.try_into().ok());
        if found.map(i64::from_be_bytes) == Some(zxid) {
            output.flush()?;
            chopped.publish(true)?;
            return Ok(Some(count));
        }
    }
    Ok(None)
}
