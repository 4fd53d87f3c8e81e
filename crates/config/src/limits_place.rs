//! Finds and reads the limits file, and the server's copy of its last valid content.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use node::LimitRule;

use crate::{ServerConfig, limits_file};

const FILE_BYTES_MAX: u64 = 1 << 20;

/// Where a server's client limits are.
#[derive(Clone, Debug)]
pub struct LimitsPlace {
    /// `rookeeper.limitsFile`, or else `limits.conf` in `dataDir`.
    pub path: PathBuf,
    /// The copy of the last valid file.
    pub saved_path: PathBuf,
    /// In the default place, the server's user. Others may be able to write to `dataDir`, so a file
    /// there counts only if it belongs to this user or to root, and is not world-writable.
    pub trusted_uid: Option<u32>,
}

impl LimitsPlace {
    /// The place for a server that runs as the user `uid`.
    #[must_use]
    pub fn new(config: &ServerConfig, uid: u32) -> LimitsPlace {
        let data_dir = &config.dirs.data_dir;
        LimitsPlace {
            path: config.limits_file.clone().unwrap_or_else(|| data_dir.join("limits.conf")),
            saved_path: data_dir.join("rookeeper.limits"),
            trusted_uid: config.limits_file.is_none().then_some(uid),
        }
    }

    /// Returns the content, or `None` if the default place has no file.
    ///
    /// # Errors
    /// Describes why the file cannot be used.
    pub fn read(&self) -> Result<Option<Vec<u8>>, String> {
        match self.read_file(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && self.trusted_uid.is_some() => {
                Ok(None)
            }
            Err(error) if error.kind() == io::ErrorKind::Other => Err(error.to_string()),
            read => read.map(Some).map_err(|error| format!("cannot be read: {error}")),
        }
    }

    /// The content that the server last put in force, if it has a usable copy.
    #[must_use]
    pub fn saved(&self) -> Option<Vec<u8>> {
        self.read_file(&self.saved_path).ok()
    }

    /// The rules of [`saved`](Self::saved).
    #[must_use]
    pub fn saved_rules(&self) -> Vec<LimitRule> {
        self.saved().and_then(|bytes| parse_saved(&bytes).ok()).unwrap_or_default()
    }

    fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        // Opening a pipe would block.
        if !fs::metadata(path)?.is_file() || self.trusted_uid.is_some() && path.is_symlink() {
            return Err(io::Error::other("not a regular file"));
        }

        let file = match self.trusted_uid {
            Some(uid) => platform::file::open_trusted(path, uid)?,
            None => File::open(path)?,
        };

        let mut bytes = Vec::new();
        match file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 {
            ..=FILE_BYTES_MAX => Ok(bytes),
            _ => Err(io::Error::other(format!("larger than {FILE_BYTES_MAX} bytes"))),
        }
    }
}

/// Parses the copy, which has the bytes of a file that any release has accepted. That may be UTF-16
/// without a mark, or have a Ctrl-Z. Refusing it would lift the limits that were in force.
fn parse_saved(bytes: &[u8]) -> Result<Vec<LimitRule>, String> {
    let mark: &[u8] = match bytes {
        [1..0x80, 0, ..] => b"\xff\xfe",
        [0, 1..0x80, ..] => b"\xfe\xff",
        _ => b"",
    };
    let text = formats::text::decode_lossy(&[mark, bytes].concat());
    limits_file::parse(text.replace(['\0', '\x1a'], "").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_copy_opens_in_encodings_that_are_refused_in_the_file() {
        let text = "all watches=9\r\n";
        let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
        let copies: [Vec<u8>; 3] =
            [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), format!("{text}\x1a").into()];

        for bytes in copies {
            assert!(limits_file::parse(&bytes).is_err());
            assert_eq!(parse_saved(&bytes), limits_file::parse(text.as_bytes()));
        }
    }
}
