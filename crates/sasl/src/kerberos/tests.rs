//! Tests without a KDC: they issue their own tickets. `tests/security` has MIT's KDC.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use super::basics::{Credential, Principal, now, parse_time};
use super::codec::fuzz::ticket_part;
use super::codec::{ENCTYPES, KU_TICKET, Key, Ticket, encode};
use super::config::Config;
use super::initiator::Exchange;
use super::replay_cache::ReplayCache;
use crate::fuzz::keytab_record;
use crate::{Identity, Result, Section, ServerLogin, Service, Step};

fn principal(text: &str) -> Principal {
    Principal::parse(text, Some("R")).unwrap()
}

fn test_key(enctype: i32, fill: u8) -> Key {
    Key::new(enctype, &[fill; 32][..if enctype % 2 == 0 { 32 } else { 16 }], &ENCTYPES).unwrap()
}

/// Issues `bob/h@R` a ticket for `server` that is valid between two offsets from now.
fn issue(server: &str, service_key: &Key, [start, end]: [i64; 2]) -> Credential {
    let (client, server) = (principal("bob/h"), principal(server));
    let key = test_key(service_key.enctype(), 99);
    let [start, end] = [start, end].map(|offset| now().as_secs().saturating_add_signed(offset));
    let enc_part = service_key.encrypt(KU_TICKET, &ticket_part(&client.name(), &key, [start, end]));
    let ticket = Ticket { tkt_vno: 5, realm: "R".into(), sname: server.name(), enc_part };
    Credential { client, server, ticket, key, start, end, renew_until: 0 }
}

fn write_keytab(directory: &Path, keys: &[Key]) {
    let records = keys.iter().flat_map(|key| keytab_record(&principal("zk/h"), key));
    fs::write(directory.join("keytab"), [5, 2].into_iter().chain(records).collect::<Vec<_>>())
        .unwrap();
}

fn server(keys: &[Key], settings: &str) -> (TempDir, ServerLogin) {
    let directory = TempDir::new().unwrap();
    write_keytab(directory.path(), keys);
    let config = directory.path().join("krb5.conf");
    fs::write(&config, format!("[libdefaults]\ndefault_realm = R\n{settings}")).unwrap();
    let properties = |name: &str| name.ends_with("krb5.conf").then(|| config.display().to_string());
    let section = Section::keytab("zk/h", &directory.path().join("keytab"));
    (directory, ServerLogin::new(&section, Service::Client, &properties).unwrap())
}

fn authenticate(server: &ServerLogin, credential: &Credential) -> Result<Identity> {
    let (exchange, token) = Exchange::start(credential)?;
    let mut acceptor = server.acceptor();
    let Step::Challenge(offer) = acceptor.step(&token)? else { panic!("done too early") };
    let Step::Done { token: None, identity } = acceptor.step(&exchange.finish(&offer)?)? else {
        panic!("not done");
    };
    Ok(identity)
}

#[test]
fn every_encryption_type_authenticates() {
    let keys = ENCTYPES.map(|enctype| test_key(enctype, 1));
    let (_directory, server) = server(&keys, "");
    for key in &keys {
        let identity = authenticate(&server, &issue("zk/h", key, [0, 60])).unwrap();
        assert_eq!((identity.id.as_str(), identity.host()), ("bob/h@R", Some("h")));
    }
}

#[test]
fn a_ticket_from_a_read_only_domain_controller_authenticates() {
    let keys = [test_key(18, 1)];
    let (_directory, server) = server(&keys, "");
    let mut credential = issue("zk/h", &keys[0], [0, 60]);
    credential.ticket.enc_part.kvno = Some(40_000 << 16 | 1);
    authenticate(&server, &credential).unwrap();
}

