//! Pastes the `sh` blocks of a page into one shell, as a reader does.
//!
//! A `text` block right after an `sh` block is its whole output. The next block is pasted only when
//! that output has appeared, so no page needs a `sleep` to wait for a background command.

use std::collections::VecDeque;
use std::fs;
use std::os::unix::process::CommandExt;

use anyhow::{Context, Result, ensure};
use harness::{ChildProcess, Workspace, workspace};
use rustix::process::{Pid, Signal, kill_process_group};

/// The shell prints this line when the foreground commands of a block have ended.
const END_OF_BLOCK: &str = "end of block";

/// One `sh` block, and the lines that the page shows for it.
struct Block<'a> {
    script: &'a str,
    output: VecDeque<&'a str>,
}

/// Stops the background commands that a failed test leaves.
struct ProcessGroup(Pid);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // The group is gone if the page has stopped its own commands. A paused command handles
        // SIGTERM only after SIGCONT.
        let _ = kill_process_group(self.0, Signal::TERM);
        let _ = kill_process_group(self.0, Signal::CONT);
    }
}

pub fn paste_page(name: &str) -> Result<()> {
    let page = fs::read_to_string(workspace::root().join(format!("docs/cookbook/{name}.md")))?;
    let blocks = parse_blocks(&page)?;
    ensure!(blocks.iter().any(|block| block.script.contains("kill -9")), "no client is killed");

    let here = Workspace::new();
    let mut bash = here.command("echo $$; exec bash 2>&1");
    bash.process_group(0);
    let mut shell = bash.start()?;
    let pid = Pid::from_raw(shell.wait_for_line("")?.parse()?).context("the shell has no pid")?;
    let _group = ProcessGroup(pid);
    shell.send_line(r#"trap 'echo "failed: $BASH_COMMAND"' ERR"#)?;

    for block in blocks {
        let script = block.script;
        paste(&mut shell, block).with_context(|| format!("in this block:\n{script}"))?;
    }

    // This ends only if the page has stopped each command that it started.
    shell.send_line("wait")?;
    let (status, output) = shell.finish()?;
    let (_, rest) = output.rsplit_once(END_OF_BLOCK).context("no block has ended")?;
    ensure!(status.success() && rest.lines().all(is_noise), "{status}:\n{output}");
    Ok(())
}

fn parse_blocks(page: &str) -> Result<Vec<Block<'_>>> {
    let mut blocks = Vec::new();
    for rest in page.split("```sh\n").skip(1) {
        let (script, rest) = rest.split_once("```\n").context("a block does not end")?;

        let shown = rest.strip_prefix("\n```text\n").unwrap_or_default();
        let output = shown.lines().take_while(|line| *line != "```");
        blocks.push(Block { script, output: output.filter(|line| !line.is_empty()).collect() });
    }
    Ok(blocks)
}

fn paste(shell: &mut ChildProcess, mut block: Block) -> Result<()> {
    // Without the redirection, a command could read the following blocks as its input.
    shell.send_line(&format!("{{ {}}} </dev/null; echo {END_OF_BLOCK}", block.script))?;

    let mut has_ended = false;
    while !has_ended || !block.output.is_empty() {
        let line = shell.wait_for_line("")?;
        if line == END_OF_BLOCK {
            has_ended = true;
        } else if !is_noise(&line) {
            let shown = block.output.pop_front().unwrap_or_default();
            ensure!(is_shown_as(&line, shown), "the shell printed {line:?}, the page {shown:?}");
        }
    }
    Ok(())
}

/// True for the lines that a page leaves out: empty ones, and bash's notice of a killed command.
fn is_noise(line: &str) -> bool {
    line.is_empty() || line.starts_with("bash: line") && line.contains(" Killed ")
}

/// A page ends a line with `…` where the rest differs from run to run.
fn is_shown_as(line: &str, shown: &str) -> bool {
    match shown.strip_suffix('…') {
        Some(start) => line.starts_with(start),
        None => line.trim_end() == shown,
    }
}
