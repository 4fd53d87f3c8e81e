//! The documented subcommands, flags, variables, exit codes and JSON keys keep working.
//!
//! Each group is a list of steps that run in order against one server. `documented/README.md`
//! describes the format.

mod job;
mod shape;

use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use harness::{Outcome, Server, ports, retry, workspace};
use rustix::process::Signal;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::release::{TIMEOUT, documented, ensure_lists, fixtures, start_server};
use job::Job;

/// Defines a test for each file of `documented/cli`.
macro_rules! groups {
    ($($name:ident)*) => {
        $(#[test]
        fn $name() -> Result<()> {
            check_group(stringify!($name))
        })*

        #[test]
        fn every_group_has_a_test() -> Result<()> {
            ensure_lists(&documented().join("cli"), &[$(stringify!($name)),*])
        }
    };
}

groups! {
    backup barrier bench bench_interrupted cluster config config_option connection du elect ensemble
    exporter find find_applications find_subtrees findings history http http_history image
    image_confluent job limits local_operators lock log member name ok_to_stop option_values options
    queue recipes_json recipes_kazoo recover scripts security server server_options server_script
    server_script_process server_temporary service sessions shell shell_json shell_old_syntax
    status_unchecked subtrees tls_ports tls_sides tools undo znodes
}

/// Distances from a client port to the quorum and election ports of `rookeeper ensemble`.
const PEER_PORT_OFFSETS: [u16; 2] = [707, 1707];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    /// JSON shapes that steps refer to by name.
    #[serde(default)]
    shapes: Map<String, Value>,
    step: Vec<Step>,
}

/// One action, and what it must produce.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Step {
    run: Option<String>,
    poll: Option<String>,
    start: Option<String>,
    finish: Option<Finish>,
    #[serde(default)]
    exit: i32,
    stdout: Option<String>,
    #[serde(default)]
    contains: Vec<String>,
    json: Option<Value>,
}

/// How the most recently started background command ends.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Finish {
    Wait,
    Sigterm,
    Sigint,
    Sighup,
}

fn check_group(name: &str) -> Result<()> {
    let file = format!("cli/{name}.toml");
    let group: Group = toml::from_str(&fs::read_to_string(documented().join(&file))?)?;
    let server = start_server()?;
    let folder = tempfile::tempdir()?;
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let mut env = environment(folder.path(), &server)?;
    env.push(("SILENT", silent.local_addr()?.to_string().into()));
    let mut steps =
        Steps { folder: folder.path(), env, shapes: group.shapes, started: vec![], ended: vec![] };
    for (number, step) in (1..).zip(&group.step) {
        let command = [&step.run, &step.poll, &step.start].into_iter().find_map(Option::as_deref);
        let context = || format!("{file}, step {number}: {}", command.unwrap_or("finish"));
        steps.perform(step).with_context(|| context() + &steps.describe_background())?;
    }
    Ok(())
}

/// Returns the whole environment of a step, with the binary under test first on `PATH`.
fn environment(folder: &Path, server: &Server) -> Result<Vec<(&'static str, OsString)>> {
    let bin = folder.join("path");
    fs::create_dir(&bin)?;
    symlink(workspace::binary().canonicalize()?, bin.join("rookeeper"))?;
    let mut path = OsString::from(&bin);
    path.push(":");
    path.push(std::env::var_os("PATH").unwrap_or_default());
    let address = server.addr();
    Ok(vec![
        ("PATH", path),
        ("HOME", folder.into()),
        ("SCRIPTS", workspace::root().join("bin").into()),
        ("HELPERS", documented().join("helpers").into()),
        ("FIXTURES", fixtures("").into()),
        ("DEPLOY", install_image_scripts(&bin)?.into()),
        ("ROOKEEPER", bin.join("rookeeper").into()),
        ("PORT", ports::free_with(3, &PEER_PORT_OFFSETS).to_string().into()),
        ("SERVER", address.to_string().into()),
        ("S", format!("--server {address}").into()),
        ("ZK", format!("rookeeper shell -server {address}").into()),
        // If an option is no longer read, the command still must not reach the default address.
        ("ROOKEEPER_SERVER", address.to_string().into()),
    ])
}

/// Returns a copy of `deploy` in which the image's scripts have the binary beside them, as they do
/// in the image.
fn install_image_scripts(bin: &Path) -> Result<PathBuf> {
    let (deploy, scripts) = (bin.join("deploy"), bin.join("deploy/docker/scripts"));
    fs::create_dir_all(&scripts)?;
    for script in fs::read_dir(workspace::root().join("deploy/docker/scripts"))? {
        let script = script?;
        fs::copy(script.path(), scripts.join(script.file_name()))?;
    }
    symlink(bin.join("rookeeper"), scripts.join("rookeeper"))?;
    Ok(deploy)
}

struct Steps<'a> {
    folder: &'a Path,
    env: Vec<(&'static str, OsString)>,
    shapes: Map<String, Value>,
    /// Background commands, oldest first.
    started: Vec<Job>,
    /// Finished commands, kept so that daemons they started run until the test ends.
    ended: Vec<Job>,
}

impl Steps<'_> {
    fn perform(&mut self, step: &Step) -> Result<()> {
        let job = match (&step.run, &step.poll, &step.start, step.finish) {
            (Some(script), None, None, None) => self.spawn(script)?,
            (None, Some(script), None, None) => {
                return retry("the step passes", TIMEOUT, || {
                    self.check(step, &self.spawn(script)?.wait()?)
                });
            }
            (None, None, Some(command), None) => {
                self.started.push(self.spawn(&format!("exec {command}"))?);
                return Ok(());
            }
            (None, None, None, Some(finish)) => {
                let job = self.started.pop().context("no background command")?;
                match finish {
                    Finish::Wait => {}
                    Finish::Sigterm => job.signal(Signal::TERM)?,
                    Finish::Sigint => job.signal(Signal::INT)?,
                    Finish::Sighup => job.signal(Signal::HUP)?,
                }
                job
            }
            _ => bail!("a step needs exactly one of run, poll, start and finish"),
        };
        let output = job.wait()?;
        self.ended.push(job);
        self.check(step, &output)
    }

    /// Describes the background commands, since one that failed to start explains a timeout.
    fn describe_background(&self) -> String {
        let describe = |job: &Job| format!("\nbackground command's stderr:\n{}", job.stderr());
        self.started.iter().map(describe).collect()
    }

    fn spawn(&self, script: &str) -> Result<Job> {
        Job::spawn(script, self.folder, &self.env)
    }

    fn check(&self, step: &Step, output: &Outcome) -> Result<()> {
        let Outcome { code, stdout, stderr, .. } = output;
        let check = || {
            ensure!(*code == Some(step.exit), "exit code is {code:?}, expected {}", step.exit);
            if let Some(expected) = &step.stdout {
                ensure!(stdout.trim_end_matches('\n') == expected, "expected stdout {expected:?}");
            }
            let missing = step.contains.iter().find(|text| !stdout.contains(*text));
            ensure!(missing.is_none(), "stdout lacks {missing:?}");
            step.json.as_ref().map_or(Ok(()), |json| shape::check_all(stdout, json, &self.shapes))
        };
        check().with_context(|| format!("stdout:\n{stdout}\nstderr:\n{stderr}"))
    }
}
