//! `rookeeper ensemble`: several servers on one machine, for trying out what an ensemble does.

use std::ffi::OsString;
use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use rustix::process::{Pid, Signal, kill_process};
use tools::tell;

/// How far the ports are apart by which servers reach each other: ZooKeeper's usual 2181, 2888 and 3888, nearly.
const QUORUM_PORTS: u16 = 707;
const ELECTION_PORTS: u16 = 1707;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Servers that vote.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=100))]
    servers: u16,

    /// Servers that follow and do not vote.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=100))]
    observers: u16,

    /// Client port of the first server; the others have the next ones.
    #[arg(long, default_value_t = 2181, value_parser = clap::value_parser!(u16).range(1..=60000))]
    port: u16,

    /// Where the servers keep configuration and data; what is there is used again.
    #[arg(long, value_name = "DIR", default_value = "rookeeper-ensemble")]
    dir: PathBuf,

    /// Have Apache's server run the last one that votes: DIR is an unpacked Apache ZooKeeper.
    #[arg(long, value_name = "DIR")]
    java: Option<PathBuf>,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    match serve(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("the ensemble does not run: {error}");
            ExitCode::FAILURE
        }
    }
}

fn serve(arguments: &Arguments) -> io::Result<()> {
    let ids = 1..=arguments.servers + arguments.observers;
    let lines: String = ids.clone().map(|id| server_line(arguments, id)).collect();
    let mut commands = Vec::new();
    for id in ids.clone() {
        let config = configure(arguments, id, &lines)?;
        let is_java = id == arguments.servers;
        let command = match arguments.java.as_deref().filter(|_| is_java) {
            Some(home) => java(home, &config),
            None => {
                let mut command = Command::new(std::env::current_exe()?);
                command.arg("server").arg(config);
                command
            }
        };
        commands.push((id, command));
    }
    let addresses: Vec<String> =
        ids.map(|id| format!("127.0.0.1:{}", arguments.port + id - 1)).collect();
    tell!("clients connect to {}; Ctrl-C ends all servers", addresses.join(","));
    // What they say comes behind that, however fast they are.
    let start = |(id, mut command)| Member::start(id, &mut command);
    let members = commands.into_iter().map(start).collect::<io::Result<Vec<_>>>()?;
    let pids: Vec<Pid> = members.iter().map(|member| Pid::from_child(&member.child)).collect();
    let is_asked = Arc::new(AtomicBool::new(false));
    let asked = is_asked.clone();
    let end = move || {
        asked.store(true, Ordering::Relaxed);
        for pid in &pids {
            // It may have ended already.
            let _ = kill_process(*pid, Signal::TERM);
        }
    };
    ctrlc::set_handler(end).map_err(io::Error::other)?;
    thread::scope(|scope| {
        for member in members {
            scope.spawn(|| member.wait());
        }
    });
    match is_asked.load(Ordering::Relaxed) {
        true => Ok(()),
        false => Err(io::Error::other("all servers have ended; what each said last is above")),
    }
}

fn server_line(arguments: &Arguments, id: u16) -> String {
    let first = arguments.port + id - 1;
    let (quorum, election) = (first + QUORUM_PORTS, first + ELECTION_PORTS);
    let role = if id > arguments.servers { ":observer" } else { "" };
    format!("server.{id}=127.0.0.1:{quorum}:{election}{role}\n")
}

/// Writes the server's configuration and its number; returns where.
fn configure(arguments: &Arguments, id: u16, lines: &str) -> io::Result<PathBuf> {
    fs::create_dir_all(&arguments.dir)?;
    let folder = arguments.dir.canonicalize()?.join(format!("server-{id}"));
    let data = folder.join("data");
    fs::create_dir_all(&data)?;
    fs::write(data.join("myid"), format!("{id}\n"))?;
    let role = if id > arguments.servers { "peerType=observer\n" } else { "" };
    let port = arguments.port + id - 1;
    // All of Apache's would listen on one port.
    let admin = if arguments.java.is_some() { "admin.enableServer=false\n" } else { "" };
    let text = format!(
        "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={}\nclientPort={port}\n{admin}\
         4lw.commands.whitelist=*\nstandaloneEnabled=false\n{role}{lines}",
        data.display(),
    );
    let config = folder.join("zoo.cfg");
    fs::write(&config, text)?;
    Ok(config)
}

fn java(home: &Path, config: &Path) -> Command {
    let mut classes = OsString::from(home.join("lib/*"));
    classes.push(":");
    classes.push(home.join("conf"));
    let mut command = Command::new("java");
    command.arg("-cp").arg(classes);
    command.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain").arg(config);
    command
}

/// A server that runs, and whose lines are shown with its number.
struct Member {
    id: u16,
    child: Child,
}

impl Drop for Member {
    fn drop(&mut self) {
        // If another does not start, this one is of no use. It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Member {
    fn start(id: u16, command: &mut Command) -> io::Result<Member> {
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        tell!("server {id} is process {}", child.id());
        if let Some(output) = child.stdout.take() {
            show(id, output);
        }
        if let Some(output) = child.stderr.take() {
            show(id, output);
        }
        Ok(Member { id, child })
    }

    fn wait(mut self) {
        match self.child.wait() {
            Ok(status) => tell!("server {} has ended: {status}", self.id),
            Err(error) => tell!("server {} cannot be waited for: {error}", self.id),
        }
    }
}

/// Shows what a server says, until it has ended.
fn show(id: u16, output: impl Read + Send + 'static) {
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            // Nobody may be there to read it.
            let _ = writeln!(io::stdout(), "server {id} | {line}");
        }
    });
}
