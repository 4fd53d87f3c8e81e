//! Runs kazoo's own test suite against one server, or against an ensemble with
//! `ROOKEEPER_SERVERS=3`.
//!
//! `kazoo/expected.txt` lists the tests that must pass: all that pass on a standalone Apache
//! ZooKeeper 3.9.6. `kazoo/ensemble.txt` lists those that must also pass with three servers.
//!
//! The suite starts its own servers and has its own SASL users, so it takes neither the role nor
//! SASL from the run's conditions. The tests in `recipes/kazoo.rs` take all of them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::process::{run_lines, run_quiet};
use harness::processes::kdc::{self, Kdc};
use harness::processes::server_conditions;
use harness::workspace;
use harness::{Conditions, Kind, Release, Switch, ports};

/// Number of concurrent pytest processes, each with its own server. The tests mostly wait.
const WORKERS: usize = 4;

/// Time limit for one test file. The slowest takes 40 s.
const DEADLINE: Duration = Duration::from_secs(240);

/// Maximum number of failed tests to retry in isolation. The suite is timing-sensitive and shares
/// the machine.
const SECOND_TRIES: usize = 10;

/// The slowest files, which are started first.
const LONGEST: &[&str] =
    &["test_client.py", "test_eventlet_handler.py", "test_watchers.py", "test_partitioner.py"];

/// The distance between the ports of two servers in kazoo's harness.
const PORTS: u16 = 10;

/// Number of servers per pytest process.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Servers {
    One = 1,
    Three = 3,
}

#[test]
fn kazoo_passes_its_own_suite() -> Result<()> {
    let servers = match std::env::var("ROOKEEPER_SERVERS").as_deref() {
        Ok("3") => Servers::Three,
        _ => Servers::One,
    };
    let mut expected: BTreeSet<String> = names("expected.txt").into_iter().collect();
    if servers == Servers::Three {
        expected.extend(names("ensemble.txt"));
    }
    let mut passed = run_all(servers)?;
    let failed: Vec<String> = expected.difference(&passed).cloned().collect();
    if !failed.is_empty() && failed.len() <= SECOND_TRIES {
        println!("kazoo: retrying: {failed:#?}");
        passed.extend(run(&failed, servers)?);
    }
    let missing: Vec<_> = expected.difference(&passed).collect();
    println!("kazoo: {} of {} tests passed", passed.len(), expected.len());
    ensure!(missing.is_empty(), "did not pass: {missing:#?}");
    let unlisted: Vec<_> = passed.difference(&expected).collect();
    ensure!(unlisted.is_empty(), "passed but are not in expected.txt: {unlisted:#?}");
    Ok(())
}

#[test]
fn kazoo_passes_what_needs_three_servers() -> Result<()> {
    let tests = names("ensemble.txt");
    let mut passed = run(&tests, Servers::Three)?;
    let failed: Vec<String> = tests.iter().filter(|it| !passed.contains(*it)).cloned().collect();
    if !failed.is_empty() {
        // Retry once, because the suite is timing-sensitive.
        println!("kazoo: retrying: {failed:#?}");
        passed.extend(run(&failed, Servers::Three)?);
    }
    ensure!(passed.len() == tests.len(), "only {passed:#?} passed");
    Ok(())
}

/// Runs all test files, several at a time. Returns the tests that passed.
fn run_all(servers: Servers) -> Result<BTreeSet<String>> {
    let queue = Mutex::new(files());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).pop();
    let worker = || std::iter::from_fn(next).map(|file| run(&[file], servers)).collect::<Vec<_>>();
    let outcomes: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no worker panics")).collect()
    });
    let passed: Vec<_> = outcomes.into_iter().collect::<Result<_>>()?;
    Ok(passed.into_iter().flatten().collect())
}

/// Returns the test files in reverse order of execution.
fn files() -> Vec<String> {
    let entries = fs::read_dir(source().join("kazoo/tests"))
        .expect("kazoo is missing; run cargo xtask fetch")
        .flatten();
    let mut files: Vec<String> =
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    files.retain(|file| file.starts_with("test_") && file.ends_with(".py"));
    files.sort_by_key(|file| LONGEST.iter().rev().position(|long| long == file));
    files.into_iter().map(|file| format!("kazoo/tests/{file}")).collect()
}

/// Runs files or single tests against their own server. Returns the tests that passed.
fn run(tests: &[String], servers: Servers) -> Result<Vec<String>> {
    let folder = tempfile::tempdir()?;
    let mut output = String::new();
    let mut pytest = pytest(folder.path(), tests, servers)?;
    let needs_kdc = tests.iter().any(|test| test.contains("test_sasl.py"));
    let _kdc = needs_kdc.then(|| start_kdc(&mut pytest)).transpose()?;
    let status = run_lines(&mut pytest, DEADLINE, |line| {
        output += line;
        output += "\n";
    });
    let status = status.with_context(|| tests.join(" "))?;
    // Exit code 5 means that all tests were deselected. The caller checks that the required tests
    // passed.
    if !matches!(status.code(), Some(0 | 5)) {
        println!("==== {}: pytest ended with {status}\n{output}", tests.join(" "));
    }
    Ok(output.lines().filter_map(|line| line.strip_prefix("PASSED ")).map(String::from).collect())
}

