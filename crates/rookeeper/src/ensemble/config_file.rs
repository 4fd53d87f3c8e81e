//! The `zoo.cfg` of a member, which its server rewrites whenever the members change.

use std::path::PathBuf;
use std::{fs, io};

pub(super) struct ConfigFile {
    pub(super) path: PathBuf,
    /// The file in `dataDir` that would supersede the initial content.
    pub(super) record: PathBuf,
    /// The content with the members that the command line asks for.
    pub(super) initial: String,
}

impl ConfigFile {
    /// Writes the initial content, and discards each other record of the members.
    pub(super) fn reset(&self) -> io::Result<()> {
        for path in [&self.path.with_extension("cfg.dynamic.next"), &self.record] {
            match fs::remove_file(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        fs::write(&self.path, &self.initial)
    }

    /// A removed server would refuse to start. With the initial content it follows the leader
    /// without a vote, and can be added again.
    pub(super) fn reset_if_removed(&self, id: u16) -> io::Result<()> {
        let own = format!("server.{id}=");
        match self.read_dynamic_file() {
            Some(members) if !members.lines().any(|line| line.starts_with(&own)) => self.reset(),
            _ => Ok(()),
        }
    }

    /// The server itself reports a file that is unreadable.
    fn read_dynamic_file(&self) -> Option<String> {
        let text = fs::read_to_string(&self.path).ok()?;
        let path = text.lines().find_map(|line| line.strip_prefix("dynamicConfigFile="))?;
        fs::read_to_string(self.path.with_file_name(path.rsplit('/').next()?)).ok()
    }
}
