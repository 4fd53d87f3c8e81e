//! The participants that run the commands of the table, with the options that it gives them.

use anyhow::{Context, Result, bail, ensure};
use harness::{ChildProcess, Runner};

use super::participant::{Action, Participant, Seat};

/// A job that runs until its input ends.
const JOB: [&str; 4] = ["--", "sh", "-c", "echo started; exec cat"];

/// A consumer's job gets the item as its input, so this one reads that of `rookeeper`.
const CONSUMER_JOB: [&str; 4] = ["--", "sh", "-c", "echo started; exec cat /proc/$PPID/fd/0"];

pub struct CommandParticipant<'b> {
    seat: Seat<'b>,
    holder: Option<ChildProcess>,
}

impl<'b> CommandParticipant<'b> {
    pub fn new(seat: Seat<'b>) -> Self {
        CommandParticipant { seat, holder: None }
    }

    /// Returns the entry's command with `operands`, which come between its first word and its options.
    fn command(&self, operands: &str) -> Runner {
        let Seat { bench, entry, .. } = self.seat;
        let mut words = entry.name.split(' ');
        let subcommand = words.next();
        let options = words.skip_while(|word| !word.starts_with("--"));
        bench.server.command(subcommand.into_iter().chain(operands.split(' ')).chain(options))
    }

    /// Returns the command that holds the path while a job runs.
    pub fn holding_command(&self) -> Result<Runner> {
        let Seat { entry, path, id, .. } = self.seat;
        let words: Vec<&str> = entry.name.split(' ').collect();
        let operands = match words[..] {
            ["lock" | "elect", ..] => path.to_owned(),
            ["barrier", "enter"] => format!("enter {path} 2"),
            ["member"] => format!("join {path} --id {id}"),
            ["queue", ..] => format!("take {}", self.queue_path()),
            _ => bail!("{entry} holds nothing"),
        };

        let mut command = self.command(&operands);
        match words.last() {
            Some(&"--permits") => command.arg("1"),
            Some(&"--also") => command.arg(format!("{path}-other")),
            _ => &mut command,
        };
        command.args(if words[0] == "queue" { CONSUMER_JOB } else { JOB });
        Ok(command)
    }

    /// Starts the holding command, and waits for its job.
    pub fn hold(&self) -> Result<ChildProcess> {
        let mut holder = self.holding_command()?.start()?;
        holder.wait_for_line("started")?;
        Ok(holder)
    }

    fn queue_path(&self) -> String {
        match self.seat.entry.layout.as_str() {
            "kazoo's locking queue" => format!("{}/entries", self.seat.path),
            _ => self.seat.path.to_owned(),
        }
    }

    fn put(&self, priority: u8, item: &str) -> Result<String> {
        let option = match self.seat.entry.name.rsplit(' ').next() {
            Some("priority" | "kazoo") => format!(" --priority {priority}"),
            Some("id") => format!(" --id {priority}"),
            _ => String::new(),
        };
        self.run(&format!("put {} {item}{option}", self.queue_path()))
    }

    fn list_members(&self) -> Result<String> {
        let listing = self.run(&format!("list {}", self.seat.path))?;
        let ids: Vec<&str> = listing.lines().filter_map(|line| line.split('\t').next()).collect();
        Ok(ids.join(" "))
    }

    fn run(&self, operands: &str) -> Result<String> {
        let output = self.command(operands).output()?;
        ensure!(output.status.success(), "{operands}: {output:?}");
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }
}

impl Participant for CommandParticipant<'_> {
    fn perform(&mut self, action: Action) -> Result<String> {
        let Seat { entry, path, .. } = self.seat;
        match (action, entry.name.as_str()) {
            (Action::Acquire, _) => {
                self.holder = Some(self.hold()?);
                Ok(String::new())
            }
            (Action::Release, _) => {
                let (status, output) = self.holder.take().context("nothing is held")?.finish()?;
                ensure!(status.success() && !output.contains("another kind"), "{status}: {output}");
                Ok(String::new())
            }
            (Action::Put(priority, item), _) => self.put(priority, item),
            (Action::Take(count), _) => {
                let items = (0..count).map(|_| self.run(&format!("take {}", self.queue_path())));
                Ok(items.collect::<Result<Vec<_>>>()?.join(" "))
            }
            (Action::SetBarrier, _) => self.run(&format!("set {path}")),
            (Action::RemoveBarrier, _) => self.run(&format!("remove {path}")),
            (Action::AwaitBarrier, _) => self.run(&format!("wait {path}")),
            (Action::Increment, "name number") => self.run(&format!("number ids --root {path}")),
            (Action::Increment, _) => self.run(&format!("{path} 1")),
            (Action::List, _) => self.list_members(),
        }
    }
}
