//! Tables of containers and their plans. `tests/deploy/image_variables.rs` runs
//! the variables of the official image and of Bitnami's through the scripts.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::time::SystemTime;

use super::{Action, plan};
use crate::host::{Host, Metadata, Switch, User};
use crate::is_within;
use crate::zoo_cfg::ZooCfg;

struct Fake {
    files: BTreeMap<String, String>,
    mounts: Vec<String>,
    uid: u32,
    owner: u32,
    switch: Option<Switch>,
}

impl Host for Fake {
    fn uid(&self) -> u32 {
        self.uid
    }

    fn metadata(&self, path: &str) -> Option<Metadata> {
        let identity = (0, BuildHasherDefault::<DefaultHasher>::new().hash_one(path));
        let exists = self.files.keys().chain(&self.mounts).any(|it| is_within(it, path));
        exists.then_some(Metadata { owner: self.owner, modified: SystemTime::UNIX_EPOCH, identity })
    }

    fn is_link(&self, _: &str) -> bool {
        false
    }

    fn read(&self, path: &str) -> Option<Vec<u8>> {
        self.files.get(path).map(|text| text.clone().into())
    }

    fn list(&self, dir: &str) -> io::Result<Vec<String>> {
        let paths = self.files.keys().chain(&self.mounts);
        let names =
            paths.filter_map(|it| it.strip_prefix(dir)?.strip_prefix('/')?.split('/').next());
        Ok(BTreeSet::from_iter(names).into_iter().map(String::from).collect())
    }

    fn can_write(&self, _: &str) -> bool {
        true
    }

    fn can_remove(&self, file: &str) -> bool {
        self.exists(file)
    }

    fn mount_points(&self) -> Vec<String> {
        self.mounts.clone()
    }

    fn find_switch(&self, _: User) -> Option<Switch> {
        self.switch
    }
}

impl Fake {
    /// Each word is a volume (`DIR/`), an empty file, or `FILE=LINE,LINE`. `//` is `/version-2/`.
    fn new(words: &str) -> Fake {
        let mounts = ["/", "/data", "/datalog"].map(String::from).into();
        let mut fake =
            Fake { files: BTreeMap::new(), mounts, uid: 1000, owner: 1000, switch: None };
        fake.add(words);
        fake
    }

    fn add(&mut self, words: &str) {
        for word in words.replace("//", "/version-2/").split_whitespace() {
            let (path, text) = word.split_once('=').unwrap_or((word, ""));
            match path.strip_suffix('/') {
                Some(dir) => self.mounts.push(dir.into()),
                None => drop(self.files.insert(path.into(), text.replace(',', "\n"))),
            }
        }
    }

    /// Starts a new container. `expected` lists parts of its plan, with `|` between them, and with
    /// `!` before those that it must not have.
    #[track_caller]
    fn start(&mut self, variables: &str, expected: &str) {
        let pairs = variables.split_whitespace().map(|it| it.split_once('=').unwrap());
        let environment = pairs.map(|(name, value)| (name.into(), value.into())).collect();
        let plan = plan(self, "", &environment, &["zkServer.sh".into(), "start".into()]);
        let mut all = plan.messages.join("\n") + "\n";
        all.extend(plan.actions.as_ref().err().map(|error| format!("error: {error}")));
        assert!(!all.contains("s3cr3t"), "{all}");
        assert_eq!(plan.actions.is_err(), expected.starts_with("error"), "{variables}: {all}");
        for action in plan.actions.unwrap_or_default() {
            match action {
                Action::Write { path, text, .. } => {
                    all += &format!("{path}: {text}\n");
                    self.files.extend((!path.contains("/conf/")).then_some((path, text)));
                }
                Action::Remove(path) => _ = self.files.remove(&path),
                Action::Export(name, Some(value)) => all += &format!("{name}={value}\n"),
                other => all += &format!("{other:?}\n"),
            }
        }
        for part in expected.split('|') {
            let is_found = all.contains(part.trim_start_matches('!'));
            assert_eq!(is_found, !part.starts_with('!'), "{variables}: {part}\n{all}");
        }
    }
}

