//! Parses the arguments of `rookeeper server` and the variables of the JVM and its start scripts.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use crate::jvm::agents::{Agent, REMOTE_JMX_PORT};
use crate::jvm::options::{QUOTES, read_options_file, split_argument_file, split_words};
use crate::jvm::system::{JvmArg, SystemProperties, is_jvm_property, parse_jvm_arg};
use crate::notice::Notice;
use crate::topics::directories::AUTOCREATE;
use crate::{ConfigError, Origin};

/// ZooKeeper's main classes. They are accepted and skipped, so that existing scripts keep working.
const MAIN_CLASSES: [&str; 2] = [
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
    "org.apache.zookeeper.server.ZooKeeperServerMain",
];

/// The JVM's variables that its command line overrides, weakest first. `OpenJ9` reads the middle two.
const JVM_DEFAULTS: [&str; 4] =
    ["JAVA_TOOL_OPTIONS", "IBM_JAVA_OPTIONS", "OPENJ9_JAVA_OPTIONS", "JDK_JAVA_OPTIONS"];

/// The JVM's variable that overrides its command line.
const JVM_OVERRIDES: &str = "_JAVA_OPTIONS";

/// The variables of `zkServer.sh`, weakest first.
const SERVER_VARIABLES: [&str; 2] = ["SERVER_JVMFLAGS", "JVMFLAGS"];

/// The variables that the scripts of Kafka and Debian pass to a ZooKeeper server. They take no
/// effect, because they may as well be meant for another program.
pub const FOREIGN_VARIABLES: [&str; 6] = [
    "JAVA_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_JMX_OPTS",
    "EXTRA_ARGS",
    "KAFKA_OPTS",
];

/// An `@` file may name a `-XX:VMOptionsFile`, which names no other file.
const FILE_DEPTH_MAX: usize = 2;

/// The variable with which `zkServer.sh` disables the creation of missing directories.
const NO_AUTOCREATE: &str = "ZOO_DATADIR_AUTOCREATE_DISABLE";

/// The variable with which `zkServer.sh` turns remote JMX on.
const JMX_PORT: &str = "JMXPORT";

/// The parsed command line: system properties and operands.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommandLine {
    /// Every `-Dname=value`. The command line overrides all variables but `_JAVA_OPTIONS`.
    pub properties: SystemProperties,
    /// The remaining arguments: a file, or a port and a directory.
    pub operands: Vec<String>,
    /// Notices about ignored JVM flags.
    pub notices: Vec<Notice>,
    /// True if the ignored flags include `-Xmx`.
    pub has_heap_limit: bool,
    /// The properties in variables such as `KAFKA_OPTS`, which take no effect.
    pub foreign: SystemProperties,
    /// The flags that load agents.
    pub agents: Vec<Agent>,
    /// The agents in variables such as `KAFKA_OPTS`.
    pub foreign_agents: Vec<Agent>,
    /// Those of the variables that name a file of options which cannot be read.
    pub foreign_unreadable: BTreeSet<&'static str>,
}

/// Where a JVM gets options from, apart from its arguments.
#[derive(Clone, Copy)]
pub struct JvmSources<'a> {
    /// Looks up an environment variable.
    pub variable: &'a dyn Fn(&str) -> Option<String>,
    /// Reads a file of options.
    pub read_file: &'a dyn Fn(&Path) -> io::Result<Vec<u8>>,
    /// The variables that the start script turns into arguments, weakest first.
    pub script_variables: &'a [&'static str],
}

/// The place of a list of words.
struct Place {
    origin: Origin,
    /// True on the command line, and in the files that it names.
    has_operands: bool,
    /// The number of files that lead here.
    depth: usize,
}

