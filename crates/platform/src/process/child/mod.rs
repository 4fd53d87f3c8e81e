//! Child processes that never outlive this one, even if it is killed.
//!
//! The parent starts a program that calls [`run_guarded`], and holds a [`Guard`] for it. Each
//! system needs one of the two: Linux has the parent-death signal, Windows has job objects, and on
//! other systems a watcher process notices that a pipe from the parent has closed.
//!
//! A [`ProcessTree`] has the watcher on Linux too. The parent-death signal reaches no descendant,
//! and a change of user clears it.

mod signals;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;
#[cfg(unix)]
mod unix_signals;
#[cfg(unix)]
mod unix_tree;

pub use self::signals::{JobSignal, JobSignals};
#[cfg(windows)]
pub use self::system::ProcessTree;
pub use self::system::{Guard, detach, exit_code, run_guarded, unread_output_bytes, was_killed};
#[cfg(unix)]
pub use self::unix_tree::ProcessTree;
