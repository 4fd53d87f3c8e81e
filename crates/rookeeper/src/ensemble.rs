//! `rookeeper ensemble`: runs several servers on one machine, for experiments.

mod config_file;
mod control;
mod member;
mod start_order;
mod supervisor;

use std::ffi::OsString;
use std::fs;
use std::io::{self, IsTerminal, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::mpsc::{self, SyncSender};
use std::time::{Duration, Instant};

use command::{CommandError, CommandResult, Suggestion, eprint_if_terminal, eprint_line, outln};
use formats::srvr::Mode;
use platform::file::{DATA_DIR_MODE, create_dirs};
use tree::DigestScheme;

use config_file::ConfigFile;
use control::Control;
use member::Member;

use crate::listen;

/// ZooKeeper's usual ports.
const CLIENT_PORT: u16 = 2181;
const ADMIN_PORT: u16 = 8080;

/// Offsets from the client port. They turn 2181 into ZooKeeper's usual 2888 and 3888.
const QUORUM_PORT_OFFSET: u16 = 707;
const ELECTION_PORT_OFFSET: u16 = 1707;

/// How long the servers may take to load their data and form their first quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(120);

/// How long the last line of the start waits for the servers outside the first quorum.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper ensemble
  rookeeper ensemble --servers 5 --observers 1 --port 12181 --dir /tmp/trial

While it runs, type `kill 2`, `stop 2`, `start 2` or `restart 2`. From another terminal:
  echo start 2 > rookeeper-ensemble/control
  rookeeper cluster transfer-leader")]
pub(crate) struct Arguments {
    /// Number of voting servers.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=100))]
    servers: u16,

    /// Number of observers, which follow without a vote.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=100))]
    observers: u16,

    /// Client port of the first server; the others use the following ports.
    #[arg(long, default_value_t = CLIENT_PORT, value_parser = clap::value_parser!(u16).range(1..=60000))]
    port: u16,

    /// Serve clients on this address besides loopback. 0.0.0.0 stands for all.
    #[arg(long, value_name = "IP", value_parser = listen::parse)]
    listen: Option<IpAddr>,

    /// Directory for configuration and data. Existing data is reused.
    #[arg(long, value_name = "DIR", default_value = "rookeeper-ensemble")]
    dir: PathBuf,

    /// Run the last voter on the Apache ZooKeeper that is unpacked in DIR.
    #[arg(long, value_name = "DIR")]
    java: Option<PathBuf>,
}

impl Arguments {
    fn listen_ip(&self) -> IpAddr {
        self.listen.unwrap_or(listen::LOOPBACK)
    }

    fn is_java(&self, id: u16) -> bool {
        self.java.is_some() && id == self.servers
    }
}

pub(crate) fn run(arguments: &Arguments) -> CommandResult<ExitCode> {
    let ip = arguments.listen_ip();
    if arguments.java.is_some() && ip != listen::LOOPBACK && !ip.is_unspecified() {
        return Err(CommandError::usage(
            "a Java server listens on one address or on all; with --java, write --listen 0.0.0.0",
        ));
    }

    start_and_supervise(arguments).map_err(CommandError::new)?;
    Ok(ExitCode::SUCCESS)
}

fn start_and_supervise(arguments: &Arguments) -> io::Result<()> {
    let ids = 1..=arguments.servers + arguments.observers;
    ids.clone().try_for_each(|id| check_ports(arguments, id))?;

    let mut delayed = Vec::new();
    if let Some(voters) = start_order::last_voters(&arguments.dir) {
        delayed = start_order::delayed_voters(&voters, arguments.servers)?;
        if !start_order::keeps_all_writes(&voters, arguments.servers) {
            eprint_line(&format!(
                "warning: the last run ended with the voters {voters:?}; writes that the remaining \
                 ones have missed may be lost; use `rookeeper cluster remove` to shrink safely"
            ));
        }
    }

    let super_user = random_super_user()?;
    let digest = DigestScheme::default().identity(&super_user);
    let mut lines =
        format!("reconfigEnabled=true\nDigestAuthenticationProvider.superDigest={digest}\n");
    lines.extend(ids.clone().map(|id| server_line(arguments, id)));

    let binary = std::env::current_exe()?;
    let in_dir = |error| io::Error::other(format!("{}: {error}", arguments.dir.display()));
    let mut members = Vec::new();
    for id in ids.clone() {
        let config = configure(arguments, id, &lines).map_err(in_dir)?;
        let command = match arguments.java.as_deref().filter(|_| id == arguments.servers) {
            Some(home) => java(home, &config.path),
            None => rookeeper(&binary, arguments.listen_ip(), &config.path),
        };
        members.push(Member::new(id, &binary, &command, config));
    }

    let control = Control::open(&arguments.dir.join("control"))?;
    let addresses: Vec<String> =
        ids.map(|id| format!("127.0.0.1:{}", arguments.port + id - 1)).collect();
    outln!("clients connect to {}; Ctrl-C stops all servers", addresses.join(","));

    let console_port = if arguments.port == CLIENT_PORT { console::DEFAULT_PORT } else { 0 };
    crate::web_console::start_for_ensemble(
        console_port,
        addresses.join(","),
        admin_addresses(arguments),
        (1..).zip(&addresses).map(|(id, address)| history_files(arguments, id, address)).collect(),
        arguments.java.is_some(),
        arguments.listen_ip().is_loopback(),
    );
    if let Some(text) = listen::describe(&listen::addresses(arguments.listen_ip())) {
        outln!("{text}");
    }
    outln!("{}", control::USAGE);

    let (on_quorum, quorum) = mpsc::sync_channel(1);
    // At a terminal, the logs of the start would push the lines above off the screen.
    member::set_quiet(io::stdout().is_terminal() && std::env::var_os("RUST_LOG").is_none());
    std::thread::spawn(move || {
        finish_start(&addresses.join(","), &super_user, &on_quorum);
        member::set_quiet(false);
    });
    supervisor::supervise(&mut members, &control, &delayed, &quorum)
}

/// Returns a `user:password` that only this process knows. A fixed one, or `skipACL`, would void
/// all ACLs, also for other machines.
fn random_super_user() -> io::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(format!("super:{:032x}", u128::from_le_bytes(bytes)))
}