impl CommandLine {
    /// Parses the environment and the arguments, which exclude the program and subcommand names.
    ///
    /// # Errors
    /// [`ConfigError::Usage`] for an argument that is neither an operand nor a known JVM flag, and
    /// [`ConfigError::MissingOptions`] or [`ConfigError::Unreadable`] for a file of options.
    pub fn read(
        arguments: &[String],
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        let sources = JvmSources {
            variable: &variable,
            read_file: &read_options_file,
            script_variables: &SERVER_VARIABLES,
        };
        let mut line = Self::read_from(arguments, sources)?;

        if variable(NO_AUTOCREATE).is_some_and(|value| !value.is_empty())
            && let Some(autocreate) = AUTOCREATE.property_name()
            && line.properties.get(&autocreate).is_none()
        {
            line.properties.set(autocreate, "false", Origin::Variable(NO_AUTOCREATE));
        }

        if let Some(port) = variable(JMX_PORT).filter(|port| !port.is_empty()) {
            line.foreign.set(REMOTE_JMX_PORT, port, Origin::Variable(JMX_PORT));
        }

        for source in FOREIGN_VARIABLES {
            line.parse_foreign(source, sources);
        }

        Ok(line)
    }

    /// Records the flags of a variable that takes no effect. A file that cannot be read stops
    /// only a server, because a command may share the variable with a broker.
    fn parse_foreign(&mut self, name: &'static str, sources: JvmSources<'_>) {
        let place = Place { origin: Origin::Variable(name), has_operands: false, depth: 0 };
        let mut flags = Self::default();
        for word in split_words(&(sources.variable)(name).unwrap_or_default(), QUOTES) {
            if flags.parse_words(&[word], &place, sources).is_err() {
                self.foreign_unreadable.insert(name);
            }
        }

        for (property, setting) in flags.properties.iter() {
            self.foreign.set(property, &setting.value, Origin::Variable(name));
        }
        self.foreign_agents.extend(flags.agents);
    }

