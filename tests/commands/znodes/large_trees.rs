//! Replies above 1 MiB, their limit, and the cost of `tree -L`.

use harness::Workspace;

/// Creates `/wide`, whose list of children takes 1.2 MB.
fn wide_tree() -> Workspace {
    let workspace = Workspace::new();
    let child = |n| format!(r#",{{"path":"/{n:02000}","text":""}}"#);
    let children: String = (0..600).map(child).collect();
    workspace.write("wide.json", format!(r#"[{{"path":"","text":""}}{children}]"#));
    workspace.stdout("rookeeper shell import wide.json /wide");
    workspace
}

#[test]
fn a_reply_above_one_mebibyte_is_accepted() {
    let workspace = wide_tree();
    assert_eq!(workspace.stdout("rookeeper ls /wide").lines().count(), 600);
    assert_eq!(workspace.json("rookeeper shell export /wide", 0).as_array().unwrap().len(), 601);
    workspace.stdout("rookeeper shell du /wide; rookeeper shell --json deleteall /wide");
    assert_eq!(workspace.stdout("rookeeper ls"), "zookeeper\n");
}

#[test]
fn jute_maxbuffer_sets_the_limit_and_the_error_names_it() {
    let workspace = wide_tree();
    workspace.write("client.cfg", "jute.maxbuffer = 0x100000\r\n");
    workspace.write("java.env", "CLIENT_JVMFLAGS='-Xmx1g -Djute.maxbuffer=1048576'\n");
    let message = "the reply for /wide has 1202488 bytes, and the limit is 1048576 bytes";
    for (script, exit_code) in [
        ("CLIENT_JVMFLAGS=-Djute.maxbuffer=1048576 rookeeper shell du /", 1),
        ("JVMFLAGS=-Djute.maxbuffer=1048576 rookeeper ls /wide", 125),
        (
            "JVMFLAGS=-Djute.maxbuffer=9999999 rookeeper shell -client-configuration client.cfg ls /wide",
            1,
        ),
        ("JVMFLAGS=-Djute.maxbuffer=1048576 rookeeper member list /wide", 125),
        ("$SCRIPTS/zkCli.sh --config . ls /wide", 1),
    ] {
        workspace.expect(script, exit_code, message);
    }
    workspace.expect("JVMFLAGS=-Djute.maxbuffer=4M rookeeper ls", 2, "JVMFLAGS: jute.maxbuffer=4M");
}

#[test]
fn du_and_find_read_a_list_above_jute_maxbuffer() {
    let workspace = wide_tree();
    workspace.stdout("rookeeper create -p /wide-2/child ''");
    let rookeeper = "JVMFLAGS=-Djute.maxbuffer=1048576 rookeeper";

    let report = workspace.json(&format!("{rookeeper} du --json"), 0);
    assert_eq!([&report["subtrees"][0]["znodes"], &report["total"]["znodes"]], [601, 607]);
    let listed = workspace.stdout("rookeeper shell find / '*' | grep ^/");
    assert!(workspace.stdout(&format!("{rookeeper} find /")) == listed);

    workspace.stdout(&format!("{rookeeper} find /wide -mtime +0s -delete --yes"));
    assert_eq!(workspace.stdout("rookeeper ls /wide"), "");
}

#[test]
fn tree_reads_only_the_levels_that_it_draws() {
    let workspace = wide_tree();
    // Listing `/wide` would exceed this limit.
    let drawn = workspace.stdout("JVMFLAGS=-Djute.maxbuffer=4096 rookeeper shell tree -L 1 / 2>&1");
    assert_eq!(drawn, "/\n├── wide\n└── zookeeper\n\n2 znodes\n");
    let received = || -> u64 {
        workspace.stdout("rookeeper 4lw srvr | sed -n 's/^Received: //p'").trim().parse().unwrap()
    };
    let before = received();
    workspace.stdout("rookeeper shell tree -L 1 /wide");
    assert!(received() - before < 20);
}
