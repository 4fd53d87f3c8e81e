//! Habits from Apache ZooKeeper work, or `doctor` warns of the difference.

use harness::Workspace;

/// C-053
#[test]
fn an_option_may_announce_the_shell_command() {
    let workspace = Workspace::new();
    let shell = "$SCRIPTS/zkCli.sh -server $ROOKEEPER_SERVER";
    workspace.stdout(&format!("{shell} -create create /a one; {shell} -cmd set /a two"));
    assert!(workspace.stdout(&format!("{shell} -c get /a")).ends_with("two\n"));
    workspace.run(&format!("{shell} -dryrun delete /a"), 2);
    assert_eq!(workspace.stdout("rookeeper get /a"), "two");
}

/// C-037
#[test]
fn doctor_warns_of_an_acl_near_the_limit() {
    let workspace = Workspace::new();
    let create = |entries: usize| {
        let acl: Vec<_> =
            (0..entries).map(|n| format!("ip:10.0.{}.{}:r", n / 256, n % 256)).collect();
        workspace.stdout(&format!("rookeeper create --acl {} /{entries} x", acl.join(",")));
        workspace.stdout("rookeeper doctor zoo.cfg")
    };
    assert!(!create(899).contains("(C-037)"));
    assert!(create(900).contains("(C-037)"));
}
