//! The standard streams, and the terminal that they may be.

use std::fs::File;
use std::io::{self, Read};
#[cfg(unix)]
pub use std::os::fd::AsFd as Stream;
#[cfg(windows)]
pub use std::os::windows::io::AsHandle as Stream;

#[cfg(unix)]
use rustix::termios::{self, LocalModes, OptionalActions};
#[cfg(windows)]
use winapi_util::{HandleRef, console};
#[cfg(windows)]
use windows_sys::Win32::System::Console::{
    ENABLE_ECHO_INPUT, ENABLE_LINE_INPUT, ENABLE_VIRTUAL_TERMINAL_PROCESSING,
};

/// The keys that end typed input.
pub const END_OF_INPUT: &str = if cfg!(windows) { "Ctrl-Z" } else { "Ctrl-D" };

/// Duplicates a standard stream, for access without its buffer.
///
/// # Errors
/// Returns an error if the process has too many open files.
pub fn duplicate(stream: &impl Stream) -> io::Result<File> {
    cfg_select! {
        unix => stream.as_fd().try_clone_to_owned().map(File::from),
        _ => stream.as_handle().try_clone_to_owned().map(File::from),
    }
}

/// True if a standard stream is a regular file.
pub fn is_file(stream: &impl Stream) -> bool {
    duplicate(stream).is_ok_and(|file| {
        cfg_select! {
            unix => file.metadata().is_ok_and(|it| it.is_file()),
            _ => winapi_util::file::typ(&file).is_ok_and(|it| it.is_disk()),
        }
    })
}

/// The height of the terminal on stdout, if it reports one.
#[must_use]
pub fn rows() -> Option<usize> {
    terminal_size::terminal_size_of(io::stdout()).map(|(_, height)| height.0.into())
}

/// Makes the console interpret escape sequences.
#[cfg(windows)]
pub(crate) fn enable_escape_sequences() {
    for stream in [HandleRef::stdout(), HandleRef::stderr()] {
        // A stream that is redirected has no mode.
        let _ = console::mode(&stream)
            .and_then(|mode| console::set_mode(&stream, mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING));
    }
}

#[cfg(unix)]
fn is_in_foreground() -> io::Result<bool> {
    Ok(termios::tcgetpgrp(io::stdin())? == rustix::process::getpgrp())
}

/// While this value exists, the terminal on stdin passes on each key at once, without an echo.
pub struct SingleKeys {
    #[cfg(unix)]
    saved: termios::Termios,
    #[cfg(windows)]
    saved: u32,
}

impl SingleKeys {
    /// Returns `None` without a terminal, and in a background job, which the change would stop.
    #[must_use]
    pub fn enable() -> Option<SingleKeys> {
        cfg_select! {
            unix => {
                let saved = is_in_foreground().ok()?.then(|| termios::tcgetattr(io::stdin()))?.ok()?;
                let mut single = saved.clone();
                single.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
                termios::tcsetattr(io::stdin(), OptionalActions::Now, &single).ok()?;
            }
            _ => {
                let saved = console::mode(HandleRef::stdin()).ok()?;
                let single = saved & !(ENABLE_LINE_INPUT | ENABLE_ECHO_INPUT);
                console::set_mode(HandleRef::stdin(), single).ok()?;
            }
        }
        Some(SingleKeys { saved })
    }
}

impl Drop for SingleKeys {
    fn drop(&mut self) {
        // It fails only if the terminal is gone.
        let _ = cfg_select! {
            unix => termios::tcsetattr(io::stdin(), OptionalActions::Now, &self.saved),
            _ => console::set_mode(HandleRef::stdin(), self.saved),
        };
    }
}

/// Reads the terminal on stdin only while this program is its foreground job. A read in the
/// background would stop the program with SIGTTIN.
pub struct ForegroundInput;

impl Read for ForegroundInput {
    #[cfg(unix)]
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        const POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(50);
        while !is_in_foreground()? || rustix::io::ioctl_fionread(io::stdin())? == 0 {
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(rustix::io::read(io::stdin(), buffer)?)
    }

    #[cfg(windows)]
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        io::stdin().read(buffer)
    }
}
