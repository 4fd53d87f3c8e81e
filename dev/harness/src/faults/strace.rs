//! Runs a server or a command under strace, to trace its system calls or inject faults.

use std::borrow::Cow;
use std::collections::HashMap;

use crate::processes::runner::Runner;
use crate::processes::workspace;
use anyhow::{Context, Result, ensure};

use crate::Settings;

/// The path of strace, and that of its libraries.
fn paths() -> [String; 2] {
    let packages = workspace::cache().join("deb");
    ["usr/bin/strace", "usr/lib/x86_64-linux-gnu"].map(|it| packages.join(it).display().to_string())
}

/// strace, without arguments.
#[must_use]
pub fn command() -> Runner {
    let [strace, libraries] = paths();
    let mut command = Runner::new(strace);
    command.env("LD_LIBRARY_PATH", libraries);
    command
}

/// Makes the server run under strace, with `args` added to the default arguments.
#[must_use]
pub fn traced(mut settings: Settings, args: &[&str]) -> Settings {
    let [strace, libraries] = paths();
    // With -D, the server is the direct child and strace runs as a detached process.
    let words = [strace.as_str(), "-D", "-f"].into_iter().chain(args.iter().copied());
    settings.wrapper = words.map(String::from).collect();
    settings.env.push(("LD_LIBRARY_PATH".into(), libraries));
    settings
}

/// strace arguments for the format that [`events`] parses: file names, and complete buffers in
/// hexadecimal.
pub const READABLE: [&str; 4] = ["-y", "-xx", "-s", "4000000"];

/// A system call on a descriptor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The name of the system call.
    pub name: String,
    /// The descriptor's target: a path, or `socket:[inode]`.
    pub target: String,
    /// The contents of all buffers, concatenated.
    pub bytes: Vec<u8>,
    /// The remaining arguments, as text.
    pub args: String,
}

/// The start or end of a system call.
///
/// strace resumes a thread only after logging its stop, so a call that is listed after another
/// call's end also started after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The thread with this id started a call.
    Started(u32, Call),
    /// The thread's current call returned this value.
    Ended(u32, i64),
}

/// Parses a trace made with [`READABLE`] into events, in order.
///
/// When the process exits, the kernel kills its other threads, and strace can no longer read the
/// name or the arguments of a call that one of them was entering. Such a call never returns, and
/// is left out.
///
/// # Errors
/// Returns an error if a call that returned cannot be parsed.
pub fn events(trace: &str) -> Result<Vec<Event>> {
    let mut events = Vec::new();
    // For each thread with an unfinished call, whether its start could be parsed.
    let mut begun: HashMap<u32, Result<()>> = HashMap::new();

    for line in trace.lines() {
        let (pid, rest) = line.split_once(' ').with_context(|| line.to_owned())?;
        let (pid, rest) = (pid.parse()?, rest.trim_start());
        if rest.starts_with("+++") || rest.starts_with("---") {
            continue;
        }

        let unfinished = rest.strip_suffix("<unfinished ...>");
        if !rest.starts_with("<... ") {
            let started = call(unfinished.unwrap_or(rest))
                .map(|call| events.push(Event::Started(pid, call)))
                .with_context(|| rest.chars().take(200).collect::<String>());
            begun.insert(pid, started);
        }
        if unfinished.is_some() {
            continue;
        }

        match (begun.remove(&pid), returned(rest)) {
            (Some(Ok(())), value) => events.push(Event::Ended(pid, value.unwrap_or(-1))),
            (Some(Err(unreadable)), Some(_)) => return Err(unreadable),
            (Some(Err(_)), None) | (None, _) => {}
        }
    }
    Ok(events)
}

/// Parses `name(12<\x2f\x78>, "\x61", 1, 0) = 1`, or the start of an unfinished call.
fn call(text: &str) -> Result<Call> {
    let (name, rest) = text.split_once('(').context("no call")?;
    let rest = rest.trim_start_matches(|c: char| c.is_ascii_digit());
    let rest = rest.strip_prefix('<').context("no descriptor")?;
    let (target, rest) = rest.split_once('>').context("no descriptor")?;
    let target = unescaped(target)?;
    let mut bytes = Vec::new();
    let mut args = String::new();
    for (n, part) in rest.split('"').enumerate() {
        if n % 2 == 0 {
            args.push_str(part);
        } else {
            bytes.extend_from_slice(&unescaped(part)?);
        }
    }
    ensure!(!args.contains("..."), "strace truncated the arguments");
    Ok(Call {
        name: name.to_owned(),
        target: String::from_utf8_lossy(&target).into_owned(),
        bytes,
        args,
    })
}

/// Decodes `\x61\x62`. Plain text is returned unchanged.
fn unescaped(text: &str) -> Result<Cow<'_, [u8]>> {
    if !text.starts_with("\\x") {
        return Ok(text.as_bytes().into());
    }
    let digits = text.split("\\x").skip(1);
    let bytes = digits.map(|digits| u8::from_str_radix(digits, 16)).collect::<Result<_, _>>();
    Ok(Cow::Owned(bytes.context("not hexadecimal")?))
}

/// Parses a call's return value, which is -1 for an error. It is `None` if the call did not return.
fn returned(text: &str) -> Option<i64> {
    let (_, value) = text.rsplit_once(" = ")?;
    value.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_interleaved_threads() {
        let trace = r#"7 pwrite64(9<\x2f\x61>, "\x01\x02", 2, 16 <unfinished ...>
12   sendto(4<\x73>, "\x42", 1, MSG_NOSIGNAL, NULL, 0) = 1
7 <... pwrite64 resumed>) = 2
12 +++ exited with 0 +++
7     fdatasync(9<\x2f\x61>) = -1 EIO (Input/output error)
"#;
        let call = |name: &str, target: &str, bytes: &[u8], args: &str| Call {
            name: name.into(),
            target: target.into(),
            bytes: bytes.into(),
            args: args.into(),
        };
        let expected = [
            Event::Started(7, call("pwrite64", "/a", &[1, 2], ", , 2, 16 ")),
            Event::Started(12, call("sendto", "s", &[0x42], ", , 1, MSG_NOSIGNAL, NULL, 0) = 1")),
            Event::Ended(12, 1),
            Event::Ended(7, 2),
            Event::Started(7, call("fdatasync", "/a", &[], ") = -1 EIO (Input/output error)")),
            Event::Ended(7, -1),
        ];
        assert_eq!(events(trace).unwrap(), expected);
        assert!(events("7 write(1<\\x61>, \"\\x61\"..., 900) = 900\n").is_err());
    }

    #[test]
    fn skips_an_unreadable_call_only_if_it_never_returned() {
        for killed in [
            "7 ???( <unfinished ...>\n7 +++ exited with 0 +++\n",
            "7 ???( <unfinished ...>\n7 <... ??? resumed>) = ?\n",
            "7 ???() = ?\n",
            "7 ???( <detached ...>\n",
            "7 write(9, 0x7f10, 8) = ? <unavailable>\n",
            "7 recvfrom(9<\\x61>,  <unfinished ...>) = ?\n",
        ] {
            assert_eq!(events(killed).unwrap(), [], "{killed}");
        }

        for returned in [
            "7 write(9, 0x7f10, 8) = 8\n",
            "7 write(9, 0x7f10, 8) = -1 EBADF (Bad file descriptor)\n",
            "7 write(9, 0x7f10, 8 <unfinished ...>\n7 <... write resumed>) = 8\n",
        ] {
            assert!(events(returned).is_err(), "{returned}");
        }
    }
}
