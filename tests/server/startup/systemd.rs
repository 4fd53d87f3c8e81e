//! Readiness notification and watchdog pings, received on a socket in place of systemd's.

use std::fs;
use std::net::TcpStream;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::time::{Duration, Instant};

use harness::client::{Session, create_body};
use harness::slow_disk::{STALL_FILE, with_fsync_delay};
use harness::standalone::{TIMEOUT, folder, settings, start};
use harness::{Kind, Server, Settings, ports, strace};
use wire::{CreateMode, OpCode};

const WATCHDOG_TIMEOUT: Duration = Duration::from_millis(400);

/// The pings of two watchdog timeouts.
const PINGS: usize = 8;

const PING: &str = "WATCHDOG=1\n";
const READY: &str = "READY=1\nSTATUS=standalone\n";
const STOPPING: &str = "STOPPING=1\nSTATUS=shutting down\n";
const LOOKING: &str = "STATUS=looking for a leader; not serving\n";

struct Manager {
    socket: UnixDatagram,
    /// The value of `NOTIFY_SOCKET`.
    name: String,
}

impl Manager {
    fn bind(folder: &Path) -> Manager {
        let path = folder.join("notify");
        Manager { socket: UnixDatagram::bind(&path).unwrap(), name: path.display().to_string() }
    }

    /// Adds the variables of a unit with `Type=notify` and `WatchdogSec=`.
    fn supervise(&self, settings: Settings) -> Settings {
        let settings = with_env(settings, "NOTIFY_SOCKET", &self.name);
        with_env(settings, "WATCHDOG_USEC", &WATCHDOG_TIMEOUT.as_micros().to_string())
    }

    fn receive(&self, timeout: Duration) -> Option<String> {
        let mut buffer = [0; 256];
        self.socket.set_read_timeout(Some(timeout)).unwrap();
        let length = self.socket.recv(&mut buffer).ok()?;
        Some(String::from_utf8(buffer[..length].to_vec()).unwrap())
    }

    /// Waits for a message, and returns the messages before it.
    #[track_caller]
    fn expect(&self, wanted: &str) -> Vec<String> {
        let (deadline, mut before) = (Instant::now() + TIMEOUT, Vec::new());
        while Instant::now() < deadline {
            match self.receive(TIMEOUT) {
                Some(message) if message == wanted => return before,
                message => before.extend(message),
            }
        }
        panic!("no {wanted:?} in {before:?}");
    }

    /// Discards the queued messages, and waits for new pings.
    #[track_caller]
    fn expect_pings(&self) {
        while self.receive(Duration::from_millis(1)).is_some() {}
        for _ in 0..PINGS {
            self.expect(PING);
        }
    }
}

fn with_env(mut settings: Settings, name: &str, value: &str) -> Settings {
    settings.env.push((name.into(), value.into()));
    settings
}

fn spawn(settings: &Settings) -> Server {
    Server::spawn(Kind::rookeeper(), settings).unwrap()
}

#[test]
fn a_server_reports_loading_ready_and_stopping() {
    let folder = folder();
    let mut server = start(&settings(&folder));
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    session.create("/kept", b"", CreateMode::Persistent).unwrap();
    server.terminate().unwrap();

    let manager = Manager::bind(folder.path());
    let mut server = spawn(&manager.supervise(settings(&folder)));
    let loading = manager.expect(READY);
    let extends = |it: &String| it.ends_with("\nEXTEND_TIMEOUT_USEC=300000000\n");
    assert!(!loading.is_empty() && loading.iter().all(extends), "{loading:?}");
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    assert!(session.exists("/kept", false).unwrap().is_some());
    manager.expect(PING);
    server.signal(rustix::process::Signal::TERM).unwrap();
    manager.expect(STOPPING);
    assert_eq!(server.wait(TIMEOUT).unwrap().code(), Some(143));
}

#[test]
fn the_socket_may_have_an_abstract_name() {
    let folder = folder();
    let name = folder.path().display().to_string();
    let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    let manager = Manager { socket, name: format!("@{name}") };
    let _server = spawn(&manager.supervise(settings(&folder)));
    manager.expect(READY);
}

