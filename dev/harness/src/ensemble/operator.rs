//! Runs `rookeeper cluster` and other commands against an ensemble.

use anyhow::{Result, ensure};
use serde_json::Value;

use super::{Ensemble, Id, SUPER_USER, TIMEOUT};
use crate::processes::process;
use crate::processes::runner::Runner;
use crate::processes::server::Settings;

/// Runs the binary against some servers.
pub struct Operator {
    /// The connection string.
    pub servers: String,
    /// The credentials, as `--auth` takes them.
    pub auth: Option<String>,
}

impl Operator {
    /// An operator who logs in as the superuser of a dynamic ensemble.
    pub fn new(servers: String) -> Operator {
        Operator { servers, auth: Some(format!("digest:{SUPER_USER}")) }
    }

    /// Runs `rookeeper WORDS`, checks its exit code, and returns its stdout and stderr. `on_line`
    /// sees each line as it arrives.
    pub fn run_with(
        &self,
        words: &str,
        exit_code: i32,
        mut on_line: impl FnMut(&str) + Send,
    ) -> Result<String> {
        let mut command = Runner::rookeeper();
        command.args(words.split(' ')).env("ROOKEEPER_SERVER", &self.servers);
        command.envs(self.auth.iter().map(|it| ("ROOKEEPER_AUTH", it)));
        let mut output = String::new();
        let status = process::run_merged(&mut command, 2 * TIMEOUT, |line| {
            output += &format!("{line}\n");
            on_line(line);
        });
        println!("$ rookeeper {words}\n{output}");
        let status = status?;
        ensure!(status.code() == Some(exit_code), "{words}: {status}\n{output}");
        Ok(output)
    }

    /// Runs `rookeeper cluster WORDS`, and checks its exit code and a part of its output.
    pub fn expect(&self, words: &str, exit_code: i32, text: &str) -> Result<String> {
        let output = self.run_with(&format!("cluster {words}"), exit_code, |_| {})?;
        ensure!(output.contains(text), "{words}: no {text:?} in\n{output}");
        Ok(output)
    }

    /// Runs `rookeeper cluster WORDS --json`, which must succeed, and returns its result.
    pub fn json(&self, words: &str) -> Result<Value> {
        let output = self.expect(&format!("{words} --json"), 0, "{")?;
        Ok(serde_json::from_str(output.lines().last().unwrap_or_default())?)
    }

    /// Returns the state of each member, with the leader as a follower.
    pub fn states(&self) -> Result<String> {
        let list = self.json("list")?;
        let members = list["members"].as_array().into_iter().flatten();
        let states: Vec<&str> = members.filter_map(|member| member["state"].as_str()).collect();
        Ok(states.join(" ").replace("leader", "follower"))
    }
}

impl Ensemble {
    /// Stops a member once `cluster ok-to-stop` has said yes, and checks that the others serve.
    pub fn stop_if_ok(&mut self, id: Id) -> Result<()> {
        let operator = Operator { servers: self.connect_string(), auth: None };
        operator.expect(&format!("ok-to-stop {id} --timeout 30"), 0, "yes")?;

        let mut serving = self.ids();
        serving.retain(|other| *other != id && self.mode(*other).is_some());
        self[id].terminate()?;
        serving.iter().try_for_each(|other| self.wait_for_write(*other))
    }

    /// Restarts each member with changed settings, as the manual says: the leader last, and each
    /// only after a yes.
    pub fn rolling_restart(&mut self, change: impl Fn(Settings) -> Settings) -> Result<()> {
        for id in self.leader_first()?.into_iter().rev() {
            self.stop_if_ok(id)?;
            self[id].respawn_with(&change)?;
            self.wait_for_write(id)?;
        }
        Ok(())
    }
}
