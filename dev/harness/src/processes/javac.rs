//! Compiles the programs in `dev/clients/java` and caches the classes across test processes.

use std::env;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::processes::process::run_quiet;
use crate::processes::workspace;
use anyhow::{Context, Result};

/// Time limit for one run of `javac`.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(120);

/// The programs that must pass the compiler's lints. Add each new one.
const LINTED: &[&str] = &[
    "ChartWriter",
    "Dubbo",
    "Limited",
    "LockHandOver",
    "PropertyNames",
    "Refused",
    "RefusedCurator",
    "RefusedHadoop",
    "Soak",
];

/// Compiles `dev/clients/java/NAME.java` for each of `names` against `class_path`, unless the
/// result is cached. Returns the class path to run the programs with.
///
/// # Errors
/// If `javac` is missing or fails, or the cache cannot be written.
pub fn compile(class_path: &str, names: &[&str]) -> Result<String> {
    let folder = workspace::root().join("dev/clients/java");
    let sources: Vec<_> = names.iter().map(|name| folder.join(format!("{name}.java"))).collect();
    let cache = workspace::cache().join("classes");
    fs::create_dir_all(&cache)?;
    let classes = cache.join(format!("{:016x}", cache_key(class_path, &sources)?));
    // Other tests that need the same classes wait here instead of compiling them again.
    let lock = File::create(classes.with_extension("lock"))?;
    lock.lock()?;
    if !classes.exists() {
        // The rename keeps the output of an interrupted compilation out of the cache.
        let staging = tempfile::tempdir_in(&cache)?;
        let output = staging.path().join("classes");
        let mut javac = Command::new("javac");
        javac.args(["-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-encoding", "UTF-8"]);
        if names.iter().all(|name| LINTED.contains(name)) {
            // The exceptions concern the libraries.
            javac.args(["-Xlint:all,-classfile,-path,-processing", "-Werror"]);
        }
        javac.args(["-cp", class_path, "-d"]).arg(&output).args(&sources);
        run_quiet(&mut javac, COMPILE_TIMEOUT)?;
        fs::rename(output, &classes)?;
    }
    Ok(format!("{class_path}:{}", classes.display()))
}

/// Hashes what the classes depend on: the compiler, the libraries and the sources.
pub(super) fn cache_key(class_path: &str, sources: &[PathBuf]) -> Result<u64> {
    let mut hasher = DefaultHasher::new();
    let compiler = find_javac()?;
    (&compiler, compiler.metadata()?.modified()?, class_path).hash(&mut hasher);
    for folder in class_path.split(':').filter_map(|entry| entry.strip_suffix("/*")) {
        let entries = fs::read_dir(folder)
            .with_context(|| format!("cannot read {folder}; run `cargo xtask fetch`"))?;
        let mut jars = entries.map(|jar| Ok(jar?.file_name())).collect::<Result<Vec<_>>>()?;
        jars.sort();
        jars.hash(&mut hasher);
    }
    for source in sources {
        fs::read(source).with_context(|| source.display().to_string())?.hash(&mut hasher);
    }
    Ok(hasher.finish())
}

/// The `javac` in `PATH` with symbolic links resolved, which identifies the JDK.
fn find_javac() -> Result<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&path).find_map(|folder| folder.join("javac").canonicalize().ok());
    found.context("javac is not in PATH; install a JDK")
}
