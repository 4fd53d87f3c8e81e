//! Configurations for tests, in memory.

use std::{io, net::IpAddr, path::Path};

use crate::settings::Settings;
use crate::{CommandLine, ConfigError, HostEnv, Origin, ServerConfig, SystemProperties};

/// Files by name, in any directory. No host name resolves.
pub struct FakeEnv<'a>(pub &'a [(&'a str, &'a [u8])]);

impl HostEnv for FakeEnv<'_> {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.0.iter().find(|(name, _)| path.ends_with(name));
        Ok(file.ok_or(io::ErrorKind::NotFound)?.1.to_vec())
    }

    fn resolve(&self, _: &str) -> io::Result<IpAddr> {
        Err(io::ErrorKind::NotFound.into())
    }

    fn working_dir(&self) -> &Path {
        Path::new("/srv")
    }
}

/// Parses a `zoo.cfg`, beside the properties of a command line.
pub fn settings(text: impl AsRef<[u8]>, defined: &[(&str, &str)]) -> Result<Settings, ConfigError> {
    let mut properties = SystemProperties::default();
    for (name, value) in defined {
        properties.set(*name, *value, Origin::CommandLine);
    }
    Settings::from_file(Path::new("zoo.cfg"), text.as_ref(), properties)
}

/// Reads the configuration of server `id` from a `zoo.cfg` and `JVMFLAGS`.
pub fn config(id: u8, text: &str, flags: &str) -> Result<ServerConfig, String> {
    let env = FakeEnv(&[("zoo.cfg", text.as_bytes()), ("myid", &[b'0' + id])]);
    let line = CommandLine::read(&[], |name| (name == "JVMFLAGS").then(|| flags.into())).unwrap();
    ServerConfig::from_file(Path::new("/zoo.cfg"), &line, &env).map_err(|error| error.to_string())
}

/// Reads a minimal `zoo.cfg` with more `lines`, and a JAAS file with the given text.
pub fn with_jaas(lines: &str, jaas: Option<&str>) -> Result<ServerConfig, String> {
    let file = tempfile::NamedTempFile::with_suffix("jaas.conf").unwrap();
    std::fs::write(&file, jaas.unwrap_or_default()).unwrap();
    let flag = jaas.map(|_| format!("-D{}={}", sasl::Jaas::PROPERTY, file.path().display()));
    config(1, &format!("dataDir=/d\nclientPort=1\n{lines}"), &flag.unwrap_or_default())
}

/// Reads the configuration of server `id` among four voters and the observer 5.
pub(crate) fn read_member(id: u8, lines: &str) -> ServerConfig {
    let voters: String = (1..=4).map(|n| format!("server.{n}=host{n}:2888:3888\n")).collect();
    let text = format!(
        "dataDir=/data\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n{voters}\
             server.5=host5:2888:3888:observer\n{lines}"
    );
    config(id, &text, "").unwrap()
}
