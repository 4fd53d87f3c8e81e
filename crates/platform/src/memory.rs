//! The memory of the machine, and the limit and usage of this process.

use std::cell::Cell;
use std::path::Path;
use std::{fs, io};

/// Reads a file of Linux's `/proc` or `/sys`.
fn read_table(path: &Path) -> Option<String> {
    cfg!(linux).then(|| fs::read_to_string(path))?.ok()
}

/// The machine's memory.
#[must_use]
#[allow(unsafe_code, reason = "rustix lacks `sysconf`")]
pub fn machine_bytes() -> Option<usize> {
    cfg_select! {
        linux => size(&read_table(Path::new("/proc/meminfo"))?, "MemTotal:"),
        unix => {
            // SAFETY: the call takes no pointer.
            let pages = unsafe { libc::sysconf(libc::_SC_PHYS_PAGES) };
            usize::try_from(pages).ok()?.checked_mul(rustix::param::page_size())
        }
        _ => crate::windows::machine_bytes(),
    }
}

/// The memory that is available to new programs, on Linux.
#[must_use]
pub fn available_bytes() -> Option<usize> {
    size(&read_table(Path::new("/proc/meminfo"))?, "MemAvailable:")
}

/// The machine's memory or, on Linux, a lower limit of a cgroup or of `ulimit`. Returns `None` if
/// a limit cannot be read at the moment, as when no file descriptor is free.
#[must_use]
pub fn limit_bytes() -> Option<usize> {
    let has_failed = Cell::new(false);
    let read = |path: &Path| {
        let text = cfg!(linux).then(|| fs::read_to_string(path))?;
        text.inspect_err(|error| has_failed.set(has_failed.get() || is_transient(error))).ok()
    };

    let of_machine = cfg_select! {
        linux => read(Path::new("/proc/meminfo")).and_then(|table| size(&table, "MemTotal:")),
        _ => machine_bytes(),
    };
    let limits = [of_machine, cgroup_limit(read)].into_iter();
    #[cfg(linux)]
    let limits = {
        use rustix::process::{Resource, getrlimit};
        // Linux does not enforce `RLIMIT_RSS`, but it states the intent. The other two limit
        // address space, which allocators reserve well ahead, so only half counts.
        let own = [(Resource::Rss, 1), (Resource::Data, 2), (Resource::As, 2)];
        limits.chain(own.map(|(it, part)| usize::try_from(getrlimit(it).current? / part).ok()))
    };
    limits.flatten().min().filter(|_| !has_failed.get())
}

/// True if the process or the system is out of file descriptors or of memory.
fn is_transient(error: &io::Error) -> bool {
    cfg_select! {
        unix => matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM)),
        _ => error.kind() == io::ErrorKind::OutOfMemory,
    }
}

/// Reads cgroup v1 and v2 limits. In a container the path is the host's and the limit is at the
/// root, so all ancestors are checked. In v1, `memory.stat` also has the limit of the ancestors
/// that a container cannot see, such as an ECS task.
fn cgroup_limit(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let limits = groups.lines().filter_map(|line| {
        let (controller, group) = line.split_once(':')?.1.split_once(":/")?;
        let files: &[&str] = match controller {
            "" => &["memory.max", "memory.high"],
            "memory" => &["memory.limit_in_bytes", "memory.stat"],
            _ => return None,
        };

        let root = Path::new("/sys/fs/cgroup").join(controller);
        let folders = Path::new(group).ancestors().map(|group| root.join(group));
        let paths = folders.flat_map(|folder| files.iter().map(move |file| folder.join(file)));
        paths.filter_map(|path| parse_limit(&read(&path)?)).min()
    });
    limits.min()
}

/// Parses `memory.stat`, or a file that holds only a limit.
fn parse_limit(text: &str) -> Option<usize> {
    let inherited = text.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    inherited.unwrap_or(text).trim().parse().ok()
}

