//! The CRLs in use. Concurrent handshakes share one fetch and one parse of each (single flight).

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use percent_encoding::percent_decode_str;
use x509_parser::prelude::X509Certificate;

use super::crl::Crl;
use super::download::Download;
use super::fetch::{self, run_until};
use crate::store::FILE_BYTES_MAX;

/// How long a CRL is reused, as in Java.
const CACHE_TIME: Duration = Duration::from_secs(30);
const ENTRIES_MAX: usize = 64;
const BYTES_MAX: usize = 16 << 20;

/// The modification time and the length of a file.
type FileVersion = (SystemTime, u64);

#[derive(Debug)]
struct Entry {
    url: String,
    /// The certificate that the signature was checked against.
    issuer: Vec<u8>,
    version: Option<FileVersion>,
    created: Instant,
    crl: OnceLock<Result<Arc<Crl>, String>>,
}

/// The entries, newest first.
#[derive(Debug, Default)]
pub(super) struct CrlCache(Mutex<VecDeque<Arc<Entry>>>);

impl CrlCache {
    /// Returns `issuer`'s CRL. A caller that joins a pending fetch shares that fetch's deadline.
    pub(super) fn get(
        &self,
        url: &str,
        issuer: &X509Certificate<'_>,
        deadline: Instant,
    ) -> Result<Arc<Crl>, String> {
        let path = file_path(url);
        let version = path.clone().map(|path| read_version(path, deadline)).transpose();
        let entry = self.find_or_add(url, issuer.as_raw(), version.map_err(|it| it.to_string())?);

        let crl = entry.crl.get_or_init(|| {
            let download = match path {
                Some(path) => read_file(path, deadline),
                None => fetch::http(url, None, deadline),
            };
            let download = download.map_err(|error| error.to_string())?;
            Ok(Arc::new(Crl::parse(&download.bytes, issuer)?))
        });

        self.evict();
        crl.clone()
    }

    fn find_or_add(&self, url: &str, issuer: &[u8], version: Option<FileVersion>) -> Arc<Entry> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|entry| {
            entry.created.elapsed() < CACHE_TIME && (entry.url != url || entry.version == version)
        });
        if let Some(entry) = entries.iter().find(|it| it.url == url && it.issuer == issuer) {
            return entry.clone();
        }

        let url = url.into();
        let issuer = issuer.into();
        let created = Instant::now();
        let entry = Arc::new(Entry { url, issuer, version, created, crl: OnceLock::new() });
        entries.push_front(entry.clone());
        entries.truncate(ENTRIES_MAX);
        entry
    }

    /// Drops failures, and the oldest CRLs beyond the size limit.
    fn evict(&self) {
        let mut bytes = 0;
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|entry| match entry.crl.get() {
            None => true,
            Some(Err(_)) => false,
            Some(Ok(crl)) => {
                bytes += crl.size_bytes();
                bytes <= BYTES_MAX
            }
        });
    }
}

/// The path that a `file:` URL names.
fn file_path(url: &str) -> Option<PathBuf> {
    let mut prefixes = ["file://localhost", "file://", "file:"].into_iter();
    let path = prefixes.find_map(|prefix| url.strip_prefix(prefix))?;
    Some(percent_decode_str(path).decode_utf8_lossy().into_owned().into())
}

fn read_version(path: PathBuf, deadline: Instant) -> io::Result<FileVersion> {
    let metadata = run_until(deadline, move || fs::metadata(path))?;
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    Ok((metadata.modified()?, metadata.len()))
}

fn read_file(path: PathBuf, deadline: Instant) -> io::Result<Download> {
    run_until(deadline, move || {
        let mut file = File::open(path)?;
        Download::read(FILE_BYTES_MAX, deadline, |chunk| file.read(chunk))
    })
}
