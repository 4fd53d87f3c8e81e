//! What `doctor` says of a server that is about to be migrated.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::load;
use harness::{Kind, Release, Runner, Server, workspace};
use wire::CreateMode;

#[test]
fn the_doctor_refuses_the_address_of_another_machine() -> Result<()> {
    let members =
        "initLimit=5\nsyncLimit=5\nserver.1=192.0.2.2:2888:3888\nserver.2=192.0.2.1:2888:3888\n";
    check_doctor_refuses(members, "line server.2 has to name this machine")
}

#[test]
fn the_doctor_refuses_a_read_only_data_directory() -> Result<()> {
    check_doctor_refuses("", "not writable by this user")
}

#[test]
fn the_doctor_advises_no_write_access_to_the_parent_of_a_missing_directory() -> Result<()> {
    check_doctor_refuses("dataDir=/var/lib/missing/data\n", "create it and give it to the server's")
}

#[test]
fn the_doctor_knows_that_a_damaged_member_resyncs() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (data, config) = (folder.path().join("version-2"), folder.path().join("zoo.cfg"));
    fs::create_dir(&data)?;
    fs::write(folder.path().join("myid"), "1")?;
    for (name, text) in [("acceptedEpoch", "1"), ("currentEpoch", "1"), ("snapshot.5", "damaged")] {
        fs::write(data.join(name), text)?;
    }
    let port = || harness::ports::free(1);
    let member = |id| format!("server.{id}=127.0.0.1:{}:{}\n", port(), port());
    // Two others form a quorum without it, and one does not.
    for (members, verdict) in [(3, "would start without a vote"), (2, "would not start")] {
        let members: String = (1..=members).map(member).collect();
        let (dir, port) = (folder.path().display(), port());
        fs::write(
            &config,
            format!("dataDir={dir}\nclientPort={port}\ninitLimit=5\nsyncLimit=5\n{members}"),
        )?;
        let output = Runner::rookeeper().arg("doctor").arg(&config).output()?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        ensure!(!output.status.success() && stdout.contains(verdict), "{stdout}");
    }
    Ok(())
}

/// Runs the doctor on a read-only data directory, with `members` added to the configuration.
fn check_doctor_refuses(members: &str, refused: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (data, config) = (folder.path().join("data"), folder.path().join("zoo.cfg"));
    fs::create_dir(&data)?;
    fs::write(data.join("myid"), "2")?;
    // The unprivileged user must be able to reach the binary and the files.
    let binary = folder.path().join("rookeeper");
    // Copy in a child process. If this process wrote the file, a child forked by another thread
    // could inherit the open descriptor, and running the copy would fail with `ETXTBSY`.
    ensure!(Command::new("cp").arg(workspace::binary()).arg(&binary).status()?.success());
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755))?;
    fs::set_permissions(&data, Permissions::from_mode(0o555))?;
    let mut doctor = Runner::new(binary);
    doctor.arg("doctor").arg(&config);
    if rustix::process::getuid().is_root() {
        doctor.uid(65_534);
    }
    let port = harness::ports::free(1);
    fs::write(&config, format!("dataDir={}\nclientPort={port}\n{members}", data.display()))?;
    let output = doctor.output()?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    ensure!(!output.status.success() && stdout.contains(refused), "{stdout}");
    Ok(())
}

/// The doctor works next to a running server and creates no files.
#[test]
fn the_doctor_reads_the_data_of_a_running_server() -> Result<()> {
    let server = Server::temporary(Kind::Java(Release::V3_9), load::settings)?;
    Session::open(server.addr(), 30_000)?.create("/a", b"", CreateMode::Persistent)?;
    let names = || -> Result<BTreeSet<_>> {
        let files = fs::read_dir(server.files())?;
        Ok(files.map(|file| file.map(|file| file.file_name())).collect::<Result<_, _>>()?)
    };
    let before = names()?;
    let doctor = Runner::rookeeper().arg("doctor").arg(server.folder().join("zoo.cfg")).output()?;
    let stdout = String::from_utf8_lossy(&doctor.stdout);
    ensure!(doctor.status.success() && stdout.contains("Rookeeper would start."), "{stdout}");
    // The three `/zookeeper` znodes, the root twice, and `/a`.
    ensure!(stdout.contains("\n  6 znodes as of 0x2, 1 sessions"), "{stdout}");
    ensure!(names()? == before, "the doctor created files");
    Ok(())
}
