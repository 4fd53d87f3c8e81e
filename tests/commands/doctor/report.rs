//! The report of `doctor` begins with what to do, and its advice works.

use std::time::Duration;

use harness::ensemble::Ensemble;
use harness::{Workspace, ours, wait_until};

#[test]
fn the_text_and_the_json_have_the_same_verdict_and_findings() {
    let here = Workspace::with(|it| it.line("tickTme=1\nssl.pinnedKeys=a"));
    here.write("data/limits.conf", "not a rule\n");

    let text = here.run("rookeeper doctor zoo.cfg", 1).stdout;
    let json = here.json("rookeeper doctor zoo.cfg --json", 1);

    assert_eq!(text.lines().next(), json["verdict"].as_str());
    let headings = ["must be done", "should be done", "not checked", "configuration"];
    assert!(headings.map(|it| text.find(&format!("\n{it}\n")).unwrap()).is_sorted(), "{text}");

    let checks = json["checks"].as_array().unwrap();
    let limits = checks.iter().find(|check| check["name"] == "client-limits").unwrap();
    assert!(limits["result"] == "findings" && json["wouldStart"] == true, "{json}");
    for finding in checks.iter().flat_map(|check| check["findings"].as_array().unwrap()) {
        assert!(text.contains(finding["problem"].as_str().unwrap()), "{finding} in {text}");
    }
}

#[test]
fn the_printed_commands_save_the_tree_of_a_server_with_a_damaged_log() {
    let mut here = Workspace::new();
    here.stdout("rookeeper create /a one; rookeeper create /b two");
    here.stdout("printf XXXX | dd of=data/version-2/log.1 bs=1 seek=40 conv=notrunc");

    let report = here.run("rookeeper doctor zoo.cfg", 1).stdout;
    let commands = report.split('`').skip(1).step_by(2).take(2);
    here.stdout(&commands.collect::<Vec<_>>().join("\n"));

    here.stdout("grep -q two tree.json");
    let is_sound = || Ok(here.command("rookeeper doctor zoo.cfg").output()?.status.success());
    wait_until("doctor finds no damage", Duration::from_secs(30), is_sound).unwrap();
    here.server.as_mut().unwrap().kill9().unwrap();
    here.server.as_mut().unwrap().restart().unwrap();
    assert_eq!(here.stdout("rookeeper get /b"), "two");
}

#[test]
fn a_member_with_data_is_told_to_turn_autocreate_off() {
    let ensemble = Ensemble::of(&ours(3)).start().unwrap();
    let here = Workspace::without_server();
    let doctor = format!("rookeeper doctor {}/zoo.cfg", ensemble.folder(1).display());

    assert!(here.stdout(&doctor).contains("add db.autocreate=false"));
    let report = here.stdout(&format!("{doctor} -Dzookeeper.db.autocreate=false"));
    assert!(!report.contains("autocreate"), "{report}");
}
