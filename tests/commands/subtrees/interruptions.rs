//! Each command that writes znodes gets SIGINT, SIGTERM and SIGKILL at each of its writes. It must
//! lose nothing, exit with 0 only if it has finished, and leave a state from which it can finish.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Output, Stdio};
use std::thread;
use std::time::Duration;

use base::sample_or;
use harness::client::Session;
use harness::{Workspace, retry};
use rustix::process::{Pid, Signal, kill_process};
use wire::{ConnectResponse, Limits, OpCode};

const WRITES: [OpCode; 7] = [
    OpCode::Create,
    OpCode::Create2,
    OpCode::CreateContainer,
    OpCode::Delete,
    OpCode::SetData,
    OpCode::SetAcl,
    OpCode::Multi,
];

/// Bash scripts. In each run, `$R` is a new path.
#[derive(Clone, Copy, Default)]
struct Scenario<'s> {
    prepare: &'s str,
    /// The arguments of the `rookeeper` that gets the signal.
    command: &'s str,
    /// Checks the state after an interruption. The file `stderr` has the command's messages.
    check_interrupted: &'s str,
    /// Completes the work after an interruption. If it is empty, the command is repeated.
    finish: &'s str,
    check_finished: &'s str,
}

impl Scenario<'_> {
    fn run(self, here: &Workspace) {
        for signal in [Signal::INT, Signal::TERM, Signal::KILL].into_iter().take(sample_or(1, 3)) {
            let writes = (0..).take_while(|write| self.run_once(here, signal, *write)).count();
            assert!(writes > 0, "{} has no write", self.command);
        }
    }

    /// Returns false if the command ended before this write.
    fn run_once(self, here: &Workspace, signal: Signal, write: usize) -> bool {
        let root = format!("R=/signal-{}-write-{write}", signal.as_raw());
        let script = |script: &str| format!("{root}\n{script}");
        here.stdout(&script(&format!("rookeeper create $R ''\n{}", self.prepare)));
        let command = script(&format!("exec rookeeper {}", self.command));
        let (output, is_signaled) = run_disturbed(here, &command, write, move |pid| {
            // A command that does not wait for this reply may have exited.
            let _ = kill_process(pid, signal);
        });
        if !output.status.success() {
            assert!(is_signaled, "{command}: {}", String::from_utf8_lossy(&output.stderr));
            here.write("stderr", &output.stderr);
            here.write("stdout", &output.stdout);
            here.stdout(&script(self.check_interrupted));
            here.stdout(&if self.finish.is_empty() { command } else { script(self.finish) });
        }
        here.stdout(&script(self.check_finished));
        is_signaled
    }
}

fn accept(listener: &TcpListener) -> TcpStream {
    listener.set_nonblocking(true).unwrap();
    retry("the command connects", Duration::from_secs(60), || Ok(listener.accept()?.0)).unwrap()
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = length.to_vec();
    frame.resize(4 + u32::from_be_bytes(length) as usize, 0);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame)
}

/// Runs a script behind a proxy, which calls `disturb` with the script's process just before it
/// forwards the write with this index. Then ends the script's session, as its timeout would.
pub(crate) fn run_disturbed(
    here: &Workspace,
    script: &str,
    write: usize,
    mut disturb: impl FnMut(Pid) + Send + 'static,
) -> (Output, bool) {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let (proxy_address, address) = (proxy.local_addr().unwrap(), here.address.parse().unwrap());
    let mut command = here.command(script);
    command.env("ROOKEEPER_SERVER", proxy_address.to_string());
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let pid = Pid::from_child(&child);
    let forwarding = thread::spawn(move || {
        let mut client = accept(&proxy);
        let mut server = TcpStream::connect(address).unwrap();
        server.write_all(&read_frame(&mut client).unwrap()).unwrap();
        let handshake = read_frame(&mut server).unwrap();
        client.write_all(&handshake).unwrap();
        let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
        [&server, &client].iter().for_each(|stream| stream.set_nodelay(true).unwrap());
        let replies = thread::spawn(move || io::copy(&mut from, &mut to));
        let mut writes = 0;
        while let Ok(frame) = read_frame(&mut client) {
            let is_write = WRITES.iter().any(|op| frame[8..12] == op.code().to_be_bytes());
            if is_write && writes == write {
                disturb(pid);
            }
            writes += usize::from(is_write);
            // The server disconnects after the session is closed.
            let _ = server.write_all(&frame);
        }
        let _ = server.shutdown(Shutdown::Both);
        let _ = replies.join().unwrap();
        (ConnectResponse::decode(&handshake[4..], Limits::default()).unwrap(), writes > write)
    });
    // The child is reaped only after the last signal, so its id cannot be reused before.
    let (granted, is_signaled) = forwarding.join().unwrap();
    let output = child.wait_with_output().unwrap();
    // The script may have closed it already.
    let _ = Session::end(address, &granted);
    (output, is_signaled)
}

