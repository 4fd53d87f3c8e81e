//! Typed lookup of `zoo.cfg` keys and system properties.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use formats::number::{decode, is_boolean, is_true};
use formats::properties::Properties;

use crate::error::{ConfigError, redact};
use crate::jvm::system::SystemProperties;
use crate::notice::Notice;
use crate::origin::Origin;
use crate::reports::pitfalls;
use crate::table::{self, Key, Kind, Scope};
use crate::typed::{Text, Typed};

/// U+FEFF in UTF-8, read as ISO-8859-1.
pub const BYTE_ORDER_MARK: &str = "\u{ef}\u{bb}\u{bf}";

/// The advice for an entry without a key. As in Java, control characters are trimmed from keys.
pub const NO_KEY: &str =
    "the line has no key, and may be the Ctrl-Z that ends a DOS file; delete it";

/// A raw key and value, with the origin to name in messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The key as the user wrote it.
    pub key: String,
    /// The value.
    pub value: String,
    /// Where the value was set.
    pub origin: Origin,
}

impl Setting {
    /// Returns the error for this value, with `remedy` as its advice.
    #[must_use]
    pub fn invalid(&self, remedy: impl Into<String>) -> ConfigError {
        ConfigError::Invalid {
            origin: self.origin.clone(),
            key: self.key.clone(),
            value: redact(&self.key, &self.value).to_owned(),
            wanted: remedy.into() + comment_hint(&self.value),
        }
    }

    /// Returns a warning about this value.
    #[must_use]
    pub fn warning(&self, text: impl AsRef<str>) -> Notice {
        let value = redact(&self.key, &self.value);
        Notice::warning(format!("{}: {}={value}: {}", self.origin, self.key, text.as_ref()))
    }
}

/// The entries of `zoo.cfg` and all system properties, including those that the file sets.
#[derive(Debug, Default)]
pub struct Settings {
    path: Option<PathBuf>,
    file: Vec<Setting>,
    properties: SystemProperties,
    notices: RefCell<Vec<Notice>>,
    /// The first value of an override that was read as another one.
    invalid_override: RefCell<Option<ConfigError>>,
}

impl Settings {
    /// Creates settings from system properties alone.
    #[must_use]
    pub fn without_file(properties: SystemProperties) -> Self {
        Self { properties, ..Self::default() }
    }

