//! Java servers whose default charset is not UTF-8 (C-222).

use compat::ensemble::Ensemble;
use compat::{JAVA, Kind, Server, Settings, Workspace};

#[test]
fn equal_trees_count_as_equal_in_either_role_and_after_a_restart() {
    for (kinds, ours) in [([Kind::rookeeper(), JAVA], 1), ([JAVA, Kind::rookeeper()], 2)] {
        let mut here = Workspace::without_server();
        let settings = |folder: &_| Settings::new(folder).property("file.encoding=GBK");
        let mut ensemble = Ensemble::of(&kinds).settings(settings).start().unwrap();
        here.address = ensemble.addr(ours).to_string();
        here.stdout("rookeeper create /配置");
        for _ in 0..2 {
            here.stdout("rookeeper set /配置 1; rookeeper status --timeout 30");
            assert_eq!(ensemble.metric(ours, "zk_digest_mismatches_count").unwrap(), 0);
            ensemble[ours].restart().unwrap();
            ensemble.wait_until_ready().unwrap();
        }
    }
}

#[test]
fn doctor_fails_until_the_digest_logins_are_confirmed_to_be_ascii() {
    for (encoding, exit_code) in [("GBK", 1), ("UTF8", 0)] {
        let mut here = Workspace::without_server();
        let settings =
            Settings::new(here.folder.path()).property(format!("file.encoding={encoding}"));
        let server = Server::start(JAVA, &settings).unwrap();
        here.address = server.addr().to_string();
        here.stdout("rookeeper doctor zoo.cfg");
        here.stdout("rookeeper shell --auth digest:app:口令 create /app x auth::cdrwa");
        let report = here.run("rookeeper doctor zoo.cfg", exit_code).stdout;
        assert_eq!(report.contains("would get NoAuth"), exit_code == 1, "{report}");
        here.run("JAVA_TOOL_OPTIONS=-Dfile.encoding=UTF-8 rookeeper doctor zoo.cfg", exit_code);
        here.stdout("rookeeper doctor -Dfile.encoding=UTF-8 zoo.cfg");
        drop(server);
        assert!(here.stdout("rookeeper doctor zoo.cfg").contains("not checked"));
    }
}

#[test]
fn doctor_does_not_compare_the_digests_of_different_charsets() {
    let here = Workspace::without_server();
    let charset = |id, it: Settings| {
        it.property(["file.encoding=GBK", "file.encoding=UTF-8"][usize::from(id) - 1])
    };
    let ensemble = Ensemble::of(&[JAVA; 2]).customize(charset).start().unwrap();
    here.stdout(&format!("rookeeper create /配置 --server {}", ensemble.addr(1)));
    let report = here.stdout(&format!("rookeeper doctor {}/zoo.cfg", ensemble.folder(1).display()));
    assert!(report.contains("cannot be compared"), "{report}");
}