const PORT: &str = "ZOOKEEPER_CLIENT_PORT=9";
const MEMBER: &str = "ZOOKEEPER_CLIENT_PORT=9 ZOOKEEPER_SERVER_ID=2 ZOOKEEPER_SERVERS=a:1:2;b:1:2";
const CONFLUENT: &str = "/var/lib/zookeeper/data//snapshot.0 /var/lib/zookeeper/log//log.1";
const SERVED: &str = "/data//snapshot.0 /data//rookeeper.lock /datalog//log.1";

#[test]
fn confluent_variables_become_keys() {
    for (variables, expected) in [
        ("", "server.2=b:1:2\n|clientPort=9|myid: 2|initLimit=10|tickTime=3000|!warning"),
        ("ZOO_MY_ID=1", "server.2=|myid: 2|ZOO_MY_ID=1 has no effect"),
        ("ALLOW_ANONYMOUS_LOGIN=yes", "server.2=|ZOOKEEPER_SERVERS selects the confluent"),
        ("ZOOKEEPER_SERVERS=a:1:2;[::1]:1:2:observer;", "server.2=[::1]:1:2:observer|!server.3"),
        ("ZOOKEEPER_SERVERS=a:1:2", "!server.1"),
        ("ZOOKEEPER_GROUPS=1:2 ZOOKEEPER_WEIGHTS=3;4", "group.1=1:2|weight.2=4"),
        ("ZOOKEEPER_AUTOPURGE_PURGE_INTERVAL=7", "autopurge.purgeInterval=7"),
        ("ZOOKEEPER_SSL_QUORUM_OCPS=true", "ssl.quorum.ocsp=true"),
        ("ZOOKEEPER_SSL_KEYSTORE_PASSWORD=s3cr3té", r"ssl.keyStore.password=s3cr3t\u00e9"),
        ("ZOOKEEPER_CLIENT_PORT= ZOOKEEPER_SECURE_CLIENT_PORT=8", "secureClientPort=8|!clientPort"),
        ("ZOOKEEPER_LOG4J_ROOT_LOGLEVEL=WARN", "RUST_LOG=warn"),
        ("KAFKA_OPTS=-Da=s3cr3t KAFKA_HEAP_OPTS=-Xmx1g", "SERVER_JVMFLAGS=-Xmx1g -Da=s3cr3t"),
        ("ZOOKEEPER_DATA_DIR=/x", "dataDir=/data|ZOOKEEPER_DATA_DIR has no effect"),
        ("ZOOKEEPER_TICK_TIME=2s", "tickTime=3000|ZOOKEEPER_TICK_TIME has no effect"),
        ("ZOOKEEPER_SERVER_ID=", "error|set ZOOKEEPER_SERVER_ID"),
        ("ZOOKEEPER_SERVER_ID=x", "error|whole number"),
        ("ZOOKEEPER_SERVERS=a:1:2,b:1:2", "error|semicolons"),
        ("ZOOKEEPER_SERVERS=a:1:2;;b:1:2", "error|semicolons"),
        ("ZOOKEEPER_SSL_QUORUM=on", "error|true, false"),
        (r"ZOOKEEPER_SSL_KEYSTORE_PASSWORD=s3cr3t\", "error|backslash"),
    ] {
        Fake::new("").start(&format!("{MEMBER} {variables}"), expected);
    }
    Fake::new("/data/myid=1").start(MEMBER, "myid: 2");
    Fake::new("/conf/zoo.cfg=dataDir=/data").start(MEMBER, "error|does not have server.1");
}

#[test]
fn the_volumes_of_each_image_are_used_or_named() {
    let confluent = "data in /var/lib/zookeeper/data, log in /var/lib/zookeeper/log|!warning";
    let both = format!("{CONFLUENT} /opt/zookeeper-3.4.6/data//log.1");
    for (files, variables, expected) in [
        ("", PORT, "data in /data, log in /datalog"),
        (CONFLUENT, PORT, confluent),
        (CONFLUENT, "ZOO_MY_ID=1", confluent),
        ("/var/lib/zookeeper/", PORT, confluent),
        ("/var/lib/zookeeper/log//log.1", PORT, confluent),
        ("/var/lib/zookeeper/data/", PORT, "log in /var/lib/zookeeper/data"),
        ("/var/lib/zookeeper/data//snapshot.5", PORT, "has no transaction log"),
        ("/var/lib/zookeeper//log.1", "", "data in /var/lib/zookeeper,"),
        ("/var/lib/zookeeper/", "ZOO_MY_ID=1", "volume at /var/lib/zookeeper is not used"),
        ("/opt/zookeeper-3.4.13/data/", "", "log in /opt/zookeeper-3.4.13/data|ruok|!trust.empty"),
        ("/opt/zookeeper-3.4.6/data//log.1", "", "data in /opt/zookeeper-3.4.6/data|trust.empty"),
        ("/opt/zookeeper-3.4.6/data//log.12", "", "!trust.empty"),
        ("/srv/ /srv/data//log.1", "", "the data in /srv/data is not used"),
        (CONFLUENT, "ZOO_DATA_DIR=/new", "the data in /var/lib/zookeeper/data is not used"),
        (&both, "", "error|select one with ZOO_DATA_DIR"),
    ] {
        Fake::new(files).start(variables, expected);
    }
}

#[test]
fn data_of_an_earlier_release_keeps_its_directory_and_mode() {
    let kept = "server.1=localhost:2888:3888;2181|!server.2|!clientPort|does not join|!adopted";
    let unused = "data in /data, log in /datalog|/var/lib/zookeeper/data is not used";
    for (files, variables, expected) in [
        (SERVED, "KAFKA_OPTS=-Da=b", "SERVER_JVMFLAGS=-Da=b"),
        (SERVED, "ZOOKEEPER_SECURE_CLIENT_PORT=8", "secureClientPort=8|PORT now takes effect"),
        (SERVED, "ZOOKEEPER_SERVER_ID= ZOOKEEPER_SERVERS=a:1:2,b:1:2", "tickTime=2000"),
        (&format!("{SERVED} {CONFLUENT}"), "", unused),
        (&format!("{SERVED} /data//currentEpoch"), "", "data in /data,"),
        ("/data//snapshot.0", "", "data in /data,"),
        (
            "/var/lib/zookeeper/ /var/lib/zookeeper/data//rookeeper.lock /datalog//log.1",
            "ZOO_DATA_DIR=/var/lib/zookeeper/data",
            "log in /datalog",
        ),
    ] {
        let mut fake = Fake::new(files);
        for _ in 0..2 {
            fake.start(&format!("{MEMBER} {variables}"), &format!("{kept}|{expected}"));
        }
    }
    let file = "/opt/zookeeper-3.4.13/conf/zoo.cfg";
    Fake::new(&format!("{SERVED} {file}=dataDir=/data")).start("", &format!("{file} is not used"));
}

#[test]
fn a_member_stays_one_once_it_has_data() {
    let file = "/opt/zookeeper-3.4.13/conf/zoo.cfg";
    for (files, first, variables, expected) in [
        ("", "", MEMBER, "server.2=b"),
        ("/data//currentEpoch", "", MEMBER, "server.2=b"),
        (SERVED, "ROOKEEPER_IMAGE_DEFAULTS=confluent", MEMBER, "server.2=b"),
        (&format!("{file}=dataDir=/data,dataLogDir=/datalog"), "", "", &format!("using {file}")),
    ] {
        let mut fake = Fake::new(files);
        fake.start(&format!("{first} {variables}"), expected);
        fake.add(SERVED);
        fake.start(variables, expected);
    }
}

#[test]
fn members_that_ran_without_their_variables_are_not_merged() {
    let mut fake = Fake::new("");
    fake.start(MEMBER, "server.2=b");
    fake.add(SERVED);

    fake.start(&format!("{MEMBER} ROOKEEPER_IMAGE_DEFAULTS=official"), "!server.2=b");

    fake.start(MEMBER, "!server.2=b|does not join");
}

#[test]
fn a_record_with_text_is_replaced_before_its_guard_goes() {
    let record = "/data/container-settings.adopted";
    let mut fake = Fake::new(&format!("{SERVED} {record}=text /data/myid.provisional"));

    fake.start(MEMBER, "server.2=b");

    assert_eq!(fake.files[record], "");
    assert!(!fake.exists("/data/myid.provisional"));
    fake.start(MEMBER, "server.2=b");
}

#[test]
fn servers_that_a_rollback_made_standalone_are_not_merged() {
    // The entry point of 0.1.0 has removed `myid.provisional`.
    let mut fake = Fake::new(&format!("{SERVED} /data/container-settings.adopted=text"));
    for _ in 0..2 {
        fake.start(MEMBER, "!server.2=b|does not join");
    }
    fake.start(&format!("{MEMBER} ROOKEEPER_IMAGE_DEFAULTS=confluent"), "server.2=b");
    fake.start(MEMBER, "server.2=b");
    Fake::new(&format!("{SERVED} /data/container-settings.adopted")).start(MEMBER, "server.2=b");
}

#[test]
fn mixed_deployments_lose_neither_data_nor_protection() {
    let no_log = "/var/lib/zookeeper/data//snapshot.0 /var/lib/zookeeper/data//rookeeper.synced";
    let template = "/etc/confluent/docker/zookeeper.properties.template";
    let (single, jaas) = ("ZOO_SERVERS=server.1=a:1:2", "-Djava.security.auth.login.config=/jaas");
    for (files, variables, expected) in [
        (no_log, "", "error|log of the data in /var/lib/zookeeper/data is missing"),
        (no_log, "ZOO_DATA_LOG_DIR=/var/lib/zookeeper/data", "log in /var/lib/zookeeper/data"),
        (CONFLUENT, "ZOO_DATA_DIR=/data", "error|/var/lib/zookeeper/data has data"),
        ("", &format!("{single} KAFKA_OPTS=-Dsasl"), "SERVER_JVMFLAGS=-Dsasl"),
        ("/var/lib/zookeeper/", single, "data in /var/lib/zookeeper/data"),
        ("", &format!("{single} {MEMBER}"), "error|both list the members"),
        (SERVED, &format!("{single} {MEMBER}"), "does not join"),
        (&format!("{template}=sessionRequireClientSASLAuth=true"), "", "error|would be lost"),
        (&format!("{template}=snapCount=9,#ssl=1"), "", "template is not used"),
        ("", "ZOOKEEPER_SERVERS=a:2181", "ZOOKEEPER_SERVERS has no effect"),
        (SERVED, &format!("ZOO_MY_ID=1 KAFKA_OPTS={jaas}"), "KAFKA_OPTS has no effect"),
        ("/jaas", &format!("ZOO_MY_ID=1 KAFKA_OPTS={jaas}"), "KAFKA_OPTS takes effect"),
        ("/opt/zookeeper-3.4.13/data/", "", ";2181|ZOOKEEPER_CLIENT_PORT has no effect"),
        ("/opt/zookeeper-3.4.13/conf/zoo.cfg=dataDir=/data", "", "whitelist=conf,"),
    ] {
        Fake::new(files).start(&format!("{PORT} {variables}"), expected);
    }
    Fake::new(CONFLUENT)
        .start("ZOO_DATA_DIR=/var/lib/zookeeper/data", "log in /var/lib/zookeeper/log");
}

#[test]
fn stray_variables_are_named_and_do_not_stop_the_start() {
    let links = "ZOOKEEPER_CLIENT_PORT=tcp://192.0.2.1:2181 ZOOKEEPER_SERVICE_HOST=192.0.2.1
                 ZK_PORT_2181_TCP_ADDR=192.0.2.1 KAFKA_SERVICE_PORT_PLAIN=9092";
    for (variables, expected) in [
        (links, "official defaults|!warning"),
        ("ZOO_SERVER_ID=3", "official defaults|myid: 3|log in /datalog"),
        ("ZOO_ENABLE_AUTH=no", "official defaults"),
        ("ALLOW_ANONYMOUS_LOGIN=yes", "ALLOW_ANONYMOUS_LOGIN selects the bitnami|log in /data\n"),
        ("ZOO_MY_ID=1 ZOO_SERVER_ID=2", "myid: 1|ZOO_SERVER_ID has no effect"),
        ("ZOO_MY_ID=1 ZOO_LOG_LEVEL=loud", "ZOO_LOG_LEVEL has no effect"),
        ("ZOO_MY_ID=1 ZOOKEEPER_CLIENT_PORT=9", ";2181|ZOOKEEPER_CLIENT_PORT has no effect"),
        ("ZOO_MY_ID=1 ZOOKEEPER_CLIENT_PORT=9 KAFKA_OPTS=-Dsasl", "SERVER_JVMFLAGS=-Dsasl"),
        ("ZOOKEEPER_SERVERS=a:2181,b:2181", "ZOOKEEPER_SERVERS has no effect"),
        ("ZK_SERVER_HEAP=1 KAFKA_OPTS=s3cr3t", "ZK_SERVER_HEAP has no|KAFKA_OPTS has no"),
        ("ZOO_MY_ID=1 ZOO_ENABLE_AUTH=on", "error|write yes"),
        ("ZOO_SERVERS=server.1=a:1:2 ZOO_SERVER_ID=x", "error|whole number"),
    ] {
        Fake::new("").start(variables, expected);
    }
}

#[test]
fn an_admin_port_that_was_not_asked_for_binds_loopback() {
    let (bitnami, loopback) = ("ALLOW_ANONYMOUS_LOGIN=yes", "Server=true|Address=127.0.0.1");
    for (image, variables, expected) in [
        (bitnami, "", loopback),
        (bitnami, "ZOO_ENABLE_ADMIN_SERVER=no", "Server=false"),
        (bitnami, "JVMFLAGS=-Dzookeeper.admin.enableServer=false", "Server=false"),
        (bitnami, "ZOO_PORT_NUMBER=8080", "Server=false"),
        (bitnami, "ZOO_CFG_admin_enableServer=true", "Server=true|!Address"),
        (PORT, "", loopback),
        (PORT, "ZOOKEEPER_ADMIN_SERVER_PORT=7", "admin.serverPort=7|!Address"),
        (PORT, "KAFKA_OPTS=-Dzookeeper.admin.enableServer=false", "!Server=true"),
    ] {
        Fake::new("").start(&format!("{image} {variables}"), expected);
    }
}

#[test]
fn root_becomes_the_owner_of_the_volume_if_it_can() {
    for (switch, owner, expected) in [
        (Some(Switch::Capabilities), 0, "HandOver|Restart(User { uid: 1001|!zoo.cfg"),
        (Some(Switch::SetuidProgram), 1001, "!HandOver|Restart(User { uid: 1001"),
        (Some(Switch::SetuidProgram), 0, "runs as root|zoo.cfg"),
        (None, 1001, "runs as root|--user 1001:0|zoo.cfg"),
    ] {
        let mut fake = Fake { uid: 0, owner, switch, ..Fake::new("/bitnami/") };
        fake.start("ALLOW_ANONYMOUS_LOGIN=yes", expected);
    }
}

#[test]
fn probes_find_the_plaintext_port() {
    let fake = Fake::new("/data/myid=2 /dynamic=server.2=a:1:2;0.0.0.0:7");
    for (lines, expected) in [
        ("clientPort : 9\r", Some("127.0.0.1:9")),
        ("clientPort=9\nclientPortAddress=::1", Some("[::1]:9")),
        ("server.1=a:1:2;3\nserver.2=b:1:2;b:\\\n  4", Some("b:4")),
        ("dynamicConfigFile=/dynamic", Some("127.0.0.1:7")),
        ("secureClientPort=9", None),
        ("server.2=b:1:2;3;b:4", Some("127.0.0.1:3")),
        ("server.2=b:1:2;;4", None),
    ] {
        let file = ZooCfg::parse(format!("dataDir=/data\n{lines}").as_bytes());
        assert_eq!(file.client_address(&fake).as_deref(), expected, "{lines}");
    }
}
