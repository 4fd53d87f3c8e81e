//! The `sasl` crate's logins against MIT's KDC.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::kdc::{ENCTYPES, Kdc, REALM};
use sasl::{ClientLogin, Section, ServerLogin, Service, Step};

const SERVICE: &str = "zookeeper/localhost";

/// Returns the properties that select the KDC's krb5.conf, with `settings` in `[libdefaults]`.
fn properties(kdc: &Kdc, settings: &str) -> Result<impl Fn(&str) -> Option<String> + use<>> {
    let file = kdc.file("test.conf");
    fs::write(&file, fs::read_to_string(kdc.krb5_conf())? + settings)?;
    Ok(move |name: &str| (name == "java.security.krb5.conf").then(|| file.display().to_string()))
}

fn server(kdc: &Kdc, name: &str, keytab: &Path) -> Result<ServerLogin> {
    Ok(ServerLogin::new(&Section::keytab(name, keytab), Service::Client, &properties(kdc, "")?)?)
}

fn client(kdc: &Kdc, section: &Section) -> Result<ClientLogin> {
    Ok(ClientLogin::new(section, &properties(kdc, "")?)?)
}

/// Runs an exchange, and returns the authenticated name.
fn authenticate(client: &ClientLogin, server: &ServerLogin, service: &str) -> Result<String> {
    let (mut initiator, mut token) = client.initiator(Service::Client, service)?;
    let mut acceptor = server.acceptor();
    loop {
        match acceptor.step(&token)? {
            Step::Challenge(challenge) => {
                token = initiator.step(&challenge)?.context("no token")?
            }
            Step::Done { identity, .. } => return Ok(identity.name),
        }
    }
}

#[test]
fn every_encryption_type_works_over_udp_and_tcp() -> Result<()> {
    let kdc = Kdc::start()?;
    let section = Section::keytab("bob", &kdc.add_principal("bob")?);
    for (enctype, number) in ENCTYPES.into_iter().zip([18, 17, 20, 19]) {
        let service = format!("zookeeper/{enctype}");
        let keytab = kdc.add_principal_with(&service, &["-e", &format!("{enctype}:normal")])?;
        let server = server(&kdc, &service, &keytab)?;
        for udp_limit in [1, 1465] {
            let settings =
                format!("permitted_enctypes={enctype}\nudp_preference_limit={udp_limit}");
            let client = ClientLogin::new(&section, &properties(&kdc, &settings)?)?;
            let name = authenticate(&client, &server, &service).with_context(|| kdc.log())?;
            ensure!(name == format!("bob@{REALM}"), "{name}");
        }
        ensure!(
            kdc.log().contains(&format!("({number})}}, bob@{REALM} for {service}")),
            "{}",
            kdc.log()
        );
    }
    Ok(())
}

#[test]
fn rotated_keys_are_found_and_old_tickets_stay_valid() -> Result<()> {
    let mut kdc = Kdc::start()?;
    let (service_keytab, keytab) = (kdc.add_principal(SERVICE)?, kdc.add_principal("bob")?);
    let server = server(&kdc, SERVICE, &service_keytab)?;
    let login = || client(&kdc, &Section::keytab("bob", &keytab));
    let (early, late, without_kdc) = (login()?, login()?, login()?);
    authenticate(&early, &server, SERVICE)?;
    kdc.rotate_keys(SERVICE, &service_keytab)?;
    kdc.rotate_keys("bob", &keytab)?;
    authenticate(&late, &server, SERVICE)?;
    kdc.stop();
    authenticate(&early, &server, SERVICE)?;
    ensure!(without_kdc.renew(None).is_err_and(|error| error.is_transient()));
    Ok(())
}

#[test]
fn a_refused_ticket_is_kept_until_the_kdc_replaces_it() -> Result<()> {
    let mut kdc = Kdc::start()?;
    let keytab = kdc.add_principal(SERVICE)?;
    let old = server(&kdc, SERVICE, &keytab)?;
    let login = client(&kdc, &Section::keytab("bob", &kdc.add_principal("bob")?))?;
    authenticate(&login, &old, SERVICE)?;
    let renewed = kdc.file("renewed.keytab");
    kdc.rotate_keys(SERVICE, &renewed)?;
    kdc.stop();
    login.mark_ticket_refused(SERVICE);
    ensure!(login.has_new_refusal(SERVICE));
    ensure!(login.try_initiator(Service::Client, SERVICE).is_some(), "the ticket is gone");
    ensure!(login.renew(Some(SERVICE)).is_err(), "the ticket is not due for renewal");
    ensure!(!login.has_new_refusal(SERVICE));
    authenticate(&login, &old, SERVICE)?;
    kdc.resume()?;
    authenticate(&login, &server(&kdc, SERVICE, &renewed)?, SERVICE).map(drop)
}

