//! Parses the arguments of `rookeeper server` and the environment variables of ZooKeeper's scripts.

use super::error::ConfigError;
use super::notice::Notice;
use super::origin::Origin;
use super::system::{JvmArg, SystemProperties, is_jvm_property, parse_jvm_arg};

/// ZooKeeper's main classes. They are accepted and skipped, so that existing scripts keep working.
const MAIN_CLASSES: [&str; 2] = [
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
    "org.apache.zookeeper.server.ZooKeeperServerMain",
];

/// Variables with JVM flags, and the characters that quote in each: the JVM's own variables, then
/// those of `zkServer.sh` in its order. Later ones override earlier ones.
const VARIABLES: [(&str, &str); 4] = [
    ("JAVA_TOOL_OPTIONS", "'\""),
    ("JDK_JAVA_OPTIONS", "'\""),
    ("SERVER_JVMFLAGS", ""),
    ("JVMFLAGS", ""),
];

/// The variable with which `zkServer.sh` disables the creation of missing directories.
const NO_AUTOCREATE: &str = "ZOO_DATADIR_AUTOCREATE_DISABLE";

/// The parsed command line: system properties and operands.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommandLine {
    /// Every `-Dname=value`. The command line overrides the environment.
    pub properties: SystemProperties,
    /// The remaining arguments: a file, or a port and a directory.
    pub operands: Vec<String>,
    /// Notices about ignored JVM flags.
    pub notices: Vec<Notice>,
    /// True if the ignored flags include `-Xmx`.
    pub has_heap_limit: bool,
}

impl CommandLine {
    /// Parses the environment and the arguments, which exclude the program and subcommand names.
    ///
    /// # Errors
    /// [`ConfigError::Usage`] for an argument that is neither an operand nor a known JVM flag.
    pub fn read(
        arguments: &[String],
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        let mut line = Self::default();
        if variable(NO_AUTOCREATE).is_some_and(|value| !value.is_empty()) {
            line.properties.set(
                "zookeeper.datadir.autocreate",
                "false",
                Origin::Variable(NO_AUTOCREATE),
            );
        }
        for (name, quotes) in VARIABLES {
            let flags = variable(name).unwrap_or_default();
            line.parse_variable(name, &split_words(&flags, quotes));
        }
        line.parse_arguments(arguments)?;
        Ok(line)
    }

    fn parse_variable(&mut self, name: &'static str, words: &[String]) {
        let origin = Origin::Variable(name);
        let mut ignored = IgnoredFlags::default();
        let mut words = words.iter().map(String::as_str);
        while let Some(word) = words.next() {
            match parse_jvm_arg(word) {
                JvmArg::Define { name, value } => self.define(name, value, &origin, &mut ignored),
                JvmArg::FlagWithValue(flag) => ignored.flag_with_value(flag, words.next()),
                JvmArg::Flag(word) | JvmArg::Unknown(word) => ignored.word(word),
                // It may be the rest of a password that contains a space.
                JvmArg::Operand(_) => ignored.word("..."),
            }
        }
        self.record_ignored(ignored, &origin);
    }

    fn record_ignored(&mut self, ignored: IgnoredFlags, origin: &Origin) {
        self.has_heap_limit |= ignored.0.iter().any(|flag| flag.starts_with("-Xmx"));
        self.notices.extend(ignored.notice(origin));
    }

    fn parse_arguments(&mut self, arguments: &[String]) -> Result<(), ConfigError> {
        let origin = Origin::CommandLine;
        let mut ignored = IgnoredFlags::default();
        let mut words = arguments.iter().map(String::as_str);
        while let Some(word) = words.next() {
            match parse_jvm_arg(word) {
                JvmArg::Define { name, value } => self.define(name, value, &origin, &mut ignored),
                JvmArg::Flag(flag) => ignored.word(flag),
                JvmArg::FlagWithValue(flag) => ignored.flag_with_value(flag, words.next()),
                JvmArg::Operand(class)
                    if self.operands.is_empty() && MAIN_CLASSES.contains(&class) => {}
                JvmArg::Operand(operand) => self.operands.push(operand.to_owned()),
                JvmArg::Unknown(word) => {
                    return Err(ConfigError::Usage(format!("Unknown option: {word}")));
                }
            }
        }
        self.record_ignored(ignored, &origin);
        Ok(())
    }

    /// Stores the property. A Java platform property is also listed as ignored, unless the key
    /// table knows it.
    fn define(&mut self, name: &str, value: &str, origin: &Origin, ignored: &mut IgnoredFlags) {
        if is_jvm_property(name) && super::table::find_property(name).is_none() {
            ignored.word(&format!("-D{name}"));
        }
        self.properties.set(name, value, origin.clone());
    }
}

