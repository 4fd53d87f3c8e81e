//! The programs of the Helm chart's pods. The pod templates set the `CHART_` variables.

mod admin;
mod backup;
mod beacon;
mod pod;
mod probes;
mod scale;
mod start;
mod volume;
mod votes;
mod watch;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::ValueEnum;

pub use self::admin::read_committed_members;
use super::system::System;
use super::{exec, log, lossy, parse_number};
use crate::Result;
use crate::tasks::scaling::Phase;

const USAGE: &str = "usage: chart.sh start [RESTORE_OPTION]... | watch | live | \
    ready DNS_CACHE_SECONDS | admin COMMAND... | scale before|after COUNT SECONDS | \
    backup KEEP RETRY_SECONDS";

pub(super) fn run(system: &System<'_>, words: &[OsString]) -> ExitCode {
    dispatch(system, words).unwrap_or_else(|error| {
        log(&format!("error: {error}"));
        ExitCode::FAILURE
    })
}

fn dispatch(system: &System<'_>, words: &[OsString]) -> Result<ExitCode> {
    let text = lossy(words);
    let (name, arguments) = text.split_first().ok_or(USAGE)?;
    match (name.as_str(), arguments) {
        // The chart of 0.4.0 uses the second name if the logs have a volume of their own.
        ("start" | "start-with-log-volume", restore_options) => start::run(system, restore_options),
        ("watch", []) => watch::run(system),
        ("live", []) => Ok(probes::live(system)),
        ("ready", [seconds]) => probes::ready(system, parse_number(seconds)?),
        ("admin", _) => {
            Ok(exec(admin::command(system, &pod::release()?.hosts())?.args(&words[1..])))
        }
        ("scale", [phase, count, seconds]) => {
            let phase = Phase::from_str(phase, false).map_err(|_| USAGE)?;
            scale::run(system, phase, parse_number(count)?, parse_number(seconds)?)
        }
        ("backup", [keep, seconds]) => {
            backup::run(system, parse_number(keep)?, parse_number(seconds)?)
        }
        _ => Err(USAGE.into()),
    }
}
