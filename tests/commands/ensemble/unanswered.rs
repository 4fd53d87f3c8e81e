//! A question without an answer improves no verdict of `status`, `doctor` or `cluster`.

use std::collections::BTreeSet;
use std::fs;
use std::sync::{Arc, Mutex};

use harness::ensemble::{Ensemble, Id};
use harness::faults::port_forwarder::PortForwarder;
use harness::{Settings, Workspace, ours, ports};

use crate::commands::common::tls_ports::create_stores;

/// A member, and a four-letter word or `session`.
type Query = (Id, String);

#[derive(Default)]
struct Faults {
    seen: BTreeSet<Query>,
    dropped: Option<Query>,
}

/// Three members behind forwarders. `zoo.cfg` is that of server 1, with its forwarder's port.
pub struct Fixture {
    workspace: Workspace,
    ensemble: Ensemble,
    faults: Arc<Mutex<Faults>>,
    forwarders: Vec<PortForwarder>,
}

impl Fixture {
    pub fn new(whitelist: &str) -> Fixture {
        let lines = format!(
            "4lw.commands.whitelist={whitelist}\nrookeeper.localOperators=false\nreconfigEnabled=true\nskipACL=yes"
        );
        let settings = |folder: &_| Settings::new(folder).line(&lines);
        let ensemble = Ensemble::of(&ours(3)).settings(settings).start().unwrap();

        // These ports are as far apart as the quorum ports, so that the commands guess them.
        let first = ports::free(9);
        let faults = Arc::<Mutex<Faults>>::default();
        let forward = |id: Id| {
            let faults = faults.clone();
            let admits = move |bytes: &[u8]| {
                let is_word = bytes.iter().all(u8::is_ascii_lowercase);
                let name = if is_word { str::from_utf8(bytes).unwrap() } else { "session" };
                let mut faults = faults.lock().unwrap();
                faults.seen.insert((id, name.to_owned()));
                faults.dropped != Some((id, name.to_owned()))
            };
            PortForwarder::with_filter(first + 3 * (id - 1), ensemble.addr(id), admits).unwrap()
        };
        let forwarders = (1..=3).map(forward).collect();

        let mut workspace = Workspace::without_server();
        workspace.address = format!("127.0.0.1:{first}");
        let config = fs::read_to_string(ensemble.folder(1).join("zoo.cfg")).unwrap();
        workspace.write("zoo.cfg", format!("{config}\nclientPort={first}\n"));
        Fixture { workspace, ensemble, faults, forwarders }
    }

    fn run(&self, command: &str) -> (i32, String) {
        let output = self.workspace.command(&format!("rookeeper {command} 2>&1")).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    }

    /// Runs a command that prints `verdict`, and then again without each query that it has sent.
    pub fn drop_each_query(
        &self,
        command: &str,
        verdict: &str,
        check: impl Fn(&Query, i32, &str) -> bool,
    ) {
        *self.faults.lock().unwrap() = Faults::default();
        let (_, output) = self.run(command);
        assert!(output.contains(verdict), "{command}: {output}");

        let queries = self.faults.lock().unwrap().seen.clone();
        assert!(queries.len() >= 4, "{queries:?}");
        for query in queries {
            self.faults.lock().unwrap().dropped = Some(query.clone());
            let (code, output) = self.run(command);
            assert!(check(&query, code, &output), "{command} without {query:?}: {code}\n{output}");
        }
    }
}

/// The history is a detail, and a session is one of several ways to a member's id or digest.
pub fn is_needed((_, name): &Query) -> bool {
    !["srvrhistory", "session"].contains(&name.as_str())
}

#[test]
fn status_is_healthy_only_with_all_answers() {
    Fixture::new("*").drop_each_query(
        "status --timeout 10",
        "healthy: 3 of 3",
        |query, code, output| {
            let names_gap = output.contains("not checked") || output.contains("cannot be read");
            !output.contains(" down ") && (!is_needed(query) || code == 1 && names_gap)
        },
    );
}

