//! The memory, descriptors and disk space of a server, and the check that they level off.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fmt, fs};

use anyhow::{Result, ensure};
use harness::Server;

/// A shorter run is still filling its caches and its retained snapshots after a third of the time.
const MINUTES_MIN: usize = 30;

/// What a server uses at one moment, or at most during a time.
#[derive(Clone, Copy)]
pub(crate) struct Footprint {
    resident_kib: u64,
    descriptors: u64,
    disk_kib: u64,
}

impl Footprint {
    pub(crate) fn of(server: &Server) -> Result<Footprint> {
        Ok(Footprint {
            resident_kib: server.usage()?.rss_bytes / 1024,
            descriptors: server.open_files()?.try_into()?,
            disk_kib: allocated_kib(server.data_dir())?,
        })
    }

    /// The larger value of each resource.
    pub(crate) fn max(self, other: Footprint) -> Footprint {
        Footprint {
            resident_kib: self.resident_kib.max(other.resident_kib),
            descriptors: self.descriptors.max(other.descriptors),
            disk_kib: self.disk_kib.max(other.disk_kib),
        }
    }
}

impl fmt::Display for Footprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Footprint { resident_kib, descriptors, disk_kib } = self;
        write!(f, "{resident_kib} KiB resident, {descriptors} descriptors, {disk_kib} KiB on disk")
    }
}

/// The space that the files below `folder` take.
fn allocated_kib(folder: &Path) -> Result<u64> {
    let mut total = 0;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        // A purge may have removed the file since it was listed.
        let Ok(metadata) = path.metadata() else { continue };
        total += if metadata.is_dir() { allocated_kib(&path)? } else { metadata.blocks() / 2 };
    }
    Ok(total)
}

/// The mean of each resource.
fn mean(minutes: &[Footprint]) -> Footprint {
    let of = |resource: fn(&Footprint) -> u64| {
        minutes.iter().map(resource).sum::<u64>() / minutes.len() as u64
    };
    Footprint {
        resident_kib: of(|it| it.resident_kib),
        descriptors: of(|it| it.descriptors),
        disk_kib: of(|it| it.disk_kib),
    }
}

/// Compares the mean of the last third of a run with that of the middle one, given the peak of each
/// minute. Returns the verdict.
///
/// Steady growth from zero would add two thirds. Memory may add a tenth. The other two may add a
/// quarter, because faults move the clients between the members, and the snapshots are random.
pub(crate) fn check_level(minutes: &[Footprint]) -> Result<String> {
    if minutes.len() < MINUTES_MIN {
        return Ok(format!("growth is not checked; that needs {MINUTES_MIN} minutes"));
    }

    let third = minutes.len() / 3;
    let middle = mean(&minutes[third..2 * third]);
    let last = mean(&minutes[2 * third..]);

    let is_level = last.resident_kib <= middle.resident_kib + middle.resident_kib / 10
        && last.descriptors <= middle.descriptors + middle.descriptors / 4
        && last.disk_kib <= middle.disk_kib + middle.disk_kib / 4;
    ensure!(is_level, "the server grows, from {middle} to {last}");
    Ok(format!("the server has leveled off, from {middle} to {last}"))
}

#[test]
fn growth_of_any_resource_fails_the_check() {
    let level = Footprint { resident_kib: 20_000, descriptors: 40, disk_kib: 30_000 };
    let hour = |at: &dyn Fn(u64) -> Footprint| check_level(&Vec::from_iter((0..60).map(at)));

    assert!(hour(&|minute| Footprint { disk_kib: 3000 * minute.min(10), ..level }).is_ok());
    assert!(hour(&|minute| Footprint { resident_kib: 20_000 + 200 * minute, ..level }).is_err());
    assert!(hour(&|minute| Footprint { descriptors: 38 + 2 * minute, ..level }).is_err());
    assert!(hour(&|minute| Footprint { disk_kib: 3000 * minute, ..level }).is_err());
}
