//! The settings as the admin server shows them to anybody: without secrets (C-105).

use std::collections::BTreeMap;

use formats::properties::escape;

use crate::error::redact;
use crate::settings::Settings;
use crate::table;

const HIDDEN: &str = "(hidden)";

/// The settings at the start, with a placeholder for each value that may be a secret.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Disclosed {
    /// The entries of `zoo.cfg`, one per line. Comments are left out, because they may hold old
    /// passwords. `None` without a file.
    pub file: Option<String>,
    /// The system properties, including those that the file sets.
    pub properties: BTreeMap<String, String>,
}

impl Disclosed {
    pub(crate) fn from_settings(settings: &Settings) -> Disclosed {
        let lines = settings.file_entries().map(|entry| {
            let value = disclose(&entry.key, &entry.value, table::find(&entry.key).is_some());
            format!("{}={}\n", escape(&entry.key), escape(value))
        });
        let properties = settings.properties().iter().map(|(name, property)| {
            let is_known = table::find_property(name).is_some();
            (name.to_owned(), disclose(name, &property.value, is_known).to_owned())
        });

        Disclosed {
            file: settings.path().map(|_| lines.collect()),
            properties: properties.collect(),
        }
    }
}

/// An unknown key may be a misspelled password key, or belong to another program.
pub(crate) fn disclose<'v>(key: &str, value: &'v str, is_known: bool) -> &'v str {
    let is_public = [".location", ".type", ".passwordPath"].iter().any(|it| key.ends_with(it));
    let is_store_secret = key.to_ascii_lowercase().contains("store.") && !is_public;
    if is_known && !is_store_secret { redact(key, value) } else { HIDDEN }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// C-105
    #[test]
    fn no_secret_is_disclosed() {
        let text = "tickTime=2000\n# ssl.keyStore.password=s3cret\nssl.keyStore.password=s3\\\n  cret\n\
            ssl.trustStore.pasword=s3cret\nssl.keyStore.location=/a\napiToken=s3cret\n\
            DigestAuthenticationProvider.superDigest=super:s3cret";
        let settings = crate::fixtures::settings(text, &[("vault.token", "s3cret")]).unwrap();
        let disclosed = Disclosed::from_settings(&settings);
        assert!(!format!("{disclosed:?}").contains("cret"), "{disclosed:?}");
        assert_eq!(disclosed.properties["zookeeper.ssl.keyStore.location"], "/a");
        let start = "tickTime=2000\nssl.keyStore.password=(hidden)\n";
        assert!(disclosed.file.unwrap().starts_with(start));
    }
}
