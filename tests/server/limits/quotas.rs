//! The limits of clients, quota znodes and `multiRead`.

use harness::Workspace;
use harness::library::recipes::block_on;
use rookeeper_client::{Client, ErrorCode};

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

#[test]
fn a_new_rule_says_whom_it_selects() {
    let here = Workspace::new();
    for (selectors, expected) in [
        ("", "it selects ALL clients;"),
        ("address=127.0.0.7 path=/a", "the clients with address 127.0.0.7/32, in \"/a\""),
    ] {
        let script = format!("rookeeper limits set a {selectors} watches=9 --config zoo.cfg");
        let output = here.stdout(&script);
        assert!(output.contains(expected), "{output}");
    }
}

#[test]
fn an_empty_file_does_not_hide_the_rules_in_force() {
    let here = Workspace::new();
    here.stdout("rookeeper limits set old watches=9 --config zoo.cfg");
    here.stdout(": > data/limits.conf");

    for action in ["", "set new watches=8"] {
        here.expect(&format!("rookeeper limits {action} --config zoo.cfg"), 0, "old watches=9");
    }
}
