//! Compose files and Testcontainers programs, through the engine's socket, networks and DNS.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::container::{Exit, Image};
use harness::{wait_until, workspace};
use xtask::fetch::{pins, program, python_with};

/// A test and its name.
type Check = (&'static str, fn() -> Result<()>);

pub const CHECKS: &[Check] = &[
    ("compose::our_file", our_file),
    ("compose::confluent_members_form_an_ensemble", confluent_members_form_an_ensemble),
    ("compose::an_upgrade_merges_no_standalone_servers", an_upgrade_merges_no_standalone_servers),
    ("compose::testcontainers_waits_for_the_line_of_java", testcontainers),
    ("compose::the_image_of_0_4_0_is_upgraded_and_rolled_back", upgrade_and_roll_back),
    ("compose::successive_upgrades_merge_none", successive_upgrades_merge_none),
];

const DEADLINE: Duration = Duration::from_secs(120);

const CONFLUENT: &str = "dev/checks/examples/image/confluent.yaml";

pub fn fetch() -> Result<()> {
    program(&pins::COMPOSE)?;
    python().map(drop)
}

fn python() -> Result<PathBuf> {
    python_with("testcontainers", &[pins::TESTCONTAINERS])
}

fn output(command: &mut Command) -> Result<String> {
    let exit = Exit::of(command)?;
    ensure!(exit.code == 0, "{command:?}: {exit:?}");
    Ok(exit.stdout + &exit.stderr)
}

/// A project with the services `zoo1` to `zoo3`. It is removed on drop.
struct Project<'a> {
    name: &'static str,
    file: &'a str,
}

impl Project<'_> {
    fn compose(&self, image: Image, arguments: &str) -> Result<String> {
        let mut compose = program(&pins::COMPOSE)?;
        compose
            .args(["--project-name", self.name, "--file"])
            .arg(workspace::root().join(self.file));
        output(compose.env("IMAGE", image.name()).args(arguments.split(' ')))
    }

    fn container(&self, id: u8) -> String {
        format!("{}-zoo{id}-1", self.name)
    }

    /// Creates or replaces the containers, and returns their modes, sorted.
    fn up(&self, image: Image) -> Result<Vec<String>> {
        self.compose(image, "up --detach --no-build --pull never")?;
        let mut modes = Vec::new();
        for id in 1..=3 {
            wait_until("the server serves", DEADLINE, || {
                Ok(self.exec(id, "/healthcheck.sh --ready").map(|it| modes.push(it)).is_ok())
            })
            .with_context(|| self.logs(id).unwrap_or_default())?;
        }
        modes.sort();
        Ok(modes.iter().map(|it| it.trim().replace("Mode: ", "")).collect())
    }

    fn exec(&self, id: u8, line: &str) -> Result<String> {
        output(Command::new("podman").args(["exec", &self.container(id), "bash", "-ec", line]))
    }

    fn logs(&self, id: u8) -> Result<String> {
        output(Command::new("podman").args(["logs", &self.container(id)]))
    }

    fn expect_healthy_ensemble(&self) -> Result<()> {
        let modes = self.up(Image::Current)?;
        ensure!(modes == ["follower", "follower", "leader"], "{modes:?}");
        output(Command::new("podman").args(["healthcheck", "run", &self.container(1)])).map(drop)
    }
}

impl Drop for Project<'_> {
    fn drop(&mut self) {
        // The engine ends what remains.
        let _ = self.compose(Image::Current, "down --volumes");
    }
}

fn our_file() -> Result<()> {
    let project = Project { name: "ours", file: "deploy/docker/compose.yaml" };
    project.expect_healthy_ensemble()?;
    // The ports are published in the engine's own network.
    let status =
        "run --rm --network=host rookeeper:local rookeeper 4lw srvr --server=127.0.0.1:2183";
    ensure!(output(Command::new("podman").args(status.split(' ')))?.contains("Mode: "));
    Ok(())
}

