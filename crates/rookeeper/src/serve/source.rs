//! Where `rookeeper server` takes its configuration from.

use std::net::IpAddr;
use std::path::PathBuf;

use cli::common::server_config::{read_command_line, read_config, read_default_config};
use config::{CommandLine, ConfigError, ServerConfig};

use crate::listen;

/// The arguments that choose the configuration.
pub(super) struct Source {
    /// The operands, and the flags of a JVM.
    pub(super) words: Vec<String>,
    pub(super) file: Option<String>,
    pub(super) port: Option<String>,
    pub(super) listen: Option<String>,
    pub(super) ensemble_listen: Option<IpAddr>,
    pub(super) temporary_dir: Option<PathBuf>,
}

/// The forms of the command line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Plain,
    PortAndDirectory,
    File,
    Temporary,
}

impl Source {
    pub(super) fn read(&self) -> Result<(ServerConfig, Form), ConfigError> {
        let usage = |text: &str| ConfigError::Usage(text.to_owned());
        self.check_guesses().map_err(usage)?;

        let mut line = read_command_line(&self.words)?;
        self.check_conflicts(&line).map_err(usage)?;
        line.operands.extend(self.file.clone());

        // The protections in the variables of a test are the application's, so none is checked.
        if let Some(dir) = &self.temporary_dir {
            return Ok((ServerConfig::temporary(dir, &line)?, Form::Temporary));
        }

        let mut config = match self.port.as_deref().map(str::parse) {
            Some(Ok(port)) => read_default_config(port, &line)?,
            Some(Err(_)) => return Err(usage("--port takes 0 to 65535")),
            None => read_config(&line)?,
        };
        config.check_protections()?;

        let form = match line.operands.len() {
            0 => Form::Plain,
            1 => Form::File,
            _ => Form::PortAndDirectory,
        };
        if let Some(ip) = self.listen_ip(form)? {
            config.confine_to(listen::addresses(ip));
        }
        Ok((with_heap_warning(config, &line), form))
    }

    /// The value of `--listen` or its default. With operands there is none, as in Java.
    fn listen_ip(&self, form: Form) -> Result<Option<IpAddr>, ConfigError> {
        let invalid = |problem| ConfigError::Usage(format!("--listen: {problem}"));
        match &self.listen {
            Some(text) => listen::parse(text).map(Some).map_err(invalid),
            None if form == Form::Plain => Ok(Some(listen::LOOPBACK)),
            None => Ok(self.ensemble_listen),
        }
    }

    /// Says what to type in place of the options that other servers have.
    fn check_guesses(&self) -> Result<(), &'static str> {
        // A JVM takes `-p` for its module path, so the server would start on another port.
        let is_port = |pair: &[String]| pair[0] == "-p" && pair[1].parse::<u16>().is_ok();
        if self.words.windows(2).any(is_port) {
            return Err("write --port in place of -p");
        }

        let mut names = self.words.iter().filter_map(|word| word.split('=').next());
        match names.any(|name| ["--data-dir", "--dataDir", "--dir"].contains(&name)) {
            true => Err("a data directory is an operand: `rookeeper server PORT DATADIR`"),
            false => Ok(()),
        }
    }

    /// Rejects the arguments that would have no effect.
    fn check_conflicts(&self, line: &CommandLine) -> Result<(), &'static str> {
        // Those of a temporary server are settings.
        let has_operands = !line.operands.is_empty() && self.temporary_dir.is_none();
        if self.file.is_some() && has_operands {
            return Err("--config takes the place of the operands");
        }
        if self.port.is_some() && (has_operands || self.file.is_some()) {
            return Err(
                "--port is for a server without operands; write `rookeeper server PORT DATADIR`, \
                 or set clientPort in a zoo.cfg",
            );
        }
        if self.listen.is_some() && (has_operands || self.file.is_some()) {
            return Err(
                "--listen is for a server without operands; others listen on all addresses, unless \
                 a zoo.cfg has clientPortAddress",
            );
        }
        if self.listen.is_some() && self.temporary_dir.is_some() {
            return Err("--temporary serves only this machine, and takes no --listen");
        }
        if self.port.as_ref().is_some_and(|port| port != "0") && self.temporary_dir.is_some() {
            return Err("--temporary chooses a free port, and takes no --port but 0");
        }
        Ok(())
    }
}

/// Adds the notice that depends on this process's memory limit.
pub(super) fn with_heap_warning(mut config: ServerConfig, line: &CommandLine) -> ServerConfig {
    config.notices.extend(config.heap_limit_warning(line, server::has_memory_limit));
    config
}
