//! System properties: JVM-style `-Dname=value` arguments, from the command line and from the
//! variables of `zkServer.sh`.

use std::collections::BTreeMap;

use crate::{Origin, Setting};

/// All system properties by name. The last definition of a name wins.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SystemProperties {
    by_name: BTreeMap<String, Setting>,
}

impl SystemProperties {
    /// Sets a property, replacing any earlier value.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<String>, origin: Origin) {
        let name: String = name.into();
        let key = match origin {
            Origin::Line { .. } => name.strip_prefix("zookeeper.").unwrap_or(&name).to_owned(),
            _ => format!("-D{name}"),
        };
        self.by_name.insert(name, Setting { key, value: value.into(), origin });
    }

    /// Sets a property, with the key that messages show for it.
    pub(crate) fn insert(&mut self, name: String, setting: Setting) {
        self.by_name.insert(name, setting);
    }

    /// Looks up a property by its full name, such as `zookeeper.snapCount`.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Setting> {
        self.by_name.get(name)
    }

    /// Iterates over all properties in name order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Setting)> {
        self.by_name.iter().map(|(name, property)| (name.as_str(), property))
    }
}

/// One argument of a JVM command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JvmArg<'a> {
    /// `-Dname=value`. `-Dname` alone sets an empty value.
    Define {
        /// The name.
        name: &'a str,
        /// The value.
        value: &'a str,
    },
    /// A JVM flag that is a single argument.
    Flag(&'a str),
    /// A JVM flag whose value is the next argument.
    FlagWithValue(&'a str),
    /// Anything else that begins with a dash.
    Unknown(&'a str),
    /// An argument of the program.
    Operand(&'a str),
}

/// Prefixes of single-argument flags.
const FLAGS: [&str; 13] = [
    "-X",
    "-ea",
    "-da",
    "-esa",
    "-dsa",
    "-enable",
    "-disable",
    "-agentlib:",
    "-agentpath:",
    "-javaagent:",
    "-verbose",
    "-server",
    "-client",
];

/// Flags that take the next argument as their value, unless they contain `=`.
const FLAGS_WITH_VALUE: [&str; 11] = [
    "-cp",
    "-classpath",
    "--class-path",
    "-p",
    "--module-path",
    "--add-modules",
    "--add-opens",
    "--add-exports",
    "--add-reads",
    "--patch-module",
    "--limit-modules",
];

/// Classifies one argument.
#[must_use]
pub fn parse_jvm_arg(word: &str) -> JvmArg<'_> {
    if let Some(definition) = word.strip_prefix("-D") {
        let (name, value) = definition.split_once('=').unwrap_or((definition, ""));
        return JvmArg::Define { name, value };
    }
    if FLAGS_WITH_VALUE.contains(&word) {
        return JvmArg::FlagWithValue(word);
    }

    let stem = word.split('=').next().unwrap_or(word);
    if FLAGS_WITH_VALUE.contains(&stem)
        || FLAGS.iter().any(|flag| word.starts_with(flag))
        || word.starts_with("--enable-native-access")
        || word.starts_with("--illegal-access")
    {
        return JvmArg::Flag(word);
    }

    // A negative number is an invalid operand, which gets a better error than an unknown option.
    if word.starts_with('-') && word.parse::<i64>().is_err() {
        JvmArg::Unknown(word)
    } else {
        JvmArg::Operand(word)
    }
}

/// True if a property belongs to the Java platform or its logging, and so has no effect here.
#[must_use]
pub fn is_jvm_property(name: &str) -> bool {
    const PREFIXES: [&str; 17] = [
        "java.",
        "javax.",
        "jdk.",
        "sun.",
        "com.sun.",
        "file.encoding",
        "user.",
        "os.",
        "awt.",
        "log4j",
        "logback",
        "slf4j",
        "org.slf4j",
        "http.",
        "https.",
        "networkaddress.",
        "io.netty.",
    ];
    PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classifies_jvm_arguments() {
        assert_eq!(parse_jvm_arg("-Da.b=c=d"), JvmArg::Define { name: "a.b", value: "c=d" });
        assert_eq!(parse_jvm_arg("-Da.b"), JvmArg::Define { name: "a.b", value: "" });
        for flag in [
            "-Xmx1g",
            "-XX:+UseG1GC",
            "-ea",
            "-agentlib:jdwp=x",
            "-javaagent:/a.jar",
            "--add-opens=a/b=c",
        ] {
            assert_eq!(parse_jvm_arg(flag), JvmArg::Flag(flag));
        }
        assert_eq!(parse_jvm_arg("-cp"), JvmArg::FlagWithValue("-cp"));
        assert_eq!(parse_jvm_arg("--frobnicate"), JvmArg::Unknown("--frobnicate"));
        assert_eq!(parse_jvm_arg("zoo.cfg"), JvmArg::Operand("zoo.cfg"));
    }

    #[test]
    fn last_definition_wins() {
        let mut properties = SystemProperties::default();
        properties.set("zookeeper.snapCount", "5", Origin::Variable("JVMFLAGS"));
        properties.set("zookeeper.snapCount", "7", Origin::CommandLine);
        assert_eq!(properties.get("zookeeper.snapCount").map(|p| p.value.as_str()), Some("7"));
    }
}
