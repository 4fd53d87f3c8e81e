//! The remedy that `doctor` prints works.

use std::time::Duration;

use harness::ensemble::Ensemble;
use harness::{Workspace, ours, wait_until};

/// Only a member that has missed a write keeps its files.
#[test]
fn the_remedy_that_doctor_prints_for_lost_data_suffices() {
    let workspace = Workspace::without_server();
    let mut ensemble = Ensemble::of(&ours(3)).start().unwrap();
    workspace.stdout(&format!("rookeeper create /old --server {}", ensemble.addr(1)));
    ensemble[1].terminate().unwrap();
    ensemble.wait_for_write(2).unwrap();
    let folders = [2, 3].map(|id| (id, format!("cd {}", ensemble.folder(id).display())));
    for (id, enter) in &folders {
        ensemble[*id].terminate().unwrap();
        workspace.stdout(&format!("{enter}; rm data/version-2/{{log,snapshot}}.*"));
    }
    ensemble.respawn_all().unwrap();
    let remedy = "rookeeper recover resync zoo.cfg && rookeeper recover accept-restored zoo.cfg";
    let mut text = String::new();
    let says_why = || {
        text = workspace.run(&format!("{}; rookeeper doctor zoo.cfg", folders[0].1), 1).stdout;
        Ok(text.matches(remedy).count() == 2 && text.contains("server 2 has lost files"))
    };
    wait_until("doctor names the remedy", Duration::from_secs(30), says_why).expect(&text);
    for (id, enter) in &folders {
        ensemble[*id].terminate().unwrap();
        workspace.stdout(&format!("{enter}; {remedy}"));
        ensemble[*id].respawn().unwrap();
    }
    ensemble.wait_until_ready().unwrap();
    assert!(ensemble.read(3).unwrap().contains_key("/old"));
    let text = workspace.stdout(&format!("{}; rookeeper doctor zoo.cfg", folders[0].1));
    assert_eq!(text.matches("are equal, by digest").count(), 2, "{text}");
}
