//! Runs a command on a pseudoterminal.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::Child;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use harness::Runner;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

/// Limit on waiting for output.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// A command that runs on a pseudoterminal.
pub struct Terminal {
    pub keyboard: File,
    pub screen: Receiver<Vec<u8>>,
    /// Output that no expectation has consumed yet.
    pub unmatched: String,
    pub process: Child,
}

impl Terminal {
    /// Starts `rookeeper` in `home`.
    pub fn run(arguments: &[&str], home: &Path) -> Result<Terminal> {
        let mut command = Runner::rookeeper();
        command.args(arguments).current_dir(home);
        command.env("TERM", "xterm").env("HOME", home);
        command.env("EDITOR", format!("sh {}", home.join("editor").display()));

        Terminal::attach(|terminal| {
            Ok(command.stdin(terminal()?).stdout(terminal()?).stderr(terminal()?).spawn()?)
        })
    }

    /// Starts a process with `spawn`, which can open the terminal for any of its streams.
    pub fn attach(
        spawn: impl FnOnce(&dyn Fn() -> io::Result<File>) -> Result<Child>,
    ) -> Result<Terminal> {
        let controller = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
        grantpt(&controller)?;
        unlockpt(&controller)?;
        let name = ptsname(&controller, Vec::new())?;
        let path = std::ffi::OsStr::from_bytes(name.as_bytes());
        let process = spawn(&|| OpenOptions::new().read(true).write(true).open(path))?;

        let keyboard = File::from(controller);
        let mut output = keyboard.try_clone()?;
        let (shown, screen) = mpsc::channel();
        thread::spawn(move || {
            let mut bytes = [0; 4096];
            // The read fails once no process has the terminal open.
            while let Ok(count @ 1..) = output.read(&mut bytes) {
                if shown.send(bytes[..count].to_vec()).is_err() {
                    break;
                }
            }
        });
        Ok(Terminal { keyboard, screen, unmatched: String::new(), process })
    }

    /// Types `keys`, then waits for `expected` in the output after the previous match.
    /// Returns the output up to the match.
    pub fn send_and_expect(&mut self, keys: &str, expected: &str) -> Result<String> {
        self.keyboard.write_all(keys.as_bytes())?;
        loop {
            if let Some(offset) = self.unmatched.find(expected) {
                return Ok(self.unmatched.drain(..offset + expected.len()).collect());
            }
            let more = self.screen.recv_timeout(TIMEOUT);
            let more = more.with_context(|| format!("{keys:?}: {:?}", self.unmatched))?;
            self.unmatched += &String::from_utf8_lossy(&more);
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The command may already have exited.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
