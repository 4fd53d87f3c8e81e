//! What is known about a configuration key, whatever the type of its value.

use std::fmt::Display;

/// A configuration key and this server's support for it. Its texts are Markdown.
#[derive(Clone, Copy)]
pub struct Key {
    /// The name in `zoo.cfg`, or after `-D` for a key that can be set only there. A trailing `*`
    /// matches any suffix.
    pub name: &'static str,
    /// Where the key can be set.
    pub scope: Scope,
    /// How this server treats the key.
    pub support: Support,
    /// The unit or form of the value.
    pub unit: &'static str,
    /// What the key does.
    pub meaning: &'static str,
    /// Which of the names that match a trailing `*` are known.
    pub(crate) is_known: fn(&str) -> bool,
    /// Describes the default. `{}` stands for `default_value`.
    pub(crate) default_text: &'static str,
    pub(crate) default_value: &'static dyn Display,
}

/// Where a key can be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// In `zoo.cfg` only, where its value is checked.
    File(Kind),
    /// In `zoo.cfg`, or as `-Dzookeeper.<name>`. The file wins if both are set.
    Property,
    /// As `-D<name>` only.
    Define,
}

/// The type that a value in `zoo.cfg` must have for the server to start, as in ZooKeeper.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A 32-bit decimal integer.
    Int,
    /// A 64-bit decimal integer.
    Long,
    /// `true` or `false` in any case.
    Bool,
    /// Any text; it may be validated where it is used.
    Text,
}

/// How this server treats a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Support {
    /// Has an effect.
    Implemented,
    /// Has an effect on ensemble members only.
    Ensemble,
    /// Read by clients and tools, never by a server.
    Client,
    /// Has no effect, for the given reason. The server logs a note at startup.
    Ignored(&'static str),
    /// Has no effect, for the given reason, although it changes Java's behavior. The server logs a
    /// warning at startup, unless the value is a boolean that matches this server's behavior.
    Unsupported(&'static str),
}

impl Key {
    pub(crate) const fn new(name: &'static str, scope: Scope, support: Support) -> Key {
        let unit = "";
        let meaning = "";
        let default_text = "`{}`";
        Key {
            name,
            scope,
            support,
            unit,
            meaning,
            is_known: |_| true,
            default_text,
            default_value: &"",
        }
    }

    /// The default. A test checks that a value in backticks is equivalent to omitting the key.
    #[must_use]
    pub fn describe_default(&self) -> String {
        self.default_text.replace("{}", &self.default_value.to_string())
    }

    /// The name after `-D`, unless only the file can set the key.
    #[must_use]
    pub fn property_name(&self) -> Option<String> {
        match self.scope {
            Scope::File(_) => None,
            Scope::Property => Some(format!("zookeeper.{}", self.name)),
            Scope::Define => Some(self.name.to_owned()),
        }
    }

    pub(crate) fn matches_pattern(&self, name: &str) -> bool {
        self.name.strip_suffix('*').is_some_and(|stem| name.starts_with(stem))
            && (self.is_known)(name)
    }
}