#[test]
fn a_failed_start_is_not_reported_as_ready() {
    let folder = folder();
    let (_owner, manager) = (start(&settings(&folder)), Manager::bind(folder.path()));
    let second = Settings::new(folder.path().join("second")).data_dir(settings(&folder).data_dir);
    let failure = Server::start_expecting_failure(&Kind::rookeeper(), &manager.supervise(second));
    assert_eq!(failure.unwrap().code, Some(1));
    assert_eq!(manager.receive(Duration::from_millis(1)), None);
}

#[test]
fn a_member_is_ready_and_alive_without_a_quorum() {
    let (folders, first) = ([folder(), folder()], ports::free(4));
    let line = |id, port| format!("server.{id}=127.0.0.1:{port}:{}", port + 1);
    let member = |id, folder| {
        let settings = settings(folder).line("initLimit=10").line("syncLimit=5");
        settings.write_myid(id).unwrap();
        settings.line(line(1, first)).line(line(2, first + 2))
    };
    let manager = Manager::bind(folders[1].path());
    let _server = spawn(&manager.supervise(member(2, &folders[1])));
    manager.expect(&format!("READY=1\n{LOOKING}"));
    manager.expect_pings();
    let mut other = spawn(&member(1, &folders[0]));
    manager.expect("STATUS=leader\n");
    other.kill9().unwrap();
    manager.expect(LOOKING);
    manager.expect_pings();
}

#[test]
fn pings_continue_while_the_disk_stalls() {
    let folder = folder();
    let manager = Manager::bind(folder.path());
    let server = spawn(&manager.supervise(with_fsync_delay(settings(&folder), 0)));
    manager.expect(READY);
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    fs::write(folder.path().join(STALL_FILE), "").unwrap();
    session.queue(OpCode::Create, &create_body("/late", None, CreateMode::Persistent));
    session.connection.flush().unwrap();
    manager.expect_pings();
    assert!(server.metric("zk_outstanding_requests").unwrap() == 1);
    fs::remove_file(folder.path().join(STALL_FILE)).unwrap();
    session.reply().unwrap().into_body().unwrap();
}

#[test]
fn pings_stop_while_an_io_thread_hangs() {
    let folder = folder();
    let manager = Manager::bind(folder.path());
    let hang = ["-e", "trace=accept4", "-e", "inject=accept4:delay_exit=3000000:when=1"];
    let server = spawn(&manager.supervise(strace::traced(settings(&folder), &hang)));
    manager.expect(READY);
    manager.expect(PING);
    let _connection = TcpStream::connect(server.addr()).unwrap();
    let deadline = Instant::now() + TIMEOUT;
    while manager.receive(2 * WATCHDOG_TIMEOUT).is_some() {
        assert!(Instant::now() < deadline, "the pings continue");
    }
    server.wait_for_log("liveness probe unanswered").unwrap();
    manager.expect(PING);
}

#[test]
fn only_the_process_in_watchdog_pid_pings() {
    for (pid, pings) in [("$$", true), ("$PPID", false)] {
        let folder = folder();
        let manager = Manager::bind(folder.path());
        let script = format!("WATCHDOG_PID={pid} exec \"$@\"");
        let wrapper = ["sh", "-c", &script, "sh"].map(String::from).into();
        let _server = spawn(&Settings { wrapper, ..manager.supervise(settings(&folder)) });
        manager.expect(READY);
        let message = manager.receive(if pings { TIMEOUT } else { WATCHDOG_TIMEOUT });
        assert_eq!(message.as_deref(), pings.then_some(PING), "WATCHDOG_PID={pid}");
    }
}

#[test]
fn ready_is_sent_again_until_it_is_delivered() {
    let folder = folder();
    let name = folder.path().join("notify").display().to_string();
    let server = start(&with_env(settings(&folder), "NOTIFY_SOCKET", &name));
    server.wait_for_log("failed to notify systemd").unwrap();
    Manager::bind(folder.path()).expect(READY);
}

#[test]
fn invalid_variables_are_logged_and_the_server_runs() {
    for (name, value, warning) in [
        ("NOTIFY_SOCKET", "relative", "cannot use NOTIFY_SOCKET"),
        ("WATCHDOG_USEC", "0", "WATCHDOG_USEC is not a positive number"),
        ("WATCHDOG_PID", "me", "WATCHDOG_PID is not a positive number"),
    ] {
        let folder = folder();
        let manager = Manager::bind(folder.path());
        let server = start(&with_env(manager.supervise(settings(&folder)), name, value));
        server.wait_for_log(warning).unwrap();
    }
}
