//! Reads the process's memory limit and its current usage.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};

use rustix::process::{Resource, getrlimit};

/// The smallest of all limits: machine memory, each of the process's cgroups, `ulimit`, and the
/// configured limit.
pub(super) static LIMIT_BYTES: LazyLock<usize> = LazyLock::new(process_limit);

pub(super) static GAUGE: LazyLock<RssGauge> = LazyLock::new(RssGauge::open);

/// `rookeeper.memoryLimit`, in bytes.
static CONFIGURED_BYTES: OnceLock<usize> = OnceLock::new();

/// Sets the configured limit. It takes effect only if it is set before the limit is first read.
pub(crate) fn configure(limit_bytes: usize) {
    CONFIGURED_BYTES.get_or_init(|| limit_bytes);
}

/// True if the system limits this process to less than the machine's memory.
pub fn is_limited() -> bool {
    process_limit() < machine_bytes().unwrap_or(usize::MAX)
}

fn machine_bytes() -> Option<usize> {
    size(&fs::read_to_string("/proc/meminfo").ok()?, "MemTotal:")
}

fn process_limit() -> usize {
    let read = |path: &Path| fs::read_to_string(path).ok();
    // Linux does not enforce `RLIMIT_RSS`, but it states the intent. The other two limit address
    // space, which allocators reserve well ahead, so only half counts.
    let own = [(Resource::Rss, 1), (Resource::Data, 2), (Resource::As, 2)];
    let own = own.map(|(resource, part)| usize::try_from(getrlimit(resource).current? / part).ok());
    [machine_bytes(), cgroup_limit(read), CONFIGURED_BYTES.get().copied()]
        .into_iter()
        .chain(own)
        .flatten()
        .min()
        .unwrap_or(usize::MAX)
}

/// Reads cgroup v1 and v2 limits. In a container the path is the host's and the limit is at the
/// root, so all ancestors are checked.
fn cgroup_limit(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let limits = groups.lines().filter_map(|line| {
        let (controller, group) = line.split_once(':')?.1.split_once(":/")?;
        let files: &[&str] = match controller {
            "" => &["memory.max", "memory.high"],
            "memory" => &["memory.limit_in_bytes"],
            _ => return None,
        };
        let root = Path::new("/sys/fs/cgroup").join(controller);
        let folders = Path::new(group).ancestors().map(|group| root.join(group));
        let paths = folders.flat_map(|folder| files.iter().map(move |file| folder.join(file)));
        paths.filter_map(|path| read(&path)?.trim().parse::<usize>().ok()).min()
    });
    limits.min()
}

/// Parses a size from a `/proc` table, in bytes.
fn size(table: &str, name: &str) -> Option<usize> {
    let (kilobytes, _) = table.split_once(name)?.1.split_once(" kB")?;
    kilobytes.trim().parse::<usize>().ok()?.checked_mul(1024)
}

/// Reads the process's memory usage. The file stays open, because no descriptor may be free later.
#[derive(Debug)]
pub(super) struct RssGauge(Option<File>);

impl RssGauge {
    fn open() -> RssGauge {
        RssGauge(File::open("/proc/self/statm").ok())
    }

    /// Resident bytes that are not file-backed and so cannot be reclaimed. `None` if unavailable.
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
        let read = |path: &Path| match path.to_str()? {
            "/proc/self/cgroup" => Some("0::/a\n".to_owned()),
            "/sys/fs/cgroup/a/memory.max" => Some("max\n".to_owned()),
            "/sys/fs/cgroup/a/memory.high" => Some("4096\n".to_owned()),
            _ => None,
        };
        assert_eq!(cgroup_limit(read), Some(4096));
    }

    #[test]
    fn sizes_are_in_bytes() {
        assert_eq!(size("MemTotal:     8 kB\nMemFree: 1 kB\n", "MemTotal:"), Some(8192));
    }
}
