//! Checksums a directory, to detect any modification.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use simd_adler32::Adler32;

/// Every file and subdirectory below a directory, with the length and checksum of each file.
pub type DirChecksum = BTreeMap<PathBuf, Option<(u64, u32)>>;

/// Checksums a directory recursively. The result is empty if the directory does not exist.
///
/// # Errors
/// Returns an error if an entry cannot be read.
pub fn dir_checksum(folder: &Path) -> io::Result<DirChecksum> {
    let mut dir_checksum = DirChecksum::new();
    if folder.exists() {
        add(folder, &mut dir_checksum)?;
    }
    Ok(dir_checksum)
}

fn add(folder: &Path, dir_checksum: &mut DirChecksum) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let is_dir = path.is_dir();
        let content = if is_dir { None } else { Some(sum(&path)?) };
        if is_dir {
            add(&path, dir_checksum)?;
        }
        dir_checksum.insert(path, content);
    }
    Ok(())
}

/// Returns a file's length and checksum. Reads in chunks, because preallocated logs are large.
fn sum(path: &Path) -> io::Result<(u64, u32)> {
    let mut file = fs::File::open(path)?;
    let (mut sum, mut length) = (Adler32::new(), 0);
    let mut chunk = vec![0; 1 << 20];
    loop {
        match file.read(&mut chunk)? {
            0 => return Ok((length, sum.finish())),
            n => {
                sum.write(&chunk[..n]);
                length += n as u64;
            }
        }
    }
}
