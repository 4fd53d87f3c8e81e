//! The file `myid` in the data directory.

use std::io::ErrorKind;
use std::path::Path;

use formats::text::check_no_ctrl_z;

use crate::settings::{Setting, Settings};
use crate::{ConfigError, HostEnv, Origin};

/// Reads the server id. Returns `None` if there is no file, which is fine for a standalone server.
///
/// A byte order mark, UTF-16 and white space are accepted with a warning, because Java refuses
/// them and the directory may go back to a Java server.
///
/// # Errors
/// If the file is unreadable, empty, or holds something other than a number.
pub fn read_myid(
    data_dir: &Path,
    env: &impl HostEnv,
    settings: &Settings,
) -> Result<Option<i64>, ConfigError> {
    let path = data_dir.join("myid");
    let bytes = match env.read(&path) {
        Ok(bytes) => bytes,
        Err(error) if is_absent(error.kind()) => return Ok(None),
        Err(error) => return Err(ConfigError::Unreadable { path, error }),
    };

    // Windows PowerShell writes UTF-16 for `echo 1 > myid`.
    let text = formats::text::decode_lossy(&bytes);
    let lines = (1..).zip(text.split(['\n', '\r']).map(str::trim));
    let mut lines = lines.filter(|(_, line)| !line.is_empty());
    let Some((line, value)) = lines.next() else { return Err(ConfigError::EmptyMyid { path }) };

    let origin = Origin::Line { file: path.clone(), line };
    let setting = Setting { key: "myid".into(), value: value.escape_debug().to_string(), origin };
    let id = value.parse().map_err(|_| {
        let encoding =
            formats::text::decode_text(&bytes).and_then(|_| check_no_ctrl_z(value)).err();
        setting.invalid(encoding.unwrap_or_else(|| "write only the number of this server".into()))
    })?;

    if bytes.split(|byte| matches!(byte, b'\n' | b'\r')).next() != Some(value.as_bytes()) {
        settings.add_notice(setting.warning(format!(
            "accepted, but Apache ZooKeeper refuses a byte order mark or white space here; \
             rewrite the file with: echo {id} > {}",
            path.display()
        )));
    }
    if lines.any(|(_, other)| other != value) {
        settings.add_notice(setting.warning("the file has more lines; only this one is used"));
    }

    Ok(Some(id))
}

fn is_absent(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::NotFound | ErrorKind::IsADirectory | ErrorKind::NotADirectory)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::FakeEnv;

    /// Returns the id and the warnings, or the error.
    fn read(bytes: &[u8]) -> Result<(Option<i64>, String), String> {
        let settings = Settings::default();
        let id = read_myid(Path::new("/data"), &FakeEnv(&[("myid", bytes)]), &settings);
        let warnings = settings.into_notices().iter().map(ToString::to_string).collect();
        id.map(|id| (id, warnings)).map_err(|error| error.to_string())
    }

    #[test]
    fn every_line_ending_is_accepted_silently() {
        for bytes in ["2", "2\n", "2\r\n", "2\r", "2\n\n"] {
            assert_eq!(read(bytes.as_bytes()), Ok((Some(2), String::new())), "{bytes:?}");
        }
    }

    #[test]
    fn forms_that_java_refuses_are_accepted_with_a_warning() {
        let forms: [&[u8]; 5] =
            [b"\xef\xbb\xbf2\n", b"2 \r\n", b"\n\t2", b"\xff\xfe2\0\r\0\n\0", b"\xfe\xff\x002"];
        for bytes in forms {
            let (id, warning) = read(bytes).unwrap();
            assert_eq!(id, Some(2), "{bytes:?}");
            assert!(warning.contains("Apache ZooKeeper refuses"), "{warning}");
        }
    }

    #[test]
    fn utf16_without_a_mark_is_named_as_the_cause() {
        assert!(read(b"2\0\r\0\n\0").unwrap_err().contains("UTF-16 without a byte order mark"));
    }

    #[test]
    fn ctrl_z_is_named_as_the_cause() {
        for bytes in ["2\x1a", "2\x1a\r\n"] {
            assert!(read(bytes.as_bytes()).unwrap_err().contains("Ctrl-Z"), "{bytes:?}");
        }
    }

    #[test]
    fn a_second_id_gets_a_warning() {
        let (id, warning) = read(b"1\n2\n").unwrap();
        assert_eq!(id, Some(1));
        assert!(warning.contains("more lines"), "{warning}");
    }

    #[test]
    fn an_empty_file_is_refused_with_the_command_that_writes_it() {
        for bytes in ["", "\n", "\u{feff} \r\n"] {
            let error = read(bytes.as_bytes()).unwrap_err();
            assert!(error.contains("is empty") && error.contains("echo 1 > "), "{error}");
        }
    }
}
