//! The system properties that every JVM defines by itself.

use std::env;
use std::path::PathBuf;

use platform::{IS_WINDOWS, host};

/// Returns the value that a JVM would give a standard property such as `user.home`. Properties that
/// describe the JVM itself have none, except that `java.home` is `$JAVA_HOME`.
pub fn platform_property(name: &str) -> Option<String> {
    let text = |path: PathBuf| path.to_string_lossy().into_owned();
    let by_system =
        |unix: &str, windows: &str| Some(if IS_WINDOWS { windows } else { unix }.to_owned());
    match name {
        "user.name" => host::user_name(),
        "user.home" => host::user_home().map(text),
        "user.dir" => env::current_dir().ok().map(text),
        "java.home" => env::var("JAVA_HOME").ok(),
        "java.io.tmpdir" => Some(text(host::java_temp_dir())),
        "file.encoding" => Some("UTF-8".into()),
        "file.separator" => by_system("/", "\\"),
        "path.separator" => by_system(":", ";"),
        "line.separator" => by_system("\n", "\r\n"),
        "os.arch" => Some(env::consts::ARCH.replace("x86_64", "amd64")),
        "os.name" => Some(host::system()),
        "os.version" => host::system_version(),
        _ => None,
    }
}

/// True if a JVM or Apache's start script may define the property without being asked.
pub(crate) fn is_predefined(name: &str) -> bool {
    let prefixes = ["java.", "jdk.", "sun.", "os.", "user.", "zookeeper.log."];
    prefixes.iter().any(|prefix| name.starts_with(prefix)) || name.ends_with(".encoding")
}
