//! The page of one member. What a member does not tell is `null`, never a default.

use formats::usage::{DiskUsage, Usage};
use ops::members::WordError;
use serde_json::{Value, json};

use crate::monitor::{Reading, wall_ms};

/// Bounds the reply. `conf` has about twenty lines, and one for each member.
const SETTINGS_MAX: usize = 300;

/// The keys of `conf` that are measurements, and no settings.
const DATA_SIZE: &str = "dataDirSize";
const LOG_SIZE: &str = "dataLogSize";

/// `row` is the member's entry in the reply to `cluster`.
pub(super) fn describe(row: &Value, reading: &Reading, conf: &Result<String, WordError>) -> Value {
    let usage = reading.usage.as_ref();
    let lines = conf.as_deref().ok().map(parse_conf);

    let disk = |name: &str, space: Option<DiskUsage>, size_key: &str| {
        let size = lines.iter().flatten().find(|(key, _)| *key == size_key);
        json!({
            "use": name,
            "freeBytes": space.map(|it| it.free_bytes),
            "totalBytes": space.map(|it| it.total_bytes),
            "filesBytes": size.and_then(|(_, bytes)| bytes.parse::<u64>().ok()),
        })
    };
    let disks = [
        disk("data", usage.and_then(|it| it.data_disk), DATA_SIZE),
        disk("log", usage.and_then(|it| it.log_disk), LOG_SIZE),
    ];

    let is_setting = |(key, _): &&(&str, &str)| ![DATA_SIZE, LOG_SIZE].contains(key);
    let settings = lines.as_ref().map(|lines| Vec::from_iter(lines.iter().filter(is_setting)));

    let refuses_conf = matches!(conf, Err(WordError::NotAllowed));
    let refusals = [("conf", refuses_conf), ("mntr", reading.refuses_mntr)];
    let disabled = refusals.into_iter().filter_map(|(word, is_refused)| is_refused.then_some(word));

    json!({
        "member": row,
        "hasChecks": usage.is_some() || reading.srvr.is_rookeeper(),
        "uptimeMs": reading.metrics.and_then(|it| it.uptime_ms),
        "memory": {
            "processBytes": reading.process_bytes,
            "usedBytes": usage.and_then(|it| it.used_bytes),
            "limitBytes": usage.and_then(|it| it.limit_bytes),
            "dataBytes": reading.metrics.and_then(|it| it.data_bytes),
        },
        "disks": disks,
        "certificates": usage.map(list_certificates),
        "settings": settings,
        "disabledWords": disabled.collect::<Value>(),
    })
}

/// No known server puts a secret into `conf`, but a later one must not leak it through this page.
fn parse_conf(conf: &str) -> Vec<(&str, &str)> {
    let lines = conf.lines().filter_map(|line| line.split_once('='));
    lines.filter(|(key, _)| !formats::secrets::is_secret_key(key)).take(SETTINGS_MAX).collect()
}

fn list_certificates(usage: &Usage) -> Value {
    let describe = |(name, seconds): (&str, Option<i64>)| {
        let expires_ms = wall_ms().saturating_add(seconds?.saturating_mul(1000));
        Some(json!({ "use": name, "expiresMs": expires_ms }))
    };
    let all = [("client", usage.client_expiry_seconds), ("quorum", usage.quorum_expiry_seconds)];
    all.into_iter().filter_map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_have_neither_secrets_nor_sizes() {
        let conf = "tickTime=2000\ndataDirSize=7\nssl.keyStore.password=hunter2\nmembership: \n\
                    server.1=a:1:2\n";
        let page = describe(&Value::Null, &Reading::default(), &Ok(conf.into()));

        assert_eq!(page["settings"], json!([["tickTime", "2000"], ["server.1", "a:1:2"]]));
        assert_eq!(page["disks"][0]["filesBytes"], 7);
    }

    #[test]
    fn a_certificate_expires_at_a_date_and_an_unknown_one_is_null() {
        let certificates = |usage| {
            let reading = Reading { usage, ..Reading::default() };
            describe(&Value::Null, &reading, &Err(WordError::NotAllowed))["certificates"].take()
        };
        assert_eq!(certificates(None), Value::Null);
        assert_eq!(certificates(Some(Usage::default())), json!([]));

        let earliest_ms = wall_ms() + 60_000;
        let listed =
            certificates(Some(Usage { quorum_expiry_seconds: Some(60), ..Usage::default() }));
        let expires_ms = listed[0]["expiresMs"].as_i64().unwrap();
        assert_eq!(listed[0]["use"], "quorum");
        assert!((earliest_ms..=wall_ms() + 60_000).contains(&expires_ms));
    }
}
