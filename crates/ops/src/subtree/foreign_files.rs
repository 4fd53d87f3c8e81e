//! Recognizes the files that people mistake for an [export](super::export), by their first bytes.

use std::io::Read;

use flate2::read::GzDecoder;
use formats::text::{decode_leniently, decode_lossy};

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// Enough to recognize what a gzip file contains.
const UNPACKED_BYTES_MAX: u64 = 4096;

/// The magic numbers of the other compressed files.
const COMPRESSIONS: [(&[u8], &str); 4] = [
    (b"PK\x03\x04", "zip"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\xfd7zXZ\0", "xz"),
    (b"BZh", "bzip2"),
];

/// Checks that a file which starts with `head` can come from the command `writer`.
///
/// # Errors
/// Says what the file is instead, and what to do with it.
pub(super) fn check(head: &[u8], writer: &str) -> Result<(), String> {
    if head.starts_with(GZIP_MAGIC) {
        // Decompression fails where `head` ends, and what it has yielded until then is enough.
        let mut content = Vec::new();
        let _ = GzDecoder::new(head).take(UNPACKED_BYTES_MAX).read_to_end(&mut content);
        return Err(identify(&content, writer).unwrap_or_else(|| describe_compressed("gzip")));
    }
    if let Some((_, name)) = COMPRESSIONS.iter().find(|(magic, _)| head.starts_with(magic)) {
        return Err(describe_compressed(name));
    }
    if let Some(description) = identify(head, writer) {
        return Err(description);
    }

    match decode_leniently(head)?.trim_start().chars().next() {
        None | Some('[') => Ok(()),
        Some(first) => Err(format!(
            "the file starts with {first:?}, so it is not a JSON array, as `{writer}` writes"
        )),
    }
}

fn describe_compressed(name: &str) -> String {
    format!("the file is compressed with {name}; decompress it first")
}

/// Describes a file that holds znodes in another format.
fn identify(head: &[u8], writer: &str) -> Option<String> {
    let kind = match head {
        [b'Z', b'K', b'S', b'N', ..] => "a snapshot, which `rookeeper snapshot` reads",
        [b'Z', b'K', b'L', b'G', ..] => "a transaction log, which `rookeeper txnlog` reads",
        _ if head.get(257..262) == Some(b"ustar") => {
            "a tar archive; if it is a backup, use `rookeeper restore`"
        }
        _ => {
            let tool = find_tool(&decode_lossy(head))?;
            return Some(format!(
                "the file is an export of {tool}, whose format differs from that of \
                 `{writer}`; load it with {tool}"
            ));
        }
    };
    Some(format!("the file is {kind}"))
}

/// The tool whose export starts with `text`.
fn find_tool(text: &str) -> Option<&'static str> {
    // An object for each path.
    let json = String::from_iter(text.split_ascii_whitespace());
    if json.starts_with("{\"/") && (json.contains("\"content\":") || json.contains("\"acls\":")) {
        return Some("zk-shell");
    }

    // Trees, each with a head and a tail.
    if json.starts_with("[{\"h\":") {
        return Some("ZooNavigator");
    }

    // A title, which a file that is written by hand lacks, and lines of `PARENT=NAME=VALUE`.
    let first = text.lines().find(|line| !line.is_empty() && !line.starts_with('#'));
    let has_setting = first.is_some_and(|it| it.starts_with('/') && it.split('=').count() >= 3);
    (text.starts_with("#App Config Dashboard") || has_setting).then_some("zkui")
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::write::GzEncoder;

    use crate::subtree::export::parse;

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::none());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn another_format_is_named_with_or_without_gzip() {
        let tar = [&[0; 257][..], b"ustar"].concat();
        let cases: [(&[u8], &str); 8] = [
            (b"{\n    \"/a\": {\n        \"content\": \"eA==\",\n \"acls\": []}}", "of zk-shell"),
            (br#"[{"h":{"acl":[],"path":"/a","data":"eA=="},"t":[]}]"#, "of ZooNavigator"),
            (b"#App Config Dashboard (ACD) dump created on :today\n", "of zkui"),
            (b"# mine\n/app=port=80\n", "of zkui"),
            (b"\xff\xfe/\0a\0=\0b\0=\0", "of zkui"),
            (b"ZKSN\0\0\0\x02", "a snapshot"),
            (b"ZKLG\0\0\0\x02", "a transaction log"),
            (&tar, "rookeeper restore"),
        ];
        for (bytes, kind) in cases {
            for file in [bytes, &gzip(bytes)] {
                let error = parse(file).unwrap_err();
                assert!(error.contains(kind), "{kind}: {error}");
            }
        }
    }

    #[test]
    fn a_file_that_is_no_json_array_is_refused_with_the_cause() {
        let long = format!("[{}]", " ".repeat(100_000));
        let cases: [(&[u8], &str); 6] = [
            (&gzip(b"[]"), "compressed with gzip"),
            (&gzip(long.as_bytes()), "compressed with gzip"),
            (b"PK\x03\x04\xff", "compressed with zip"),
            (b"[\0]\0", "UTF-16 without a byte order mark"),
            (br#"{"path": "", "text": ""}"#, "not a JSON array"),
            (b"<root/>", "not a JSON array"),
        ];
        for (bytes, cause) in cases {
            let error = parse(bytes).unwrap_err();
            assert!(error.contains(cause), "{cause}: {error}");
        }
    }
}
