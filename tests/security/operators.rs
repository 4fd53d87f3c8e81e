//! Who counts as a local operator (C-226), with other users and in other namespaces.

use anyhow::Result;
use harness::{ChildProcess, Workspace};

const SESSIONS: &str = "rookeeper sessions --interval 0.1 --config zoo.cfg";

/// Python that runs `action` on the socket `s`, with the `name` of the server's socket.
fn on_socket(action: &str) -> String {
    format!(
        "/usr/bin/python3 -uc \"import os, socket; d = os.stat('data'); \
         name = f'\\0rookeeper-{{d.st_dev}}-{{d.st_ino}}'; s = socket.socket(socket.AF_UNIX); {action}\""
    )
}

/// Only root can become another user. Anyone can test the refusal of another container's process.
#[test]
fn another_user_is_refused_at_both_ends() -> Result<()> {
    let mut here = Workspace::new();
    here.server = None;
    let probe = on_socket("s.connect(name); s.settimeout(30); assert s.recv(1) == b''");
    let start = |prefix: &str| {
        let mut server = ChildProcess::start(
            &mut here.command(&format!("exec {prefix} ./rookeeper server zoo.cfg 2>&1")),
        )?;
        server.wait_for_line("serves clients").map(|_| server)
    };
    let mut contained = start("unshare --map-root-user --pid --fork --kill-child")?;
    here.stdout(&probe);
    contained.wait_for_line("refused a local user")?;
    drop(contained);
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    here.stdout("flock data/version-2 rm -r data; mkdir -m 777 data; chmod 755 .; cp rookeeper copy; mv copy rookeeper");
    let [own, other] =
        [1001, 1002].map(|id| format!("setpriv --reuid {id} --regid {id} --clear-groups"));
    let mut server = start(&own)?;
    let limit = "rookeeper limits set a watches=5 --config zoo.cfg";
    here.stdout(&format!(
        "{SESSIONS}; {own} {SESSIONS}; (umask 077; {limit}); {own} {limit}; {other} {probe}"
    ));
    server.wait_for_line("refused a local user")?;
    for command in [SESSIONS, limit] {
        here.expect(&format!("{other} {command}"), 1, "user or root");
    }
    here.stdout(&format!(
        "{other} sh -c 'rm -f data/limits.conf; echo all path=/ deny > data/limits.conf'"
    ));
    server.wait_for_line("users other than the server's and root can write it")?;
    here.stdout("rookeeper ls /");
    drop(server);

    let squat = on_socket("s.bind(name); s.listen(); print('ready'); input()");
    let mut squatter = ChildProcess::start(&mut here.command(&format!("exec {other} {squat}")))?;
    squatter.wait_for_line("ready")?;
    let _server = start(&own)?;
    here.expect(SESSIONS, 1, "has the server's socket, but not its lock");
    Ok(())
}
