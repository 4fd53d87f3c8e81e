//! What Linux shows of other processes. Elsewhere, none is found.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use crate::file::FileId;

/// The access mode bits of `flags` in fdinfo. 0 means read-only.
const ACCESS_MODE: u32 = 0o3;

/// The state of a listening socket in `net/tcp`.
const LISTENING: &str = "0A";

/// A process, by its id. One that has ended, or may not be inspected, has empty properties.
#[derive(Clone, Copy, Debug)]
pub struct Process(pub u32);

fn root() -> io::Result<&'static Path> {
    if cfg!(linux) { Ok(Path::new("/proc")) } else { Err(io::ErrorKind::Unsupported.into()) }
}

impl Process {
    /// The ids of all processes.
    pub fn ids() -> impl Iterator<Item = u32> {
        let entries = root().and_then(fs::read_dir).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
    }

    fn path(self, name: &str) -> io::Result<PathBuf> {
        Ok(root()?.join(format!("{}/{name}", self.0)))
    }

    fn read(self, name: &str) -> io::Result<String> {
        Ok(String::from_utf8_lossy(&fs::read(self.path(name)?)?).into_owned())
    }

    /// The id of the parent.
    #[must_use]
    pub fn parent(self) -> Option<u32> {
        // The state and the parent id follow the command name, which may contain any character.
        let stat = self.read("stat").ok()?;
        stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok().filter(|it| *it != 0)
    }

    /// The name of the command.
    #[must_use]
    pub fn name(self) -> String {
        self.read("comm").unwrap_or_default().trim().to_owned()
    }

    /// The command line, with the program's name.
    #[must_use]
    pub fn arguments(self) -> Vec<String> {
        self.read("cmdline").unwrap_or_default().split_terminator('\0').map(str::to_owned).collect()
    }

    /// The environment with which the process was started.
    ///
    /// # Errors
    /// Returns an error if the process is another user's.
    pub fn environment(self) -> io::Result<BTreeMap<String, String>> {
        let text = self.read("environ")?;
        let pairs = text.split('\0').filter_map(|entry| entry.split_once('='));
        Ok(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// The path of the program, as the process sees it.
    #[must_use]
    pub fn program(self) -> Option<PathBuf> {
        self.path("exe").and_then(fs::read_link).ok()
    }

    /// True if glibc has loaded no locale for the process, whichever its variables name.
    #[must_use]
    pub fn lacks_locale(self) -> bool {
        self.read("maps").is_ok_and(|maps| !maps.contains("/locale/") && !maps.contains("musl"))
    }

    /// Opens the file or directory that `path` names for the process. Returns `None` if there is
    /// none, or if it cannot be reached from here.
    #[must_use]
    #[cfg_attr(not(linux), expect(unused_variables, reason = "no process is found"))]
    pub fn open(self, path: &Path) -> Option<File> {
        cfg_select! {
            linux => super::paths::open_as(self.0, path),
            _ => None,
        }
    }

    /// True if the process has a file of one of the directories open for writing.
    #[must_use]
    pub fn is_writing_in(self, dirs: &[PathBuf]) -> bool {
        let entries = self.path("fd").and_then(fs::read_dir);
        entries.into_iter().flatten().flatten().any(|entry| {
            let target = fs::read_link(entry.path()).unwrap_or_default();
            // Look here first: the process may have files open on a mount that hangs.
            let paths = dirs.iter().filter_map(|dir| Some(dir.join(target.file_name()?)));
            let mut own = paths.filter(|it| it.is_file()).filter_map(|it| FileId::at(&it).ok());
            own.any(|own| FileId::at(&entry.path()).is_ok_and(|open| open == own))
                && self.is_writable(&entry.file_name().to_string_lossy())
        })
    }

    /// What the descriptors of the process refer to: paths as it sees them, and sockets.
    ///
    /// # Errors
    /// Returns an error if the process is another user's.
    pub fn open_files(self) -> io::Result<BTreeSet<PathBuf>> {
        let mut files = BTreeSet::new();
        for entry in fs::read_dir(self.path("fd")?)? {
            match fs::read_link(entry?.path()) {
                Ok(file) => drop(files.insert(file)),
                // The descriptor was closed meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(files)
    }

    /// The TCP ports on which the process listens.
    ///
    /// # Errors
    /// Returns an error if the process is another user's.
    pub fn listening_ports(self) -> io::Result<BTreeSet<u16>> {
        let files = self.open_files()?;

        // The tables have the sockets of the whole network namespace. A kernel may lack IPv6.
        let tables = self.read("net/tcp")? + &self.read("net/tcp6").unwrap_or_default();
        let own_port = |line: &str| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let [_, local, _, LISTENING, _, _, _, _, _, inode, ..] = fields[..] else {
                return None;
            };
            let port = u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()?;
            files.contains(Path::new(&format!("socket:[{inode}]"))).then_some(port)
        };
        Ok(tables.lines().filter_map(own_port).collect())
    }

    fn is_writable(self, descriptor: &str) -> bool {
        let info = self.read(&format!("fdinfo/{descriptor}")).unwrap_or_default();
        let flags = info.lines().find_map(|line| line.strip_prefix("flags:"));
        let flags = flags.and_then(|octal| u32::from_str_radix(octal.trim(), 8).ok());
        flags.is_some_and(|flags| flags & ACCESS_MODE != 0)
    }
}
