//! `doctor` beside Java servers whose default charset is not UTF-8 (C-222).

use harness::ensemble::Ensemble;
use harness::{JAVA, Server, Settings, Workspace};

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
