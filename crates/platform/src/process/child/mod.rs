//! Child processes that never outlive this one, even if it is killed.
//!
//! The parent starts a program that calls [`run_guarded`], and holds a [`Guard`] for it. Each
//! system needs one of the two: Linux has the parent-death signal, Windows has job objects, and on
//! other systems a watcher process notices that a pipe from the parent has closed.

#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

pub use self::system::{Guard, ProcessTree, detach, exit_code, run_guarded, unread_output_bytes};
