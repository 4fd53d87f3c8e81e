//! Reads the oracle file (`oraclePath`), and passes its answer to the core as a lease.
//!
//! A thread of its own reads the file, because a read can block for any time. A yes counts from the
//! start of its read and expires by itself, so neither a read that hangs nor a pause of the process
//! prolongs it (C-102).

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use node::PeerInput;
use node::zab::Input;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::driver::Driver;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long a yes is valid, in milliseconds.
const LEASE_MS: u16 = 2000;

#[derive(Clone, PartialEq, Eq, Debug)]
enum Answer {
    Yes,
    No,
    /// Counts as no. Holds the error message.
    Unreadable(String),
}

/// Only the first byte counts. A missing file is a plain no.
fn read_answer(path: &Path) -> Answer {
    let mut first = [0];
    match File::open(path).and_then(|mut file| file.read(&mut first)) {
        Ok(_) if first == *b"1" => Answer::Yes,
        Err(error) if error.kind() != ErrorKind::NotFound => Answer::Unreadable(error.to_string()),
        Ok(_) | Err(_) => Answer::No,
    }
}

/// Starts polling the file, on the current thread's `LocalSet`.
pub(super) fn spawn(driver: Arc<Driver>, path: PathBuf) {
    let (sender, answers) = mpsc::channel(1);
    let clock = driver.clock;
    let file = path.clone();
    let spawned = thread::Builder::new().name("oracle".into()).spawn(move || {
        while sender.blocking_send((clock.mono_ms(), read_answer(&file))).is_ok() {
            thread::sleep(POLL_INTERVAL);
        }
    });

    match spawned {
        Ok(_) => drop(tokio::task::spawn_local(report(driver, path, answers))),
        Err(error) => log(&path, &Answer::Unreadable(error.to_string())),
    }
}

/// Passes each yes and each change to the core, and logs the changes.
async fn report(driver: Arc<Driver>, path: PathBuf, mut answers: mpsc::Receiver<(i64, Answer)>) {
    let mut last = None;
    loop {
        let lease = Duration::from_millis(LEASE_MS.into());
        let (read_ms, answer) = match timeout(lease, answers.recv()).await {
            Ok(Some(read)) => read,
            Ok(None) => return,
            Err(_) => (0, Answer::Unreadable("the read has not returned in time".into())),
        };

        let has_changed = last.as_ref() != Some(&answer);
        if has_changed || answer == Answer::Yes {
            let until_ms = (answer == Answer::Yes).then(|| read_ms + i64::from(LEASE_MS));
            driver.submit([PeerInput::Zab(Input::OracleAnswered(until_ms)).into()]);
        }
        if has_changed {
            log(&path, &answer);
        }
        last = Some(answer);
    }
}

fn log(path: &Path, answer: &Answer) {
    let path = path.display();
    match answer {
        Answer::Yes => tracing::warn!(
            %path,
            "oracle authorizes this server; as one of two voters, it may commit alone"
        ),
        Answer::No => tracing::info!(%path, "oracle does not authorize this server"),
        Answer::Unreadable(error) => {
            tracing::warn!(%path, %error, "cannot read the oracle file; this counts as no");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leading_one_is_yes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("oracle");
        assert_eq!(read_answer(&path), Answer::No);
        for (text, is_yes) in
            [("1", true), ("10\n", true), ("", false), ("0", false), (" 1", false)]
        {
            std::fs::write(&path, text).unwrap();
            assert_eq!(read_answer(&path), if is_yes { Answer::Yes } else { Answer::No }, "{text}");
        }
        assert!(matches!(read_answer(folder.path()), Answer::Unreadable(_)));
    }
}
