//! The default charset of a JVM, in which ZooKeeper reads digest passwords (C-222).

use std::collections::BTreeMap;

use storage::JavaProcess;

use super::command_line::CommandLine;

/// From this version on, the default is UTF-8 in any locale.
const UTF8_BY_DEFAULT: u32 = 18;

/// The setting that decides a JVM's default charset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Charset {
    /// Such as `-Dfile.encoding=GBK`, or `the locale C`.
    pub source: String,
    /// True if the charset is the one that Rookeeper uses.
    pub is_utf8: bool,
}

impl Charset {
    fn named(source: String) -> Charset {
        let is_utf8 = source.to_ascii_lowercase().replace('-', "").contains("utf8");
        Charset { source, is_utf8 }
    }

    /// The charset that the flags choose, if they do.
    #[must_use]
    pub fn of_flags(line: &CommandLine) -> Option<Charset> {
        let setting = line.properties.get("file.encoding")?;
        Some(Charset::named(format!("-Dfile.encoding={}", setting.value)))
    }

    /// The charset of a running JVM whose flags choose none.
    pub(crate) fn of_process(
        java: &JavaProcess,
        environment: &BTreeMap<String, String>,
    ) -> Charset {
        if java.major_version() >= Some(UTF8_BY_DEFAULT) {
            return Charset::named("the default, UTF-8".into());
        }
        let variable = |name| environment.get(name).filter(|value| !value.is_empty());
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(variable);
        let locale = locale.filter(|_| !java.lacks_locale()).map_or("C", String::as_str);
        Charset::named(format!("the locale {locale}"))
    }
}
