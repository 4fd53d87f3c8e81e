//! Decoding of text files as editors save them.

/// Returns the text with `\n` line endings and without a byte order mark.
pub(super) fn decode(bytes: &[u8], warnings: &mut Vec<String>) -> Result<String, String> {
    let text = match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => formats::text::decode_utf16(bytes)
            .ok_or("the file is damaged UTF-16; save it as UTF-8")?,
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(error) => decode_latin1(bytes, error.valid_up_to(), warnings)?,
        },
    };

    if text.contains('\0') {
        return Err(
            "the file is binary, or UTF-16 without a byte order mark; save it as UTF-8".into()
        );
    }

    // Concatenated files have a byte order mark at the start of a later line. DOS ends with Ctrl-Z.
    let text = text.trim_start_matches('\u{feff}').trim_end_matches('\x1a');
    Ok(text.replace("\r\n", "\n").replace('\r', "\n").replace("\n\u{feff}", "\n"))
}

/// ISO-8859-1 is Java's traditional encoding for properties. Text that cannot plausibly be in it,
/// such as GBK or the extra characters of Windows-1252, is refused.
fn decode_latin1(
    bytes: &[u8],
    offset: usize,
    warnings: &mut Vec<String>,
) -> Result<String, String> {
    let line = bytes[..offset].split(|byte| *byte == b'\n').count();
    let has_control = bytes.iter().any(|byte| (0x80..0xa0).contains(byte));
    if has_control || bytes.windows(4).any(|run| run.iter().all(|byte| !byte.is_ascii())) {
        return Err(format!("line {line} is neither UTF-8 nor ISO-8859-1; save the file as UTF-8"));
    }
    warnings.push(format!("line {line} is not UTF-8, so the file is read as ISO-8859-1"));
    Ok(formats::text::decode_latin1(bytes))
}
