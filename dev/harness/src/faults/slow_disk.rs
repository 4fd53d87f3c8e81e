//! Delays a server's fsyncs with an `LD_PRELOAD` library. strace can do this too, but it also slows
//! reads by five to ten times.

use std::fs;
use std::process::Command;

use crate::Settings;

/// No fsync returns while a file of this name is in the server's [folder](Settings::folder). If
/// it has content, that holds only for the paths that contain it.
pub const STALL_FILE: &str = "fsync.stalled";

/// Each fsync takes two seconds more while a file of this name is in the server's folder.
pub const SLOW_FILE: &str = "fsync.slow";

/// Adds `delay_us` microseconds to every fsync and fdatasync of the server, and enables
/// [`STALL_FILE`] and [`SLOW_FILE`].
///
/// # Panics
/// Panics if the library cannot be compiled.
#[must_use]
pub fn with_fsync_delay(mut settings: Settings, delay_us: u32) -> Settings {
    let library = settings.folder.join("slow_disk.so");
    let mut cc = Command::new("cc");
    cc.args(["-shared", "-fPIC", &format!("-DDELAY_US={delay_us}"), "-o"]).arg(&library);
    cc.arg(format!("-DSTALL_FILE=\"{STALL_FILE}\""));
    cc.arg(format!("-DSLOW_FILE=\"{SLOW_FILE}\""));
    cc.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/src/faults/slow_disk.c"));
    let made = fs::create_dir_all(&settings.folder).and_then(|()| cc.status());
    assert!(made.as_ref().is_ok_and(|status| status.success()), "{cc:?}: {made:?}");
    settings.env.push(("LD_PRELOAD".into(), library.display().to_string()));
    settings
}