fn finish_start(servers: &str, super_user: &str, on_quorum: &SyncSender<()>) {
    if let Err(error) = cli::ensemble::allow_local_reconfig(servers, super_user, QUORUM_TIMEOUT) {
        return eprint_line(&format!("cannot allow `rookeeper cluster`: {}", error.text));
    }
    // A send fails only while the program exits.
    let _ = on_quorum.send(());
    // A closed stdout must not end the servers.
    let _ = writeln!(io::stdout(), "`rookeeper cluster` is allowed from this machine");
    repeat_addresses(servers);
}

/// Prints the addresses once all servers have joined, below what they have logged.
fn repeat_addresses(servers: &str) {
    let deadline = Instant::now() + JOIN_TIMEOUT;
    for server in servers.split(',') {
        while Instant::now() < deadline && !is_serving(server).unwrap_or(false) {
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    // A closed stdout must not end the servers.
    let _ = writeln!(io::stdout(), "ready; clients connect to {servers}; Ctrl-C stops all servers");
    let example = Suggestion::new("rookeeper status --server").args(servers.split(',').take(1));
    eprint_if_terminal(&format!("in another terminal, try: {example}"));
}

fn is_serving(server: &str) -> io::Result<bool> {
    let mut stream = TcpStream::connect(server)?;
    stream.set_read_timeout(Some(JOIN_TIMEOUT))?;
    stream.write_all(b"srvr")?;

    let mut reply = String::new();
    stream.read_to_string(&mut reply)?;
    Ok(Mode::of_reply(&reply).is_some())
}

/// Fails if a port of this server is taken, before any file is written.
fn check_ports(arguments: &Arguments, id: u16) -> io::Result<()> {
    let client = arguments.port + id - 1;
    let mut client_ips = listen::addresses(arguments.listen_ip());
    if client_ips.is_empty() {
        client_ips.push(Ipv4Addr::UNSPECIFIED.into());
    }

    let peers = [
        ("quorum", listen::LOOPBACK, client + QUORUM_PORT_OFFSET),
        ("election", listen::LOOPBACK, client + ELECTION_PORT_OFFSET),
    ];
    for (role, ip, port) in client_ips.into_iter().map(|ip| ("client", ip, client)).chain(peers) {
        TcpListener::bind((ip, port)).map_err(|error| {
            io::Error::other(format!(
                "cannot use port {port} as the {role} port of server {id}: {error}; \
                 choose other ports with --port"
            ))
        })?;
    }
    Ok(())
}

fn server_line(arguments: &Arguments, id: u16) -> String {
    let first = arguments.port + id - 1;
    let quorum = first + QUORUM_PORT_OFFSET;
    let election = first + ELECTION_PORT_OFFSET;
    let role = if id > arguments.servers { ":observer" } else { "" };
    // Only its line can confine a Java server.
    let is_confined = arguments.is_java(id) && !arguments.listen_ip().is_unspecified();
    let host = if is_confined { "127.0.0.1:" } else { "" };
    format!("server.{id}=127.0.0.1:{quorum}:{election}{role};{host}{first}\n")
}

/// Writes the server's `zoo.cfg` and `myid`.
fn configure(arguments: &Arguments, id: u16, lines: &str) -> io::Result<ConfigFile> {
    create_dirs(&arguments.dir, DATA_DIR_MODE)?;
    let folder = platform::file::resolve(&arguments.dir)?.join(format!("server-{id}"));
    let data = folder.join("data");
    create_dirs(&data, DATA_DIR_MODE)?;
    fs::write(data.join("myid"), format!("{id}\n"))?;
    if arguments.java.is_some() {
        admit_java(&data)?;
    }

    let role = if id > arguments.servers { "peerType=observer\n" } else { "" };
    let port = arguments.port + id - 1;
    let admin = admin_lines(arguments, id);
    let text = format!(
        "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={}\nclientPort={port}\n{admin}\
         4lw.commands.whitelist=*\nstandaloneEnabled=false\n\
         rookeeper.loopbackSessionAccess=close\n{role}{lines}",
        formats::properties::escape(&data.to_string_lossy()),
    );

    let record = config::MemberRecord::path(&data);
    let config = ConfigFile { path: folder.join("zoo.cfg"), record, initial: text };
    config.reset()?;
    Ok(config)
}

/// With secret session passwords, the other members would keep the Java server out.
fn admit_java(data_dir: &Path) -> io::Result<()> {
    let (data_dir, data_log_dir) = (data_dir.to_owned(), data_dir.to_owned());
    let options = storage::DirectoryOptions { data_dir, data_log_dir, autocreate: true };

    let directory = storage::DataDirectory::open(&options).map_err(io::Error::other)?;
    server::use_java_passwords(&directory, server::random_secret()?).map_err(io::Error::other)
}

fn history_files(arguments: &Arguments, id: u16, address: &str) -> inspect::history::Directory {
    let data_dir = arguments.dir.join(format!("server-{id}/data"));
    let dirs =
        storage::DirectoryOptions { data_log_dir: data_dir.clone(), data_dir, autocreate: false };
    crate::web_console::history_files(dirs, Some(address.to_owned()))
}

/// The admin ports that the members will get. The console sends passwords there, so a port that
/// another program has is left out.
fn admin_addresses(arguments: &Arguments) -> Vec<SocketAddr> {
    let ids = (1..=arguments.servers + arguments.observers)
        .filter(|id| arguments.port == CLIENT_PORT && !arguments.is_java(*id));
    let if_free =
        |id| TcpListener::bind((Ipv4Addr::LOCALHOST, ADMIN_PORT + id - 1)).ok()?.local_addr().ok();
    ids.filter_map(if_free).collect()
}

/// Each server logs the address of its admin server.
fn admin_lines(arguments: &Arguments, id: u16) -> String {
    if arguments.is_java(id) {
        return "admin.enableServer=false\n".into();
    }
    // With other client ports, the usual admin ports may belong to another ensemble.
    let port = if arguments.port == CLIENT_PORT { ADMIN_PORT + id - 1 } else { 0 };
    format!(
        "admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort={port}\n\
         rookeeper.adminCheckHost=true\n"
    )
}

/// A line cannot name several addresses for its client port, so the option does. It also holds for
/// a line without an address that `rookeeper cluster add` brings later.
fn rookeeper(binary: &Path, listen_ip: IpAddr, config: &Path) -> Vec<OsString> {
    let listen = format!("--ensemble-listen={listen_ip}");
    vec![binary.into(), "server".into(), listen.into(), config.into()]
}

fn java(home: &Path, config: &Path) -> Vec<OsString> {
    let mut classes = OsString::from(home.join("lib/*"));
    classes.push(if platform::IS_WINDOWS { ";" } else { ":" });
    classes.push(home.join("conf"));
    let main_class = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
    vec!["java".into(), "-cp".into(), classes, main_class.into(), config.into()]
}
