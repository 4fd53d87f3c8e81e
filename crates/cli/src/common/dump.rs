//! Formatting of stats and hex dumps.

use std::fmt::Write as _;

use command::dates::plain as date;
use rookeeper_client::Stat;

/// Formats a stat as Apache's shell does, one field per line.
pub(crate) fn stat(stat: &Stat) -> String {
    [
        format!("cZxid = 0x{:x}", stat.czxid.0),
        format!("ctime = {}", date(stat.ctime)),
        format!("mZxid = 0x{:x}", stat.mzxid.0),
        format!("mtime = {}", date(stat.mtime)),
        format!("pZxid = 0x{:x}", stat.pzxid.0),
        format!("cversion = {}", stat.cversion),
        format!("dataVersion = {}", stat.version),
        format!("aclVersion = {}", stat.aversion),
        format!("ephemeralOwner = 0x{:x}", stat.ephemeral_owner),
        format!("dataLength = {}", stat.data_length),
        format!("numChildren = {}", stat.num_children),
    ]
    .join("\n")
}

/// Formats a hex dump with 16 bytes per line and an ASCII column.
pub(crate) fn hex(data: &[u8]) -> String {
    if data.is_empty() {
        return String::new();
    }

    let rule = "-".repeat(49);
    let mut text = format!("         +{rule}+\n         |");
    for column in 0..16 {
        let _ = write!(text, "  {column:x}");
    }
    let edge = format!("+--------+{rule}+{}+", "-".repeat(16));
    let _ = write!(text, " |\n{edge}");

    for (row, bytes) in data.chunks(16).enumerate() {
        let digits: String = bytes.iter().map(|byte| format!(" {byte:02x}")).collect();
        let shown = |byte: &u8| if (0x20..0x7f).contains(byte) { char::from(*byte) } else { '.' };
        let letters: String = bytes.iter().map(shown).collect();
        let _ = write!(text, "\n|{:08x}|{digits:48} |{letters:16}|", row * 16);
    }
    text + "\n" + &edge
}

/// Parses hexadecimal bytes: `0aff`, `0a ff` or `0x0aff`.
pub(crate) fn bytes(digits: &str) -> Option<Vec<u8>> {
    hex::decode(digits.trim_start_matches("0x").replace(char::is_whitespace, "")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_dump_formats_and_parses() {
        let expected = "\
         +-------------------------------------------------+
         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |
+--------+-------------------------------------------------+----------------+
|00000000| 64 61 74 61 00                                  |data.           |
+--------+-------------------------------------------------+----------------+";
        assert_eq!(hex(b"data\0"), format!("         {}", expected.trim_start()));
        assert_eq!(hex(b""), "");
        assert_eq!(bytes("0x00 fF"), Some(vec![0, 255]));
        assert_eq!((bytes("0"), bytes("0g")), (None, None));
    }
}
