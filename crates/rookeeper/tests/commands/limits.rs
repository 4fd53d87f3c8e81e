//! The limits of counters, quota znodes and `multiRead`.

use compat::ensemble::Ensemble;
use compat::library::recipes::block_on;
use compat::{JAVA, Kind};
use rookeeper_client::{Client, ErrorCode};

use crate::Workspace;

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
    assert_eq!(here.stdout("rookeeper create -s /q/a-"), "/q/a-2147483647\n");
    ensemble.assert_same_tree(&[1, 2]).unwrap();
    let report = here.stdout(&format!("rookeeper doctor {}/zoo.cfg", ensemble.folder(2).display()));
    assert!(report.contains("the sequence counter of /q is 2147483647"), "{report}");

    ensemble[1].restart_as(Kind::rookeeper()).unwrap();
    ensemble[2].restart_as(JAVA).unwrap();
    assert_eq!(here.stdout("rookeeper create -s /q/b-"), "/q/b-2147483647\n");
    ensemble.assert_same_tree(&[1, 2]).unwrap();
}

#[test]
fn a_malformed_quota_is_refused() {
    let here = Workspace::new();
    here.expect("rookeeper create /zookeeper/quota/zookeeper_limits count=1", 1, "BadArguments");
    here.stdout("rookeeper create -p /zookeeper/quota/a/zookeeper_limits count=1");
    here.expect("rookeeper set /zookeeper/quota/a/zookeeper_limits count=10k", 1, "BadArguments");
}

#[test]
fn a_multi_read_is_limited_only_on_request() {
    for (line, allowed) in
        [("multiRead.maxOps=2", 2), ("multiRead.maxResponseBytes=15", 3), ("", 1001)]
    {
        let here = Workspace::with(|settings| settings.line(line));
        here.stdout("rookeeper create /a 12345");
        block_on(async {
            let client = Client::connect(&here.address).await?;
            assert_eq!(client.get_many(&vec!["/a"; allowed]).await?.len(), allowed);
            let code =
                client.get_many(&vec!["/a"; allowed + 1]).await.err().and_then(|it| it.code());
            assert_eq!(code, (!line.is_empty()).then_some(ErrorCode::BadArguments));
            Ok(())
        })
        .unwrap();
    }
}
