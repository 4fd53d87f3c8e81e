//! The container: a tar file that starts with the manifest and ends with SHA-256 checksums.
//!
//! Both directions stream. The reader accepts only what the writer produces, so a change to any
//! byte is detected. It takes only the headers from `tar`, whose entries cannot be sent to the
//! thread that reads a snapshot ahead.

use std::io::{self, Read, Write};

use aws_lc_rs::digest::{Context, SHA256};
use tar::{Builder, EntryType, Header};

use super::Manifest;
use crate::{OnBytes, Result};

const MANIFEST: &str = "manifest.json";
const CHECKSUMS: &str = "SHA256SUMS";
/// The folder of the snapshot and the logs. An unpacked archive is thus a data directory.
pub const DATA_PREFIX: &str = "version-2/";

const BLOCK_BYTES: u64 = 512;
const MANIFEST_BYTES_MAX: u64 = 1 << 20;

/// Hashes what is read through it, and reports the progress.
struct Hashed<'p, R> {
    input: R,
    /// AWS-LC uses vector instructions on a processor that has none for SHA.
    hash: Context,
    progress: &'p mut OnBytes,
}

impl<R> Hashed<'_, R> {
    /// Appends the line that `sha256sum` prints for this content.
    fn record(self, name: &str, checksums: &mut String) {
        *checksums += &format!("{}  {name}\n", hex::encode(self.hash.finish()));
    }
}

impl<R: Read> Read for Hashed<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.input.read(into)?;
        self.hash.update(&into[..read]);
        (self.progress)(read as u64);
        Ok(read)
    }
}

/// Writes an archive. If it is dropped early, the archive lacks its checksums and is refused.
pub struct ArchiveWriter<W: Write> {
    builder: Builder<W>,
    checksums: String,
    created_s: u64,
    progress: OnBytes,
}

impl<W: Write> ArchiveWriter<W> {
    /// Starts an archive with its manifest.
    pub fn new(out: W, manifest: &Manifest, progress: OnBytes) -> io::Result<Self> {
        let created_s = u64::try_from(manifest.created_ms / 1000).unwrap_or(0);
        let builder = Builder::new(out);
        let mut writer = ArchiveWriter { builder, checksums: String::new(), created_s, progress };
        let json = serde_json::to_string_pretty(manifest)? + "\n";
        writer.append(MANIFEST, json.len() as u64, json.as_bytes())?;
        Ok(writer)
    }

    /// Adds a file whose length is `bytes`.
    pub fn append(&mut self, name: &str, bytes: u64, input: impl Read) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_path(name)?;
        header.set_entry_type(EntryType::Regular);
        header.set_size(bytes);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(self.created_s);
        header.set_cksum();

        let mut hashed =
            Hashed { input, hash: Context::new(&SHA256), progress: &mut self.progress };
        self.builder.append(&header, &mut hashed)?;
        hashed.record(name, &mut self.checksums);
        Ok(())
    }

    /// Ends the archive with the checksums of its files.
    pub fn finish(mut self) -> io::Result<()> {
        let checksums = self.checksums.clone();
        self.append(CHECKSUMS, checksums.len() as u64, checksums.as_bytes())?;
        self.builder.into_inner()?.flush()
    }
}

/// Reads an archive once, from its start to its end.
pub struct ArchiveReader<R> {
    input: R,
    checksums: String,
    progress: OnBytes,
}

/// The message for an archive with the defect `what`.
pub fn damaged(what: impl std::fmt::Display) -> String {
    format!("the archive is damaged: {what}")
}

fn read_error(error: io::Error) -> String {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => damaged("it ends too early"),
        // These come from the decompression.
        io::ErrorKind::InvalidInput | io::ErrorKind::InvalidData => damaged(error),
        _ => format!("cannot read the archive: {error}"),
    }
}

