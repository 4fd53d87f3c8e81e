//! What `doctor` says of stores, names and SASL.

use harness::Workspace;

/// In place of a message: the report has nothing to say against the certificates.
const NO_FINDING: &str = "days left";

fn assert_says(report: &str, message: &str) {
    assert!(report.contains(message), "no {message:?} in\n{report}");

    let has_finding = report.contains("[certificate-") || report.contains("[security-setting]");
    assert!(message != NO_FINDING || !has_finding, "{report}");
}

#[test]
fn doctor_checks_stores_expiry_and_names() {
    let workspace = Workspace::without_server();
    let [port, secure, quorum, election] = [(); 4].map(|()| harness::ports::free(1));
    workspace.write(
        "zoo.cfg",
        format!(
            "dataDir=./data\nclientPort={port}\nclientPortAddress=127.0.0.1\ninitLimit=5\nsyncLimit=2\n\
             server.1=127.0.0.1:{quorum}:{election}\nserver.2=127.0.0.2:{quorum}:{election}\n\
             secureClientPort={secure}\nsecureClientPortAddress=127.0.0.1\n\
             ssl.keyStore.location=own.pem\nssl.trustStore.location=certs/client-ca.pem\n"
        ),
    );
    workspace
        .stdout("mkdir data; echo 1 > data/myid; rookeeper certs --member 127.0.0.1 --client app");
    workspace.stdout("rookeeper certs --member zk9 --days 3");
    for (store, exit_code, message) in [
        ("member-127.0.0.1.pem", 0, NO_FINDING),
        ("member-zk9.pem", 0, "CN=zk9 expires within 14 days"),
        ("member-zk9.pem", 0, "no certificate names 127.0.0.1"),
        ("client-app.pem", 1, "error: the key usage excludes a server"),
        ("ca.pem", 1, "own.pem"),
    ] {
        let script = format!("cp certs/{store} own.pem; rookeeper doctor zoo.cfg");
        let report = workspace.run(&script, exit_code).stdout;
        assert_says(&report, message);
    }
    let quorum = "cp certs/member-zk9.pem own.pem; rookeeper certs --dir other --member 127.0.0.1 \
                  | grep -i quorum | sed s,other/ca,certs/ca, >> zoo.cfg; rookeeper doctor zoo.cfg";
    let report = workspace.stdout(quorum);
    assert!(report.contains("a member with this trust store refuses this one"), "{report}");
}

/// C-170
#[test]
fn doctor_predicts_the_name_checks_of_members() {
    let workspace = Workspace::without_server();
    let [port, quorum, election] = [(); 3].map(|()| harness::ports::free(1));
    workspace
        .stdout("mkdir data; echo 1 > data/myid; rookeeper certs --member 127.0.0.1 --member zk9");
    for (name, line, exit_code, message) in [
        ("127.0.0.1", "hostnameVerification=true", 0, NO_FINDING),
        ("127.0.0.1", "enabledProtocols=TLSv1.3", 0, "TLS 1.2 is off"),
        ("127.0.0.1", "crl=true", 0, "CN=127.0.0.1 names no CRL ["),
        ("127.0.0.1", "ocsp=true", 0, "CN=127.0.0.1 names no CRL or OCSP responder ["),
        ("zk9", "hostnameVerification=true", 1, "error: connections to this member are refused"),
        ("zk9", "hostnameVerification=false", 0, NO_FINDING),
        ("zk9", "clientHostnameVerification=true", 1, "from this member may be refused"),
        ("zk9", "clientAuth=need", 1, "error: connections to this member are refused"),
        ("zk9", "clientAuth=need", 1, "from this member are admitted with a warning"),
    ] {
        workspace.write(
            "zoo.cfg",
            format!(
                "dataDir=./data\nclientPort={port}\nclientPortAddress=127.0.0.1\ninitLimit=5\nsyncLimit=2\n\
                 server.1=127.0.0.1:{quorum}:{election}\nserver.2=127.0.0.2:{quorum}:{election}\n\
                 sslQuorum=true\nssl.quorum.keyStore.location=certs/member-{name}.pem\n\
                 ssl.quorum.trustStore.location=certs/ca.pem\nssl.quorum.{line}\n"
            ),
        );
        let report = workspace.run("rookeeper doctor zoo.cfg", exit_code).stdout;
        assert_says(&report, message);
    }
}

#[test]
fn doctor_names_the_sasl_mechanism_for_clients() {
    let workspace = Workspace::without_server();
    let port = harness::ports::free(1);
    workspace.write(
        "zoo.cfg",
        format!("dataDir=./data\nclientPort={port}\nclientPortAddress=127.0.0.1\n"),
    );
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    workspace.write("jaas", format!("Server {{ {module} required user_app=\"secret\"; }};"));
    let script = "JVMFLAGS=-Djava.security.auth.login.config=jaas rookeeper doctor zoo.cfg";
    let report = workspace.stdout(script);
    assert!(report.contains("SASL for clients: DIGEST-MD5"), "{report}");
}
