//! Safe wrappers of the Win32 calls that the standard library and `winapi-util` lack.

#![allow(unsafe_code, reason = "each function wraps a system call")]

use std::fs::File;
use std::io;
use std::os::windows::io::{AsRawHandle, FromRawHandle, IntoRawHandle, OwnedHandle};
use std::ptr::null;
use std::time::Duration;

use windows_sys::Win32::Foundation::{FILETIME, GENERIC_WRITE, HANDLE, INVALID_HANDLE_VALUE};
use windows_sys::Win32::Globalization::{CP_ACP, MB_ERR_INVALID_CHARS, MultiByteToWideChar};
use windows_sys::Win32::Storage::FileSystem::{
    FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE, ReOpenFile,
};
use windows_sys::Win32::System::Console::SetConsoleCtrlHandler;
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
    JOBOBJECT_EXTENDED_LIMIT_INFORMATION, JobObjectExtendedLimitInformation,
    SetInformationJobObject,
};
use windows_sys::Win32::System::SystemInformation::{GlobalMemoryStatusEx, MEMORYSTATUSEX};
use windows_sys::Win32::System::Threading::{
    GetCurrentProcess, GetProcessTimes, INFINITE, OpenProcess, PROCESS_SYNCHRONIZE,
    PROCESS_TERMINATE, TerminateProcess, WaitForSingleObject,
};
use windows_sys::core::BOOL;

fn check(result: BOOL) -> io::Result<()> {
    if result == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// # Safety
/// `handle` is the result of a call that opens a handle, and has no other owner.
unsafe fn own(handle: HANDLE) -> io::Result<OwnedHandle> {
    if handle.is_null() || handle == INVALID_HANDLE_VALUE {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the handle is open, and the caller gives it up.
    Ok(unsafe { OwnedHandle::from_raw_handle(handle) })
}

fn size<T>() -> u32 {
    u32::try_from(size_of::<T>()).expect("Win32 structures are small")
}

/// Another process. Its id is not reused while this value exists.
pub(crate) struct ProcessHandle(OwnedHandle);

impl ProcessHandle {
    pub(crate) fn open(pid: u32) -> io::Result<ProcessHandle> {
        // SAFETY: the call takes no pointer, and returns a new handle.
        unsafe { own(OpenProcess(PROCESS_SYNCHRONIZE | PROCESS_TERMINATE, 0, pid)).map(Self) }
    }

    pub(crate) fn wait(&self) {
        // SAFETY: the handle is open.
        unsafe { WaitForSingleObject(self.0.as_raw_handle(), INFINITE) };
    }

    pub(crate) fn terminate(&self, exit_code: u8) -> io::Result<()> {
        // SAFETY: the handle is open.
        check(unsafe { TerminateProcess(self.0.as_raw_handle(), exit_code.into()) })
    }
}

/// Makes the future descendants of this process end with it, through a job object.
pub(crate) fn kill_descendants_on_exit() -> io::Result<()> {
    // SAFETY: both pointers are optional, and the call returns a new handle. It is never closed.
    let job = unsafe { own(CreateJobObjectW(null(), null())) }?.into_raw_handle();
    let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
    limits.BasicLimitInformation.LimitFlags = JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE;
    let class = JobObjectExtendedLimitInformation;
    let bytes = size::<JOBOBJECT_EXTENDED_LIMIT_INFORMATION>();
    // SAFETY: the pointer refers to a structure of that class and size.
    check(unsafe { SetInformationJobObject(job, class, (&raw const limits).cast(), bytes) })?;
    // SAFETY: both handles are open.
    check(unsafe { AssignProcessToJobObject(job, GetCurrentProcess()) })
}

/// Makes this process, but not its children, survive Ctrl-C and Ctrl-Break.
pub(crate) fn ignore_console_events() -> io::Result<()> {
    extern "system" fn handled(_event: u32) -> BOOL {
        1
    }
    // SAFETY: the handler has the required signature, and touches no data.
    check(unsafe { SetConsoleCtrlHandler(Some(handled), 1) })
}

pub(crate) fn reopen_for_writing(file: &File) -> io::Result<File> {
    let share = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
    // SAFETY: the file is open, and the call returns a new handle.
    unsafe { own(ReOpenFile(file.as_raw_handle(), GENERIC_WRITE, share, 0)).map(File::from) }
}

pub(crate) fn cpu_time() -> Duration {
    let mut times = [FILETIME::default(); 4];
    let [start, end, kernel, user] = &mut times;
    // SAFETY: the pointers refer to four distinct values. A failure leaves them zero.
    unsafe { GetProcessTimes(GetCurrentProcess(), start, end, kernel, user) };
    let ticks = |it: &FILETIME| u64::from(it.dwHighDateTime) << 32 | u64::from(it.dwLowDateTime);
    Duration::from_micros((ticks(kernel) + ticks(user)) / 10)
}

pub(crate) fn machine_bytes() -> Option<usize> {
    let mut status = MEMORYSTATUSEX { dwLength: size::<MEMORYSTATUSEX>(), ..Default::default() };
    // SAFETY: the pointer refers to a structure that states its size.
    check(unsafe { GlobalMemoryStatusEx(&raw mut status) }).ok()?;
    status.ullTotalPhys.try_into().ok()
}

/// Decodes the system's ANSI code page, such as GBK.
pub(crate) fn decode_code_page(bytes: &[u8]) -> Option<String> {
    let len = i32::try_from(bytes.len()).ok()?;
    let mut units = vec![0; bytes.len()];

    // SAFETY: both buffers have `len` elements.
    let written = unsafe {
        MultiByteToWideChar(
            CP_ACP,
            MB_ERR_INVALID_CHARS,
            bytes.as_ptr(),
            len,
            units.as_mut_ptr(),
            len,
        )
    };
    String::from_utf16(&units[..usize::try_from(written).ok().filter(|it| *it > 0)?]).ok()
}
