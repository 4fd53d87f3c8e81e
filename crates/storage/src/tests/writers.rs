//! The record of writers: its lookups, its bounds, and what happens to it under faults (C-212).

use std::sync::Arc;

use base::{SessionId, Zxid};

use super::{at, flip, layout};
use crate::{
    DataDirectory, DirectoryOptions, Disk, FakeDisk, WRITERS_FILE, Writer, WriterEnd, Writers,
    WritersError, WritersFile, read_writers,
};

fn start(disk: &FakeDisk, recovered: i64) -> WritersFile {
    let (data_dir, data_log_dir) = ("/data".into(), "/data".into());
    let options = DirectoryOptions { data_dir, data_log_dir, autocreate: true };
    let directory = DataDirectory::open_on(Arc::new(disk.clone()), &options).unwrap();
    WritersFile::new(&directory, Zxid(recovered))
}

fn open(session: i64, host: u8) -> Writer {
    Writer {
        session: SessionId(session),
        member: 1,
        address: ([127, 0, 0, host], 5000).into(),
        identities: vec!["digest:a b\n%41\u{9b}é".to_owned(), "sasl:".to_owned()],
        after: Zxid::ZERO,
        first_xid: 1,
        end: None,
    }
}

fn closed(session: i64, host: u8, zxid: i64) -> Writer {
    let end = WriterEnd { zxid: Zxid(zxid), last_xid: Some(5), has_pending: false };
    Writer { end: Some(end), ..open(session, host) }
}

fn read(disk: &FakeDisk) -> Writers {
    let mut writers = Writers::default();
    writers.add(&read_writers(disk, &layout()).unwrap()).unwrap();
    writers
}

fn sessions(disk: &FakeDisk) -> Vec<i64> {
    let writers = read(disk);
    (0..1000).filter(|id| writers.find(SessionId(*id), Zxid(1), 1).is_some()).collect()
}

#[test]
fn a_session_that_moves_is_exact_only_with_the_record_of_its_new_member() {
    let (first, second) = (FakeDisk::new(), FakeDisk::new());
    let (old, new) = (closed(-7, 1, 10), Writer { member: 2, after: Zxid(12), ..open(-7, 2) });
    start(&first, 0).append(&[open(-7, 1), old.clone()]).unwrap();
    start(&second, 0).append(std::slice::from_ref(&new)).unwrap();
    let find = |writers: &Writers, zxid, cxid| {
        let found = writers.find(SessionId(-7), Zxid(zxid), cxid).unwrap();
        (found.writer.clone(), found.is_exact)
    };
    let mut writers = read(&first);
    assert_eq!(find(&writers, 13, 2), (old.clone(), false));
    assert_eq!(find(&writers, 9, 6), (old.clone(), false));
    writers.add(&read(&second).to_bytes(|_| true)).unwrap();
    assert_eq!(find(&writers, 10, 2), (old, true));
    assert_eq!(find(&writers, 13, 2), (new.clone(), true));
    // An expiry has the cxid 0.
    assert_eq!(find(&writers, 14, 0), (new, false));
}

#[test]
fn a_start_ends_the_writers_of_the_previous_run() {
    let disk = FakeDisk::new();
    start(&disk, 0).append(&[open(1, 1)]).unwrap();
    start(&disk, 8).purge().unwrap();
    let is_exact = |zxid| read(&disk).find(SessionId(1), Zxid(zxid), 3).unwrap().is_exact;
    assert_eq!([8, 9].map(is_exact), [true, false]);
}

#[test]
fn closed_writers_go_with_their_logs() {
    let disk = FakeDisk::new();
    let mut file = start(&disk, 0);
    disk.put(&at("log.1"), b"");
    disk.put(&at("log.9"), b"");
    file.append(&[open(1, 1), open(2, 1), closed(2, 1, 8), closed(3, 1, 9)]).unwrap();
    file.purge().unwrap();
    assert_eq!(sessions(&disk), [1, 2, 3]);
    disk.remove(&at("log.1")).unwrap();
    file.purge().unwrap();
    assert_eq!(sessions(&disk), [1, 3]);
}

#[test]
fn a_storm_of_sessions_stays_within_the_limit_and_spares_other_hosts() {
    let disk = FakeDisk::new();
    let mut file = start(&disk, 0);
    file.bytes_max = 40_000;
    file.append(&[closed(1, 1, 5), open(2, 2)]).unwrap();
    for session in 3..1000 {
        file.append(&[open(session, 2), closed(session, 2, 5)]).unwrap();
        assert!(disk.content(&at(WRITERS_FILE)).unwrap().len() <= 40_000);
    }
    let kept = sessions(&disk);
    assert_eq!(kept, [1, 2].into_iter().chain(kept[2]..1000).collect::<Vec<_>>());
    assert!((500..900).contains(&kept[2]), "{kept:?}");
}

#[test]
fn damage_loses_only_its_lines_and_a_later_version_is_left_alone() {
    let (disk, path) = (FakeDisk::new(), at(WRITERS_FILE));
    start(&disk, 0).append(&[open(1, 1), open(2, 1), open(3, 1)]).unwrap();
    disk.put(&path, &super::cut(flip(disk.content(&path).unwrap(), 35), 3));
    assert_eq!(sessions(&disk), [2]);
    start(&disk, 5).append(&[open(4, 1)]).unwrap();
    assert_eq!(sessions(&disk), [2, 4]);

    let later = b"rookeeper.writers 2\nunknown";
    disk.put(&path, later);
    assert!(start(&disk, 5).append(&[open(5, 1)]).is_err());
    assert_eq!(disk.content(&path).unwrap(), later);
    assert_eq!(Writers::default().add(later), Err(WritersError::Version(2)));
}
