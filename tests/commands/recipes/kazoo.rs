//! The recipe commands beside a program that uses kazoo.

use anyhow::{Result, ensure};
use harness::library::recipes::{expect, start};
use harness::{Endpoint, ForeignClient};

use crate::commands::recipes::subcommands::{self, expect_output};

#[test]
fn the_commands_share_queues_and_counters() -> Result<()> {
    let server = start()?;
    let mut python = ForeignClient::on_kazoo(&Endpoint::plain(server.addr().to_string()))?;
    let words = |line: &'static str| line.split(' ').collect::<Vec<_>>();

    python.call("put locking /q 1:held 2:free")?;
    expect("item", &python.call("hold /q")?, &"held")?;
    expect_output(&server, &words("queue take /q/entries --kind kazoo"), "free")?;
    let (output, _) = subcommands::run(&server, &words("queue take /q --kind kazoo --wait 0"))?;
    ensure!(output.contains("use /q/entries"), "{output}");

    expect_output(&server, &words("count /n --kazoo 12345677"), "12345677")?;
    python.call("add text /n 1")?;
    expect_output(&server, &words("count /n --kazoo"), "12345678")?;
    let (output, code) = subcommands::run(&server, &words("count /n 1"))?;
    ensure!(code == Some(125) && output.contains("pass --kazoo"), "{code:?}: {output}");
    Ok(())
}
