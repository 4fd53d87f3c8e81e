//! Running in a container: probes during startup, signals, an unread log, and files of another
//! user.

use std::fs::{self, File, Permissions};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use harness::client::Session;
use harness::slow_disk::with_fsync_delay;
use harness::standalone::{TIMEOUT, folder, settings, start};
use harness::{Kind, Runner, Server, Settings, assert_soon, ports};
use procfs::process::Process;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use wire::CreateMode;

use crate::server::startup::failures::without_privilege;

fn wrapped(settings: Settings, wrapper: &[&str]) -> Settings {
    Settings { wrapper: wrapper.iter().map(|word| (*word).to_owned()).collect(), ..settings }
}

/// Returns the settings of a member whose own address does not exist yet. The address is only
/// bound, never connected to.
fn waiting_member(folder: &TempDir) -> Settings {
    let first = ports::free(2);
    let mut settings =
        settings(folder).line("electionPortBindRetry=0").line("initLimit=5").line("syncLimit=5");
    settings
        .lines
        .extend([1, 2].map(|id| format!("server.{id}=192.0.2.{id}:{first}:{}", first + 1)));
    settings.write_myid(1).unwrap();
    settings
}

fn wait_for_imok(server: &Server) {
    let words = ["4lw", "ruok", "--server", &server.addr().to_string()];
    let ask = || Runner::rookeeper().args(words).output();
    assert_soon("imok", || ask().unwrap().stdout == b"imok\n");
}

#[test]
fn process_1_answers_probes_and_signals_while_it_waits_for_its_address() {
    let folder = folder();
    let wrapper = ["unshare", "--map-root-user", "--pid", "--kill-child"];
    let mut outer =
        Server::spawn(Kind::under_test(), &wrapped(waiting_member(&folder), &wrapper)).unwrap();
    wait_for_imok(&outer);
    assert!(outer.status().unwrap().is_not_serving());
    let unshare = Process::new(outer.pid().cast_signed()).unwrap();
    let children = unshare.task_main_thread().unwrap().children().unwrap();
    let server = Pid::from_raw(children[0].cast_signed()).unwrap();
    kill_process(server, Signal::QUIT).unwrap();
    assert_soon("the status is logged", || outer.log().contains("status mode=\"starting\""));
    kill_process(server, Signal::TERM).unwrap();
    assert_eq!(outer.wait(TIMEOUT).unwrap().code(), Some(143));
}

#[test]
fn a_standalone_server_answers_a_probe_and_keeps_clients_waiting_while_it_loads() {
    let folder = folder();
    let server =
        Server::spawn(Kind::under_test(), &with_fsync_delay(settings(&folder), 500_000)).unwrap();
    wait_for_imok(&server);
    assert!(!server.log().contains("data loaded"));
    Session::open(server.addr(), 30_000).unwrap().ping().unwrap();
}

#[test]
fn plain_ruok_is_answered_only_once_the_data_is_loaded() {
    let folder = folder();
    let server =
        Server::spawn(Kind::under_test(), &with_fsync_delay(settings(&folder), 500_000)).unwrap();
    wait_for_imok(&server);
    assert_eq!(server.four_letter("ruok").unwrap(), "imok");
    assert!(server.log().contains("data loaded"));
}

/// An orchestrator may publish a container's name only once this check has passed.
#[test]
fn plain_ruok_does_not_wait_for_the_members_own_address() {
    let folder = folder();
    let server = Server::spawn(Kind::under_test(), &waiting_member(&folder)).unwrap();
    assert_soon("the member retries", || server.log().contains("cannot bind quorum"));
    assert_eq!(server.four_letter("ruok").unwrap(), "imok");
    assert!(server.log().contains("data loaded"));
}

#[test]
fn sigquit_logs_the_status() {
    let folder = folder();
    let mut server = start(&settings(&folder));
    assert_soon("the server serves", || server.log().contains("serves clients"));
    assert_soon("the status is logged", || {
        server.signal(Signal::QUIT).unwrap();
        server.log().contains("status mode=\"standalone\" zxid=0x0")
    });
    assert_eq!(server.four_letter("ruok").unwrap(), "imok");
}

/// Makes the server log a warning.
fn send_garbage(server: &Server) {
    let mut socket = TcpStream::connect(server.addr()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.write_all(&[0x7f; 4]).unwrap();
    assert_eq!(socket.read(&mut [0]).unwrap(), 0);
}

#[test]
fn a_full_pipe_on_standard_error_stops_nothing() {
    let folder = folder();
    let path = folder.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
    let mut pipe = File::options().read(true).write(true).open(&path).unwrap();
    rustix::io::ioctl_fionbio(&pipe, true).unwrap();
    while pipe.write(b"x").is_ok() {}
    let script = format!("exec \"$@\" 2>{}", path.display());
    let mut server = start(&wrapped(settings(&folder), &["sh", "-c", &script, "sh"]));
    send_garbage(&server);
    Session::open(server.addr(), 30_000)
        .unwrap()
        .create("/a", b"", CreateMode::Persistent)
        .unwrap();
    assert_eq!(server.terminate().unwrap().code(), Some(143));
}

#[test]
fn a_line_that_clients_repeat_is_rate_limited() {
    let folder = folder();
    let mut server = start(&settings(&folder));
    (0..1000).for_each(|_| send_garbage(&server));
    server.terminate().unwrap();
    let log = server.log();
    assert!(log.lines().count() < 200 && log.contains("repeated log lines suppressed"), "{log}");
}

/// The modes are what a run as root leaves for another user, with a umask of 022 and of 077.
#[test]
fn files_of_another_user_stop_no_start_and_a_held_lock_still_does() {
    for mode in [0o444, 0o000] {
        let folder = folder();
        let settings = without_privilege(settings(&folder));
        let files = settings.data_dir.join("version-2");
        let mut first = start(&settings);
        Session::open(first.addr(), 30_000)
            .unwrap()
            .create("/a", b"", CreateMode::Persistent)
            .unwrap();
        for name in ["rookeeper.lock", "rookeeper.synced"] {
            fs::set_permissions(files.join(name), Permissions::from_mode(mode)).unwrap();
        }
        let other = Settings { folder: folder.path().join("other"), ..settings };
        let assert_refused = || {
            let refusal = Server::start_expecting_failure(&Kind::under_test(), &other).unwrap();
            assert!(refusal.code == Some(1) && refusal.log.contains("in use"), "{refusal:?}");
        };
        assert_refused();
        first.restart().unwrap();
        let mut session = Session::open(first.addr(), 30_000).unwrap();
        session.create("/a/b", b"", CreateMode::Persistent).unwrap();
        assert_refused();
    }
}
