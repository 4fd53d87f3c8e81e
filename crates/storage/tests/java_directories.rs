//! Recovery of directories that Apache ZooKeeper 3.8.6 and 3.9.5 wrote under load. All have fuzzy
//! snapshots, and two were ended by `kill -9`. Most of the padding after the last log entry is
//! trimmed.

use std::fs;
use std::path::{Path, PathBuf};

use base::Zxid;
use storage::{
    Case, FileName, Layout, RealDisk, Recovered, RecoveryOptions, recover, valid_snapshots,
};
use tempfile::TempDir;

/// Each directory, with the last zxid and digest that its Java server reports after a restart.
const WRITTEN_BY_JAVA: [(&str, i64, u64); 4] = [
    ("java-3.8", 0x5c, 65_252_354_824),
    ("java-3.9", 0x7c, 99_944_842_772),
    ("java-3.9-gz", 0x5e, 78_522_715_437),
    ("java-3.9-snappy", 0x5e, 65_863_580_425),
];

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name)
}

/// Copies a fixture, because recovery writes to the directory.
fn copy_of(name: &str) -> TempDir {
    let copy = tempfile::tempdir().expect("a directory");
    let version_2 = copy.path().join("version-2");
    fs::create_dir(&version_2).expect("a directory");
    for file in fs::read_dir(fixture(name).join("version-2")).expect("a fixture") {
        let file = file.expect("a file");
        fs::copy(file.path(), version_2.join(file.file_name())).expect("a copy");
    }
    copy
}

fn start(dir: &Path) -> Recovered {
    let options = RecoveryOptions::default();
    recover(&RealDisk, &Layout::new(dir, dir), &options, &mut |_| {}).expect("recovery succeeds")
}

#[test]
fn recovery_matches_java() {
    for (name, zxid, digest) in WRITTEN_BY_JAVA {
        let recovered = start(copy_of(name).path());
        assert_eq!(recovered.tree.last_zxid(), Zxid(zxid), "{name}");
        assert_eq!(recovered.tree.digest(), digest, "{name}");
        assert_eq!(recovered.warnings().count(), 0, "{:?}", recovered.findings);
    }
}

/// An older snapshot needs a longer replay, and must lead to the same tree.
#[test]
fn every_snapshot_leads_to_the_same_tree() {
    for (name, zxid, digest) in WRITTEN_BY_JAVA {
        let copy = copy_of(name);
        let snapshots = valid_snapshots(&RealDisk, &copy.path().join("version-2"), 9).unwrap();
        assert!(snapshots.len() > 1);
        for snapshot in snapshots {
            let recovered = start(copy.path());
            assert_eq!(recovered.tree.last_zxid(), Zxid(zxid), "{name}");
            assert_eq!(recovered.tree.digest(), digest, "{name}");
            let reported = recovered.findings.iter().any(|f| f.case == Case::LogDigest);
            assert!(!reported, "{:?}", recovered.findings);
            fs::remove_file(snapshot.path).unwrap();
        }
    }
}

#[test]
fn java_file_names_are_parsed() {
    for (name, ..) in WRITTEN_BY_JAVA {
        for file in fs::read_dir(fixture(name).join("version-2")).unwrap() {
            let file = file.unwrap().file_name();
            assert!(FileName::parse(file.to_str().unwrap()).is_some(), "{file:?}");
        }
    }
}
