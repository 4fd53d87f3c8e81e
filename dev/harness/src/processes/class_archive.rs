//! A class data sharing archive of the reference release, which halves the CPU time of each of the
//! suites' several hundred JVM starts. It is made on first use, and shared by all test processes.

use std::fs::{self, File};
use std::path::PathBuf;

use anyhow::Result;

use crate::processes::kind::{JAVA, Release};
use crate::processes::server::{Server, Settings};
use crate::processes::{javac, workspace};

/// The flags with which a JVM on this class path uses the archive, if it can.
pub(crate) fn flags(class_path: &str) -> Vec<String> {
    if !class_path.starts_with(&Release::V3_9.class_path()) {
        return Vec::new();
    }
    match find_or_make() {
        // A JVM that rejects the archive would report that on standard output.
        Ok(it) => vec![format!("-XX:SharedArchiveFile={}", it.display()), "-Xlog:cds*=off".into()],
        Err(error) => {
            eprintln!("starting Java without a class archive: {error:#}");
            Vec::new()
        }
    }
}

fn find_or_make() -> Result<PathBuf> {
    let cache = workspace::cache().join("classes");
    let key = javac::cache_key(&Release::V3_9.class_path(), &[])?;
    let archive = cache.join(format!("{key:016x}.jsa"));
    fs::create_dir_all(&cache)?;
    let lock = File::create(archive.with_extension("lock"))?;
    lock.lock()?;
    if !archive.exists() {
        let folder = tempfile::tempdir_in(&cache)?;
        let output = folder.path().join("classes.jsa");
        let jvm = vec![format!("-XX:ArchiveClassesAtExit={}", output.display())];
        Server::start(JAVA, &Settings { jvm, ..Settings::new(folder.path()) })?.terminate()?;
        fs::rename(output, &archive)?;
    }
    Ok(archive)
}
