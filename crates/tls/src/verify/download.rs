//! The memory of CRLs and OCSP responses that are being read. A process holds one large download
//! at a time. Small ones never wait, so a silent server delays no other lookup.

use std::io::{self, ErrorKind};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Instant;

pub(super) const SMALL_BYTES_MAX: usize = 256 << 10;

static IS_TAKEN: Mutex<bool> = Mutex::new(false);
static RELEASED: Condvar = Condvar::new();

/// The right to hold a large download.
struct LargePermit;

impl LargePermit {
    fn acquire(deadline: Instant) -> io::Result<Self> {
        let left = deadline.saturating_duration_since(Instant::now());
        let is_taken = IS_TAKEN.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = RELEASED.wait_timeout_while(is_taken, left, |is_taken| *is_taken);
        let (mut is_taken, _) = waited.unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(&mut *is_taken, true) {
            return Err(io::Error::other("timed out while another large CRL was loading"));
        }
        Ok(Self)
    }
}

impl Drop for LargePermit {
    fn drop(&mut self) {
        *IS_TAKEN.lock().unwrap_or_else(PoisonError::into_inner) = false;
        RELEASED.notify_one();
    }
}

#[derive(Default)]
pub(super) struct Download {
    pub(super) bytes: Vec<u8>,
    permit: Option<LargePermit>,
}

impl Download {
    /// Calls `read` until it returns 0.
    pub(super) fn read(
        bytes_max: usize,
        deadline: Instant,
        mut read: impl FnMut(&mut [u8]) -> io::Result<usize>,
    ) -> io::Result<Self> {
        let mut download = Self::default();
        let mut chunk = [0; 16 << 10];
        loop {
            let length = match read(&mut chunk) {
                Ok(0) => return Ok(download),
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                result => result?,
            };

            let total = download.bytes.len() + length;
            if total > bytes_max {
                return Err(io::Error::other(format!("larger than {} KiB", bytes_max >> 10)));
            }
            if total > SMALL_BYTES_MAX && download.permit.is_none() {
                download.permit = Some(LargePermit::acquire(deadline)?);
                // Growing in steps would leave copies behind. Untouched pages cost nothing.
                download.bytes.reserve_exact(bytes_max - download.bytes.len());
            }

            download.bytes.extend_from_slice(&chunk[..length]);
        }
    }
}