/// Runs a command, and the script `change` just before the command's write with this index. Returns
/// the command's stderr.
pub(crate) fn run_after_change(
    here: &Workspace,
    command: &str,
    write: usize,
    change: &str,
    exit_code: i32,
) -> String {
    let mut change = here.command(change);
    let change = move |_| assert!(change.output().unwrap().status.success());
    let (output, is_reached) = run_disturbed(here, command, write, change);
    assert!(is_reached && output.status.code() == Some(exit_code), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// A read-only queue with a gap in its numbers, below a parent that anyone may empty.
const TREE: &str = r#"[
    {"path": "", "text": "root", "acl": ["world:anyone:dr"]},
    {"path": "/q", "text": "queue", "acl": ["world:anyone:dr"], "counter": 9},
    {"path": "/q/n-0000000002", "text": "item", "acl": ["world:anyone:r"]}
]"#;

/// Each znode below `$R/to` has its final ACL, or the command has named it.
const INTERIM_ACLS_ARE_NAMED: &str = r#"
    for path in $R/to $R/to/q; do
        acl=$(rookeeper shell --json getAcl $path) || true
        [[ $acl != *'"ip"'* ]] || grep -q "$path gets an interim ACL" stderr
    done"#;

const TARGET_IS_COMPLETE: &str = "rookeeper shell diff --counters /model $R/to";

fn with_model() -> Workspace {
    let here = Workspace::new();
    here.write("tree.json", TREE);
    here.stdout("rookeeper shell import tree.json /model");
    here
}

fn copying() -> Scenario<'static> {
    Scenario {
        check_interrupted: INTERIM_ACLS_ARE_NAMED,
        check_finished: TARGET_IS_COMPLETE,
        ..Scenario::default()
    }
}

#[test]
fn import() {
    let finish = "rookeeper shell import -f tree.json $R/to";
    Scenario { command: "shell import tree.json $R/to", finish, ..copying() }.run(&with_model());
}

#[test]
fn copy_onto_existing_znodes() {
    let prepare = "rookeeper create -p $R/to/q old";
    Scenario { prepare, command: "shell cp -f /model $R/to", ..copying() }.run(&with_model());
}

#[test]
fn mv() {
    Scenario {
        prepare: "rookeeper shell cp /model $R/from",
        command: "shell mv $R/from $R/to",
        finish: "! rookeeper stat $R/from || rookeeper shell mv -f $R/from $R/to",
        check_finished: &format!("{TARGET_IS_COMPLETE}; test $(rookeeper ls $R) = to"),
        ..copying()
    }
    .run(&with_model());
}

#[test]
fn undo() {
    Scenario {
        prepare: "rookeeper cp /model $R/to; rookeeper create $R/mark ''; rookeeper rm -r $R/to
                  rookeeper stat $R/mark | grep -o -m1 '0x.*' > zxid",
        command: "undo $R/to --to $(cat zxid) --config zoo.cfg --full-speed --yes",
        ..copying()
    }
    .run(&with_model());
}

