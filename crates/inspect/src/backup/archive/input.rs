//! Opens an archive, from a file or standard input, plain or compressed.

use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;

use super::container::ArchiveReader;
use crate::Result;

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// An archive that is open and unread, and its size if that is known.
pub type Input = (Box<dyn Read + Send>, Option<u64>);

/// The source's `rookeeper.ensemble` in an archive, if it has one. A pipe is not read.
pub(crate) fn read_ensemble_file(archive: &Path) -> Option<String> {
    let (input, _) = archive.is_file().then(|| open(Some(archive)))?.ok()?;
    ArchiveReader::open(input, Box::new(|_| ())).ok()?.1.ensemble
}

/// Opens the archive, and decompresses it if it starts as gzip does.
pub fn open(archive: Option<&Path>) -> Result<Input> {
    decompress(open_raw(archive)?)
}

/// Opens the archive, or standard input for `None`, and reads nothing yet.
pub fn open_raw(archive: Option<&Path>) -> Result<Input> {
    let input: Input = match archive {
        None if io::stdin().is_terminal() => {
            return Err("standard input is a terminal; redirect it, or name a file".into());
        }
        None => (Box::new(io::stdin()), None),
        Some(path) => {
            let failed = |error| format!("cannot open {}: {error}", path.display());
            let file = File::open(path).map_err(failed)?;
            let bytes = file.metadata().map_err(failed)?.len();
            (Box::new(file), Some(bytes))
        }
    };
    Ok(input)
}

/// Decompresses the input if it starts as gzip does. Its size is then unknown.
pub fn decompress((mut input, bytes): Input) -> Result<Input> {
    let mut start = Vec::new();
    let read = input.by_ref().take(GZIP_MAGIC.len() as u64).read_to_end(&mut start);
    read.map_err(|error| format!("cannot read the archive: {error}"))?;
    let is_gzip = start == GZIP_MAGIC;
    let input = io::Cursor::new(start).chain(input);

    if is_gzip {
        return Ok((Box::new(MultiGzDecoder::new(input)), None));
    }
    Ok((Box::new(input), bytes))
}
