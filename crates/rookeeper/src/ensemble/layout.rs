//! The files and the command line of each member.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::RangeInclusive;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

use cli::common::server_config::{config_error, read_command_line};
use command::{CommandError, CommandResult};
use config::{Overrides, USUAL_PORT};
use platform::file::{DATA_DIR_MODE, create_dirs};
use tree::DigestScheme;

use super::Arguments;
use super::config_file::ConfigFile;
use super::member::{self, Member};
use super::ports::{MemberPorts, Ports};
use super::temporary_folder::TemporaryFolder;

/// ZooKeeper's usual admin port.
const ADMIN_PORT: u16 = 8080;

/// The usual limits, in milliseconds. In a fixed number of short ticks, a busy machine would break
/// the quorum.
const LIMITS_MS: [(&str, u32); 2] = [("initLimit", 20_000), ("syncLimit", 10_000)];

const SUPER_DIGEST: &str = "DigestAuthenticationProvider.superDigest";

/// What all members have in common.
pub(super) struct Settings {
    /// The `user:password` of the superuser, unless the user has set its digest.
    pub(super) super_user: Option<String>,
    lines: String,
    flags: Vec<String>,
}

impl Settings {
    /// Checks the settings of the command line, and adds the defaults.
    pub(super) fn read(arguments: &Arguments) -> CommandResult<Settings> {
        let invalid = |error| config_error(&error);
        let line = read_command_line(&[]).map_err(invalid)?;
        let mut settings = Overrides::parse(&arguments.settings, true).map_err(invalid)?;
        settings.set_default("tickTime", "2000");
        let tick_ms = settings.check_for_members(line.properties.clone()).map_err(invalid)?;

        for (key, limit_ms) in LIMITS_MS {
            settings.set_default(key, &limit_ms.div_ceil(tick_ms).max(2).to_string());
        }
        settings.set_default("4lw.commands.whitelist", "*");
        settings.set_default("rookeeper.loopbackSessionAccess", "close");

        let super_user = (!settings.has(SUPER_DIGEST)).then(random_super_user);
        let super_user = super_user.transpose().map_err(CommandError::new)?;
        if let Some(user) = &super_user {
            settings.set_default(SUPER_DIGEST, &DigestScheme::default().identity(user));
        }

        let mut flags = Vec::new();
        if arguments.temporary {
            settings.set_default("maxClientCnxns", "0");
            flags = config::temporary_flags(&line);
        }
        Ok(Settings { super_user, lines: settings.to_lines(), flags })
    }
}

/// The places of the members: each has its ports, and a folder in `dir`.
pub(super) struct Layout<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) settings: &'a Settings,
    pub(super) ports: &'a Ports,
    pub(super) dir: &'a Path,
}