/// Splits `text` at whitespace outside `quotes`, and removes those. The JVM has no escapes here.
fn split_words(text: &str, quotes: &str) -> Vec<String> {
    let (mut words, mut word, mut open) = (Vec::new(), String::new(), None);
    for c in text.chars() {
        match open {
            Some(quote) if c == quote => open = None,
            None if quotes.contains(c) => open = Some(c),
            None if c.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

/// Ignored JVM flags, collected for one notice.
#[derive(Default)]
struct IgnoredFlags(Vec<String>);

impl IgnoredFlags {
    fn word(&mut self, word: &str) {
        self.0.push(word.to_owned());
    }

    /// Omits the value, usually a long class path.
    fn flag_with_value(&mut self, flag: &str, value: Option<&str>) {
        self.0.push(if value.is_some() { format!("{flag} ...") } else { flag.to_owned() });
    }

    fn notice(self, origin: &Origin) -> Option<Notice> {
        let flags = self.0.join(" ");
        (!flags.is_empty())
            .then(|| Notice::note(format!("{origin}: JVM flags are ignored: {flags}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(arguments: &[&str], environment: &[(&str, &str)]) -> Result<CommandLine, ConfigError> {
        let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
        let variable = |name: &str| {
            environment.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned())
        };
        CommandLine::read(&arguments, variable)
    }

    #[test]
    fn a_command_written_for_java_works() {
        let line = read(
            &[
                "-cp",
                "/opt/zk/*",
                "-Dfile.encoding=UTF-8",
                "-Dreadonlymode.enabled=true",
                "-Xmx1000m",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                "/etc/zoo.cfg",
            ],
            &[],
        )
        .expect("known");
        assert_eq!(line.operands, ["/etc/zoo.cfg"]);
        assert_eq!(
            line.properties.get("readonlymode.enabled").map(|p| p.value.as_str()),
            Some("true")
        );
        let text: Vec<String> = line.notices.iter().map(ToString::to_string).collect();
        assert_eq!(
            text,
            ["command line: JVM flags are ignored: -cp ... -Dfile.encoding -Xmx1000m"]
        );
    }

    #[test]
    fn precedence_is_command_line_then_jvmflags_then_server_jvmflags() {
        let environment = [
            ("JAVA_TOOL_OPTIONS", "-Da=0 -Dd=0"),
            ("SERVER_JVMFLAGS", "-Da=1 -Db=1 -Dc=1"),
            ("JVMFLAGS", " -Db=2  -Dc=2 -ea"),
        ];
        let line = read(&["-Dc=3", "2181", "/data"], &environment).expect("known");
        let value = |name| line.properties.get(name).map(|p| (p.value.as_str(), p.origin.clone()));
        assert_eq!(value("a"), Some(("1", Origin::Variable("SERVER_JVMFLAGS"))));
        assert_eq!(value("b"), Some(("2", Origin::Variable("JVMFLAGS"))));
        assert_eq!(value("c"), Some(("3", Origin::CommandLine)));
        assert_eq!(value("d"), Some(("0", Origin::Variable("JAVA_TOOL_OPTIONS"))));
        assert_eq!(line.operands, ["2181", "/data"]);
    }

    #[test]
    fn an_unknown_option_is_an_error_on_the_command_line_only() {
        assert!(matches!(read(&["--frobnicate"], &[]), Err(ConfigError::Usage(_))));
        assert_eq!(read(&[], &[("JVMFLAGS", "--frobnicate")]).expect("ignored").notices.len(), 1);
    }

    #[test]
    fn only_the_jvms_own_variables_have_quotes() {
        for (name, value) in [("JAVA_TOOL_OPTIONS", "it's \\x"), ("JVMFLAGS", "\"it's")] {
            let line = read(&[], &[(name, r#"-Da="it's \x" -Db=1"#)]).expect("known");
            assert_eq!(line.properties.get("a").map(|p| p.value.as_str()), Some(value));
            assert!(line.properties.get("b").is_some());
        }
    }

    #[test]
    fn the_rest_of_a_split_value_is_not_logged() {
        let line = read(&[], &[("JVMFLAGS", "-Dpassword=my secret")]).expect("known");
        assert!(line.notices[0].to_string().ends_with("JVM flags are ignored: ..."));
    }

    #[test]
    fn autocreate_can_be_disabled_by_variable() {
        let line = read(&[], &[("ZOO_DATADIR_AUTOCREATE_DISABLE", "1")]).expect("known");
        assert_eq!(
            line.properties.get("zookeeper.datadir.autocreate").map(|p| p.value.as_str()),
            Some("false")
        );
    }
}
