//! The properties of ZooKeeper's Java client, from the places where `zkCli.sh` reads them.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use server::config::Properties;
use tools::{decode_text, eprint_line};

const MAX_BUFFER: &str = "jute.maxbuffer";
const SECURE: &str = "zookeeper.client.secure";

/// Each property's value, and where it was set.
type Sources = BTreeMap<String, (String, String)>;

/// Returns `jute.maxbuffer` from `CLIENT_JVMFLAGS`, `JVMFLAGS` and the `-client-configuration`
/// file. A later source wins, as in Apache's shell.
///
/// # Errors
/// If the file cannot be read, the value is invalid, or a source asks for TLS.
pub(crate) fn reply_bytes_max(file: Option<&Path>) -> Result<Option<u32>, String> {
    let mut properties = Sources::new();
    for variable in ["CLIENT_JVMFLAGS", "JVMFLAGS"] {
        let flags = env::var_os(variable).unwrap_or_default();
        for flag in flags.to_string_lossy().split_whitespace() {
            if let Some((key, value)) = flag.strip_prefix("-D").and_then(|it| it.split_once('=')) {
                properties.insert(key.to_owned(), (value.to_owned(), variable.to_owned()));
            }
        }
    }
    if let Some(file) = file {
        read_file(file, &mut properties).map_err(|error| format!("{}: {error}", file.display()))?;
    }
    if let Some((value, source)) = properties.get(SECURE)
        && value.eq_ignore_ascii_case("true")
    {
        return Err(format!("{source} sets {SECURE}, but this client does not support TLS"));
    }
    let Some((value, source)) = properties.get(MAX_BUFFER) else { return Ok(None) };
    let invalid = || format!("{source}: {MAX_BUFFER}={value} is not a positive number of bytes");
    parse_size(value).map(Some).ok_or_else(invalid)
}

fn read_file(file: &Path, properties: &mut Sources) -> Result<(), String> {
    let bytes = fs::read(file).map_err(|error| error.to_string())?;
    // A file that is not Unicode is in ISO-8859-1, which the parser reads.
    let bytes = decode_text(&bytes).map_or(bytes, String::into_bytes);
    let parsed = Properties::parse(&bytes);
    let parsed = parsed.map_err(|error| format!("invalid \\u escape in line {}", error.line))?;
    for entry in parsed.entries() {
        let source = format!("{}, line {}", file.display(), entry.line);
        if ![MAX_BUFFER, SECURE].contains(&entry.key.as_str()) {
            eprint_line(&format!("warning: {source}: {} has no effect", entry.key));
        }
        properties.insert(entry.key.clone(), (entry.value.clone(), source));
    }
    Ok(())
}

/// Parses a positive number as Java's `Integer.decode` does: decimal, hexadecimal or octal.
fn parse_size(text: &str) -> Option<u32> {
    let hexadecimal = ["0x", "0X", "#"].iter().find_map(|prefix| text.strip_prefix(prefix));
    let (digits, radix) = match hexadecimal {
        Some(digits) => (digits, 16),
        None if text.starts_with('0') => (text, 8),
        None => (text, 10),
    };
    let size = i32::from_str_radix(digits, radix).ok()?;
    u32::try_from(size).ok().filter(|size| *size > 0)
}
