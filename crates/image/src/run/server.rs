//! Finds the server in this container. A command of `docker exec` does not inherit what the entry
//! point has selected.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::process::Command;

use sasl::Jaas;

use super::health::output_of;
use super::system::System;
use super::variable;
use crate::host::{Host, User};
use crate::plan::parse_jaas;
use crate::zoo_cfg::ZooCfg;
use crate::{FALLBACK_CONF, JAAS_FILE, file_name};

pub(super) struct Server {
    arguments: Vec<String>,
    pid: String,
    uid: u32,
}

impl Server {
    pub(super) fn find(system: &System<'_>) -> Option<Server> {
        let pids = system.list("/proc").ok()?;
        pids.iter().filter(|pid| pid.parse::<u32>().is_ok()).find_map(|pid| {
            let line = system.read_text(&format!("/proc/{pid}/cmdline"))?;
            let mut words = line.split_terminator('\0');
            if (file_name(words.next()?), words.next()?) != ("rookeeper", "server") {
                return None;
            }
            let uid = system.metadata(&format!("/proc/{pid}"))?.owner;
            Some(Server { arguments: words.map(String::from).collect(), pid: pid.clone(), uid })
        })
    }

    /// Returns its `zoo.cfg` or its port, if it has either.
    pub(super) fn operand(&self) -> Option<&str> {
        self.arguments.iter().map(String::as_str).find(|word| {
            word.parse::<u16>().is_ok() || Path::new(word).is_file() && !word.ends_with(".log")
        })
    }

    /// Root without capabilities cannot read the server's files. Then this returns a command that
    /// runs this program again as the server's user.
    pub(super) fn restart_as_owner(&self, system: &System<'_>) -> Option<Command> {
        let is_denied =
            File::open(self.arguments.last()?).err()?.kind() == ErrorKind::PermissionDenied;
        let mut command = is_denied.then(|| self.as_owner(system))??;
        command.args(std::env::args_os()).env("HOME", "/");
        Some(command)
    }

    /// Returns its variables, with a NUL after each. A container's root may not read them itself.
    pub(super) fn read_environment(&self, system: &System<'_>) -> Option<String> {
        let path = format!("/proc/{}/environ", self.pid);
        let as_owner = || Some(output_of(self.as_owner(system)?.args(["cat", &path])));
        system.read_text(&path).or_else(as_owner)
    }

    fn as_owner(&self, system: &System<'_>) -> Option<Command> {
        let user = [User::ZOOKEEPER, User::BITNAMI].into_iter().find(|it| it.uid == self.uid)?;
        let switch = (system.uid() == 0).then(|| system.find_switch(user))??;
        Some(system.as_user(user, switch))
    }
}

/// Makes a client log in as `ZOO_CLIENT_USER`, if there is one.
pub(super) fn add_login(system: &System<'_>, client: &mut Command, dir: &str, config: &ZooCfg) {
    let files = [dir, &config.in_data_dir(FALLBACK_CONF)].map(|dir| format!("{dir}/{JAAS_FILE}"));
    let has_login = |path: &&String| {
        let bytes = system.read(path).unwrap_or_default();
        parse_jaas(&bytes).is_ok_and(|file| file.section("Client").is_some())
    };
    if let Some(file) = files.iter().find(has_login) {
        let own = variable("CLIENT_JVMFLAGS").unwrap_or_default();
        client.env("CLIENT_JVMFLAGS", format!("-D{}={file} {own}", Jaas::PROPERTY));
    }
}
