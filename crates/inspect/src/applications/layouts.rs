//! The fixed znodes of known applications. Each row names the source that defines them.

/// The znodes that an application keeps in one directory, its root.
#[derive(Debug, PartialEq, Eq)]
pub struct Layout {
    /// The name that users see.
    pub application: &'static str,
    /// Each is a list of relative paths, the markers. A directory is a root if it has all markers
    /// of one list. A name that other programs use too is never a list by itself.
    pub(super) signatures: &'static [&'static str],
    /// The children of the root that are the application's.
    pub(super) names: &'static str,
    /// True if a root other than `/` is not shared, so that children with other names count too.
    pub(super) has_own_root: bool,
}

pub(super) static LAYOUTS: &[Layout] = &[
    // ZkData.scala
    Layout {
        application: "Kafka",
        signatures: &[
            "brokers isr_change_notification",
            "brokers controller_epoch",
            "brokers/ids brokers/topics",
        ],
        names: "admin brokers cluster config consumers controller controller_epoch \
                delegation_token feature isr_change_notification kafka-acl* \
                latest_producer_id_block log_dir_event_notification migration",
        has_own_root: false,
    },
    // A table: StorageReplicatedMergeTree.cpp
    Layout {
        application: "ClickHouse",
        signatures: &["block_numbers replicas", "block_numbers blocks"],
        names: "alter_partition_version async_blocks block_numbers blocks columns \
                deduplication_hashes dropped leader_election log lost_part_count metadata \
                mutations nonincrement_block_numbers part_moves_shard pinned_part_uuids quorum \
                replicas temp zero_copy_*",
        has_own_root: true,
    },
    // A database: DatabaseReplicated.cpp
    Layout {
        application: "ClickHouse",
        signatures: &["max_log_ptr replicas"],
        names: "counter log logs_to_keep max_log_ptr metadata replicas",
        has_own_root: true,
    },
    // A KeeperMap table: StorageKeeperMap.cpp. The row of a table with only a key has no data.
    Layout {
        application: "ClickHouse",
        signatures: &["data metadata/tables"],
        names: "data metadata",
        has_own_root: false,
    },
    // The default paths of the server's settings
    Layout {
        application: "ClickHouse",
        signatures: &["clickhouse/tables", "clickhouse/sessions", "clickhouse/task_queue"],
        names: "clickhouse",
        has_own_root: false,
    },
    // Those paths under another root
    Layout {
        application: "ClickHouse",
        signatures: &["task_queue/ddl"],
        names: "sessions task_queue zero_copy",
        has_own_root: false,
    },
    // ZNodePaths.java
    Layout {
        application: "HBase",
        signatures: &["rs hbaseid", "rs backup-masters", "rs splitWAL"],
        names: "acl backup-masters balancer draining flush-table-proc hbaseid master \
                master-maintenance meta-region-server* namespace normalizer online-snapshot \
                recovering-regions region-in-transition replication rs running snapshot-cleanup \
                splitWAL switch table table-lock tokenauth",
        has_own_root: true,
    },
    // ZkStateReader.java, ZkController.java
    Layout {
        application: "Solr",
        signatures: &["live_nodes collections", "live_nodes overseer"],
        names: "aliases.json autoscaling autoscaling.json clusterprops.json clusterstate.json \
                collections configs distributedapi live_nodes node_roles overseer overseer_elect \
                packages.json packagestore roles.json security.json solr.xml",
        has_own_root: false,
    },
    // PulsarClusterMetadataSetup.java. The configuration store has only `admin`.
    Layout {
        application: "Pulsar",
        signatures: &[
            "managed-ledgers",
            "bookies loadbalance",
            "bookies ledgers",
            "admin/clusters admin/policies",
        ],
        names: "admin bookies counters ledgers loadbalance managed-ledgers namespace pulsar \
                schemas stream",
        has_own_root: false,
    },
    // BookKeeperConstants.java
    Layout {
        application: "BookKeeper",
        signatures: &["LAYOUT available", "LAYOUT INSTANCEID"],
        names: "INSTANCEID LAYOUT available cookies disableHealthCheck *idgen* underreplication",
        has_own_root: true,
    },
    // ZKFailoverController.java, RBFConfigKeys.java. While no NameNode runs, only these names tell.
    Layout {
        application: "HDFS",
        signatures: &["hadoop-ha", "hdfs-federation"],
        names: "hadoop-ha hdfs-federation",
        has_own_root: false,
    },
    // YarnConfiguration.java, ZKRMStateStore.java
    Layout {
        application: "YARN",
        signatures: &["yarn-leader-election", "ZKRMStateRoot"],
        names: "yarn-leader-election ZKRMStateRoot",
        has_own_root: false,
    },
    // Both use ActiveStandbyElector.java and ZKDelegationTokenSecretManager.java, under any name.
    Layout {
        application: "Hadoop",
        signatures: &["ActiveBreadCrumb", "ActiveStandbyElectorLock", "ZKDTSMRoot"],
        names: "ActiveBreadCrumb ActiveStandbyElectorLock ZKDTSMRoot",
        has_own_root: false,
    },
    // PropertyPathBuilder.java. A Pinot cluster is a Helix cluster.
    Layout {
        application: "Helix",
        signatures: &["IDEALSTATES LIVEINSTANCES"],
        names: "ASSIGNMENT_METADATA CONFIGS CONTROLLER CUSTOMIZEDVIEW EXTERNALVIEW IDEALSTATES \
                INSTANCES LIVEINSTANCES PROPERTYSTORE STATEMODELDEFS STATUS TARGETEXTERNALVIEW",
        has_own_root: true,
    },
    // An instance: Constants.java
    Layout {
        application: "Accumulo",
        signatures: &["root_tablet tservers", "table_locks tservers"],
        names: "bulk_failed_copyq config dead fate gc hdfs_reservations managers masters monitor \
                namespaces next_file problems recovery root_tablet table_locks tables tservers \
                users wals",
        has_own_root: true,
    },
    // The directory of all instances
    Layout {
        application: "Accumulo",
        signatures: &["accumulo/instances"],
        names: "accumulo",
        has_own_root: false,
    },
    // The developer guide's map of ZooKeeper. Nodepool runs the machines for Zuul's jobs.
    Layout {
        application: "Zuul",
        signatures: &[
            "zuul/components",
            "zuul/events",
            "zuul/tenant",
            "nodepool/launchers",
            "nodepool/requests",
        ],
        names: "keystorage nodepool zuul",
        has_own_root: false,
    },
    // A service: ZookeeperRegistry.java. The name of a registration is an encoded URL.
    Layout {
        application: "Dubbo",
        signatures: &[
            "configurators providers",
            "configurators consumers",
            "providers/*%3A%2F%2F*",
            "consumers/*%3A%2F%2F*",
        ],
        names: "configurators consumers providers routers",
        has_own_root: false,
    },
    // What lies beside the services of a group: ZookeeperMetadataReport.java
    Layout {
        application: "Dubbo",
        signatures: &["config mapping metadata", "*/configurators */providers"],
        names: "config mapping metadata",
        has_own_root: false,
    },
    // The default group, which has no services if only whole applications register.
    Layout {
        application: "Dubbo",
        signatures: &["dubbo/config", "dubbo/mapping", "dubbo/metadata", "dubbo/*/providers"],
        names: "dubbo",
        has_own_root: false,
    },
    // Those applications: CuratorFrameworkParams.java
    Layout {
        application: "Dubbo",
        signatures: &["dubbo/mapping services"],
        names: "services",
        has_own_root: false,
    },
];
