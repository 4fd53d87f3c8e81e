//! The environment of the process, as `envi` shows it.

use std::env;

use platform::{host, memory};
use sasl::platform_property;

/// Java's placeholder for a missing property.
const NONE: &str = "<NA>";

/// The keys and values of `envi`, captured at startup.
///
/// All of Apache ZooKeeper's keys are present, for scripts that expect them. JVM properties have
/// the value `<NA>`. `os.memory.free` is the machine's available memory; `os.memory.max` and
/// `os.memory.total` are both its total memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Environment(Vec<(&'static str, String)>);

impl Environment {
    /// Reads the environment of this process.
    #[must_use]
    pub fn of_process(version: &str) -> Self {
        let none = || NONE.to_owned();
        let mib = |bytes: Option<usize>| format!("{}MB", bytes.unwrap_or(0) >> 20);
        let dir = env::current_dir().map_or_else(|_| none(), |dir| dir.display().to_string());

        Self(vec![
            ("zookeeper.version", version.to_owned()),
            ("host.name", host::name()),
            ("java.version", none()),
            ("java.vendor", none()),
            ("java.home", none()),
            ("java.class.path", none()),
            ("java.library.path", none()),
            ("java.io.tmpdir", env::temp_dir().display().to_string()),
            ("java.compiler", none()),
            ("os.name", host::system()),
            ("os.arch", platform_property("os.arch").unwrap_or_else(none)),
            ("os.version", host::system_version().unwrap_or_else(none)),
            ("user.name", user_name().unwrap_or_else(none)),
            ("user.home", env::home_dir().map_or_else(none, |home| home.display().to_string())),
            ("user.dir", dir),
            ("os.memory.free", mib(memory::available_bytes())),
            ("os.memory.max", mib(memory::machine_bytes())),
            ("os.memory.total", mib(memory::machine_bytes())),
        ])
    }

    /// Keys and values in ZooKeeper's order.
    #[must_use]
    pub fn entries(&self) -> &[(&'static str, String)] {
        &self.0
    }
}

/// The name of the process's user.
pub(crate) fn user_name() -> Option<String> {
    platform_property("user.name")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::four_letter::{answer, envi};

    #[test]
    fn envi_has_the_keys_of_java_in_their_order() {
        let environment = Environment::of_process("3.9.5-x");
        let text = answer(usize::MAX, |out| envi(out, &environment));
        let mut lines = text.lines();
        assert_eq!(lines.next(), Some("Environment:"));
        let keys: Vec<_> = lines.map(|line| line.split_once('=').unwrap().0).collect();
        let expect = "zookeeper.version host.name java.version java.vendor java.home \
             java.class.path java.library.path java.io.tmpdir java.compiler os.name os.arch \
             os.version user.name user.home user.dir os.memory.free os.memory.max os.memory.total";
        assert_eq!(keys.join(" "), expect);
        assert!(text.contains("\nzookeeper.version=3.9.5-x\n"));
    }
}
