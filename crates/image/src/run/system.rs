//! The real container.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{self, Path};
use std::process::Command;

use rustix::fs::{Access, access};
use rustix::process::{getegid, geteuid, getgroups};

use crate::host::{Host, Metadata, Switch, User};
use crate::parent;

/// A larger file counts as unreadable.
const FILE_BYTES_MAX: u64 = 64 << 20;

const STICKY: u32 = 0o1000;

pub(super) struct System<'a> {
    /// The directory that stands for `/`. It is empty in the image.
    pub root: &'a str,
    pub scripts: &'a str,
}

impl System<'_> {
    /// Returns a command for a script of the image, or for `rookeeper`.
    pub(super) fn program(&self, name: &str) -> Command {
        Command::new(format!("{}/{name}", self.scripts))
    }

    /// Returns a command that runs its further arguments as `user`.
    pub(super) fn as_user(&self, User { uid, gid }: User, switch: Switch) -> Command {
        let (mut command, groups) = match switch {
            Switch::Capabilities => {
                // Root's own group is not passed on; those of `--group-add` are.
                let groups = getgroups().unwrap_or_default().into_iter().chain([getegid()]);
                let groups = groups.map(|it| if it.is_root() { gid } else { it.as_raw() });
                let groups = Vec::from_iter(BTreeSet::from_iter(groups).iter().map(u32::to_string));
                (Command::new("setpriv"), format!("--groups={}", groups.join(",")))
            }
            Switch::SetuidProgram => {
                (self.program(&format!("setuid/{uid}")), "--keep-groups".into())
            }
        };

        command.args([format!("--reuid={uid}"), format!("--regid={gid}"), groups]);
        command
    }
}

impl Host for System<'_> {
    fn uid(&self) -> u32 {
        geteuid().as_raw()
    }

    fn metadata(&self, path: &str) -> Option<Metadata> {
        let it = fs::metadata(path).ok()?;
        Some(Metadata {
            owner: it.uid(),
            modified: it.modified().ok()?,
            identity: (it.dev(), it.ino()),
        })
    }

    fn is_link(&self, path: &str) -> bool {
        Path::new(path).is_symlink()
    }

    fn read(&self, path: &str) -> Option<Vec<u8>> {
        let mut file = File::open(path).ok()?.take(FILE_BYTES_MAX);
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).ok()?;
        (file.limit() > 0).then_some(bytes)
    }

    fn list(&self, dir: &str) -> io::Result<Vec<String>> {
        let names = fs::read_dir(dir)?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned()));
        let mut names = names.collect::<io::Result<Vec<_>>>()?;
        names.sort();
        Ok(names)
    }

    fn can_write(&self, dir: &str) -> bool {
        let dir = path::absolute(dir).unwrap_or_default();
        let nearest = dir.ancestors().find(|it| it.symlink_metadata().is_ok());
        nearest
            .is_some_and(|it| it.is_dir() && access(it, Access::WRITE_OK | Access::EXEC_OK).is_ok())
    }

    fn can_remove(&self, file: &str) -> bool {
        let (Ok(own), Ok(dir)) = (fs::symlink_metadata(file), fs::metadata(parent(file))) else {
            return false;
        };
        self.can_write(parent(file))
            && (dir.mode() & STICKY == 0 || [0, own.uid(), dir.uid()].contains(&self.uid()))
            && !self.mount_points().iter().any(|mount| mount == file)
    }

    fn mount_points(&self) -> Vec<String> {
        let mounts = self.read_text("/proc/self/mounts").unwrap_or_default();
        mounts.lines().filter_map(|it| Some(it.split(' ').nth(1)?.replace(r"\040", " "))).collect()
    }

    fn find_switch(&self, user: User) -> Option<Switch> {
        [Switch::Capabilities, Switch::SetuidProgram].into_iter().find(|switch| {
            self.as_user(user, *switch).arg("true").output().is_ok_and(|it| it.status.success())
        })
    }
}
