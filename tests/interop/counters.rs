//! The highest sequence counter, beside Apache ZooKeeper.

use harness::ensemble::Ensemble;
use harness::library::recipes::block_on;
use harness::{JAVA, Kind, Workspace};
use rookeeper_client::Client;

/// C-223
#[test]
fn the_highest_counter_leaves_equal_trees_under_either_leader() {
    let mut here = Workspace::without_server();
    let mut ensemble = Ensemble::of(&[JAVA, Kind::rookeeper()]).start().unwrap();
    here.address = ensemble.addr(2).to_string();
    here.stdout("rookeeper create /q");
    block_on(async {
        let client = Client::connect(&here.address).await?;
        client.create("/q/rookeeper-interim", b"counter=2147483647").acl(&[]).await?;
        Ok(client.delete("/q/rookeeper-interim").await?)
    })
    .unwrap();
    here.expect("rookeeper create -s /q/a-", 1, "/q/a-");
    here.expect("rookeeper lock /q -- true", 125, "BadArguments");
    here.stdout("rookeeper create /q/plain");
    assert_eq!(here.stdout("rookeeper ls /q"), "plain\n");
    ensemble.assert_same_tree(&[1, 2]).unwrap();
    let doctor = format!("rookeeper doctor {}/zoo.cfg", ensemble.folder(2).display());
    let report = here.run(&doctor, 1).stdout;
    assert!(report.contains("the sequence counter of /q is 2147483647"), "{report}");

    ensemble[1].restart_as(Kind::rookeeper()).unwrap();
    ensemble[2].restart_as(JAVA).unwrap();
    assert_eq!(here.stdout("rookeeper create -s /q/b-"), "/q/b-2147483647\n");
    here.expect("rookeeper lock /q -- true", 125, "sequence numbers are exhausted");
    assert_eq!(here.stdout("rookeeper ls /q"), "b-2147483647\nplain\n");
    ensemble.assert_same_tree(&[1, 2]).unwrap();
}
