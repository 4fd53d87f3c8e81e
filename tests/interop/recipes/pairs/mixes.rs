//! Locks and elections of different kinds on one path: a command refuses to join Curator or kazoo,
//! and warns when one of them joins it.

use anyhow::{Context, Result, ensure};

use super::Case;
use super::command::CommandParticipant;
use super::participant::{Action, Bench, Seat};
use super::table::{Column, Entry, Row};

/// A row of each kind, and the command that a refusal recommends for it.
const KINDS: [(&str, &str); 6] = [
    ("election", "`elect`"),
    ("latch election", "`elect --latch`"),
    ("read/write lock", "`lock --write`"),
    ("semaphore", "`lock --permits COUNT`"),
    ("kazoo's lock", "`lock --kazoo`"),
    ("kazoo's semaphore", "`lock --kazoo --permits COUNT`"),
];

pub fn cases(rows: &[Row]) -> Result<Vec<Case<'_>>> {
    let mut commands = Vec::new();
    let mut strangers = Vec::new();
    for (layout, _) in KINDS {
        let row = rows.iter().find(|row| row.layout == layout).context(layout)?;
        let command = row.entries.iter().rfind(|entry| entry.column == Column::Command);
        commands.push(command.context(layout)?);
        strangers.push(row.entries.last().context(layout)?);
    }

    let mut cases = Vec::new();
    for command in commands {
        for &stranger in strangers.iter().filter(|it| it.layout != command.layout) {
            cases.push(Case { check: refuse, first: stranger, second: command });
            // kazoo's semaphore counts any child as a lease, so it waits without a znode there.
            if stranger.layout != "kazoo's semaphore" {
                cases.push(Case { check: warn, first: command, second: stranger });
            }
        }
    }
    Ok(cases)
}

fn refuse(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let mut holder = Seat { bench, entry: first, path, id: "first" }.participant();
    holder.perform(Action::Acquire)?;

    let command = CommandParticipant::new(Seat { bench, entry: second, path, id: "second" });
    let (status, output) = command.holding_command()?.start()?.finish()?;
    let (_, advice) =
        KINDS.iter().find(|(layout, _)| *layout == first.layout).context("no kind")?;
    ensure!(status.code() == Some(125) && output.contains(advice), "{status}: {output}");
    holder.perform(Action::Release).map(drop)
}

fn warn(bench: &Bench, path: &str, first: &Entry, second: &Entry) -> Result<()> {
    let command = CommandParticipant::new(Seat { bench, entry: first, path, id: "first" });
    let mut holder = command.hold()?;

    let mut stranger = Seat { bench, entry: second, path, id: "second" }.participant();
    stranger.perform(Action::Acquire)?;
    let warning = holder.wait_for_line("participant of another kind appeared")?;
    ensure!(warning.contains(path), "{warning}");

    stranger.perform(Action::Release)?;
    let (status, output) = holder.finish()?;
    ensure!(status.success(), "{status}: {output}");
    Ok(())
}
