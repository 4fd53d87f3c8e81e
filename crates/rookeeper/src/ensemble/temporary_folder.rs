//! The folder of a temporary ensemble, which is removed even if the supervisor is killed.
//!
//! A process of its own creates the folder, and removes it when its input ends. The supervisor and
//! each member hold that pipe open, so no server can still write there.

use std::io::{self, PipeWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use platform::file::create_temporary_dir;

/// Ends the path in the holder's output. No path contains it.
const PATH_END: u8 = 0;

pub(super) struct TemporaryFolder {
    path: PathBuf,
    holder: Child,
    claim: PipeWriter,
}

impl TemporaryFolder {
    pub(super) fn create() -> io::Result<TemporaryFolder> {
        let (input, claim) = io::pipe()?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["ensemble", "--hold-folder"]).stdin(input).stdout(Stdio::piped());
        // In its own process group, it survives a signal to the group of a test.
        platform::process::detach(&mut command);
        let mut holder = command.spawn()?;

        let mut path = Vec::new();
        if let Some(output) = holder.stdout.take() {
            let bytes = io::BufReader::new(output).bytes().map_while(Result::ok);
            path.extend(bytes.take_while(|byte| *byte != PATH_END));
        }

        match String::from_utf8(path) {
            Ok(path) if !path.is_empty() => {
                Ok(TemporaryFolder { path: path.into(), holder, claim })
            }
            _ => Err(io::Error::other("cannot create a temporary folder; check TMPDIR")),
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns a handle for a member to inherit. The folder stays until the last one is closed.
    pub(super) fn claim(&self) -> io::Result<PipeWriter> {
        self.claim.try_clone()
    }

    /// Waits for the removal. All members must have been dropped.
    pub(super) fn remove(self) -> io::Result<()> {
        let TemporaryFolder { path, mut holder, claim } = self;
        drop(claim);
        if holder.wait()?.success() {
            return Ok(());
        }

        std::fs::remove_dir_all(&path)
            .map_err(|error| io::Error::other(format!("cannot remove {}: {error}", path.display())))
    }
}

/// The program of the holder.
pub(super) fn hold() -> io::Result<()> {
    // A test runner may send its signal to every process below it.
    platform::signal::on_termination(|| ())?;
    let folder = create_temporary_dir("rookeeper-")?;

    let mut output = io::stdout();
    output.write_all(folder.path().as_os_str().as_encoded_bytes())?;
    output.write_all(&[PATH_END])?;
    output.flush()?;

    io::copy(&mut io::stdin(), &mut io::sink())?;
    folder.close()
}
