//! Directories that a server must not or cannot use, and the error message for each.

use std::fs;
use std::path::Path;

use storage::{DataDirectory, DirectoryOptions};

fn options(data_dir: &Path, data_log_dir: &Path) -> DirectoryOptions {
    DirectoryOptions {
        data_dir: data_dir.to_owned(),
        data_log_dir: data_log_dir.to_owned(),
        autocreate: true,
    }
}

fn open(dir: &Path) -> Result<DataDirectory, String> {
    DataDirectory::open(&options(dir, dir)).map_err(|e| e.to_string())
}

fn refused(dir: &Path) -> String {
    open(dir).expect_err("the directory must be refused")
}

#[test]
fn missing_directories_are_created_only_with_autocreate() {
    let dir = tempfile::tempdir().unwrap();
    let (data, logs) = (dir.path().join("a/data"), dir.path().join("b/logs"));
    let mut options = options(&data, &logs);
    options.autocreate = false;
    let message = DataDirectory::open(&options).unwrap_err().to_string();
    assert!(message.contains("missing") && message.contains("datadir.autocreate"), "{message}");
    assert!(!dir.path().join("a").exists());
    options.autocreate = true;
    DataDirectory::open(&options).unwrap();
    assert!(data.join("version-2").is_dir() && logs.join("version-2").is_dir());
}

/// Windows has no error code of its own for this.
#[cfg(unix)]
#[test]
fn file_in_place_of_a_directory_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("data");
    fs::write(&file, "x").unwrap();
    assert!(refused(&file).contains("not a directory"));
    let inside = dir.path().join("inside");
    fs::create_dir(&inside).unwrap();
    fs::write(inside.join("version-2"), "x").unwrap();
    assert!(refused(&inside).contains("not a directory"));
    assert_eq!(fs::read(&file).unwrap(), b"x");
}

#[test]
fn swapped_directories_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (data, logs) = (dir.path().join("data"), dir.path().join("logs"));
    for (place, name, what) in [
        (&logs, "snapshot.0", "log directory has snapshot files"),
        (&data, "log.1", "snapshot directory has log files"),
    ] {
        fs::create_dir_all(place.join("version-2")).unwrap();
        let file = place.join("version-2").join(name);
        fs::write(&file, "").unwrap();
        let message = DataDirectory::open(&options(&data, &logs)).unwrap_err().to_string();
        assert!(message.contains(what) && message.contains(name), "{message}");
        fs::remove_file(file).unwrap();
    }
    DataDirectory::open(&options(&data, &logs)).unwrap();
}

#[test]
fn lock_is_released_on_drop() {
    let dir = tempfile::tempdir().unwrap();
    let directory = open(dir.path()).unwrap();
    let message = refused(dir.path());
    // On Windows, a locked file cannot be read.
    let holder = if cfg!(windows) {
        "another server".into()
    } else {
        format!("process {}", std::process::id())
    };
    assert!(message.contains(&holder), "{message}");
    drop(directory);
    open(dir.path()).unwrap();
}

#[test]
fn log_directory_is_locked_too() {
    let dir = tempfile::tempdir().unwrap();
    let (a, b, logs) = (dir.path().join("a"), dir.path().join("b"), dir.path().join("logs"));
    let _directory = DataDirectory::open(&options(&a, &logs)).unwrap();
    let message = DataDirectory::open(&options(&b, &logs)).unwrap_err().to_string();
    assert!(message.contains("in use"), "{message}");
}

#[test]
fn a_damaged_ensemble_id_counts_as_none() {
    let folder = tempfile::tempdir().unwrap();
    let (data_dir, data_log_dir) = (folder.path().to_owned(), folder.path().to_owned());
    let options = DirectoryOptions { data_dir, data_log_dir, autocreate: true };
    let directory = DataDirectory::open(&options).unwrap();
    directory.save_ensemble_file(Some("id=12\n")).unwrap();
    assert_eq!(directory.read_ensemble_file().unwrap().as_deref(), Some("id=12\n"));
    let intact = std::fs::read(directory.ensemble_path()).unwrap();
    for bit in 0..8 * intact.len() {
        let mut bytes = intact.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        std::fs::write(directory.ensemble_path(), bytes).unwrap();
        assert_eq!(directory.read_ensemble_file().unwrap(), None, "bit {bit}");
    }
}

/// A new leader saves these files while its first writes wait for the same thread.
#[test]
fn saving_the_ensemble_id_or_the_secret_is_progress_of_the_disk() {
    let folder = tempfile::tempdir().unwrap();
    let (data_dir, data_log_dir) = (folder.path().to_owned(), folder.path().to_owned());
    let options = DirectoryOptions { data_dir, data_log_dir, autocreate: true };
    let directory = DataDirectory::open(&options).unwrap();

    directory.save_ensemble_file(Some("id=12\n")).unwrap();
    assert!(directory.take_progress() && !directory.take_progress());

    directory.save_secret_file("secret\n").unwrap();
    assert!(directory.take_progress());
}
