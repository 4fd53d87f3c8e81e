//! Logs in through Samba's Active Directory while a Java ensemble with quorum SASL is replaced.
//!
//! `cargo run -p checks --example active_directory` needs root and Debian's Samba. It tests the
//! release build, or the binary in `ROOKEEPER_BIN`, in namespaces of its own that have only loopback.

mod clients;
mod forests;

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::{env, process};

use anyhow::{Context, Result, ensure};
use harness::ensemble::{Ensemble, Id};
use harness::{JAVA, Kind, Runner, Settings, workspace};

use crate::clients::{Client, Login};
use crate::forests::{AES, AES_AND_RC4, Forest, Forests, RC4, RC4_WITH_AES_SESSIONS};

const PACKAGES: &str = "samba samba-ad-provision samba-dsdb-modules samba-vfs-modules winbind";

const MEMBERS: [Id; 3] = [1, 2, 3];
const CLIENTS: [Client; 3] = [Client::Java, Client::Kazoo, Client::Rookeeper];

const MEMBER_LINES: [&str; 6] = [
    "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    "security.auth_to_local=RULE:[1:$1] RULE:[2:$1]",
    "quorum.auth.enableSasl=true",
    "quorum.auth.learnerRequireSasl=true",
    "quorum.auth.serverRequireSasl=true",
    "quorum.auth.kerberos.servicePrincipal=zookeeper/_HOST",
];

fn main() -> Result<()> {
    // In its own process namespace, this program is the first process.
    if process::id() != 1 {
        return enter_namespaces();
    }

    let folder = tempfile::tempdir()?;
    let result = run(folder.path());
    result.with_context(|| format!("the test failed; the logs are in {}", folder.keep().display()))
}

fn enter_namespaces() -> Result<()> {
    let has_samba = Command::new("samba-tool").arg("--version").output().is_ok();
    ensure!(has_samba, "Samba is missing; run `apt-get install {PACKAGES}`");
    xtask::fetch::run()?;
    let binary = workspace::use_release_build()?;

    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--mount", "--uts", "--pid", "--mount-proc", "--kill-child"]);
    unshare.arg(env::current_exe()?).env("PATH", env::var("PATH")? + ":/usr/sbin:/sbin");
    Err(unshare.env(workspace::BIN, binary).exec().into())
}

fn run(folder: &Path) -> Result<()> {
    let forests = Forests::start(folder)?;
    let john = add_login(&forests.a, "John.Doe", "john.doe", AES)?;
    let bob = add_login(&forests.b, "bob", "bob", AES)?;
    let canonical = john.with_settings(
        &folder.join("canonical.conf"),
        "[libdefaults]",
        "[libdefaults]\ncanonicalize = true",
    )?;

    // No krb5.conf names a KDC, and Bob's does not name the realm of the members.
    let users = [
        (&john, "john.doe@A.ROOKEEPER.TEST"),
        (&canonical, "John.Doe@A.ROOKEEPER.TEST"),
        (&bob, "bob@B.ROOKEEPER.TEST"),
    ];
    let (mut ensemble, logins) = start_members(&forests.a)?;
    check_users(&ensemble, 1, &users)?;

    for (id, login) in MEMBERS.into_iter().zip(&logins) {
        let config = ensemble.folder(id).join("zoo.cfg");
        expect_doctor(login, &[&config.to_string_lossy()], 0, "decrypts a new ticket")?;
        ensemble[id].terminate()?;
        ensemble[id].restart_as(Kind::rookeeper())?;

        MEMBERS.into_iter().try_for_each(|id| ensemble.wait_for_write(id))?;
        check_users(&ensemble, id, &users)?;
        println!("member {id} is replaced, and each user logs in with each client");
    }

    check_silent_kdcs(&mut ensemble, &logins, folder)?;
    println!("an ensemble forms although its first four KDCs are silent");
    check_rc4(&forests.a, folder)?;
    println!("doctor finds the accounts whose tickets are RC4");
    Ok(())
}

