//! `rookeeper status` and `rookeeper 4lw`.

use std::fs;
use std::time::Duration;

use harness::ensemble::{Ensemble, Id};
use harness::{Kind, Settings, Workspace, ours, ports, wait_until};

fn check_ensemble(whitelist: &str) {
    let workspace = Workspace::without_server();
    let settings =
        |folder: &_| Settings::new(folder).line(format!("4lw.commands.whitelist={whitelist}"));
    let kinds = [Kind::rookeeper(), Kind::rookeeper(), Kind::rookeeper()];
    let mut ensemble = Ensemble::of(&kinds).settings(settings).start().unwrap();
    let order = ensemble.leader_first().unwrap();
    let status =
        format!("rookeeper status --json --timeout 30 --server {}", ensemble.addr(order[1]));

    let report = workspace.json(&status, 0);
    assert_eq!(report["health"], "healthy");
    let row = |id: Id| usize::from(id) - 1;
    for (&id, role) in order.iter().zip(["leader", "follower", "follower"]) {
        let member = &report["members"][row(id)];
        assert!(member["id"] == id && member["role"] == role, "{report}");
        assert_eq!(member["address"], ensemble.addr(id).to_string());
        assert!(member["lag"].is_u64() && member["connections"].is_u64(), "{report}");
    }

    // C-143
    let digest = |id: Id| {
        let reply = ensemble[id].four_letter("srvrdigest").unwrap();
        assert!(reply.ends_with("\nDigest mismatches: 0\n"), "{reply}");
        reply.lines().find(|line| line.starts_with("Digest: 0x")).unwrap().to_owned()
    };
    let empty = digest(1);
    workspace.stdout(&format!("rookeeper create /a --server {}", ensemble.addr(1)));
    assert_ne!(digest(1).split(" at ").next(), empty.split(" at ").next());
    let agree = || Ok(digest(1) == digest(2) && digest(1) == digest(3));
    wait_until("the digests agree", Duration::from_secs(30), agree).unwrap();

    ensemble[order[2]].kill9().unwrap();
    assert_eq!(workspace.json(&status, 1)["members"][row(order[2])]["role"], "down");

    ensemble[order[0]].kill9().unwrap();
    ensemble.wait_until_not_serving(&[order[1]]).unwrap();
    assert_eq!(workspace.json(&status, 3)["members"][0]["role"], "not-serving");
}

#[test]
fn members_are_found_through_conf() {
    check_ensemble("*");
}

#[test]
fn members_are_found_with_the_default_whitelist() {
    check_ensemble("srvr");
}

#[test]
fn members_that_do_not_vote_as_listed_are_named() {
    let workspace = Workspace::without_server();
    let mut ensemble = Ensemble::of(&ours(4)).observers(1).start().unwrap();
    let status = format!("rookeeper status --timeout 30 --server {}", ensemble.connect_string());
    let follower = ensemble.leader().unwrap() % 3 + 1;
    let mut check = |id: Id, change: &dyn Fn(Settings) -> Settings, expected: &str| {
        let original = ensemble[id].settings().clone();
        ensemble[id].respawn_with(change).unwrap();
        ensemble[id].wait_until_ready().unwrap();
        let text = workspace.run(&status, 1).stdout;
        assert!(text.contains(&format!("{}: {expected}", ensemble.addr(id))), "{text}");
        ensemble[id].respawn_with(|_| original).unwrap();
        ensemble[id].wait_until_ready().unwrap();
        workspace.run(&status, 0);
    };
    let port = ports::free(2);
    let more = |it: Settings| it.line(format!("server.5=127.0.0.1:{port}:{}", port + 1));
    check(4, &more, "it lists other voters");
    let edit = |mut settings: Settings, edit: &dyn Fn(&String) -> String| {
        settings.lines = settings.lines.iter().map(edit).collect();
        settings
    };
    check(4, &|it| edit(it, &|line| line.replace("observer", "participant")), "it has no vote");
    let observes = |line: &String| match line.starts_with(&format!("server.{follower}=")) {
        true => format!("{}:observer", line.trim_end_matches(":participant")),
        false => line.clone(),
    };
    check(follower, &|it| edit(it, &observes), "it observes, but");
    let elsewhere = |it: Settings| Settings { data_dir: it.folder.join("alone"), ..it };
    check(4, &|it| edit(elsewhere(it), &|line| line.replace("server.", "#")), "it runs standalone");
}

#[test]
fn two_leaders_have_diverged() {
    let mut ensemble = Ensemble::of(&ours(3)).start().unwrap();
    let alone = |mut settings: Settings| {
        settings.lines.retain(|it| !it.starts_with("server.1") && !it.starts_with("server.2"));
        settings.line("standaloneEnabled=false")
    };
    ensemble.kill(&[3]).unwrap();
    ensemble.wait_for_write(1).unwrap();
    fs::remove_dir_all(ensemble[3].files()).unwrap();
    fs::remove_file(ensemble[3].data_dir().join("rookeeper.members")).unwrap();
    ensemble[3].respawn_with(alone).unwrap();
    ensemble.wait_for_mode(3, "leader").unwrap();
    let status = format!("rookeeper status --timeout 30 --server {}", ensemble.connect_string());
    let text = Workspace::without_server().run(&status, 1).stdout;
    assert!(text.contains("it leads, and so does") && text.contains("diverged: 3 of 3"), "{text}");
}

#[test]
fn a_standalone_server_is_healthy_and_a_closed_port_is_not() {
    let workspace = Workspace::new();
    let table = workspace.stdout("rookeeper status --timeout 30");
    assert!(table.starts_with("ID  ADDRESS") && table.contains(" standalone  0x0 "), "{table}");
    assert!(table.ends_with("\n\nhealthy: 1 of 1 serving\n"), "{table}");
    let report = workspace.json("rookeeper status --timeout 30 --json", 0);
    assert_eq!(report["members"][0]["history"]["zxid"], "0x0");
    assert!(
        workspace
            .run("rookeeper status --server $CLOSED", 125)
            .stdout
            .contains("Connection refused")
    );
}

#[test]
fn a_four_letter_word_goes_to_each_server() {
    let workspace = Workspace::with(|settings| settings.line("4lw.commands.whitelist=ruok,stmk"));
    assert_eq!(workspace.stdout("rookeeper 4lw ruok"), "imok\n");
    assert_eq!(workspace.json("rookeeper 4lw --json stmk 18", 0)["text"], "18");
    workspace.expect("rookeeper 4lw mntr", 1, "4lw.commands.whitelist");
    workspace.expect("rookeeper 4lw rouk", 2, "ruok");
    let both = workspace.run("rookeeper 4lw ruok --server $ROOKEEPER_SERVER,$CLOSED", 125);
    assert_eq!(both.stdout, format!("==> {} <==\nimok\n", workspace.address));
}
