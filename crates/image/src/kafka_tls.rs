//! Translates the file of `zookeeper-shell -zk-tls-config-file`, which has a Kafka broker's keys.

use formats::properties::Properties;
use formats::text::decode_properties;

use crate::Result;

/// Kafka's keys after `zookeeper.ssl.`, and those of ZooKeeper's client after `zookeeper.`.
const KEYS: [(&str, &str); 10] = [
    ("client.enable", "client.secure"),
    ("keystore.location", "ssl.keyStore.location"),
    ("keystore.type", "ssl.keyStore.type"),
    ("truststore.location", "ssl.trustStore.location"),
    ("truststore.type", "ssl.trustStore.type"),
    ("protocol", "ssl.protocol"),
    ("enabled.protocols", "ssl.enabledProtocols"),
    ("cipher.suites", "ssl.ciphersuites"),
    ("crl.enable", "ssl.crl"),
    ("ocsp.enable", "ssl.ocsp"),
];

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Setting {
    Argument(String),
    /// A password goes to a variable, because every user can read a command line.
    Variable(&'static str, String),
    /// A key about TLS to ZooKeeper that Kafka does not read either.
    Unknown(String),
}

/// The file may be a broker's whole configuration, so keys about other things are skipped.
pub(crate) fn translate(bytes: &[u8]) -> Result<Vec<Setting>> {
    let file = Properties::parse_unicode(&decode_properties(bytes)?);
    let file = file.map_err(|error| format!("line {} has an invalid \\u escape", error.line))?;
    Ok(file.entries().iter().filter_map(|it| translate_entry(&it.key, it.value.trim())).collect())
}

fn translate_entry(key: &str, value: &str) -> Option<Setting> {
    let define = |name, value: &str| Setting::Argument(format!("-Dzookeeper.{name}={value}"));
    Some(match key.strip_prefix("zookeeper.ssl.")? {
        "keystore.password" => Setting::Variable("ROOKEEPER_KEY_STORE_PASSWORD", value.into()),
        "truststore.password" => Setting::Variable("ROOKEEPER_TRUST_STORE_PASSWORD", value.into()),
        "endpoint.identification.algorithm" => {
            define("ssl.hostnameVerification", &value.eq_ignore_ascii_case("https").to_string())
        }
        name => match KEYS.into_iter().find(|(kafka, _)| *kafka == name) {
            Some((_, ours)) => define(ours, value),
            None => Setting::Unknown(key.into()),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_kafka_become_settings_of_the_client() {
        let define = |it| Setting::Argument(format!("-Dzookeeper.{it}"));
        for (line, expected) in [
            ("client.enable = true ", define("client.secure=true")),
            ("keystore.location=/a b", define("ssl.keyStore.location=/a b")),
            ("endpoint.identification.algorithm=", define("ssl.hostnameVerification=false")),
            ("endpoint.identification.algorithm=HTTPS", define("ssl.hostnameVerification=true")),
            ("keystore.password=p", Setting::Variable("ROOKEEPER_KEY_STORE_PASSWORD", "p".into())),
            ("keyStore.password=p", Setting::Unknown("zookeeper.ssl.keyStore.password".into())),
        ] {
            let text = format!("\u{feff}zookeeper.ssl.{line}\r\nbroker.id=1\r\n");
            let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
            assert_eq!(translate(text.as_bytes()), Ok(vec![expected]));
            assert_eq!(translate(&wide), translate(text.as_bytes()));
        }
    }
}