impl Layout<'_> {
    /// Writes the files of all members, and starts none.
    pub(super) fn create_members(
        &self,
        folder: Option<&TemporaryFolder>,
    ) -> io::Result<Vec<Member>> {
        let binary = std::env::current_exe()?;
        let in_dir = |error| io::Error::other(format!("{}: {error}", self.dir.display()));

        let mut members = Vec::new();
        for id in self.ids() {
            let config = self.configure(id).map_err(in_dir)?;
            let mut command =
                member::guarded(&binary, &self.command_line(id, &binary, &config.path));
            if let Some(folder) = folder {
                prepare_temporary(&mut command, folder)?;
            }
            members.push(Member::new(id, self.ports.of(id).client_address(), command, config));
        }
        Ok(members)
    }

    /// Starts the web console, and returns its address.
    pub(super) fn start_console(&self) -> Option<SocketAddr> {
        crate::web_console::start_for_ensemble(
            if self.has_usual_ports() { console::DEFAULT_PORT } else { 0 },
            self.ports.connect_string(),
            self.admin_addresses(),
            self.ids().map(|id| self.history_files(id)).collect(),
            self.arguments.java.is_some(),
            self.arguments.listen_ip().is_loopback(),
        )
    }

    fn ids(&self) -> RangeInclusive<u16> {
        1..=self.arguments.servers + self.arguments.observers
    }

    /// With other client ports, the usual HTTP ports may belong to another ensemble.
    fn has_usual_ports(&self) -> bool {
        self.arguments.first_port() == USUAL_PORT
    }

    /// Writes the server's `zoo.cfg` and `myid`.
    fn configure(&self, id: u16) -> io::Result<ConfigFile> {
        create_dirs(self.dir, DATA_DIR_MODE)?;
        let folder = platform::file::resolve(self.dir)?.join(format!("server-{id}"));
        let data = folder.join("data");
        create_dirs(&data, DATA_DIR_MODE)?;
        fs::write(data.join("myid"), format!("{id}\n"))?;
        if self.arguments.java.is_some() {
            admit_java(&data)?;
        }

        let role = if id > self.arguments.servers { "peerType=observer\n" } else { "" };
        let text = format!(
            "{}dataDir={}\nclientPort={}\n{}standaloneEnabled=false\nreconfigEnabled=true\n{role}{}",
            self.settings.lines,
            formats::properties::escape(&data.to_string_lossy()),
            self.ports.of(id).client,
            self.admin_lines(id),
            String::from_iter(self.ids().map(|id| self.server_line(id))),
        );

        let record = config::MemberRecord::path(&data);
        let config = ConfigFile { path: folder.join("zoo.cfg"), record, initial: text };
        config.reset()?;
        Ok(config)
    }

    fn server_line(&self, id: u16) -> String {
        let MemberPorts { client, quorum, election } = self.ports.of(id);
        let role = if id > self.arguments.servers { ":observer" } else { "" };
        // Only its line can confine a Java server.
        let is_confined =
            self.arguments.is_java(id) && !self.arguments.listen_ip().is_unspecified();
        let host = if is_confined { "127.0.0.1:" } else { "" };
        format!("server.{id}=127.0.0.1:{quorum}:{election}{role};{host}{client}\n")
    }

    /// Each server logs the address of its admin server.
    fn admin_lines(&self, id: u16) -> String {
        if self.arguments.is_java(id) || self.arguments.temporary {
            return "admin.enableServer=false\n".into();
        }
        let port = if self.has_usual_ports() { ADMIN_PORT + id - 1 } else { 0 };
        format!(
            "admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort={port}\n\
             rookeeper.adminCheckHost=true\n"
        )
    }

    /// The admin ports that the members will get. The console sends passwords there, so a port that
    /// another program has is left out.
    fn admin_addresses(&self) -> Vec<SocketAddr> {
        let ids = self.ids().filter(|id| self.has_usual_ports() && !self.arguments.is_java(*id));
        let if_free = |id| {
            TcpListener::bind((Ipv4Addr::LOCALHOST, ADMIN_PORT + id - 1)).ok()?.local_addr().ok()
        };
        ids.filter_map(if_free).collect()
    }

    fn history_files(&self, id: u16) -> inspect::history::Directory {
        let data_dir = self.dir.join(format!("server-{id}/data"));
        let dirs = storage::DirectoryOptions {
            data_log_dir: data_dir.clone(),
            data_dir,
            autocreate: false,
        };
        let address = self.ports.of(id).client_address().to_string();
        crate::web_console::history_files(dirs, Some(address))
    }

    fn command_line(&self, id: u16, binary: &Path, config: &Path) -> Vec<OsString> {
        let flags = self.settings.flags.iter().map(OsString::from);
        let mut words: Vec<OsString> = Vec::new();

        if let Some(home) = self.arguments.java.as_deref().filter(|_| self.arguments.is_java(id)) {
            let mut classes = OsString::from(home.join("lib/*"));
            classes.push(if platform::IS_WINDOWS { ";" } else { ":" });
            classes.push(home.join("conf"));
            words.extend(["java".into(), "-cp".into(), classes]);
            words.extend(flags);
            words.push("org.apache.zookeeper.server.quorum.QuorumPeerMain".into());
        } else {
            // A line cannot name several addresses for its client port, so the option does. It also
            // holds for a line without an address that `rookeeper cluster add` brings later.
            let listen = format!("--ensemble-listen={}", self.arguments.listen_ip());
            words.extend([binary.into(), "server".into(), listen.into()]);
            words.extend(flags);
        }

        words.push(config.into());
        words
    }
}

fn prepare_temporary(command: &mut Command, folder: &TemporaryFolder) -> io::Result<()> {
    command.stdin(folder.claim()?);
    // The protections in the variables of a test are the application's, and would stop the server.
    for name in config::FOREIGN_VARIABLES {
        command.env_remove(name);
    }
    Ok(())
}

/// Returns a `user:password` that only this process knows. A fixed one, or `skipACL`, would void
/// all ACLs, also for other machines.
fn random_super_user() -> io::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(format!("super:{:032x}", u128::from_le_bytes(bytes)))
}

/// With secret session passwords, the other members would keep the Java server out.
fn admit_java(data_dir: &Path) -> io::Result<()> {
    let (data_dir, data_log_dir) = (data_dir.to_owned(), data_dir.to_owned());
    let options = storage::DirectoryOptions { data_dir, data_log_dir, autocreate: true };

    let directory = storage::DataDirectory::open(&options).map_err(io::Error::other)?;
    server::use_java_passwords(&directory, server::random_secret()?).map_err(io::Error::other)
}
