//! The documented configuration keys are recognized.
//!
//! The server accepts an unknown key with a warning that names it. So a key counts as recognized
//! if the server starts and no warning names it; a made-up key proves that the check can fail.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Result, ensure};
use harness::{Kind, Server, Settings, ports, release};
use serde::Deserialize;
use serde_json::Value;

use crate::release::documented;

const UNKNOWN_KEY: &str = "madeUpKey";

/// Keys with valid values, by where they can be set.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    /// Set in `zoo.cfg` only.
    file: BTreeMap<String, String>,
    /// Set in `zoo.cfg`, or as `-Dzookeeper.KEY`.
    property: BTreeMap<String, String>,
    /// Set as `-DKEY` only.
    define: BTreeMap<String, String>,
    /// Lines that the `conf` command prints with these values.
    conf: Vec<String>,
}

/// Where a test puts the keys that can be set in both places.
#[derive(Clone, Copy)]
enum KeySource {
    File,
    CommandLine,
}

#[test]
fn keys_in_zoo_cfg() -> Result<()> {
    check_keys(KeySource::File)
}

#[test]
fn keys_as_system_properties() -> Result<()> {
    check_keys(KeySource::CommandLine)
}

fn check_keys(source: KeySource) -> Result<()> {
    let mut keys: Keys = toml::from_str(&fs::read_to_string(documented().join("keys.toml"))?)?;
    keys.property.insert(UNKNOWN_KEY.to_owned(), "1".to_owned());
    let folder = tempfile::tempdir()?;
    let mut settings = Settings { lines: Vec::new(), ..Settings::new(folder.path()) };
    let assignment = |(key, value): (&String, &String)| match value.as_str() {
        "FREE_PORT" => format!("{key}={}", ports::free(1)),
        _ => format!("{key}={value}"),
    };
    settings.lines.extend(keys.file.iter().map(assignment));
    settings.properties.extend(keys.define.iter().map(assignment));
    let properties = keys.property.iter().map(assignment);
    match source {
        KeySource::File => settings.lines.extend(properties),
        KeySource::CommandLine => {
            settings.properties.extend(properties.map(|text| format!("zookeeper.{text}")));
        }
    }
    settings.wrapper = ["sh", "-c", r#"exec "$@" --log-json"#, "sh"].map(String::from).into();
    settings.env.push(("RUST_LOG".to_owned(), "warn".to_owned()));
    // The JAAS file that the fixture names. As in Java, a missing one stops the start.
    fs::write(folder.path().join("name"), "")?;
    settings.write_myid(1)?;
    let server = Server::start(Kind::rookeeper(), &release::single_member(settings))?;

    let log = server.log();
    let words = words_in_log(&log)?;
    let all = keys.file.keys().chain(keys.property.keys()).chain(keys.define.keys());
    let is_named = |key: &&String| {
        ["", "zookeeper."].iter().any(|prefix| words.contains(&format!("{prefix}{key}")))
    };
    let named: Vec<&String> = all.filter(is_named).collect();
    ensure!(named == [UNKNOWN_KEY], "warnings name {named:?}, expected only {UNKNOWN_KEY}\n{log}");

    let conf = server.four_letter("conf")?;
    let missing = keys.conf.iter().find(|expected| !conf.lines().any(|line| line == *expected));
    ensure!(missing.is_none(), "conf lacks {missing:?}\n{conf}");
    Ok(())
}

/// Returns every word in the field values of a JSON log that could be a key.
fn words_in_log(log: &str) -> Result<BTreeSet<String>> {
    let mut words = BTreeSet::new();
    // A key that is reported as unsupported has been recognized.
    for line in log.lines().filter(|line| !line.contains("not supported, and ignored")) {
        let fields: BTreeMap<String, Value> = serde_json::from_str(line)?;
        for text in fields.values().filter_map(Value::as_str) {
            let split = text.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
            words.extend(split.map(|word| word.trim_start_matches("-D").trim_matches('.').into()));
        }
    }
    Ok(words)
}
