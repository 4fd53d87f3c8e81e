//! The container image's entry point turns variables into files. Its scripts run in a temporary
//! root here; `dev/checks/examples/image` runs the whole image.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Command;

use harness::client::{Session, create_body};
use harness::{Runner, assert_soon, four_letter_word, ports, workspace};
use server::config::Properties;
use wire::{CreateMode, ErrorCode, OpCode};
use yaml_rust2::YamlLoader;

const SCRIPTS: &str = "usr/local/lib/rookeeper";
const ANONYMOUS: &str = "ALLOW_ANONYMOUS_LOGIN=yes";
const AUTH: &str = "ZOO_ENABLE_AUTH=yes ZOO_SERVER_USERS=a ZOO_SERVER_PASSWORDS=s3cr3t \
                    ZOO_CLIENT_USER=a ZOO_CLIENT_PASSWORD=s3cr3t";
const PASSWORD: &str = r#" s3cr3t "a" 'b' \c * $d; & é "#;

/// A root filesystem. In variables, files and results, `@` stands for its path.
struct Root(tempfile::TempDir);

/// The results of the entry point.
struct Start {
    code: Option<i32>,
    log: String,
    environment: String,
    config: BTreeMap<String, String>,
}

impl Root {
    fn new(files: &[(&str, &str)]) -> Root {
        let root = Root(tempfile::tempdir().unwrap());
        fs::create_dir_all(root.path(SCRIPTS)).unwrap();
        let scripts = workspace::root().join("deploy/docker/scripts/.");
        let copy = Command::new("cp").arg("-r").args([scripts, root.path(SCRIPTS)]).status();
        assert!(copy.unwrap().success());
        let binary = workspace::binary().canonicalize().unwrap();
        symlink(binary, root.path(SCRIPTS).join("rookeeper")).unwrap();
        for (name, content) in files {
            fs::create_dir_all(root.path(name).parent().unwrap()).unwrap();
            fs::write(root.path(name), content.replace('@', &root.prefix())).unwrap();
        }
        root
    }

    fn prefix(&self) -> String {
        self.0.path().canonicalize().unwrap().display().to_string()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// With Bitnami's defaults, only a command that mentions `/run.sh` gets a configuration.
    fn start(&self, variables: &[&str]) -> Start {
        self.run(variables, &["env", "NEXT=/run.sh"])
    }

    /// Runs a script of the user as the command. It ends by running `entry_point` again.
    fn start_wrapper(&self, variables: &[&str], lines: &str, entry_point: &str) -> Start {
        let script = format!("{lines}\nexec @/{SCRIPTS}/{entry_point} env NEXT=/run.sh\n");
        fs::write(self.path("start.sh"), script.replace('@', &self.prefix())).unwrap();
        self.run(variables, &["bash", "-e", "start.sh"])
    }

    fn run(&self, variables: &[&str], command: &[&str]) -> Start {
        let mut env = Runner::new("env");
        env.args(["-i", "PATH=/usr/bin:/bin"]).current_dir(self.0.path());
        env.args(variables.iter().map(|variable| variable.replace('@', &self.prefix())));
        env.arg(self.path(SCRIPTS).join("entrypoint.sh"));
        let output = env.args(command).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(&self.prefix(), "@");
        let (log, environment) = (text(&output.stderr), text(&output.stdout));
        assert!(!log.contains("s3cr3t"), "{log}");
        let folder = environment.lines().find_map(|line| line.strip_prefix("ZOOCFGDIR=@/"));
        let file = folder.map(|it| self.read(&format!("{it}/zoo.cfg"))).unwrap_or_default();
        let parsed = Properties::parse(file.as_bytes()).unwrap();
        assert!(parsed.shadowed().is_empty(), "{file}");
        let entries = parsed.entries().iter();
        let config = entries.map(|it| (it.key.clone(), text(it.value.as_bytes()))).collect();
        Start { code: output.status.code(), log, environment, config }
    }
}

impl Start {
    /// Checks `KEY=VALUE` lines. `KEY=` means that the key is absent.
    #[track_caller]
    fn expect(&self, lines: &[&str]) -> &Start {
        assert_eq!(self.code, Some(0), "{}", self.log);
        for (key, value) in lines.iter().map(|line| line.split_once('=').unwrap()) {
            assert_eq!(self.config.get(key).map_or("", String::as_str), value, "{key}");
        }
        self
    }

