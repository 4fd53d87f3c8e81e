//! `rookeeper certs`, and the options for TLS and SASL that need no server.

use harness::Workspace;

#[test]
fn certs_keeps_keys_private_and_never_overwrites() {
    let workspace = Workspace::without_server();
    let lines = workspace.stdout("rookeeper certs --member zk1,10.0.0.1,::1");
    assert!(lines.contains("/certs/member-zk1.pem\n"), "{lines}");
    workspace.stdout("cp -r certs before; mv certs/ca.key .; rookeeper certs --client app");
    let private = workspace.stdout("cd certs; find . -type f ! -perm /077 | sort");
    assert!(
        ["client-app.pem", "client-ca.key", "member-zk1.pem"].iter().all(|it| private.contains(it))
    );
    workspace.expect("rookeeper certs --member zk2", 1, "ca.key");
    workspace.expect(
        "cp certs/client-ca.key certs/ca.key; rookeeper certs --member zk2",
        1,
        "not the key",
    );
    workspace.expect("mv ca.key certs; rookeeper certs --member zk2 --member zk1", 1, "exists");
    let changes = workspace.run("diff -r before certs", 1).stdout;
    assert_eq!(changes, "Only in certs: client-app.pem\n");
    for arguments in ["", "--client ../x", "--member a,", "--member a/b", "--client a --days 0"] {
        workspace.run(&format!("rookeeper certs {arguments}"), 2);
    }
    let without_address = workspace.stdout("rookeeper certs --member zk3");
    let line = "\nssl.quorum.clientHostnameVerification=false\n";
    assert!(without_address.contains(line) && !lines.contains(line), "{without_address}");
    workspace.expect("rookeeper certs --client ca", 2, "choose another name");
}

/// C-085
#[test]
fn no_security_option_is_ignored_silently() {
    let workspace = Workspace::without_server();
    workspace.write("server.jaas", "Server { D required user_a=b; };");
    workspace.write("empty.jaas", "\n");
    workspace.write("client.cfg", "\u{feff}zookeeper.client.secure=yes\r\n");
    for (arguments, exit_code, message) in [
        ("shell -client-configuration client.cfg ls /", 2, "use true or false"),
        ("shell --trust-store missing.pem ls /", 2, "missing.pem"),
        ("shell -Dzookeeper.client.secure=1 ls /", 2, "use true or false"),
        ("count /a --sasl-user bob", 2, "ROOKEEPER_SASL_PASSWORD"),
        ("bench sessions --jaas server.jaas", 2, "no section Client"),
        ("ls --jaas empty.jaas", 2, "it is empty"),
        ("ls --keytab a", 2, "--principal"),
        ("ls --key-store-password-file a", 2, "--key-store"),
        ("ls -D name", 2, "NAME=VALUE"),
        ("ls -Dzookeeper.ssl.protocol=TLSv1.2", 125, "zookeeper.ssl.protocol has no effect"),
        ("ls -Djava.security.auth.login.config=server.jaas", 125, "SASL is off"),
    ] {
        workspace.expect(&format!("rookeeper {arguments}"), exit_code, message);
    }
}