fn add_login(forest: &Forest, account: &str, name: &str, types: u32) -> Result<Login> {
    Ok(Login {
        principal: format!("{name}@{}", forest.realm()),
        keytab: forest.add_account(account, name, types)?,
        krb5_conf: forest.krb5_conf(),
    })
}

fn host(id: Id) -> String {
    format!("zk{id}.a.rookeeper.test")
}

fn server_properties(login: &Login) -> Result<[String; 2]> {
    login.properties(&["Server", "QuorumServer", "QuorumLearner"])
}

fn start_members(forest: &Forest) -> Result<(Ensemble, Vec<Login>)> {
    let lines = MEMBERS.map(|id| format!("server.{id}={}:2888:3888", host(id)));
    let mut ensemble = Ensemble::of(&[]).start()?;
    let mut logins = Vec::new();

    for id in MEMBERS {
        let login = add_login(forest, &format!("zk{id}"), &format!("zookeeper/{}", host(id)), AES)?;
        let settings =
            MEMBER_LINES.into_iter().fold(Settings::new(ensemble.folder(id)), Settings::line);
        let settings = Settings {
            host: Ipv4Addr::new(127, 0, 0, 20 + u8::try_from(id)?),
            properties: server_properties(&login)?.into(),
            ..settings
        };
        ensemble.add(id, JAVA, settings, &lines)?;
        logins.push(login);
    }

    MEMBERS.into_iter().try_for_each(|id| ensemble.wait_for_write(id))?;
    Ok((ensemble, logins))
}

fn check_users(ensemble: &Ensemble, id: Id, users: &[(&Login, &str)]) -> Result<()> {
    let server = format!("{}:{}", host(id), ensemble.addr(id).port());
    for (login, expected) in users {
        for client in CLIENTS {
            let found = login.whoami(client, &server)?;
            ensure!(found == *expected, "{client:?} is {found} at member {id}, not {expected}");
        }
    }
    Ok(())
}

fn expect_doctor(login: &Login, operands: &[&str], code: i32, text: &str) -> Result<()> {
    let mut doctor = Runner::rookeeper();
    doctor.arg("doctor").args(server_properties(login)?.map(|it| format!("-D{it}")));

    let output = doctor.args(operands).output()?;
    let report = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.code() == Some(code) && report.contains(text), "{report}");
    Ok(())
}

fn check_silent_kdcs(ensemble: &mut Ensemble, logins: &[Login], folder: &Path) -> Result<()> {
    let silent = [41, 42, 43, 44].map(|last| (Ipv4Addr::new(127, 0, 0, last), 88));
    let bind = |address| Ok((UdpSocket::bind(address)?, TcpListener::bind(address)?));
    let _sockets = silent.into_iter().map(bind).collect::<Result<Vec<_>>>()?;

    let kdcs: String = silent.iter().map(|(address, _)| format!("kdc = {address}\n")).collect();
    let realm =
        format!("[realms]\nA.ROOKEEPER.TEST = {{\n{kdcs}kdc = 127.0.0.11\n}}\n[libdefaults]");

    // C-232: with this line, a Java member would be refused.
    let realm = realm + "\ncanonicalize = true";

    ensemble.kill_all()?;
    for (id, login) in MEMBERS.into_iter().zip(logins) {
        let login = login.with_settings(&folder.join("silent.conf"), "[libdefaults]", &realm)?;
        let properties = server_properties(&login)?.into();
        ensemble[id].respawn_with(|settings| Settings { properties, ..settings })?;
    }
    MEMBERS.into_iter().try_for_each(|id| ensemble.wait_for_write(id))
}

/// The keytab has AES keys in each case.
fn check_rc4(forest: &Forest, folder: &Path) -> Result<()> {
    let login = add_login(forest, "old", "zookeeper/old.a.rookeeper.test", AES_AND_RC4)?;
    let data = folder.join("old");
    let operands = ["2181", &data.to_string_lossy()];
    expect_doctor(&login, &operands, 0, "decrypts a new ticket")?;

    for types in [RC4, RC4_WITH_AES_SESSIONS] {
        forest.set_encryption_types("old", types)?;
        expect_doctor(&login, &operands, 1, "error: clients cannot log in")?;
    }
    Ok(())
}
