//! Runs the `console` blocks of the manual's first pages, and checks their documented output.
//!
//! `xtask tidy` checks that the Chinese pages have the same blocks.

use std::fs;

use anyhow::{Context, Result, ensure};
use harness::{ChildProcess, Runner, ports, retry};
use rustix::process::Signal;

use crate::deploy::archive::{Installation, TIMEOUT};

/// The ports that the pages name: for clients, for replication and for elections.
const DOCUMENTED_PORTS: [u16; 9] = [2181, 2182, 2183, 2888, 2889, 2890, 3888, 3889, 3890];

/// A command of a page, and the lines that the page shows below it.
struct Step {
    command: String,
    output: Vec<String>,
}

/// An installation whose `rookeeper` is on the `PATH`, with free ports in place of the pages' own.
struct Guide {
    installation: Installation,
    client_port: u16,
}

impl Guide {
    fn new() -> Result<Guide> {
        // `rookeeper ensemble` puts its other ports at these distances, as do the pages.
        let client_port = ports::free_with(3, &[707, 1707]);
        Ok(Guide { installation: Installation::new()?, client_port })
    }

    /// Replaces the ports in one pass, because a free port can contain a documented one.
    fn with_free_ports(&self, text: &str) -> String {
        let replace = |piece: &str| {
            let digits = piece.trim_end_matches(|it: char| !it.is_ascii_digit());
            match digits.parse() {
                Ok(port) if DOCUMENTED_PORTS.contains(&port) => {
                    let free = self.client_port + (port - DOCUMENTED_PORTS[0]);
                    format!("{free}{}", &piece[digits.len()..])
                }
                _ => piece.to_owned(),
            }
        };
        text.split_inclusive(|it: char| !it.is_ascii_digit()).map(replace).collect()
    }

    fn read_steps(&self, page: &str) -> Result<Vec<Step>> {
        let text = fs::read_to_string(self.installation.path().join(page))?;
        let text = self.with_free_ports(&text);
        let blocks = text.split("```console\n").skip(1).filter_map(|it| it.split("```").next());

        let mut steps = Vec::new();
        for line in blocks.flat_map(str::lines) {
            match line.strip_prefix("$ ") {
                Some(command) => steps.push(Step { command: command.into(), output: Vec::new() }),
                None => {
                    steps.last_mut().context("a block has no command")?.output.push(line.into())
                }
            }
        }
        Ok(steps)
    }

    /// A script that runs `command` as a reader of the pages does.
    fn script(&self, command: &str) -> String {
        let server = format!("localhost:{}", self.client_port);
        format!("export PATH=$PWD/bin:$PATH ROOKEEPER_SERVER={server}; {command}")
    }

    /// Starts a command that keeps its terminal.
    fn start(&self, command: &str) -> Result<ChildProcess> {
        let script = self.script(&format!("exec {command}"));
        Runner::script(&script).current_dir(self.installation.path()).start()
    }

    fn start_server(&self) -> Result<ChildProcess> {
        let without_admin = "-Dzookeeper.admin.enableServer=false";
        let port = self.client_port;
        let mut server = self.start(&format!("rookeeper server {without_admin} --port {port}"))?;
        server.wait_for_line("serves clients on")?;
        Ok(server)
    }

    /// Starts a step that keeps its terminal, and waits for its documented output.
    fn start_step(&self, step: &Step, options: &str) -> Result<ChildProcess> {
        ensure!(!step.output.is_empty(), "$ {}\nshows no line to wait for", step.command);

        let mut process = self.start(&format!("{} {options}", step.command))?;
        for line in &step.output {
            process.wait_for_line(line)?;
        }
        Ok(process)
    }

    /// Runs a step to its end.
    fn check(&self, step: &Step) -> Result<()> {
        // The state that `status` reports follows a start or a kill only after an election.
        if step.command.contains(" status") {
            retry(&step.command, TIMEOUT, || self.check_once(step))
        } else {
            self.check_once(step)
        }
    }

    fn check_once(&self, Step { command, output }: &Step) -> Result<()> {
        let script = self.script(&format!("{{ {command}\n}}"));
        let (printed, succeeds) = self.installation.run(&script)?;

        let is_failure = |it: &String| it.starts_with("rookeeper: ") || it.starts_with("degraded");
        let should_succeed = !output.iter().any(is_failure);
        ensure!(succeeds == should_succeed, "$ {command}\n{printed}\nhas another exit code");

        // The table above the verdict has latencies, which differ in each run.
        let table_rows = if command == "rookeeper status" { output.len() - 1 } else { 0 };
        let missing = output.iter().skip(table_rows).find(|line| !printed.contains(*line));
        ensure!(missing.is_none(), "$ {command}\n{printed}\n{missing:?} is missing");

        let is_shown = |line: &str| output.iter().any(|it| !it.is_empty() && line.contains(it));
        let unshown = printed.lines().find(|line| is_general_warning(line) && !is_shown(line));
        ensure!(unshown.is_none(), "$ {command}\nthe guide does not show {unshown:?}");
        Ok(())
    }
}

/// True for a warning that every reader would get. The advice to change the owner appears only
/// under root, and free space depends on the machine.
fn is_general_warning(line: &str) -> bool {
    let is_warning = line.starts_with("warning:") || line.starts_with("  ! ");
    is_warning && !line.contains("chown") && !line.contains("free")
}

fn press_ctrl_c(process: Option<ChildProcess>) -> Result<()> {
    let process = process.context("the guide has not started the process")?;
    process.signal(Signal::INT)?;
    process.finish().map(drop)
}

#[test]
fn getting_started_prints_the_documented_output() -> Result<()> {
    let guide = Guide::new()?;
    let steps = guide.read_steps("docs/getting-started.md")?;
    ensure!(steps.len() > 15, "only {} commands", steps.len());

    let mut servers = None;
    let mut watch = None;
    for step in &steps {
        match step.command.as_str() {
            "rookeeper server" => servers = Some(guide.start_server()?),
            "rookeeper ensemble" => {
                press_ctrl_c(servers.take())?;
                servers = Some(guide.start_step(step, &format!("--port {}", guide.client_port))?);
            }
            "rookeeper watch /shared" => watch = Some(guide.start_step(step, "")?),
            _ => guide.check(step)?,
        }
    }

    watch.context("the guide sets no watch")?.wait_for_line("DataChanged /shared")?;
    press_ctrl_c(servers)
}

#[test]
fn zoo_cfg_guide_prints_the_documented_output() -> Result<()> {
    let guide = Guide::new()?;
    let port = guide.client_port;
    guide.installation.expect_output(&format!("sed -i s/2181/{port}/ conf/zoo_sample.cfg"), "")?;

    let steps = guide.read_steps("docs/zoo-cfg.md")?;
    ensure!(steps.len() > 30, "only {} commands", steps.len());
    steps.iter().try_for_each(|step| guide.check(step))
}

#[test]
fn concepts_examples_print_the_documented_output() -> Result<()> {
    let guide = Guide::new()?;
    let _server = guide.start_server()?;

    let steps = guide.read_steps("docs/concepts.md")?;
    ensure!(steps.len() > 5, "only {} commands", steps.len());
    steps.iter().try_for_each(|step| guide.check(step))
}
