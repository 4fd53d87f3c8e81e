//! `sync_file_range(2)`.

use std::fs::File;
use std::os::fd::AsRawFd;

/// Starts writeback of all dirty pages of the file. The next fsync reports any error, because only
/// a call that waits consumes it.
#[allow(unsafe_code, reason = "neither the standard library nor rustix has the call")]
pub(super) fn begin(file: &File) {
    // SAFETY: the call takes no pointer, and the descriptor is open as long as `file` is borrowed.
    unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE) };
}