    /// Parses the options of any JVM, in its order of precedence.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    pub fn read_from(arguments: &[String], sources: JvmSources<'_>) -> Result<Self, ConfigError> {
        let mut line = Self::default();
        for name in JVM_DEFAULTS {
            line.parse_variable(name, QUOTES, sources)?;
        }
        for name in sources.script_variables {
            line.parse_variable(name, "", sources)?;
        }
        let place = Place { origin: Origin::CommandLine, has_operands: true, depth: 0 };
        line.parse_words(arguments, &place, sources)?;
        line.parse_variable(JVM_OVERRIDES, QUOTES, sources)?;
        Ok(line)
    }

    fn parse_variable(
        &mut self,
        name: &'static str,
        quotes: &str,
        sources: JvmSources<'_>,
    ) -> Result<(), ConfigError> {
        let words = split_words(&(sources.variable)(name).unwrap_or_default(), quotes);
        let place = Place { origin: Origin::Variable(name), has_operands: false, depth: 0 };
        self.parse_words(&words, &place, sources)
    }

    fn parse_words(
        &mut self,
        words: &[String],
        place: &Place,
        sources: JvmSources<'_>,
    ) -> Result<(), ConfigError> {
        let origin = &place.origin;
        let mut ignored = IgnoredFlags::default();
        let mut words = words.iter().map(String::as_str);
        while let Some(word) = words.next() {
            if self.include_file(word, place, sources)? {
                continue;
            }

            match parse_jvm_arg(word) {
                JvmArg::Define { name, value } => self.define(name, value, origin, &mut ignored),
                JvmArg::Flag(flag) => self.add_flag(flag, origin, &mut ignored),
                JvmArg::FlagWithValue(flag) => ignored.flag_with_value(flag, words.next()),
                JvmArg::Operand(class)
                    if self.operands.is_empty() && MAIN_CLASSES.contains(&class) => {}
                JvmArg::Operand(operand) if place.has_operands => {
                    self.operands.push(operand.to_owned());
                }
                JvmArg::Unknown(word) if *origin == Origin::CommandLine => {
                    let option = without_value(word);
                    return Err(ConfigError::Usage(format!("Unknown option: {option}")));
                }
                // It may be the rest of a password that contains a space.
                JvmArg::Operand(_) | JvmArg::Unknown(_) => ignored.word("..."),
            }
        }

        self.has_heap_limit |= ignored.0.iter().any(|flag| flag.starts_with("-Xmx"));
        self.notices.extend(ignored.notice(origin));
        Ok(())
    }

    /// Parses the file of options that `word` names. Returns false if there is none.
    fn include_file(
        &mut self,
        word: &str,
        place: &Place,
        sources: JvmSources<'_>,
    ) -> Result<bool, ConfigError> {
        let argument_file = word.strip_prefix('@').filter(|_| self.operands.is_empty());
        let Some(name) = argument_file.or_else(|| word.strip_prefix("-XX:VMOptionsFile=")) else {
            return Ok(false);
        };

        let origin = &place.origin;
        let path = Path::new(name);
        if place.depth == FILE_DEPTH_MAX {
            return Err(ConfigError::Usage(format!("{origin}: files of options nest too deeply")));
        }

        let text = match (sources.read_file)(path) {
            Ok(bytes) => formats::text::decode_leniently(&bytes)
                .map_err(|problem| ConfigError::Usage(format!("{name}: {problem}")))?,
            // The file may have the flags that require a login.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let name = describe_options_file(path).into();
                return Err(ConfigError::MissingOptions { origin: origin.clone(), name });
            }
            Err(error) => return Err(ConfigError::Unreadable { path: path.to_owned(), error }),
        };

        let words = match argument_file {
            Some(_) => split_argument_file(&text),
            None => split_words(&text, QUOTES),
        };
        let place = Place { origin: Origin::File(path.into()), depth: place.depth + 1, ..*place };
        self.parse_words(&words, &place, sources).map(|()| true)
    }

    /// Stores an agent. Every flag but that of the JMX exporter is listed as ignored.
    fn add_flag(&mut self, flag: &str, origin: &Origin, ignored: &mut IgnoredFlags) {
        let agent = Agent::parse(flag, origin);
        if !agent.as_ref().is_some_and(Agent::is_exporter) {
            ignored.word(&without_value(flag));
        }
        self.agents.extend(agent);
    }

    /// Stores the property. A Java platform property is also listed as ignored, unless the key
    /// table knows it.
    fn define(&mut self, name: &str, value: &str, origin: &Origin, ignored: &mut IgnoredFlags) {
        if is_jvm_property(name) && crate::table::find_property(name).is_none() {
            ignored.word(&format!("-D{name}"));
        }
        self.properties.set(name, value, origin.clone());
    }
}

/// The name of a missing file, for a message. A word such as `@x` may be the rest of a password.
pub(crate) fn describe_options_file(path: &Path) -> &str {
    path.to_str().filter(|_| path.is_absolute()).unwrap_or("with a relative path")
}

/// Cuts a flag after its name. The options of an agent, for example, often include a password.
fn without_value(flag: &str) -> String {
    flag.split_once('=').map_or_else(|| flag.to_owned(), |(name, _)| format!("{name}=..."))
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

    #[test]
    fn a_file_of_options_may_be_utf16_with_a_byte_order_mark() {
        let read_file = |bytes: &[u8]| {
            let sources = JvmSources {
                variable: &|name| (name == "JDK_JAVA_OPTIONS").then(|| "@options".into()),
                read_file: &|_| Ok(bytes.into()),
                script_variables: &[],
            };
            CommandLine::read_from(&[], sources).map(|line| format!("{line:?}"))
        };

        let wide = b"\xff\xfe-\0D\0a\0=\0b\0";
        assert_eq!(read_file(wide).unwrap(), read_file(b"-Da=b").unwrap());
        assert!(read_file(&wide[2..]).unwrap_err().to_string().contains("UTF-16 without"));
    }
}