    /// Parses a configuration file. Keys that are not file-only become `zookeeper.*` properties and
    /// override `-D`.
    ///
    /// # Errors
    /// [`ConfigError::Malformed`] for a bad escape, and [`ConfigError::Invalid`] for an invalid
    /// number or boolean. A UTF-16 file is also rejected.
    pub fn from_file(
        path: &Path,
        bytes: &[u8],
        properties: SystemProperties,
    ) -> Result<Self, ConfigError> {
        let at = |line| Origin::Line { file: path.to_owned(), line };
        if matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, _, 0, ..] | [_, 0, _, 0, ..]) {
            return Err(ConfigError::Utf16 { path: path.to_owned() });
        }

        let mut settings = Self { path: Some(path.to_owned()), ..Self::without_file(properties) };
        let bytes = crate::windows_paths::prepare(bytes, |line, escaped| {
            let text =
                "the path is used as typed; Apache ZooKeeper reads another, unless you write";
            settings.add_notice(Notice::warning(format!("{}: {text} {escaped}", at(line))));
        });
        let file = Properties::parse(&bytes)
            .map_err(|bad| ConfigError::Malformed { origin: at(bad.line) })?;

        for old in file.shadowed() {
            let text = "is set again later; the last value wins";
            settings.add_notice(Notice::warning(format!("{}: {} {text}", at(old.line), old.key)));
        }

        for entry in file.entries() {
            let key = &entry.key;
            let value = &entry.value;
            let origin = at(entry.line);
            let setting = Setting { key: key.clone(), value: value.clone(), origin };
            match table::find(key).map(|key| key.scope) {
                Some(Scope::File(kind)) => check_kind(kind, &setting)?,
                _ => settings.properties.set(format!("zookeeper.{key}"), value, at(entry.line)),
            }
            settings.notices.get_mut().extend(pitfalls::check_entry(entry, &setting));
            settings.file.push(setting);
        }

        Ok(settings)
    }

    /// Adds a key of `zoo.cfg` from the command line.
    pub(crate) fn add_override(&mut self, setting: Setting) -> Result<(), ConfigError> {
        let name = format!("zookeeper.{}", setting.key);
        match table::find(&setting.key).map(|key| key.scope) {
            Some(Scope::File(kind)) => check_kind(kind, &setting)?,
            _ => self.properties.insert(name, setting.clone()),
        }
        self.file.push(setting);
        Ok(())
    }

    /// Fails if an override has been read that would only get a warning in a file.
    pub(crate) fn check_overrides(&self) -> Result<(), ConfigError> {
        self.invalid_override.take().map_or(Ok(()), Err)
    }

    /// Returns the error for a required key that the file lacks.
    #[must_use]
    pub fn missing(&self, key: &str, remedy: &str) -> ConfigError {
        let cause = self.file.iter().find_map(|it| match it.origin {
            Origin::Line { line: 1, .. } if it.key.starts_with(BYTE_ORDER_MARK) => Some(
                "the file begins with a byte order mark, which is a part of its first key; \
                 save it without"
                    .to_owned(),
            ),
            Origin::Line { line, .. }
                if it.key.contains('\0') && it.key.replace('\0', "") == key =>
            {
                Some(format!("line {line} is in UTF-16, as PowerShell's >> appends it; retype it"))
            }
            Origin::Line { line, .. } if it.key != key && it.key.eq_ignore_ascii_case(key) => {
                Some(format!("line {line} has {}: write {key}", it.key))
            }
            _ => None,
        });

        let origin = self.path.clone().map_or(Origin::CommandLine, Origin::File);
        ConfigError::Missing { origin, key: key.into(), wanted: cause.unwrap_or(remedy.into()) }
    }

    /// The file's path as the user gave it, if there is a file.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Every entry of the file, in line order.
    pub fn file_entries(&self) -> impl Iterator<Item = Setting> {
        self.file.iter().cloned()
    }

    /// All system properties.
    #[must_use]
    pub const fn properties(&self) -> &SystemProperties {
        &self.properties
    }

    /// Looks up a file-only key.
    #[must_use]
    pub fn in_file(&self, key: &str) -> Option<Setting> {
        self.file.iter().find(|setting| setting.key == key).cloned()
    }

    /// A system property by its full name.
    #[must_use]
    pub fn property(&self, name: &str) -> Option<Setting> {
        self.properties.get(name).cloned()
    }

    /// Reads a key by the rule of its type. Each call repeats the warning about a bad value.
    pub fn get<T, D>(&self, key: &Typed<T, D>) -> T {
        (key.read)(key, self)
    }

    /// Reads a key whose default depends on other settings.
    pub fn get_or<T, D>(&self, key: &Typed<T, D>, default: T) -> T {
        self.find(key).map_or(default, |_| self.get(key))
    }

    /// Looks up a key in its scope.
    pub fn find(&self, key: &Key) -> Option<Setting> {
        key.property_name().map_or_else(|| self.in_file(key.name), |name| self.property(&name))
    }

    /// The text of a key, if it is set.
    pub fn value(&self, key: &Key) -> Option<String> {
        self.find(key).map(|setting| setting.value)
    }

    /// Returns the setting if it is `true`.
    pub fn enabled(&self, key: &Key) -> Option<Setting> {
        self.find(key).filter(|setting| is_true(&setting.value))
    }

    /// The properties that match a key with a `*`, in name order.
    pub fn matching(&self, key: &Key) -> impl Iterator<Item = Setting> {
        let found = self.properties.iter().filter_map(|(name, setting)| {
            key.matches_pattern(name.strip_prefix("zookeeper.")?).then_some(setting)
        });
        found.cloned()
    }

    /// Reads a file-only key in decimal, and a property as `Integer.getInteger` does.
    pub fn number(&self, key: &Key) -> Option<(i32, Setting)> {
        let number = self.parse(key, "a number of at most 2147483647", |text| match key.scope {
            Scope::File(_) => text.parse().ok(),
            _ => decode(text)?.try_into().ok(),
        });
        number.zip(self.find(key))
    }

    /// Reads a number, and turns a negative one into 0, for which operators often write -1.
    pub fn unsigned(&self, key: &Key) -> Option<u32> {
        self.number(key).map(|(number, _)| number.max(0).unsigned_abs())
    }

    /// Reads a number, and raises it to the key's minimum with a warning.
    pub fn bounded<T, D>(&self, key: &Typed<T, D>) -> Option<u32> {
        let value = self.unsigned(key)?;
        if value < key.min {
            self.warn(key, format!("{} is used, which is the minimum", key.min));
        }
        Some(value.max(key.min))
    }

    /// Reads a property as `Long.getLong` does.
    pub fn long(&self, key: &Key) -> Option<i64> {
        self.parse(key, "a number", decode)
    }

    /// Parses a value with `read`. An invalid value gives `None` and a warning.
    pub fn parse<T>(&self, key: &Key, remedy: &str, read: impl Fn(&str) -> Option<T>) -> Option<T> {
        let value = read(&self.value(key)?);
        if value.is_none() {
            self.warn_invalid(key, "the default is used", remedy);
        }
        value
    }

    /// Reads `yes` or `no`, and warns of `risk` if that is not the default.
    pub fn yes_or_no(&self, key: &Text, risk: &str) -> bool {
        let value = self.get(key);
        let default = key.default;
        if value != "yes" && value != "no" {
            self.warn_invalid(key, &format!("read as {default}"), "yes or no");
            return default == "yes";
        } else if value != default {
            self.warn(key, risk);
        }
        value == "yes"
    }

    /// Warns that an invalid value has this `outcome`. `wanted` describes a valid one.
    pub(crate) fn warn_invalid(&self, key: &Key, outcome: &str, wanted: &str) {
        self.warn(key, format!("{outcome}, as ZooKeeper does; write {wanted}"));

        let is_override = |it: &Setting| it.origin == Origin::CommandLine && self.file.contains(it);
        if let Some(setting) = self.find(key).filter(is_override) {
            let error = setting.invalid(format!("write {wanted}"));
            self.invalid_override.borrow_mut().get_or_insert(error);
        }
    }

    /// Adds a warning about the value of a key, if it is set.
    pub fn warn(&self, key: &Key, text: impl AsRef<str>) {
        self.notices.borrow_mut().extend(self.find(key).map(|setting| setting.warning(text)));
    }

    /// Adds a notice to log at startup.
    pub fn add_notice(&self, notice: Notice) {
        self.notices.borrow_mut().push(notice);
    }

    /// Returns the notices to log at startup.
    #[must_use]
    pub fn into_notices(self) -> Vec<Notice> {
        self.notices.into_inner()
    }
}