#[test]
fn bad_tickets_are_rejected() {
    let keys = [test_key(18, 1), test_key(17, 1)];
    let (_directory, server) =
        server(&keys, "clockskew = 1m\npermitted_enctypes = aes -aes128-cts");
    let good = issue("zk/h", &keys[0], [-90, -30]);
    assert!(authenticate(&server, &good).is_ok());
    for (credential, cause) in [
        (issue("zk/other", &test_key(18, 2), [0, 60]), "not for zk/h@R"),
        (issue("zk/h", &test_key(18, 2), [0, 60]), "no key in"),
        (issue("zk/h", &keys[1], [0, 60]), "encryption type 17"),
        (issue("zk/h", &keys[0], [-200, -100]), "expired"),
        (issue("zk/h", &keys[0], [200, 300]), "not yet valid"),
        (Credential { client: principal("admin"), ..good.clone() }, "another client"),
        (Credential { key: test_key(18, 3), ..good.clone() }, "does not match the ticket"),
    ] {
        let error = authenticate(&server, &credential).unwrap_err().to_string();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}

#[test]
fn replayed_reflected_and_altered_tokens_are_rejected() {
    let keys = [test_key(18, 1)];
    let (_directory, server) = server(&keys, "");
    for (is_reflected, cause) in [(true, "direction"), (false, "checksum")] {
        let (exchange, token) = Exchange::start(&issue("zk/h", &keys[0], [0, 60])).unwrap();
        let mut acceptor = server.acceptor();
        let Ok(Step::Challenge(offer)) = acceptor.step(&token) else { panic!("no offer") };
        assert!(server.acceptor().step(&token).unwrap_err().to_string().contains("replay"));
        let mut altered = exchange.finish(&offer).unwrap();
        altered[20] ^= 1;
        let error = acceptor.step(if is_reflected { &offer } else { &altered }).unwrap_err();
        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[test]
fn a_full_replay_cache_still_rejects_replays() {
    let (mut cache, bob) = (ReplayCache::new(2), principal("bob"));
    for expiry in [10, 11, 12] {
        cache.insert(&bob, expiry, [0; 12], 0).unwrap();
    }
    for expiry in [10, 11, 12] {
        assert!(cache.insert(&bob, expiry, [0; 12], 0).is_err());
    }
    assert!(cache.insert(&bob, 12, [1; 12], 0).is_ok());
}

#[test]
fn a_principal_that_fills_the_replay_cache_harms_no_other() {
    let (mut cache, bob) = (ReplayCache::new(6), principal("bob"));
    cache.insert(&bob, 300, [0; 12], 0).unwrap();
    // A clock that is ahead makes these expire last. Active Directory accepts any spelling.
    for (n, name) in (1..=20).zip(["eve", "Eve", "eVe", "evE", "EVE"].into_iter().cycle()) {
        cache.insert(&principal(name), 500 + u64::from(n), [n; 12], 0).unwrap();
    }
    cache.insert(&bob, 300, [21; 12], 0).unwrap();
    cache.insert(&principal("new"), 300, [22; 12], 0).unwrap();
    assert!(cache.insert(&bob, 300, [0; 12], 0).is_err());
    assert!(cache.insert(&principal("eve"), 501, [1; 12], 0).is_err());
}

#[test]
fn a_replay_cache_with_one_entry_per_principal_forgets_none() {
    let mut cache = ReplayCache::new(2);
    let mut insert = |name, expiry, now| cache.insert(&principal(name), expiry, [0; 12], now);
    assert!(insert("a", 10, 0).is_ok() && insert("b", 20, 0).is_ok());
    assert!(insert("c", 30, 0).is_err() && insert("a", 10, 10).is_err());
    assert!(insert("c", 30, 11).is_ok() && insert("b", 20, 11).is_err());
}

#[test]
fn keytab_changes_take_effect_and_a_broken_file_does_not() {
    let [old, new] = [test_key(18, 1), test_key(17, 2)];
    let (directory, server) = server(std::slice::from_ref(&old), "");
    let works = |key| authenticate(&server, &issue("zk/h", key, [0, 60])).is_ok();
    assert!(works(&old) && !works(&new));
    write_keytab(directory.path(), std::slice::from_ref(&new));
    assert!(!works(&old) && works(&new));
    fs::write(directory.path().join("keytab"), [5, 2, 0]).unwrap();
    assert!(works(&new));
    write_keytab(directory.path(), &[]);
    assert!(!works(&new));
}

#[test]
fn krb5_conf_follows_includes() {
    let directory = TempDir::new().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    fs::create_dir(path("d")).unwrap();
    fs::write(
        path("d/a.conf"),
        "[realms]\nR =\n{\nx = {\nkdc = no\n}\nkdc = a b:1\n}\nS = {\nkdc = s\n}",
    )
    .unwrap();
    fs::write(path("d/a.conf~"), "[realms]\nR = {\nkdc = backup\n}").unwrap();
    fs::write(path("more"), "[domain_realm]\n.x.test = X\nh.x.test = H").unwrap();
    fs::write(path("loop"), format!("include {}", path("loop"))).unwrap();
    let text = "[libdefaults]\n# default_realm = A\ndefault_realm = \"R\"\ndefault_realm = B";
    fs::write(path("main"), format!("includedir {}\n{text}\ninclude {}", path("d"), path("more")))
        .unwrap();
    let load = |file| Config::load(&|name| name.ends_with("conf").then(|| path(file)));
    let config = load("main").unwrap();
    assert_eq!(config.default_realm(), Some("R"));
    assert_eq!((config.kdcs("R"), config.kdcs("S")), (Ok(vec!["a", "b:1"]), Ok(vec!["s"])));
    let realms = ["h.x.test", "a.b.x.test", "y.test"].map(|host| config.realm_of_host(host));
    assert_eq!(realms, [Some("H"), Some("X"), None]);
    assert!(load("loop").is_err() && load("missing").is_err());
}

#[test]
fn a_byte_order_mark_does_not_hide_the_first_section_of_krb5_conf() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let load = |bytes: &[u8]| {
        fs::write(&file, bytes).unwrap();
        let path = file.path().display().to_string();
        Config::load(&|name| (name == "java.security.krb5.conf").then(|| path.clone()))
    };

    let text = "\u{feff}[libdefaults]\r\npermitted_enctypes = aes256-sha2\r\n";
    let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [text.as_bytes(), &wide] {
        assert_eq!(load(bytes).unwrap().enctypes("permitted_enctypes"), Ok(vec![20]));
    }
    assert!(load(&wide[2..]).is_err_and(|error| error.to_string().contains("UTF-16")));
}

#[test]
fn kdcs_are_looked_up_in_dns_unless_krb5_conf_forbids_it() {
    for (settings, uses_dns) in [
        ("", true),
        ("dns_lookup_kdc = No", false),
        ("dns_fallback = false", false),
        ("dns_fallback = false\ndns_lookup_kdc = yes", true),
    ] {
        let mut config = Config::default();
        config.parse(&format!("[libdefaults]\n{settings}"), |_, _| Ok(())).unwrap();
        assert_eq!(config.kdcs("R").is_ok(), uses_dns, "{settings}");
    }
}

#[test]
fn times_are_parsed_strictly() {
    for seconds in [0, 951_782_400, 1_798_274_892, 4_107_542_399, 253_402_300_799] {
        assert_eq!(parse_time(&encode::time(seconds)), Ok(seconds));
    }
    for text in ["", "20260230000000Z", "19690101000000Z", "202€01000000Z", "00000000000000Z"] {
        assert!(parse_time(text).is_err(), "{text}");
    }
}

#[test]
fn separators_within_a_component_are_escaped() {
    let name = Principal { components: vec!["zk/h@R".into()], realm: "S".into() };
    assert_eq!(name.to_string(), r"zk\/h\@R@S");
}