    /// The users that the flags for the initial ACLs name.
    fn owners(&self) -> Vec<&str> {
        let flags = self.environment.split('\'');
        flags.filter_map(|it| it.strip_prefix("-Dzookeeper.rookeeper.initialOwner=")).collect()
    }

    fn variable(&self, name: &str) -> Option<&str> {
        self.environment.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
    }

    #[track_caller]
    fn expect_log(&self, code: i32, message: &str) {
        assert!(self.code == Some(code) && self.log.contains(message), "{message}: {}", self.log);
    }
}

fn start(variables: &[&str]) -> Start {
    Root::new(&[]).start(variables)
}

fn split(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

#[test]
fn each_image_has_its_defaults() {
    let common = split(
        "dataDir=@/data tickTime=2000 autopurge.snapRetainCount=3 autopurge.purgeInterval=0
         maxClientCnxns=60",
    );
    let official = split(
        "dataLogDir=@/datalog initLimit=5 syncLimit=2 standaloneEnabled=true
         admin.enableServer=true server.1=localhost:2888:3888;2181",
    );
    let bitnami = split(
        "clientPort=2181 initLimit=10 syncLimit=5 maxCnxns=0 maxSessionTimeout=40000
         preAllocSize=65536 reconfigEnabled=false quorumListenOnAllIPs=false
         admin.enableServer=true admin.serverAddress=127.0.0.1",
    );
    let bitnami = [bitnami, vec!["4lw.commands.whitelist=srvr, mntr"]].concat();
    for (variables, lines) in [(vec![], official), (vec![ANONYMOUS, "ZOO_DATA_LOG_DIR="], bitnami)]
    {
        let root = Root::new(&[]);
        let started = root.start(&variables);
        assert_eq!(started.expect(&common).expect(&lines).config.len(), common.len() + lines.len());
        assert_eq!(root.read("data/myid"), "1\n");
        assert_eq!(started.environment.contains("electionPortBindRetry=0"), !variables.is_empty());
    }
}

/// Checks rows of a variable and the lines that it becomes.
fn check_rows(rows: &str) -> (Root, Start) {
    let rows: Vec<_> = rows.lines().map(split).filter(|row| !row.is_empty()).collect();
    let root = Root::new(&[("store", ""), ("tick", "11\r\n")]);
    let started = root.start(&rows.iter().map(|row| row[0]).collect::<Vec<_>>());
    rows.iter().for_each(|row| _ = started.expect(&row[1..]));
    assert!(!started.log.contains("warning"), "{}", started.log);
    (root, started)
}

#[test]
fn official_variables_become_keys() {
    let (root, _) = check_rows(
        "ZOO_CONF_DIR=@/c
         ZOO_MY_ID=7
         ZOO_DATA_DIR=@/d/ dataDir=@/d
         ZOO_DATA_LOG_DIR=@/l dataLogDir=@/l
         ZOO_TICK_TIME=11 tickTime=11
         ZOO_INIT_LIMIT=12 initLimit=12
         ZOO_SYNC_LIMIT=013 syncLimit=13
         ZOO_AUTOPURGE_PURGEINTERVAL=14 autopurge.purgeInterval=14
         ZOO_AUTOPURGE_SNAPRETAINCOUNT=15 autopurge.snapRetainCount=15
         ZOO_MAX_CLIENT_CNXNS=16 maxClientCnxns=16
         ZOO_STANDALONE_ENABLED=false standaloneEnabled=false
         ZOO_ADMINSERVER_ENABLED=False admin.enableServer=false
         ZOO_4LW_COMMANDS_WHITELIST=* 4lw.commands.whitelist=*",
    );
    assert_eq!(root.read("d/myid"), "7\n");
    assert!(root.read("c/zoo.cfg").contains("server.7=localhost:2888:3888;2181\n"));
}

#[test]
fn bitnami_variables_become_keys() {
    let (root, started) = check_rows(
        "ALLOW_EMPTY_PASSWORD=yes
         ZOO_SERVER_ID=7
         ZOO_LOG_LEVEL=ERROR
         ZOO_TICK_TIME_FILE=@/tick tickTime=11
         ZOO_PORT_NUMBER=12 clientPort=12
         ZOO_PEER_TYPE=observer peerType=observer
         ZOO_MAX_SESSION_TIMEOUT=13 maxSessionTimeout=13
         ZOO_MAX_CNXNS=14 maxCnxns=14
         ZOO_PRE_ALLOC_SIZE=15 preAllocSize=15
         ZOO_SNAPCOUNT=16 snapCount=16
         ZOO_AUTOPURGE_INTERVAL=17 autopurge.purgeInterval=17
         ZOO_AUTOPURGE_RETAIN_COUNT=18 autopurge.snapRetainCount=18
         ZOO_RECONFIG_ENABLED=yes reconfigEnabled=true
         ZOO_LISTEN_ALLIPS_ENABLED=true quorumListenOnAllIPs=true
         ZOO_ENABLE_ADMIN_SERVER=yes admin.enableServer=true admin.serverAddress=127.0.0.1
         ZOO_ADMIN_SERVER_PORT_NUMBER=19 admin.serverPort=19
         ZOO_ENABLE_PROMETHEUS_METRICS=yes metricsProvider.exportJvmInfo=true
         ZOO_PROMETHEUS_METRICS_PORT_NUMBER=20 metricsProvider.httpPort=20
         ZOO_FIPS_MODE=no fips-mode=false
         ZOO_TLS_CLIENT_ENABLE=true secureClientPort=3181 ssl.clientAuth=need
         ZOO_TLS_CLIENT_KEYSTORE_FILE=@/store ssl.keyStore.location=@/store
         ZOO_TLS_CLIENT_KEYSTORE_TYPE=pem ssl.keyStore.type=PEM
         ZOO_TLS_QUORUM_ENABLE=true sslQuorum=true
         ZOO_TLS_QUORUM_CLIENT_AUTH=want ssl.quorum.clientAuth=want
         ZOO_TLS_QUORUM_KEYSTORE_FILE=@/store ssl.quorum.keyStore.location=@/store
         ZOO_TLS_QUORUM_TRUSTSTORE_FILE=@/store ssl.quorum.trustStore.location=@/store
         ZOO_CFG_ssl_hostnameVerification=false ssl.hostnameVerification=false
         ZOO_CFG_fips-mode=false",
    );
    assert_eq!(root.read("data/myid"), "7\n");
    assert!(started.environment.contains("RUST_LOG=error\n"));
}

#[test]
fn server_lists_become_lines() {
    for (servers, lines) in [
        ("server.1=a:1:2;3\n server.5=b:1:2;3", "server.1=a:1:2;3 server.5=b:1:2;3"),
        ("a:1:2, b:1:2;[::1]:1:2", "server.1=a:1:2;9 server.2=b:1:2;9 server.3=[::1]:1:2;9"),
        ("a:1:2::8 b:1:2:observer::09 ", "server.1= server.8=a:1:2;9 server.9=b:1:2:observer;9"),
        ("a:1:2::1", "server.1="),
    ] {
        let servers = format!("ZOO_SERVERS={servers}");
        start(&[ANONYMOUS, "ZOO_PORT_NUMBER=9", &servers]).expect(&split(lines));
    }
}

#[test]
fn overrides_win_and_values_stay_text() {
    let extra = "ZOO_CFG_EXTRA=tickTime=5 4lw.commands.whitelist=* dataDir=@/other";
    let root = Root::new(&[]);
    root.start(&["ZOO_TICK_TIME=4", extra, r#"ZOO_CFG_a_b=$(x) `y` * \n "é𝄞" &"#]).expect(&[
        "tickTime=5",
        "4lw.commands.whitelist=*",
        r#"a.b=$(x) `y` * \n "é𝄞" &"#,
    ]);
    assert_eq!(root.read("other/myid"), "1\n");
}

#[test]
fn passwords_reach_private_files_unchanged() {
    let root = Root::new(&[("store", ""), ("password", &format!("{PASSWORD}\n"))]);
    let mut variables = split(
        "ZOO_ENABLE_AUTH=yes ZOO_SERVER_USERS=a,b ZOO_CLIENT_USER=b
         ZOO_CLIENT_PASSWORD_FILE=@/password ZOO_TLS_CLIENT_ENABLE=yes
         ZOO_TLS_CLIENT_KEYSTORE_FILE=@/store ZOO_TLS_CLIENT_KEYSTORE_PASSWORD_FILE=@/password",
    );
    let passwords = format!("ZOO_SERVER_PASSWORDS=first,{PASSWORD}");
    variables.push(&passwords);
    let started = root.start(&variables);
    let conf = "opt/bitnami/zookeeper/conf";
    started.expect(&[&format!("ssl.keyStore.passwordPath=@/{conf}/ssl.keyStore.password")]);
    assert!(!started.log.contains("warning"), "{}", started.log);
    assert_eq!(root.read(&format!("{conf}/ssl.keyStore.password")), format!("{PASSWORD}\n"));
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let expected = format!(
        "Server {{ {module} user_a=first user_b={PASSWORD:?}; }};
         Client {{ {module} username=b password={PASSWORD:?}; }};"
    );
    let parse = |text: &str| sasl::Jaas::parse(text.as_bytes(), &|_| None).unwrap();
    assert_eq!(parse(&root.read(&format!("{conf}/zoo_jaas.conf"))), parse(&expected));
    for file in fs::read_dir(root.path(conf)).unwrap() {
        assert_eq!(file.unwrap().metadata().unwrap().permissions().mode() & 0o077, 0);
    }
    assert_eq!(started.owners(), ["b"]);
}

#[test]
fn invalid_variables_are_refused_before_zoo_cfg_is_written() {
    let auth = "ZOO_ENABLE_AUTH=yes ZOO_SERVER_USERS=a ZOO_SERVER_PASSWORDS=s3cr3t";
    for (variables, message) in [
        ("ZOO_SERVER_ID=1 ZOO_SERVERS=a:1:2", "ALLOW_ANONYMOUS_LOGIN=yes"),
        ("ZOO_MY_ID=1 ALLOW_ANONYMOUS_LOGIN=no", "authentication is off"),
        ("ZOO_TICK_TIME=2s", "ZOO_TICK_TIME=2s: write a whole number"),
        ("ZOO_PORT_NUMBER=65536", "write a port"),
        ("ZOO_ENABLE_AUTH=on", "write yes, no"),
        ("ZOO_PEER_TYPE=*", "write one of participant, observer"),
        ("ZOO_DATA_DIR=data", "absolute path"),
        (
            "ZOO_MY_ID=1 ZOO_SERVER_ID=2 ZOO_SERVERS=a:1:2",
            "ZOO_MY_ID and ZOO_SERVER_ID are the same setting",
        ),
        ("ZOO_MY_ID=1 ZOO_MY_ID_FILE=@/two", "ZOO_MY_ID and ZOO_MY_ID_FILE differ"),
        ("ZOO_CLIENT_PASSWORD_FILE=s3cr3t", "ZOO_CLIENT_PASSWORD_FILE names no file"),
        ("ZOO_CFG_a_FILE=@/lines", "ZOO_CFG_a has a line break"),
        ("ZOO_CFG_EXTRA=s3cr3t", "word 1 of ZOO_CFG_EXTRA"),
        (r"ZOO_CFG_EXTRA=a=\", "word 1 of ZOO_CFG_EXTRA"),
        ("ZOO_CFG_EXTRA=a=1 ZOO_CFG_a=2", "both set a"),
        ("ZOO_MY_ID=1 ZOO_SERVERS=a:1:2::2,b:1:2", "server.2 twice"),
        ("ZOO_MY_ID=1 ZOO_SERVERS=a:2181", "ZOO_SERVERS has 'a:2181'"),
        ("ZOO_MY_ID=1 ZOO_TLS_QUORUM_ENABLE=yes", "set ZOO_TLS_QUORUM_KEYSTORE_FILE"),
        ("ZOO_MY_ID=1 ZOO_ENABLE_QUORUM_AUTH=yes", "set ZOO_QUORUM_SERVER_USERS"),
        (&format!("{auth} ZOO_SERVER_USERS=a,b"), "has 2 users, but"),
        (&format!("{auth} ZOO_SERVER_PASSWORDS=${{s3cr3t}}"), "a JAAS file cannot hold"),
        (&format!("{auth} ZOO_CLIENT_USER=a ZOO_CLIENT_PASSWORD=*"), "cannot set the initial ACLs"),
        (&format!("{auth} ZOO_MY_ID=2"), "initial ACLs: ZOO_CLIENT_USER is not set"),
        (&format!("{auth} JVMFLAGS=-Djava.security.auth.login.config=a"), "name a JAAS file"),
    ] {
        let root = Root::new(&[("two", "2"), ("lines", "s3cr3t\nb=c")]);
        root.start(&split(variables)).expect_log(2, message);
        for file in ["conf/zoo.cfg", "opt/bitnami/zookeeper/conf/zoo.cfg", "data/myid"] {
            assert!(!root.path(file).exists(), "{variables}: {file}");
        }
    }
}

#[test]
fn variables_without_effect_are_reported() {
    let unused = ["ZOO_TICKTIME=1", "ZOO_HEAP_SIZE=1", "ZOO_CLIENT_PASSWORD=s3cr3t"];
    let started = start(&[&unused[..], &[ANONYMOUS, "ZOO_SERVICE_HOST=a"]].concat());
    for (name, _) in unused.map(|variable| variable.split_once('=').unwrap()) {
        started.expect_log(0, &format!("{name} has no effect"));
    }
    assert_eq!(started.log.matches("has no effect").count(), unused.len());
}

#[test]
fn existing_files_win_unless_they_drop_a_protection() {
    for conf in ["conf/zoo.cfg", "opt/bitnami/zookeeper/conf/zoo.cfg"] {
        let root = Root::new(&[(conf, "dataDir = @/own\ntickTime=5\n"), ("own/myid", "3\n")]);
        let started = root.start(&["ZOO_MY_ID=2", "ZOO_TICK_TIME=6"]);
        started.expect(&["tickTime=5"]).expect_log(0, "ZOO_TICK_TIME has no effect");
        started.expect_log(0, "ZOO_MY_ID=2 has no effect: @/own/myid has 3");
        let tls = "ZOO_MY_ID=3 ZOO_TLS_QUORUM_ENABLE=yes ZOO_TLS_QUORUM_KEYSTORE_FILE=@/own/myid";
        root.start(&split(tls)).expect_log(2, "does not have sslQuorum=true");
    }
}

const OFFICIAL: [(&str, &str); 2] =
    [("data/version-2/snapshot.0", ""), ("datalog/version-2/log.1", "")];
const BITNAMI: (&str, &str) = ("bitnami/zookeeper/data/version-2/log.1", "");

#[test]
fn data_of_either_image_is_found_with_the_variables_of_either() {
    for (files, lines) in [
        (&OFFICIAL[..], "dataDir=@/data dataLogDir=@/datalog"),
        (&[BITNAMI], "dataDir=@/bitnami/zookeeper/data dataLogDir="),
        (&[("data/version-2/log.1", "")], "dataDir=@/data dataLogDir="),
        (&[("data/data/version-2/log.1", "")], "dataDir=@/data/data dataLogDir="),
        (&[("bitnami/zookeeper/version-2/log.1", "")], "dataDir=@/bitnami/zookeeper dataLogDir="),
    ] {
        for variable in [ANONYMOUS, "ZOO_MY_ID=1"] {
            Root::new(files).start(&[variable]).expect(&split(lines));
        }
    }
}

#[test]
fn an_empty_directory_never_replaces_data() {
    let own = ("conf/zoo.cfg", "dataDir=@/new");
    for (files, variable, message) in [
        (&[OFFICIAL[0], BITNAMI][..], ANONYMOUS, "select one with ZOO_DATA_DIR"),
        (&[BITNAMI], "ZOO_DATA_DIR=@/data", "@/data is empty, but"),
        (&[BITNAMI], "ZOO_CFG_dataDir=@/new", "@/new is empty, but"),
        (&[BITNAMI, own], ANONYMOUS, "@/new is empty, but"),
        (&[OFFICIAL[0], BITNAMI], "ZOO_DATA_LOG_DIR=@/data", "select one with ZOO_DATA_DIR"),
        (&OFFICIAL, "ZOO_DATA_LOG_DIR=@/new", "@/datalog has transaction logs"),
    ] {
        Root::new(files).start(&[variable]).expect_log(2, message);
    }
}

const SECOND_MEMBER: &str =
    "export ALLOW_ANONYMOUS_LOGIN=yes ZOO_SERVER_ID=2 ZOO_SERVERS=a:1:2,b:1:2";

#[test]
fn a_bitnami_wrapper_runs_before_anything_is_written() {
    let lines = format!("test -z \"$(find @ -name myid -o -name zoo.cfg)\"\n{SECOND_MEMBER}");
    for (files, variables, data) in
        [(&[][..], &[ANONYMOUS][..], "data"), (&[BITNAMI], &[], "bitnami/zookeeper/data")]
    {
        let root = Root::new(files);
        root.start_wrapper(variables, &lines, "bitnami.sh").expect(&["server.2=b:1:2;2181"]);
        assert_eq!(root.read(&format!("{data}/myid")), "2\n");
    }
}

#[test]
fn generated_files_that_no_server_has_used_are_written_again() {
    // A file in the place of the directory is a read-only directory, even for root.
    for variables in [&[][..], &["ZOOCFGDIR=@/file/conf"]] {
        let root = Root::new(&[("file", "")]);
        // The first container ends before its wrapper starts a server.
        root.start_wrapper(variables, "exit 1", "bitnami.sh").expect_log(1, "official defaults");
        let started = root.start_wrapper(variables, SECOND_MEMBER, "bitnami.sh");
        started.expect(&["server.1=a:1:2;2181", "server.2=b:1:2;2181", "initLimit=10"]);
        assert!(!started.log.contains("warning"), "{}", started.log);
        assert_eq!(root.read("data/myid"), "2\n");
    }
}

#[test]
fn a_second_pass_replaces_the_credentials_and_the_owner_of_the_first() {
    let root = Root::new(&[]);
    let variables = split(
        "ZOO_STANDALONE_ENABLED=true ZOO_LOG_LEVEL=warn ZOO_ENABLE_AUTH=yes ZOO_SERVER_USERS=a
         ZOO_SERVER_PASSWORDS=s3cr3t ZOO_CLIENT_USER=a ZOO_CLIENT_PASSWORD=s3cr3t",
    );
    let started = root.start_wrapper(&variables, SECOND_MEMBER, "bitnami.sh");
    assert!(!started.expect(&[]).log.contains("warning"), "{}", started.log);
    assert_eq!(started.owners(), ["a"]);
    assert_eq!(started.environment.matches("zoo_jaas.conf").count(), 1);
}

#[test]
fn generated_files_win_once_they_are_edited_or_used() {
    for (lines, id) in [
        ("echo a=b >> @/conf/zoo.cfg; echo 3 > @/data/myid", "3\n"),
        ("mkdir @/data/version-2; touch -d '1 second' @/data/version-2/snapshot.0", "1\n"),
    ] {
        let root = Root::new(&[]);
        let lines = format!("{lines}; export ZOO_MY_ID=2 ZOO_TICK_TIME=5");
        let started = root.start_wrapper(&[], &lines, "entrypoint.sh");
        started.expect(&["tickTime=2000"]).expect_log(0, "ZOO_TICK_TIME has no effect");
        assert_eq!(root.read("data/myid"), id);
    }
}

#[test]
fn initial_acls_name_an_account_of_a_mounted_jaas_file() {
    let file = "opt/bitnami/zookeeper/conf/zoo_jaas.conf";
    let server = r#"// Server { user_u="s3cr3t"; };
        QuorumServer { Digest required user_u="s3cr3t"; };
        Server { Digest required /* user_u=x */ user_a = "s3cr3t \" }; user_u=" "user_b"=s3cr3t; };"#;
    let client = |user| format!("{server}\nClient {{ Digest required username=\"{user}\"; }};");
    let stale = "ZOO_SERVER_USERS=u ZOO_SERVER_PASSWORDS=x ZOO_CLIENT_USER=u ZOO_CLIENT_PASSWORD=x";
    for (jaas, variables, code, message, user) in [
        (client("a"), stale, 2, "zoo_jaas.conf has no account u", None),
        (client("u"), "", 2, "zoo_jaas.conf has no account u", None),
        (client("a"), "ZOO_ENABLE_QUORUM_AUTH=yes", 0, "", Some("a")),
        (client("a"), "ZOO_CLIENT_USER=b ZOO_SERVER_USERS=u", 0, "used as it is", Some("b")),
        (server.into(), "", 0, "the initial ACLs stay open", None),
    ] {
        let root = Root::new(&[(file, &jaas)]);
        let started = root.start(&split(&format!("ZOO_ENABLE_AUTH=yes {variables}")));
        started.expect_log(code, message);
        assert_eq!(started.owners(), Vec::from_iter(user), "{variables}");
        assert_eq!(started.environment.contains(&format!("login.config=@/{file}")), code == 0);
        assert_eq!(root.read(file), jaas);
    }
}

#[test]
fn an_ensemble_founded_without_server_1_accepts_no_anonymous_write() -> anyhow::Result<()> {
    let first_port = ports::free(9);
    let port = |id: u16, index: u16| first_port + 3 * (id - 1) + index;
    let line = |id| {
        format!("server.{id}=127.0.0.1:{}:{};127.0.0.1:{}", port(id, 1), port(id, 2), port(id, 0))
    };
    let servers = format!("ZOO_SERVERS={}", [1, 2, 3].map(line).join(" "));

    let start_member = |id: u16| {
        let root = Root::new(&[]);
        let variables = format!("{AUTH} ZOO_MY_ID={id} ZOO_ADMINSERVER_ENABLED=false");
        let started = root.start(&[&split(&variables)[..], &[&servers]].concat());
        let variable =
            |name| started.expect(&[]).variable(name).unwrap().replace('@', &root.prefix());

        let mut server = Runner::rookeeper();
        server.env("JAVA_TOOL_OPTIONS", variable("JAVA_TOOL_OPTIONS"));
        server.args(["server", &format!("{}/zoo.cfg", variable("ZOOCFGDIR"))]);
        anyhow::Ok((server.start()?, root))
    };
    let _members = [start_member(2)?, start_member(3)?];

    for id in [2, 3] {
        let address = ([127, 0, 0, 1], port(id, 0)).into();
        assert_soon("the member serves", || {
            four_letter_word(address, "srvr").is_ok_and(|reply| reply.contains("Mode: "))
        });

        let mut session = Session::open(address, 30_000)?;
        for path in ["/a", "/zookeeper/a", "/zookeeper/quota/a"] {
            let create = create_body(path, None, CreateMode::Persistent);
            assert_eq!(session.call(OpCode::Create, &create)?.header.err, ErrorCode::NoAuth.code());
        }

        let mut owner = Runner::rookeeper();
        owner.env("ROOKEEPER_SASL_PASSWORD", "s3cr3t");
        owner.args([
            "create",
            "--sasl-user",
            "a",
            "--server",
            &address.to_string(),
            &format!("/{id}"),
        ]);
        owner.run().expect_exit(0);
    }
    Ok(())
}

#[test]
fn a_security_variable_keeps_the_admin_server_on_loopback() {
    let auth = format!("ZOO_MY_ID=2 {AUTH}");
    start(&split(&auth)).expect(&["initLimit=5", "admin.serverAddress=127.0.0.1"]);
    start(&split(&format!("{auth} ZOO_ADMIN_SERVER_ADDRESS=::")))
        .expect(&["admin.serverAddress=::"]);
}

#[test]
fn server_lines_without_a_client_port_get_the_default() {
    for (variables, line) in [
        (ANONYMOUS, "clientPort=2181"),
        ("ZOO_SERVERS=server.1=localhost:2888:3888;9", "clientPort="),
        ("ZOO_CFG_EXTRA=clientPort=9", "clientPort=9"),
        ("ZOO_CFG_EXTRA=secureClientPort=9", "clientPort="),
    ] {
        start(&["ZOO_MY_ID=1", "ZOO_SERVERS=server.1=localhost:2888:3888", variables])
            .expect(&[line]);
    }
}

#[test]
fn tuning_variables_do_not_select_the_defaults() {
    for variable in split("ZOO_LOG_LEVEL=INFO ZOO_HEAP_SIZE=512 ZOO_CFG_a=b ZOO_SNAPCOUNT=9") {
        start(&[variable]).expect(&["initLimit=5", "dataLogDir=@/datalog", "admin.serverAddress="]);
    }
}

/// Parallel builds of one tag can fail, and a service without a build must not pull that tag.
#[test]
fn the_compose_file_builds_its_image_once() {
    let text = fs::read_to_string(workspace::root().join("deploy/docker/compose.yaml")).unwrap();
    let file = YamlLoader::load_from_str(&text).unwrap().remove(0);
    let mut builds = 0;
    for service in file["services"].as_hash().unwrap().values() {
        let own_and_merged = [service, &service["<<"]];
        if own_and_merged.iter().any(|it| !it["build"].is_badvalue()) {
            builds += 1;
        } else {
            assert!(own_and_merged.iter().any(|it| it["pull_policy"].as_str() == Some("never")));
        }
    }
    assert_eq!(builds, 1);
}
