//! Java servers whose default charset is not UTF-8 (C-222).

use harness::ensemble::Ensemble;
use harness::{JAVA, Kind, Settings, Workspace};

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