impl<R: Read + Send> ArchiveReader<R> {
    /// Reads the manifest. Its checksum is verified with all others, at the end.
    pub fn open(input: R, progress: OnBytes) -> Result<(Self, Manifest)> {
        let mut reader = ArchiveReader { input, checksums: String::new(), progress };
        let is_manifest =
            |(name, bytes): &(String, u64)| name == MANIFEST && *bytes <= MANIFEST_BYTES_MAX;
        let (name, bytes) = reader.header()?.filter(is_manifest).ok_or(
            "the input is damaged, or is no archive of `rookeeper backup`; \
             decompress it first if it has another compression than gzip",
        )?;
        let mut json = Vec::new();
        reader.content(&name, bytes, |input| input.read_to_end(&mut json).map_err(read_error))?;
        Ok((reader, Manifest::parse(&json)?))
    }

    /// Passes each data file to `consume`, and then verifies the checksums and the archive's end.
    pub fn read_files(
        mut self,
        mut consume: impl FnMut(&str, &mut (dyn Read + Send)) -> Result<()>,
    ) -> Result<()> {
        let bytes = loop {
            let header = self.header()?;
            match header.ok_or_else(|| damaged("a file header or SHA256SUMS is missing"))? {
                (name, bytes) if name == CHECKSUMS => break bytes,
                (name, bytes) => self.content(&name, bytes, |input| consume(&name, input))?,
            };
        };

        let computed = self.checksums.clone();
        let mut stored = Vec::new();
        self.content(CHECKSUMS, bytes, |input| {
            input.take(computed.len() as u64 + 1).read_to_end(&mut stored).map_err(read_error)
        })?;
        if stored != computed.as_bytes() {
            let stored = String::from_utf8_lossy(&stored);
            let line = computed.lines().find(|line| !stored.contains(line));
            let name = line.and_then(|line| line.split_once("  ")).map_or(CHECKSUMS, |it| it.1);
            return Err(damaged(format_args!("{name} fails its SHA-256 checksum")));
        }

        self.skip_zeros(2 * BLOCK_BYTES)?;
        // Tape tools pad an archive with zeros. Anything else may be a second archive.
        let mut rest = io::BufReader::new(self.input).bytes();
        match rest.find(|byte| !matches!(byte, Ok(0))).transpose().map_err(read_error)? {
            Some(_) => Err(damaged("it has data after its end")),
            None => Ok(()),
        }
    }

    /// The name and length of the next file, or `None` if the block is no valid header of one.
    fn header(&mut self) -> Result<Option<(String, u64)>> {
        let mut header = Header::new_old();
        self.input.read_exact(header.as_mut_bytes()).map_err(read_error)?;
        let mut expected = header.clone();
        expected.set_cksum();
        let is_valid = expected.as_bytes() == header.as_bytes() && header.entry_type().is_file();
        let name = String::from_utf8_lossy(&header.path_bytes()).into_owned();
        let is_valid = is_valid && name.bytes().all(|byte| byte.is_ascii_graphic());
        Ok(header.size().ok().filter(|_| is_valid).map(|bytes| (name, bytes)))
    }

    fn content<T>(
        &mut self,
        name: &str,
        bytes: u64,
        consume: impl FnOnce(&mut (dyn Read + Send)) -> Result<T>,
    ) -> Result<()> {
        let input = self.input.by_ref().take(bytes);
        let mut hashed =
            Hashed { input, hash: Context::new(&SHA256), progress: &mut self.progress };
        consume(&mut hashed)?;
        io::copy(&mut hashed, &mut io::sink()).map_err(read_error)?;
        if hashed.input.limit() > 0 {
            return Err(read_error(io::ErrorKind::UnexpectedEof.into()));
        }
        hashed.record(name, &mut self.checksums);
        self.skip_zeros((BLOCK_BYTES - bytes % BLOCK_BYTES) % BLOCK_BYTES)
    }

    fn skip_zeros(&mut self, count: u64) -> Result<()> {
        let mut padding = Vec::new();
        self.input.by_ref().take(count).read_to_end(&mut padding).map_err(read_error)?;
        if (padding.len() as u64) < count {
            return Err(read_error(io::ErrorKind::UnexpectedEof.into()));
        }
        match padding.iter().all(|byte| *byte == 0) {
            true => Ok(()),
            false => Err(damaged("its padding is not zero")),
        }
    }
}
