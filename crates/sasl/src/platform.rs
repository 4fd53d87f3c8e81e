//! The system properties that every JVM defines by itself.

use std::env;
use std::path::PathBuf;

/// Returns the value that a JVM would give a standard property such as `user.home`. Properties that
/// describe the JVM itself have none, except that `java.home` is `$JAVA_HOME`.
pub fn platform_property(name: &str) -> Option<String> {
    let text = |path: PathBuf| path.to_string_lossy().into_owned();
    let by_system =
        |unix: &str, other: &str| Some(if cfg!(unix) { unix } else { other }.to_owned());
    match name {
        // Java asks the user database first. After `su` or `sudo`, the variables may be another's.
        "user.name" => own_account(0).or_else(|| env::var("USER").ok()),
        "user.home" => own_account(5).or_else(|| env::home_dir().map(text)),
        "user.dir" => env::current_dir().ok().map(text),
        "java.home" => env::var("JAVA_HOME").ok(),
        "java.io.tmpdir" if cfg!(target_os = "linux") => Some("/tmp".into()),
        "java.io.tmpdir" => Some(text(env::temp_dir())),
        "file.encoding" => Some("UTF-8".into()),
        "file.separator" => by_system("/", "\\"),
        "path.separator" => by_system(":", ";"),
        "line.separator" => by_system("\n", "\r\n"),
        "os.arch" => Some(env::consts::ARCH.replace("x86_64", "amd64")),
        #[cfg(unix)]
        "os.name" => Some(rustix::system::uname().sysname().to_string_lossy().into_owned()),
        #[cfg(unix)]
        "os.version" => Some(rustix::system::uname().release().to_string_lossy().into_owned()),
        _ => None,
    }
}

/// True if a JVM or Apache's start script may define the property without being asked.
pub(crate) fn is_predefined(name: &str) -> bool {
    let prefixes = ["java.", "jdk.", "sun.", "os.", "user.", "zookeeper.log."];
    prefixes.iter().any(|prefix| name.starts_with(prefix)) || name.ends_with(".encoding")
}

/// A field of this process's user in `/etc/passwd`.
fn own_account(field: usize) -> Option<String> {
    #[cfg(unix)]
    let id = Some(rustix::process::getuid().as_raw());
    #[cfg(not(unix))]
    let id = None;
    let (id, users) = id.zip(std::fs::read("/etc/passwd").ok())?;
    account_field(&String::from_utf8_lossy(&users), id, field).map(str::to_owned)
}

/// A line is `name:password:id:group:comment:home:shell`.
fn account_field(users: &str, id: u32, field: usize) -> Option<&str> {
    let has_id = |line: &&str| line.split(':').nth(2).is_some_and(|it| it.parse() == Ok(id));
    users.lines().find(has_id)?.split(':').nth(field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accounts_are_found_by_id() {
        let users = "root:x:0:0:root:/root:/bin/bash\n# none\nzoo:x:107:1:,,,:/var:/bin/sh\n";
        assert_eq!(
            [0, 5].map(|field| account_field(users, 107, field)),
            [Some("zoo"), Some("/var")]
        );
        assert_eq!(account_field(users, 10, 0), None);
    }
}