#[test]
fn the_kdcs_refusals_are_explained() -> Result<()> {
    let kdc = Kdc::start()?;
    let section = Section::keytab("bob", &kdc.add_principal("bob")?);
    let refusal = |server| -> Result<String> {
        let error = client(&kdc, &section)?.renew(server).err().context("not refused")?;
        ensure!(!error.is_transient(), "{error}");
        Ok(error.to_string())
    };
    ensure!(refusal(Some(SERVICE))?.contains("the server is not in its database"));
    kdc.rotate_keys("bob", &kdc.file("elsewhere"))?;
    ensure!(refusal(None)?.contains("wrong or outdated key"));
    Ok(())
}

#[test]
fn a_cached_ticket_is_renewed_beyond_its_lifetime() -> Result<()> {
    let kdc = Kdc::start()?;
    let server = server(&kdc, SERVICE, &kdc.add_principal(SERVICE)?)?;
    let cache = kdc.kinit("bob", &kdc.add_principal("bob")?, &["-l", "6s", "-r", "1h"])?;
    let section = Section::ticket_cache(Some(&cache));
    let login = client(&kdc, &section)?;
    while client(&kdc, &section).is_ok() {
        login.renew(None)?;
        thread::sleep(Duration::from_millis(100));
    }
    ensure!(authenticate(&login, &server, SERVICE)? == format!("bob@{REALM}"));
    Ok(())
}

#[test]
fn kinit_replaces_a_cached_ticket_that_the_kdc_refuses() -> Result<()> {
    let kdc = Kdc::start()?;
    let server = server(&kdc, SERVICE, &kdc.add_principal(SERVICE)?)?;
    let keytab = kdc.add_principal("bob")?;
    let login = client(&kdc, &Section::ticket_cache(Some(&kdc.kinit("bob", &keytab, &[])?)))?;
    kdc.admin(&["cpw", "-randkey", &format!("krbtgt/{REALM}")])?;
    ensure!(login.renew(Some(SERVICE)).is_err(), "the KDC accepts the old ticket");
    kdc.kinit("bob", &keytab, &[])?;
    authenticate(&login, &server, SERVICE).map(drop)
}

/// An account of Active Directory has one key for all its service names.
#[test]
fn a_ticket_for_another_name_needs_the_same_key() -> Result<()> {
    let kdc = Kdc::start()?;
    for (name, password) in [(SERVICE, "a"), ("zookeeper/alias", "a"), ("zookeeper/other", "b")] {
        kdc.admin(&["addprinc", "-e", "aes256-sha1:onlyrealm", "-pw", password, name])?;
    }
    let keytab = kdc.file("own.keytab");
    kdc.admin(&["ktadd", "-norandkey", "-k", &keytab.to_string_lossy(), SERVICE])?;
    kdc.rotate_keys("zookeeper/other", &keytab)?;
    let server = server(&kdc, SERVICE, &keytab)?;
    let login = client(&kdc, &Section::keytab("bob", &kdc.add_principal("bob")?))?;
    authenticate(&login, &server, "zookeeper/alias")?;
    expect_error(authenticate(&login, &server, "zookeeper/other"), "has another key")
}

fn expect_error<T>(result: Result<T>, part: &str) -> Result<()> {
    let error = result.err().context("not refused")?.to_string();
    ensure!(error.contains(part), "{error}");
    Ok(())
}

#[test]
fn rc4_and_a_missing_ticket_cache_have_a_remedy() -> Result<()> {
    let (kdc, old) = (Kdc::start()?, "zookeeper/old");
    let rc4 = kdc.add_principal_with(old, &["-e", "arcfour-hmac:normal"])?;
    expect_error(server(&kdc, old, &rc4), "give the account AES keys")?;
    kdc.admin(&["set_string", old, "session_enctypes", "aes256-sha1"])?;
    let server = server(&kdc, SERVICE, &kdc.add_principal(SERVICE)?)?;
    let login = client(&kdc, &Section::keytab("bob", &kdc.add_principal("bob")?))?;
    expect_error(
        authenticate(&login, &server, old),
        "(RC4) is not supported; give the account AES",
    )?;
    expect_error(client(&kdc, &Section::ticket_cache(Some(&kdc.file("none")))), "run kinit")
}
