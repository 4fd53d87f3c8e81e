//! `du` names known applications, and a cleanup refuses their znodes.

use std::collections::BTreeSet;

use harness::Workspace;
use serde_json::json;

use crate::commands::subtrees::space::{DATE_CHANGES, create_all, open};

const KAFKA: &str =
    "admin/delete_topics brokers/ids brokers/topics config/changes controller_epoch";

/// Some leaves of each application. The first has a parent.
const APPLICATIONS: [(&str, &str); 20] = [
    ("Kafka", KAFKA),
    ("ClickHouse", "t/block_numbers/202601 t/mutations t/replicas/r1/queue"),
    ("ClickHouse", "zero_copy/s3 task_queue/ddl"),
    ("ClickHouse", "keeper_map_tables/t/data/AQAAAA keeper_map_tables/t/metadata/tables/t1"),
    ("Accumulo", "id/table_locks/1 id/root_tablet id/tservers"),
    ("Accumulo", "accumulo/id/fate accumulo/instances"),
    ("Zuul", "zuul/semaphores/tenant zuul/components keystorage"),
    ("Zuul", "nodepool/requests-lock/1 nodepool/requests"),
    ("HBase", "replication/peers hbaseid rs splitWAL"),
    ("Solr", "overseer/queue collections live_nodes"),
    ("Pulsar", "counters/producer-name managed-ledgers"),
    ("BookKeeper", "l/available/readonly l/LAYOUT l/00/0001"),
    ("HDFS", "hadoop-ha/nameservice"),
    ("YARN", "rmstore/ZKRMStateRoot/RMAppRoot yarn-leader-election/cluster"),
    ("Helix", "pinot/CONTROLLER/MESSAGES pinot/IDEALSTATES pinot/LIVEINSTANCES"),
    ("Dubbo", "group/config/app group/a.B/configurators group/a.B/providers"),
    ("Dubbo", "a.B/providers/tri%3A%2F%2Fhost a.B/routers"),
    ("Dubbo", "group/config/app group/mapping group/metadata"),
    ("Dubbo", "dubbo/a.B/providers dubbo/a.B/consumers"),
    ("Dubbo", "services/shop dubbo/mapping"),
];

const CLEAN: &str = "--empty --mtime +0s --delete --yes";

fn create_leaves(here: &Workspace, root: &str, leaves: &str) {
    let mut paths = BTreeSet::new();
    for leaf in leaves.split(' ').map(|it| format!("{root}/{it}/")) {
        paths.extend(leaf.match_indices('/').skip(1).map(|(end, _)| leaf[..end].to_owned()));
    }
    create_all(&mut open(here), &Vec::from_iter(paths).join(" "));
    here.stdout(DATE_CHANGES);
}

#[test]
fn each_application_is_named_and_protected_from_above_and_inside() {
    let here = Workspace::new();
    for (index, (name, leaves)) in APPLICATIONS.into_iter().enumerate() {
        let root = format!("/{index}");
        create_leaves(&here, &root, leaves);
        let before = here.stdout(&format!("rookeeper ls -R {root}"));

        let all = format!("{name} owns {} of", leaves.split(' ').count());
        here.expect(&format!("rookeeper find {root} {CLEAN}"), 1, &all);

        let first = format!("{root}/{}", leaves.split(' ').next().unwrap());
        let (inside, _) = first.rsplit_once('/').unwrap();
        let (chroot, last) = inside.rsplit_once('/').unwrap();
        for place in [inside.to_owned(), format!("/{last} --server $ROOKEEPER_SERVER{chroot}")] {
            here.expect(&format!("rookeeper find {place} --maxdepth 1 {CLEAN}"), 1, name);
        }
        assert_eq!(here.stdout(&format!("rookeeper ls -R {root}")), before);

        let in_chroot = format!("--server $ROOKEEPER_SERVER{inside}");
        for place in [root, in_chroot, format!("{inside} --data-dir data")] {
            let report = here.json(&format!("rookeeper du {place} --json"), 0);
            assert_eq!(report["total"]["applications"], json!([name]), "{place}");
        }
    }
}

#[test]
fn a_neighbor_of_kafka_is_cleaned_and_kafka_only_by_force() {
    let here = Workspace::new();
    create_leaves(&here, "", &format!("{KAFKA} locks/config locks/brokers"));

    let table = here.stdout("rookeeper du");
    let owner = |path| table.lines().find(|it| it.contains(path)).unwrap().rsplit(' ').next();
    assert_eq!([owner(" /admin"), owner(" /locks")], [Some("Kafka"), Some("-")]);
    here.stdout(&format!("rookeeper find /locks {CLEAN}"));
    assert_eq!(here.stdout("rookeeper ls /locks"), "");

    let refused = here.json(&format!("rookeeper find /admin {CLEAN} --json"), 1);
    assert_eq!([&refused["applied"], &refused["undo"]], [&json!(false), &json!(null)]);
    here.stdout(&format!("rookeeper find /admin {CLEAN} --force"));
    assert_eq!(here.stdout("rookeeper ls /admin"), "");
}

#[test]
fn markers_below_the_last_level_or_behind_an_acl_count() {
    let here = Workspace::new();
    create_leaves(&here, "/group", "config a.B/configurators a.B/providers");
    here.expect(&format!("rookeeper find /group --maxdepth 1 {CLEAN}"), 1, "Dubbo owns 1 of");

    create_leaves(&here, "/h", "hbaseid rs replication/peers");
    here.stdout("for path in /h/rs /h; do rookeeper shell setAcl $path ip:192.0.2.1:r; done");
    here.expect(&format!("rookeeper find /h/replication {CLEAN}"), 1, "HBase owns 1 of");
}

#[test]
fn a_plan_shows_its_rare_group_first() {
    let here = Workspace::new();
    let counters = Vec::from_iter((0..60).map(|it| format!("counters/2026{it:02}"))).join(" ");
    create_leaves(&here, "/t", &format!("{counters} mutations"));

    let plan = here.stdout("rookeeper find /t --empty --mtime +0s --delete");
    assert!(plan.contains(":\n   1  /t/mutations\n  60  /t/counters/*  (such as"), "{plan}");
}
