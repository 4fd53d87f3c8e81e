//! `sync_file_range(2)`.

use std::fs::File;
use std::os::fd::AsRawFd;

/// Has the kernel begin to write all that is dirty of the file. What fails is left for the next sync to report: only a call that waits
/// would take the error away.
#[allow(unsafe_code, reason = "neither the standard library nor rustix has the call")]
pub(super) fn begin(file: &File) {
    // SAFETY: the call takes no pointer, and the descriptor is open as long as `file` is borrowed.
    unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE) };
}
