//! How much memory the system lets this process have, and how much it has.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::LazyLock;

use rustix::process::{Resource, getrlimit};

/// The least of all limits, in bytes: of the machine, of each control group that the process is in, and of `ulimit`.
pub(super) static LIMIT_BYTES: LazyLock<usize> = LazyLock::new(of_process);

fn of_process() -> usize {
    let read = |path: &Path| fs::read_to_string(path).ok();
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| size(&text, "MemTotal:"));
    // Linux does nothing about the first: it says what is wanted. The others count addresses, which allocators take well ahead.
    let own = [(Resource::Rss, 1), (Resource::Data, 2), (Resource::As, 2)];
    let own = own.map(|(resource, part)| usize::try_from(getrlimit(resource).current? / part).ok());
    [machine, of_control_groups(read)].into_iter().chain(own).flatten().min().unwrap_or(usize::MAX)
}

/// Of both versions. In a container the path is the host's, and the limit stands at the root.
fn of_control_groups(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let limits = groups.lines().filter_map(|line| {
        let (controller, group) = line.split_once(':')?.1.split_once(":/")?;
        let file = match controller {
            "" => "memory.max",
            "memory" => "memory.limit_in_bytes",
            _ => return None,
        };
        let root = Path::new("/sys/fs/cgroup").join(controller);
        let limit = |group| read(&root.join(group).join(file))?.trim().parse::<usize>().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    });
    limits.min()
}

/// A size in one of the kernel's tables, in bytes.
fn size(table: &str, name: &str) -> Option<usize> {
    let (kilobytes, _) = table.split_once(name)?.1.split_once(" kB")?;
    kilobytes.trim().parse::<usize>().ok()?.checked_mul(1024)
}

/// Tells what the process has. It keeps its file open: there may be none to be had when it is asked.
#[derive(Debug)]
pub(super) struct Gauge(Option<File>);

impl Gauge {
    pub(super) fn open() -> Gauge {
        Gauge(File::open("/proc/self/statm").ok())
    }

    /// Resident bytes that the system cannot take back, as it can those of files; none where it does not tell.
    pub(super) fn used_bytes(&self) -> Option<usize> {
        let mut text = [0; 128];
        let len = self.0.as_ref()?.read_at(&mut text, 0).ok()?;
        let mut pages = str::from_utf8(&text[..len]).ok()?.split(' ').map(str::parse::<usize>);
        let (resident, of_files) = (pages.nth(1)?.ok()?, pages.next()?.ok()?);
        Some(resident.saturating_sub(of_files) * rustix::param::page_size())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(groups: &str, files: &[(&str, &str)], expect: Option<usize>) {
        let read = |path: &Path| match path.strip_prefix("/sys/fs/cgroup") {
            Ok(name) => files.iter().find(|it| name == Path::new(it.0)).map(|it| it.1.to_owned()),
            Err(_) => Some(groups.to_owned()),
        };
        assert_eq!(of_control_groups(read), expect);
    }

    #[test]
    fn the_least_limit_of_all_groups_above_counts() {
        check("0::/\n", &[("memory.max", "max\n")], None);
        check("0::/\n", &[("memory.max", "5\n")], Some(5));
        check("0::/a/b\n", &[("a/b/memory.max", "9\n"), ("a/memory.max", "7\n")], Some(7));
        check("4:memory:/docker/1\n1:cpu:/\n", &[("memory/memory.limit_in_bytes", "3\n")], Some(3));
    }

    #[test]
    fn sizes_are_in_bytes() {
        assert_eq!(size("MemTotal:     8 kB\nMemFree: 1 kB\n", "MemTotal:"), Some(8192));
    }
}