fn check_kind(kind: Kind, setting: &Setting) -> Result<(), ConfigError> {
    let (fits, remedy) = match kind {
        Kind::Int => (
            setting.value.parse::<i32>().is_ok(),
            "write a whole number in decimal digits, without a unit, at most 2147483647",
        ),
        Kind::Long => (
            setting.value.parse::<i64>().is_ok(),
            "write a whole number in decimal digits, without a unit",
        ),
        Kind::Bool => (is_boolean(&setting.value), "write true or false"),
        Kind::Text => (true, ""),
    };
    if fits { Ok(()) } else { Err(setting.invalid(remedy)) }
}

/// An inline comment is the most common cause of an invalid value.
fn comment_hint(value: &str) -> &'static str {
    if value.contains('#') { "; a comment needs a line of its own" } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures;
    use crate::topics::{connections::MAX_CNXNS, ensemble::CNX_TIMEOUT, znodes::DIGEST};

    fn settings(text: &str) -> Settings {
        fixtures::settings(text, &[("zookeeper.maxCnxns", "9")]).expect("readable")
    }

    fn warnings(settings: Settings) -> Vec<String> {
        settings.into_notices().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_file_overrides_the_command_line() {
        assert_eq!(settings("").unsigned(&MAX_CNXNS), Some(9));
        assert_eq!(settings("maxCnxns=0x5").unsigned(&MAX_CNXNS), Some(5));
    }

    #[test]
    fn invalid_values_fall_back_like_java_with_a_warning() {
        let settings = settings("maxCnxns=lots\ndigest.enabled=yes\ncnxTimeout=0");
        assert_eq!(settings.unsigned(&MAX_CNXNS), None);
        assert!(!settings.get(&DIGEST));
        assert_eq!(settings.get(&CNX_TIMEOUT), 1);
        assert_eq!(
            warnings(settings),
            [
                "zoo.cfg, line 1: maxCnxns=lots: the default is used, as ZooKeeper does; write a number of at most 2147483647",
                "zoo.cfg, line 2: digest.enabled=yes: read as false, as ZooKeeper does; write true or false",
                "zoo.cfg, line 3: cnxTimeout=0: 1 is used, which is the minimum",
            ]
        );
    }

    #[test]
    fn invalid_number_in_a_file_key_is_an_error() {
        let error = fixtures::settings("a=1\nclientPort=1 # x", &[]);
        assert_eq!(
            error.expect_err("not a number").to_string(),
            "zoo.cfg, line 2: clientPort=1 # x: write a whole number in decimal digits, without a unit, at most 2147483647; a comment needs a line of its own"
        );
    }

    #[test]
    fn a_line_that_was_appended_in_utf16_is_named() {
        let wide = |line: &str| String::from_iter(line.chars().flat_map(|it| [it, '\0']));

        let error = fixtures::config(1, &format!("clientPort=1\n{}", wide("dataDir=/d")), "");
        assert!(error.unwrap_err().contains("line 2 is in UTF-16"));

        let config = fixtures::with_jaas(&wide("tickTime=1"), None).unwrap();
        assert!(config.notices.iter().any(|it| it.to_string().contains("line is in UTF-16")));
    }

    #[test]
    fn utf16_is_named_as_the_cause() {
        for bytes in [&b"\xff\xfea\0=\x001\0"[..], b"\xfe\xff\0a", b"a\0=\x001\0"] {
            let read = fixtures::settings(bytes, &[]);
            assert!(read.unwrap_err().to_string().contains("saved as UTF-16"), "{bytes:?}");
        }
    }

    #[test]
    fn duplicate_key_gets_a_warning() {
        assert_eq!(
            warnings(settings("tickTime=1\ntickTime=2")),
            ["zoo.cfg, line 1: tickTime is set again later; the last value wins"]
        );
    }
}
