//! `doctor` tries a recovery while a server changes the files.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use base::Zxid;

use super::{at, create, layout, log, only, snapshot};
use crate::disk::fake::FakeDisk;
use crate::disk::{Access, Disk, DiskFile, Entry};
use crate::{DataDirectory, DirectoryOptions, LogOptions, RecoveryOptions, recover};

/// A disk on which a server starts its second log just after the reader has listed the logs.
#[derive(Debug)]
struct RollingDisk {
    disk: FakeDisk,
    server: Mutex<Option<DataDirectory>>,
}

fn write_log(directory: &DataDirectory, zxid: i64) {
    let options = LogOptions { preallocate_bytes: 8192, force_sync: true };
    let mut log = directory.log_writer(options).with_last_zxid(Zxid(zxid - 1));
    log.append(only(zxid), &create(zxid)).unwrap();
    log.sync().unwrap();
    log.roll().unwrap();
}

impl Disk for RollingDisk {
    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        // The scan ends with a search for `initialize` in this folder.
        if let Some(server) = self.server.lock().unwrap().take_if(|_| dir == Path::new("/data")) {
            write_log(&server, 2);
        }
        self.disk.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir(dir)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn DiskFile>> {
        self.disk.open(path, access)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.disk.create(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }
}

#[test]
fn a_log_that_is_newer_than_the_listing_is_not_lost() {
    for log_dir in ["/data", "/logs"] {
        let disk = FakeDisk::new();
        let options = DirectoryOptions {
            data_dir: "/data".into(),
            data_log_dir: log_dir.into(),
            autocreate: true,
        };
        let server = DataDirectory::open_on(Arc::new(disk.clone()), &options).unwrap();
        server.recover(&RecoveryOptions::default(), &mut |_| {}).unwrap();
        write_log(&server, 1);

        let layout = server.layout().clone();
        let rolling = RollingDisk { disk, server: Mutex::new(Some(server)) };
        let recovered = recover(&rolling, &layout, &RecoveryOptions::default(), &mut |_| {});

        assert!(rolling.disk.paths().contains(&layout.log(Zxid(2))), "{log_dir}");
        assert_eq!(recovered.unwrap().tree.last_zxid(), Zxid(1), "{log_dir}");
    }
}

#[test]
fn an_unfinished_file_may_vanish_during_the_recovery() {
    let disk = FakeDisk::new();
    let unfinished = at("unfinished.snapshot.3");
    disk.create_dir(&layout().snap_dir).unwrap();
    disk.create(&at("snapshot.2")).unwrap().write_at(&snapshot(2), 0).unwrap();
    disk.create(&at("log.1")).unwrap().write_at(&log((1..=3).map(create)), 0).unwrap();
    disk.create(&unfinished).unwrap();

    let mut has_vanished = false;
    let mut finish_snapshot = |_| has_vanished |= disk.remove(&unfinished).is_ok();
    let recovered = recover(&disk, &layout(), &RecoveryOptions::default(), &mut finish_snapshot);

    assert!(has_vanished);
    assert_eq!(recovered.unwrap().tree.last_zxid(), Zxid(3));
}
