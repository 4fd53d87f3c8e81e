use alloc::format;

use super::*;

const THREE: &str = "server.1=a:1:2;3\nserver.2=b:1:2;3\nserver.3=c:1:2;3\nversion=100000000";
const RULES: ReconfigRules = ReconfigRules { voters_min: 2, allows_multi_address: false };

fn changed(change: ConfigChange<'_>) -> Result<String, ReconfigError> {
    let next = QuorumConfig::parse(THREE).unwrap().changed(&change, RULES, Zxid(0x1_0000_0007))?;
    Ok(next.to_text().replace(";0.0.0.0:3", "").replace('\n', " "))
}

fn incremental(joining: &str, leaving: &str) -> Result<String, ReconfigError> {
    changed(ConfigChange { joining, leaving, ..ConfigChange::default() })
}

#[test]
fn text_round_trips_with_groups_weights_and_a_hex_version() {
    let text = "server.1=h1:1:2:participant;0.0.0.0:3\nserver.2=h2:1:2|i2:1:2:participant\n\
        server.3=h3:1:2:observer\ngroup.7=1:2\nweight.1=1\nweight.2=0\nversion=10000000a";
    let config = QuorumConfig::parse(text).unwrap();
    assert_eq!((config.version, config.to_text().as_str()), (Zxid(0x1_0000_000a), text));
    assert!(config.quorum.is_met(|server| server == ServerId(1)));
}

#[test]
fn addresses_are_spelled_as_in_java() {
    for (value, expected) in [
        ("h:1:2:;3", "h:1:2:participant;0.0.0.0:3"),
        ("h:1:2;3;i:4", "h:1:2:participant;0.0.0.0:3;i:4"),
        ("h:1:2;;4", "h:1:2:participant;;0.0.0.0:4"),
        ("[::1]:1:2;[::]:3", "[0:0:0:0:0:0:0:1]:1:2:participant;[0:0:0:0:0:0:0:0]:3"),
        ("z:1:2:PARTICIPANT|a:3:4;", "a:3:4|z:1:2:participant"),
    ] {
        let config = QuorumConfig::parse(&format!(" server.1 = {value} \r\n")).unwrap();
        assert_eq!(config.to_text(), format!("server.1={expected}\nversion=0"));
    }
}

#[test]
fn malformed_text_is_rejected_with_its_cause() {
    for (text, error) in [
        ("", ConfigError::NoVoters),
        ("server.1=h:1:2:observer", ConfigError::NoVoters),
        ("server.1=h:1:2\ngroup.1=1\nweight.1=0", ConfigError::NoWeight),
        ("tickTime=1", ConfigError::Key),
        ("server.x=h:1:2", ConfigError::Number),
        ("server.1=h:1:2\nversion=7fffffff00000000", ConfigError::Number),
        ("server.1=h:1", ConfigError::Address),
        ("server.1=h\\:1:2", ConfigError::Address),
        ("server.1=h:1:2;3;4;5", ConfigError::Address),
        ("server.1=h:1:65536", ConfigError::PortRange),
        ("server.1=h:1:1", ConfigError::EqualPorts),
        ("server.1=h:1:2:king", ConfigError::Role),
        ("server.1=h:1:2:observer|i:1:2:participant", ConfigError::Role),
        ("server.1=h:1:2\nserver.2=i:1:2\ngroup.1=1", ConfigError::Groups),
        ("server.1=h:1:2\ngroup.1=1\ngroup.2=1", ConfigError::Groups),
    ] {
        assert_eq!(QuorumConfig::parse(text), Err(error), "{text}");
    }
}

#[test]
fn incremental_change_removes_before_it_adds() {
    let expected = "server.1=a:1:2:participant server.2=b:1:2:observer server.4=c:1:2:participant \
        version=100000007";
    let next = incremental("server.4=c:1:2;3, server.2=b:1:2:observer;3", "3,9");
    assert_eq!(next.as_deref(), Ok(expected));
}

#[test]
fn invalid_changes_get_javas_errors() {
    use ReconfigError::{BadArguments, BadVersion, Undecodable};
    for (joining, leaving, error) in [
        ("", "x", Undecodable("")),
        ("server.4=d:1:70000;3", "", Undecodable("")),
        ("", "2,3", BadArguments("")),
        ("server.4=d:1:2", "", BadArguments("")),
        ("server.4=d:1:2;;a:1", "", BadArguments("")),
        ("server.4=a:1:9;3", "", BadArguments("")),
        ("server.4=d:1:2|e:1:2;3", "", BadArguments("")),
        ("server.4=d\nserver.5=e:1:2;3", "", BadArguments("")),
    ] {
        let kind = |error| core::mem::discriminant(&error);
        assert_eq!(
            incremental(joining, leaving).map_err(kind),
            Err(kind(error)),
            "{joining} {leaving}"
        );
    }
    let stale =
        ConfigChange { expected_version: Some(Zxid(1)), leaving: "x", ..Default::default() };
    assert_eq!(changed(stale), Err(BadVersion));
}

#[test]
fn bulk_change_overrides_the_incremental_fields() {
    let members = Some("server.5=e:1:2,server.6=f:1:2,version=1");
    let next = changed(ConfigChange { members, leaving: "x", ..ConfigChange::default() });
    let expected = "server.5=e:1:2:participant server.6=f:1:2:participant version=100000007";
    assert_eq!(next.as_deref(), Ok(expected));
}

#[test]
fn a_joiner_may_have_only_a_secure_port() {
    let next = incremental("server.4=d:1:2;;4", "").unwrap();
    assert!(next.contains("server.4=d:1:2:participant;;0.0.0.0:4 "), "{next}");
}
