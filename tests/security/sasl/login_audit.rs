//! The audit lines of a server's own JAAS logins, beside Apache ZooKeeper 3.10.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::kdc::{Kdc, REALM, jaas_section};
use harness::{Kind, Release, Server, Settings};

const MEMBER: &str = "zkquorum/127.0.0.1";

/// Starts Apache's server as member 1 and ours as member 2.
fn start(jaas_file: &Path, kdc: Option<&Kdc>) -> Result<Ensemble> {
    let of_member = |folder: &Path| {
        let mut settings = Settings::new(folder)
            .line("quorum.auth.enableSasl=true")
            .line("quorum.auth.learnerRequireSasl=true")
            .line("quorum.auth.kerberos.servicePrincipal=zkquorum/_HOST")
            .property("zookeeper.audit.enable=true")
            .property(format!("java.security.auth.login.config={}", jaas_file.display()));
        let krb5_conf =
            |kdc: &Kdc| format!("java.security.krb5.conf={}", kdc.krb5_conf().display());
        settings.properties.extend(kdc.map(krb5_conf));
        // Only Java needs this for DIGEST-MD5 (C-071).
        settings.jvm.push("-Dzookeeper.fips-mode=false".into());
        settings.jvm.push("-Dzookeeper.kerberos.minReLoginTimeMs=1000".into());
        settings
    };
    Ensemble::of(&[Kind::Java(Release::V3_10), Kind::rookeeper()]).settings(of_member).start()
}

/// The fields of each audit line.
fn audit_lines(server: &Server) -> Vec<String> {
    let fields = |line: &str| Some(line[line.find("user=")?..].to_owned());
    server.log().lines().filter(|line| line.contains("\toperation=")).filter_map(fields).collect()
}

#[test]
fn digest_logins_are_audited_as_in_java() -> Result<()> {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let jaas = format!(
        "Server {{ {module} user_app=\"s3cret\"; }};\n\
         QuorumServer {{ {module} username=\"own\" password=\"\" user_member=\"s3cret\"; }};\n\
         QuorumLearner {{ {module} username=\"member\" password=\"s3cret\"; }};\n"
    );
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, jaas)?;
    let ensemble = start(file.path(), None)?;

    let [java, ours] = [1, 2].map(|id| {
        ensemble[id].wait_for_log("operation=serverStart").map(|()| audit_lines(&ensemble[id]))
    });
    let (java, ours) = (java?, ours?);
    ensure!(ours.len() == 4 && ours == java, "{java:#?}\n{ours:#?}");
    Ok(())
}

/// C-235
#[test]
fn kerberos_logins_and_renewals_are_audited() -> Result<()> {
    let mut kdc = Kdc::start()?;
    let sections = [
        ("Server", "zookeeper/localhost", "1h"),
        ("QuorumServer", MEMBER, "1h"),
        ("QuorumLearner", "learner/127.0.0.1", "6s"),
    ];
    let mut jaas = String::new();
    for (section, name, life) in sections {
        jaas += &jaas_section(section, name, &kdc.add_principal_with(name, &["-maxlife", life])?);
    }
    fs::write(kdc.file("jaas.conf"), jaas)?;
    let mut ensemble = start(&kdc.file("jaas.conf"), Some(&kdc))?;

    let learner = |operation: &str, result: &str| {
        format!("user=learner/127.0.0.1@{REALM}\toperation={operation}\tresult={result}")
    };
    let distinct_lines = |server: &Server| -> Result<Vec<String>> {
        server.wait_for_log(&learner("ticketRenewal", "success"))?;
        let mut lines = audit_lines(server);
        lines.sort();
        lines.dedup();
        Ok(lines)
    };
    let mut java = distinct_lines(&ensemble[1])?;
    let ours = distinct_lines(&ensemble[2])?;

    // Java discards its ticket before it asks for the next one. Our server keeps it.
    java.retain(|line| *line != learner("logout", "success"));
    ensure!(ours.len() == 5 && ours == java, "{java:#?}\n{ours:#?}");

    kdc.stop();
    ensemble[2].wait_for_log(&learner("ticketRenewal", "failure"))?;
    ensemble[2].respawn()?;
    ensemble[2].wait_for_log(&learner("login", "failure"))?;
    let logins = ensemble[2].log().matches(&learner("login", "success")).count();
    ensure!(logins == 1, "a login without a KDC is audited as a success");
    Ok(())
}
