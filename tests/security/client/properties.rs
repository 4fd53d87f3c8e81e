//! The properties of the Java client in our commands: the client's key store, and unknown keys.

use anyhow::{Result, ensure};
use harness::{Kind, Server};

use crate::security::client::connections::{check, java_shell};
use crate::security::tls::support::Pki;

#[test]
fn the_client_key_store_is_the_identity_unless_an_option_names_one() -> Result<()> {
    let pki = Pki::new()?;
    let (_server, address) = pki.serve("")?;
    for name in ["own", "shared", "option"] {
        pki.issue(name, "ca", "")?;
    }
    pki.run(
        "openssl pkcs12 -export -in own.pem -out own.p12 -passout pass:s3cret; echo s3cret > pw
         cp ca.crt ca.pem",
    )?;

    let java = java_shell("TLS SHARED OWN PASSWORD=s3cret");
    let script = format!(
        "{java} whoami 2>&1 | grep ^x509 => 0 x509: CN=own
         rookeeper shell TLS SHARED OWN PASSWORD=s3cret whoami => 0 x509: CN=own
         JVMFLAGS='TLS OWN PASSWORD=s3cret' rookeeper shell whoami => 0 x509: CN=own
         rookeeper shell TLS SHARED.missing OWN PASSWORD=s3cret whoami => 0 x509: CN=own
         rookeeper shell TLS SHARED OWN --key-store-password-file pw whoami => 0 x509: CN=own
         ROOKEEPER_KEY_STORE_PASSWORD=s3cret rookeeper shell TLS OWN whoami => 0 x509: CN=own
         rookeeper shell TLS SHARED OWN --key-store option.pem whoami => 0 x509: CN=option
         rookeeper bench sessions --count 1 TLS OWN PASSWORD=s3cret => 0
         rookeeper ls TLS OWN PASSWORD=wrong-s3cret => 2 ssl.client.keyStore
         rookeeper ls TLS SHARED PASSWORD=s3cret => 0 ssl.client.keyStore.password has no effect
         rookeeper ls --unknown PASSWORD=s3cret => 2 --unknown
         JVMFLAGS='OWN' rookeeper console --ensemble a=localhost => 2 belongs to one ensemble"
    );
    let script = script
        .replace("TLS", "-Dzookeeper.client.secure=true -Dzookeeper.ssl.trustStore.location=ca.pem")
        .replace("SHARED", "-Dzookeeper.ssl.keyStore.location=shared.pem")
        .replace("OWN", "-Dzookeeper.ssl.client.keyStore.location=own.p12")
        .replace(" PASSWORD", " -Dzookeeper.ssl.client.keyStore.password");
    check(pki.folder(), &format!("localhost:{}", address.port()), &script).map(drop)
}

#[test]
fn only_an_unused_protection_among_the_flags_is_a_warning() -> Result<()> {
    let server = Server::plain(Kind::rookeeper())?;
    let is_named = |variable: &str, key: &str| -> Result<bool> {
        let script = format!("{variable}=-D{key}=s3cret rookeeper shell ls / 2>&1 => 0");
        let output = check(server.folder(), &server.addr().to_string(), &script)?;
        Ok(output.contains(&format!("warning: {variable}: {key} has no effect")))
    };

    // Whether each key is named in CLIENT_JVMFLAGS, JVMFLAGS and JAVA_TOOL_OPTIONS.
    for (key, expected) in [
        ("zookeeper.ssl.hostnameVerificaton", [true, true, true]),
        ("zookeeper.ssl.client.keyStore.location", [true, true, true]),
        ("zookeeper.client.secured", [true, true, true]),
        ("zookeeper.kerberos.armor", [true, true, true]),
        ("ssl.keyStore.location", [true, true, false]),
        ("zookeeper.ssl.ciphersuites", [true, false, false]),
        ("zookeeper.ssl.server.trustStore.location", [false; 3]),
        ("zookeeper.ssl.quorum.client.keyStore.password", [false; 3]),
        ("zookeeper.ssl.clientAuth", [false; 3]),
        ("zookeeper.authProvider.1", [false; 3]),
        ("zookeeper.audit.enable", [false; 3]),
        ("zookeeper.sasl.serverconfig", [false; 3]),
        ("zookeeper.DigestAuthenticationProvider.superDigest", [false; 3]),
        ("zookeeper.novelty", [false; 3]),
        ("com.sun.management.jmxremote.ssl", [false; 3]),
        ("java.security.egd", [false; 3]),
        ("https.proxyHost", [false; 3]),
    ] {
        let variables = ["CLIENT_JVMFLAGS", "JVMFLAGS", "JAVA_TOOL_OPTIONS"];
        for (variable, expected) in variables.into_iter().zip(expected) {
            ensure!(is_named(variable, key)? == expected, "{key} in {variable}");
        }
    }

    let script = "rookeeper ls -Dzookeeper.tls.pin=a => 0 -D: zookeeper.tls.pin has no effect
        echo zookeeper.tls.pin=a > c; rookeeper shell -client-configuration c ls / => 0 line 1: zoo";
    check(server.folder(), &server.addr().to_string(), script).map(drop)
}