#[test]
fn status_keeps_a_fault_without_any_one_answer() {
    let fixture = Fixture::new("srvr");
    fs::write(fixture.ensemble[2].data_dir().join("limits.conf"), "not a rule\n").unwrap();
    let has_warned = || Ok(fixture.ensemble[2].four_letter("srvrcause")?.contains("Warning"));
    harness::wait_until("the file is read", std::time::Duration::from_secs(30), has_warned)
        .unwrap();

    fixture.drop_each_query("status", "degraded", |_, code, _| code != 0);
}

#[test]
fn cluster_list_calls_no_unasked_member_down() {
    Fixture::new("*").drop_each_query(
        "cluster list --timeout 3",
        "3 of 3 voters up",
        |(_, word), code, output| {
            // A member's session proves more than its id and its findings would.
            let is_spare = word == "conf" || word == "srvrcause";
            code == 125 || (is_spare || output.contains("not checked")) && !output.contains("down")
        },
    );
}

#[test]
fn cluster_refuses_a_lost_quorum_without_any_one_answer() {
    let mut fixture = Fixture::new("*");
    fixture.ensemble[3].kill9().unwrap();
    fixture.ensemble.wait_for_write(1).unwrap();

    let command = "cluster remove --dry-run 2 --timeout 3";
    fixture.drop_each_query(command, "refused, because the quorum", |_, code, _| code != 0);
}

#[test]
fn a_wrong_guess_of_the_ports_is_no_verdict() {
    let mut fixture = Fixture::new("*");
    fixture.forwarders.truncate(1);

    let (code, status) = fixture.run("status --timeout 30");
    assert!(code == 1 && !status.contains(" down ") && status.contains("2 not fully"), "{status}");
    let (code, report) = fixture.run("doctor zoo.cfg");
    assert!(code == 0 && !report.contains("quorum: 1 of 3"), "{report}");
    assert!(report.contains("  ? the release, state and tree of server 3"), "{report}");
}

#[test]
fn the_local_member_names_its_peers_behind_tls() {
    let workspace = Workspace::without_server();
    let stores = create_stores(&workspace);
    let mut ensemble = Ensemble::of(&ours(3)).start().unwrap();
    ensemble.kill(&[1, 2, 3]).unwrap();
    for id in 1..=3 {
        let file = ensemble.folder(id).join("zoo.cfg");
        let config = fs::read_to_string(&file).unwrap().replace("clientPort", "secureClientPort");
        fs::write(file, format!("{config}\n{stores}")).unwrap();
        ensemble[id].respawn_with(|it| Settings { keeps_config: true, ..it }).unwrap();
    }
    let run = |id, command: &str| {
        format!("cd {}; rookeeper {command} --config zoo.cfg", ensemble.folder(id).display())
    };
    let with_tls = run(
        1,
        "status --json --trust-store $OLDPWD/certs/ca.pem --key-store $OLDPWD/certs/client-app.pem",
    );
    workspace
        .stdout(&format!("until ({with_tls}) > status.json; do ((SECONDS < 60)); sleep 0.1; done"));
    let members = workspace.json("cat status.json", 0)["members"].clone();

    for (id, member) in (1..).zip(members.as_array().unwrap()) {
        // A follower knows only its leader.
        let up = if member["role"] == "leader" { ": 3" } else { "at least 2" };
        let list = workspace.stdout(&run(id, "cluster list"));
        assert!(list.contains(&format!("{up} of 3 voters up")), "{list}");

        let status = workspace.run(&run(id, "status"), 1).stdout;
        assert!(status.contains(" leader ") && status.contains("--trust-store"), "{status}");
        assert!(!status.contains(" down "), "{status}");

        // A follower cannot tell whether the other follower is in sync.
        let exit_code = if member["role"] == "leader" { 3 } else { 125 };
        workspace.run(&run(id, &format!("cluster ok-to-stop {id}")), exit_code);

        let report = workspace.stdout(&run(id, "doctor"));
        assert!(!report.contains("upgrade") && report.contains("serves only TLS"), "{report}");
    }

    // The other two may well be a quorum.
    let script = run(1, "status");
    ensemble[1].terminate().unwrap();
    workspace.run(&script, 1).expect_stdout("degraded: 0 of 3 serving, 2 not fully checked");
}