fn confluent_members_form_an_ensemble() -> Result<()> {
    let project = Project { name: "confluent", file: CONFLUENT };
    project.expect_healthy_ensemble()?;
    project.exec(1, "zookeeper-shell localhost:12181 create /lock")?;
    ensure!(project.exec(1, "echo ruok | nc -w 5 zoo2 22181")? == "imok");
    ensure!(project.exec(1, "! cub zk-ready localhost:2181 0")?.contains("no server"));
    project.compose(Image::Current, "down")?;
    project.expect_healthy_ensemble()?;
    let second = project.exec(3, "! zookeeper-shell localhost:32181 create /lock")?;
    ensure!(second.contains("already exists"), "{second}");
    Ok(())
}

/// In each step, every member has the znodes of all steps so far.
fn upgrade_and_roll_back() -> Result<()> {
    let project = Project { name: "previous", file: CONFLUENT };
    let mut path = String::new();

    for image in [Image::V0_4_0, Image::Current, Image::V0_4_0] {
        project.up(image)?;

        // The parent is the znode of the step before.
        path.push_str("/step");
        let tag = image.tag();
        project.exec(1, &format!("zookeeper-shell localhost:12181 create {path} {tag}"))?;

        for id in 1..=3 {
            let shell = format!("zookeeper-shell localhost:{id}2181");
            let reply = project.exec(id, &format!("{shell} sync {path}; {shell} get {path}"))?;
            ensure!(reply.contains(tag), "server {id} of {image:?}: {reply}");
        }
    }
    Ok(())
}

/// C-202. Compose passes the anonymous volumes on to the new containers.
fn an_upgrade_merges_no_standalone_servers() -> Result<()> {
    expect_no_merge(&Project { name: "upgrade", file: CONFLUENT }, &[Image::Current])
}

fn successive_upgrades_merge_none() -> Result<()> {
    let project = Project { name: "twice", file: CONFLUENT };
    expect_no_merge(&project, &[Image::V0_4_0, Image::Current])
}

/// Starts with 0.1.0, which ignores Confluent's variables and so runs three standalone servers.
fn expect_no_merge(project: &Project<'_>, upgrades: &[Image]) -> Result<()> {
    ensure!(project.up(Image::V0_1_0)? == ["standalone"; 3]);
    for id in 1..=3 {
        project.exec(id, &format!("rookeeper create /own {id}"))?;
    }

    for &image in upgrades {
        let modes = project.up(image)?;
        ensure!(modes == ["standalone"; 3], "{image:?}: {modes:?}\n{}", project.logs(1)?);
        for id in 1..=3 {
            ensure!(project.exec(id, "rookeeper get /own")? == id.to_string());
            ensure!(project.logs(id)?.contains("does not join the members of ZOOKEEPER_SERVERS"));
        }
    }
    Ok(())
}

/// The first request after the line must be served (C-201).
fn testcontainers() -> Result<()> {
    const PROGRAM: &str = "
import socket, sys
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import LogMessageWaitStrategy
line = LogMessageWaitStrategy(sys.argv[2])
with DockerContainer(sys.argv[1]).with_exposed_ports(2181).waiting_for(line) as server:
    client = socket.create_connection(('127.0.0.1', server.get_exposed_port(2181)), 30)
    client.sendall(b'srvr')
    print(client.makefile().read())";
    for address in ["0.0.0.0/0.0.0.0:2181", "/0.0.0.0:2181"] {
        let mut python = Command::new(python()?);
        python.args(["-c", PROGRAM, Image::Current.name(), &format!("binding to port {address}")]);
        // Its reaper is an image that would have to be pulled.
        python.env("TESTCONTAINERS_RYUK_DISABLED", "true");
        let reply = output(python.env("TESTCONTAINERS_CONNECTION_MODE", "docker_host"))?;
        ensure!(reply.contains("Mode: standalone"), "{reply}");
    }
    Ok(())
}