fn check_deletion(command: &str) {
    Scenario {
        prepare: "rookeeper create -p $R/gone/a/b ''; rookeeper create $R/kept ''",
        command,
        finish: &format!("! rookeeper stat $R/gone || rookeeper {command}"),
        check_finished: "test $(rookeeper ls $R) = kept",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn deleteall() {
    check_deletion("shell deleteall -b 1 $R/gone");
}

#[test]
fn recursive_delete() {
    check_deletion("delete -r $R/gone");
}

#[test]
fn create_with_parents() {
    Scenario {
        command: "create -p $R/a/b data",
        finish: "rookeeper stat $R/a/b || rookeeper create -p $R/a/b data",
        check_finished: "test $(rookeeper get $R/a/b) = data",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn recursive_set_acl() {
    Scenario {
        prepare: "rookeeper create $R/a ''",
        command: "shell setAcl -R $R world:anyone:ra",
        check_finished: "[[ $(rookeeper shell getAcl $R/a) == *': ra' ]]",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn setquota() {
    Scenario {
        command: "shell setquota -n 5 $R",
        check_finished: "[[ $(rookeeper shell listquota $R) == *count=5*count=1* ]]",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn delquota() {
    Scenario {
        prepare: "rookeeper shell setquota -n 5 $R",
        command: "shell delquota $R",
        check_finished: "[[ $(rookeeper ls -R /zookeeper/quota) != *zookeeper_* ]]",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn config_apply() {
    let here = Workspace::new();
    here.write("new.yml", "a: 2\nc: 2\n");
    Scenario {
        prepare: "rookeeper config set --root $R app a=1 b=1",
        command: "config apply --root $R app new.yml --prune",
        check_interrupted: "all=$(rookeeper config get --root $R app | xargs)
                            [[ $all == 'a=1 b=1' || $all == 'a=2 c=2' ]]",
        check_finished: "[[ $(rookeeper config get --root $R app | xargs) == 'a=2 c=2' ]]",
        ..Scenario::default()
    }
    .run(&here);
}

#[test]
fn queue_put() {
    Scenario {
        command: "queue put $R/q --kind plain a b",
        check_interrupted: "[[ $R == /signal-9-* ]] || grep -q 'stopped after putting' stderr",
        finish: "items=(a b); count=$(rookeeper ls $R/q | wc -l) || true
                 [[ $count == 2 ]] || rookeeper queue put $R/q --kind plain ${items[@]:count}",
        check_finished: "test $(rookeeper ls $R/q | xargs -I{} rookeeper get $R/q/{}) = ab",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn queue_take() {
    Scenario {
        prepare: "rookeeper queue put $R/q item",
        command: "queue take $R/q",
        check_interrupted: "grep -q item stdout || test -n \"$(rookeeper ls $R/q)\"",
        finish: "test -z \"$(rookeeper ls $R/q)\" || test $(rookeeper queue take $R/q) = item",
        check_finished: "test -z \"$(rookeeper ls $R/q)\"",
    }
    .run(&Workspace::new());
}

#[test]
fn job_assign() {
    Scenario {
        command: "job assign $R id input",
        check_finished: "test $(rookeeper ls $R/waiting | wc -l) = 1; rookeeper stat $R/reports/id",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn job_work() {
    Scenario {
        prepare: "rookeeper job assign $R id input",
        command: "job work $R -- cat",
        finish: "[[ $(rookeeper job list $R) == done* ]] || rookeeper job work $R --wait 0 -- cat",
        check_finished: "[[ $(rookeeper job list $R) == done*input ]]",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn job_remove() {
    Scenario {
        prepare: "rookeeper job assign $R id input",
        command: "job remove $R id",
        check_finished: "[[ $(rookeeper ls -R $R) != *id* ]]",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn count() {
    Scenario {
        command: "count $R/n 5",
        finish: "test $(rookeeper count $R/n) = 5 || rookeeper count $R/n 5",
        check_finished: "test $(rookeeper count $R/n) = 5",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn name_bind() {
    Scenario {
        command: "name bind --root $R shop/db host:1",
        check_finished: "test $(rookeeper name resolve --root $R shop/db) = host:1",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn barrier_set() {
    let check_finished = "rookeeper stat $R/a/barrier";
    Scenario { command: "barrier set $R/a/barrier", check_finished, ..Scenario::default() }
        .run(&Workspace::new());
}

/// The command runs `touch` while it holds an ephemeral znode, and leaves none behind.
fn check_holder(command: &str) {
    Scenario {
        prepare: "rm -f ran",
        command: &format!("{command} -- touch ran"),
        check_finished: "test -e ran; [[ $(rookeeper 4lw dump) != *$R/* ]]",
        ..Scenario::default()
    }
    .run(&Workspace::new());
}

#[test]
fn lock() {
    check_holder("lock $R");
}

#[test]
fn elect() {
    check_holder("elect $R");
}

#[test]
fn member_join() {
    check_holder("member join $R --id one");
}

#[test]
fn service_register() {
    check_holder("service register --root $R orders host:1");
}

#[test]
fn barrier_enter() {
    check_holder("barrier enter $R 1");
}