/// Parses a size from a `/proc` table, in bytes.
fn size(table: &str, name: &str) -> Option<usize> {
    let (kilobytes, _) = table.split_once(name)?.1.split_once(" kB")?;
    kilobytes.trim().parse::<usize>().ok()?.checked_mul(1024)
}

/// The memory that this process uses.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// The size of the address space.
    pub virtual_bytes: usize,
    /// The part that is in memory.
    pub resident_bytes: usize,
    /// The resident part that files back, where that is known.
    file_bytes: usize,
}

/// Reads the process's memory usage.
#[derive(Debug)]
pub struct RssGauge {
    /// The file stays open, because no descriptor may be free later.
    #[cfg(linux)]
    statm: Option<fs::File>,
}

impl RssGauge {
    /// Prepares the readings.
    #[must_use]
    pub fn open() -> RssGauge {
        RssGauge {
            #[cfg(linux)]
            statm: fs::File::open("/proc/self/statm").ok(),
        }
    }

    /// The current usage, if it is available.
    #[must_use]
    pub fn read(&self) -> Option<Usage> {
        cfg_select! {
            linux => {
                let mut text = [0; 128];
                let len = crate::file::read_at(self.statm.as_ref()?, &mut text, 0).ok()?;
                let text = str::from_utf8(&text[..len]).ok()?;
                let mut pages = text.split(' ').map(str::parse::<usize>);
                let mut next = || Some(pages.next()?.ok()? * rustix::param::page_size());
                Some(Usage { virtual_bytes: next()?, resident_bytes: next()?, file_bytes: next()? })
            }
            _ => memory_stats::memory_stats().map(|it| Usage {
                virtual_bytes: it.virtual_mem,
                resident_bytes: it.physical_mem,
                file_bytes: 0,
            }),
        }
    }

    /// Resident bytes that are not file-backed and so cannot be reclaimed.
    #[must_use]
    pub fn used_bytes(&self) -> Option<usize> {
        self.read().map(|it| it.resident_bytes.saturating_sub(it.file_bytes))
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
        assert_eq!(cgroup_limit(read), expect);
    }

    #[test]
    fn smallest_limit_of_all_ancestor_cgroups_applies() {
        check("0::/\n", &[("memory.max", "max\n")], None);
        check("0::/\n", &[("memory.max", "5\n")], Some(5));
        check("0::/a/b\n", &[("a/b/memory.max", "9\n"), ("a/memory.max", "7\n")], Some(7));
        check("4:memory:/docker/1\n1:cpu:/\n", &[("memory/memory.limit_in_bytes", "3\n")], Some(3));
    }

    #[test]
    fn memory_high_counts_too() {
        let read = |path: &Path| match path.to_str()?.replace('\\', "/").as_str() {
            "/proc/self/cgroup" => Some("0::/a\n".to_owned()),
            "/sys/fs/cgroup/a/memory.max" => Some("max\n".to_owned()),
            "/sys/fs/cgroup/a/memory.high" => Some("4096\n".to_owned()),
            _ => None,
        };
        assert_eq!(cgroup_limit(read), Some(4096));
    }

    #[test]
    fn the_process_uses_a_part_of_the_machine() {
        let used = RssGauge::open().used_bytes().unwrap();
        assert!((1..machine_bytes().unwrap()).contains(&used), "{used}");
    }

    #[test]
    fn sizes_are_in_bytes() {
        assert_eq!(size("MemTotal:     8 kB\nMemFree: 1 kB\n", "MemTotal:"), Some(8192));
    }

    #[test]
    fn the_limit_of_a_hidden_v1_parent_applies() {
        let own = ("memory/memory.limit_in_bytes", "9223372036854771712\n");
        let stat = "cache 1\nhierarchical_memory_limit 512\nhierarchical_memsw_limit 1024\n";
        check("4:memory:/ecs/task/1\n", &[own, ("memory/memory.stat", stat)], Some(512));
    }
}