/// The command that runs `tests`.
fn pytest(folder: &Path, tests: &[String], servers: Servers) -> Result<Command> {
    let mut command = Command::new(workspace::cache().join("venv/bin/python"));
    command.args([
        "-m",
        "pytest",
        "-p",
        "no:cacheprovider",
        "-q",
        "--color=no",
        "--tb=short",
        "-rpfEs",
        "-o",
        "log_cli=false",
        "--timeout=90",
        "-p",
        "repeated_timeout",
    ]);
    command.arg(format!("--basetemp={}", folder.join("pytest").display())).args(tests);
    if tests.iter().any(|test| test.contains("test_sasl.py")) {
        command.args(["-p", "ordered_sasl"]);
    }
    if servers == Servers::One {
        command.args(names("ensemble.txt").iter().map(|test| format!("--deselect={test}")));
    }
    command
        .current_dir(source())
        // If this is set, kazoo's harness assumes its own project's CI environment.
        .env_remove("CI")
        .env("TMPDIR", folder)
        .env("PYTHONPATH", python_path()?)
        .env("ZOOKEEPER_CLASSPATH", Release::V3_9.class_path())
        .env("ZOOKEEPER_VERSION", "3.9.6")
        .env("ZOOKEEPER_CLUSTER_SIZE", (servers as u16).to_string())
        .env("ZOOKEEPER_PORT_OFFSET", ports::free(PORTS * servers as u16).to_string())
        .stderr(fs::File::create(folder.join("stderr"))?);
    let kinit = workspace::cache().join("krb5/usr/bin");
    let mut path = format!("{}:{}", kinit.display(), std::env::var("PATH").unwrap_or_default());
    if let Kind::Rookeeper(binary) = Kind::under_test() {
        path = format!("{}:{path}", list("bin").display());
        command.env(workspace::BIN, binary);
    } else {
        // Only Java needs this for DIGEST-MD5 (C-071).
        command.env("JAVA_TOOL_OPTIONS", "-Dzookeeper.fips-mode=false");
    }
    command.env("PATH", path);

    let conditions = Conditions::current();
    let properties = server_conditions::properties(conditions, folder)?;
    let flags = Vec::from_iter(properties.iter().map(|property| format!("-D{property}")));
    command.env("SERVER_JVMFLAGS", flags.join(" "));
    if conditions.has(Switch::Tls) {
        command.args(["-p", "over_tls"]);
    }
    Ok(command)
}

/// Starts a KDC with the realm, principals and keytabs that kazoo's tests have built in, and points
/// `pytest` at it.
fn start_kdc(pytest: &mut Command) -> Result<Kdc> {
    let mut kdc = Kdc::start()?;
    kdc.stop();
    let [krb5_conf, kdc_conf] = [kdc.krb5_conf(), kdc.file("kdc.conf")];
    for file in [&krb5_conf, &kdc_conf] {
        let text = fs::read_to_string(file)?.replace(kdc::REALM, "KAZOOTEST.ORG");
        fs::write(file, text.replace("/db\n", "/kazoo-db\n"))?;
    }
    let environment = [
        ("LD_LIBRARY_PATH", PathBuf::from(std::env::join_paths(kdc::libraries()?)?)),
        ("KRB5_CONFIG", krb5_conf),
        ("KRB5_KDC_PROFILE", kdc_conf),
        ("KRB5_TEST_ENV", kdc.file("")),
        ("KRB5CCNAME", kdc.file("tickets")),
    ];
    let mut create = Command::new(workspace::cache().join("krb5/usr/sbin/kdb5_util"));
    run_quiet(create.args(["create", "-s", "-P", "master"]).envs(environment.clone()), DEADLINE)?;
    kdc.add_principal("client")?;
    fs::rename(kdc.add_principal("zookeeper/127.0.0.1")?, kdc.file("server.keytab"))?;
    kdc.resume()?;
    pytest.envs(environment);
    Ok(kdc)
}

/// The folders of our pytest plugin and of Debian's Kerberos module.
fn python_path() -> Result<OsString> {
    let kerberos = workspace::cache().join("python-kerberos/usr/lib/python3/dist-packages");
    Ok(std::env::join_paths([list(""), kerberos])?)
}

fn source() -> PathBuf {
    workspace::cache().join("kazoo")
}

fn list(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("dev/clients/kazoo").join(name)
}

/// Reads the test names in a list file, where `#` starts a comment.
fn names(file: &str) -> Vec<String> {
    let text = fs::read_to_string(list(file)).expect("the list can be read");
    let names = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    names.filter(|name| !name.is_empty()).map(String::from).collect()
}
