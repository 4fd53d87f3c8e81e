//! The server's user and root as its operators (C-226), and the limits file in its default place.

use anyhow::Result;
use harness::{Kind, Server, Settings, Workspace};

use crate::commands::common::tls_ports::create_stores;
use crate::commands::ensemble::sessions_and_top::owner;

const SESSIONS: &str = "rookeeper sessions --interval 0.1 --config zoo.cfg";

#[test]
fn an_operator_backs_up_a_member_without_credentials() {
    let here = Workspace::with(|settings| {
        settings.write_myid(1).unwrap();
        let settings = settings.line("enforce.auth.enabled=true\nenforce.auth.schemes=digest");
        harness::release::single_member(settings)
    });
    here.stdout(
        "rookeeper create /a --auth digest:ann:p; unset ROOKEEPER_SERVER
                 rookeeper backup --config zoo.cfg b.tar",
    );
    assert!(here.stdout("rookeeper history /a --archive b.tar").contains("create"));
}

#[test]
fn an_operator_does_not_count_as_a_plaintext_client() -> Result<()> {
    let here = Workspace::without_server();
    let settings = Settings::new(here.folder.path()).line("client.portUnification=true");
    let server = Server::start(Kind::rookeeper(), &settings.line(create_stores(&here)))?;
    let before = server.metric("zk_non_mtls_local_conn_count")?;
    here.stdout(SESSIONS);
    assert_eq!(server.metric("zk_non_mtls_local_conn_count")?, before + 1, "only `mntr` counts");
    Ok(())
}

#[test]
fn an_operator_passes_enforced_authentication_and_a_full_port_and_is_audited() -> Result<()> {
    let lines = "enforce.auth.enabled=true\nenforce.auth.schemes=digest\nmaxClientCnxns=1\naudit.enable=true";
    let here = Workspace::with(|it| it.line(lines));
    let connect = || owner(here.address.parse()?, "ann", 30_000);
    let _client = harness::retry("the port is free", std::time::Duration::from_secs(30), connect)?;
    let list = here.json(&format!("ROOKEEPER_SERVER=$CLOSED {SESSIONS} --identity ann --json"), 0);
    here.stdout(&format!(
        "rookeeper sessions close {} --config zoo.cfg",
        list["sessions"][0]["id"]
    ));
    here.expect(&format!("{SESSIONS} --server $CLOSED"), 2, "exclude each other");
    assert_eq!(here.stdout("find data ! -type f ! -type d"), "");
    here.server.as_ref().unwrap().wait_for_log("user=127.0.0.1,local:")
}

#[test]
fn a_single_shell_command_closes_only_an_operators_session() {
    let here = Workspace::new();
    let output = here.stdout("rookeeper shell --config zoo.cfg create -e /operator");
    assert!(!output.contains("Closed"), "{output}");
    here.stdout("rookeeper shell create -e /client");
    assert_eq!(here.stdout("rookeeper ls /"), "client\nzookeeper\n");
}

#[test]
fn operators_can_be_turned_off() {
    let here = Workspace::with(|it| it.line("rookeeper.localOperators=false"));
    here.expect(SESSIONS, 125, "no server accepts local operators");
}

#[test]
fn a_rule_is_checked_and_in_force_when_the_command_returns() {
    let here = Workspace::new();
    let limits = "rookeeper limits --config zoo.cfg";
    here.expect(&format!("{limits} set all adress=127.0.0.1 deny"), 1, "nothing was changed");
    here.write("data/limits.conf", "\u{feff}# mine\r\nall watches=9");
    here.stdout(&format!("chmod 644 data/limits.conf; {limits} set all 'path=/a b' deny"));
    here.expect("rookeeper create '/a b' ''", 1, "permission denied");
    assert_eq!(here.stdout("cat data/limits.conf"), "# mine\nall 'path=/a b' deny\n");
    here.expect(&format!("{limits} remove typo"), 1, "no rule is named");
    assert_eq!(
        here.stdout(&format!("{limits} remove all >&2; {limits}; rookeeper create '/a b' ''")),
        "/a b\n"
    );
    here.stdout(&format!("seq 3 | xargs -P 3 -I N {limits} set rN watches=N"));
    assert_eq!(here.stdout(limits).lines().count(), 3);
    here.expect(&format!("chmod o+w data/limits.conf; {limits}"), 1, "chmod go-w");
}

#[test]
fn a_manual_purge_keeps_the_retention_and_doctor_asks_for_one() -> Result<()> {
    let mut here = Workspace::with(|it| it.line("rookeeper.historyRetention=1h"));
    for round in 0..5 {
        here.stdout(&format!("rookeeper create /{round} ''"));
        let server = here.server.as_mut().unwrap();
        server.terminate().and_then(|_| server.restart())?;
    }
    assert_eq!(here.stdout("rookeeper purge data -n 3"), "");
    here.stdout("sed -i 's/.*historyRetention.*/autopurge.purgeInterval=1/' zoo.cfg");
    assert!(here.stdout("rookeeper doctor zoo.cfg").contains("set rookeeper.historyRetention"));
    assert!(
        here.stdout("rm data/rookeeper.retention; rookeeper purge data -n 3").contains("Removing")
    );
    Ok(())
}
