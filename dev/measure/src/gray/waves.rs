//! Runs trials in waves. All servers of a wave are up before its first measurement starts.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::{self, PipeReader};
use std::path::Path;
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::network::Network;
use harness::process;

use super::scenario::{Load, Scenario};
use super::timeline::join;
use super::trial::{READY, Trial};
use crate::record::Measurements;
use crate::subject::Subject;

const SCENARIOS_PER_WAVE: usize = 7;

/// The time between the faults of two trials, so that their elections do not compete for the CPU.
const STAGGER: Duration = Duration::from_millis(900);

/// Time limit for a trial, including its wait for the rest of the wave.
const DEADLINE: Duration = Duration::from_secs(600);

/// Trials that run at the same time.
pub type Wave = Vec<(&'static Scenario, Subject)>;

/// Groups the trials into waves. The longest scenarios share the first. The others are dealt out in
/// turn, because neighbors in the list tend to need the CPU at the same time.
pub fn plan(scenarios: &[&'static Scenario], subjects: &[Subject]) -> Vec<Wave> {
    let trials = |scenario: &'static Scenario| subjects.iter().map(move |it| (scenario, *it));
    let (mut light, others): (Vec<&Scenario>, Vec<_>) =
        scenarios.iter().copied().partition(|it| it.load == Load::Light);
    light.sort_by_key(|it| Reverse(it.window_s));
    let mut waves = vec![Wave::new(); light.len().div_ceil(SCENARIOS_PER_WAVE)];
    for (index, scenario) in light.into_iter().enumerate() {
        let wave = if index < SCENARIOS_PER_WAVE { 0 } else { 1 + index % (waves.len() - 1) };
        waves[wave].extend(trials(scenario));
    }
    waves.extend(others.into_iter().flat_map(trials).map(|trial| vec![trial]));
    waves
}

/// Returns the result of each trial, in the order of `wave`. The logs remain below `logs`.
pub fn run(wave: &Wave, logs: &Path) -> Result<Vec<Result<Measurements>>> {
    let (start_signal, start_trigger) = io::pipe()?;
    let mut starts = Vec::from_iter((0..).zip(wave));
    // Rookeeper adapts its timeout to recent delays, so it must not run while the JVMs start.
    starts.sort_by_key(|(_, it)| it.1 != Subject::Java);
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for (index, &(scenario, subject)) in starts {
            let folder = logs.join(format!("{}-{subject:?}", scenario.id).to_lowercase());
            let trial =
                Trial { scenario: scenario.id.into(), subject, folder, delay: STAGGER * index };
            let (input, (ready, wait)) = (start_signal.try_clone()?, mpsc::channel());
            threads.push((index, scope.spawn(move || run_process(&trial, input, &ready))));
            // A trial that fails to start closes the channel, and its thread returns the error.
            let _ = wait.recv();
        }
        drop(start_trigger);
        threads.sort_by_key(|it| it.0);
        Ok(threads.into_iter().map(|it| join(it.1)).collect())
    })
}

fn run_process(trial: &Trial, input: PipeReader, ready: &Sender<()>) -> Result<Measurements> {
    if trial.folder.exists() {
        fs::remove_dir_all(&trial.folder)?;
    }
    fs::create_dir_all(&trial.folder)?;
    let log = trial.folder.join("trial.log");
    let mut router = Network::router_command()?;
    router.arg("--gray-trial").arg(serde_json::to_string(trial)?);
    router.stdin(input).stderr(File::create(&log)?);
    let mut figures = String::new();
    let status = process::run_lines(&mut router, DEADLINE, |line| match line {
        READY => _ = ready.send(()),
        _ => line.clone_into(&mut figures),
    })?;
    ensure!(status.success(), "the trial failed; see {}", log.display());
    Ok(serde_json::from_str(&figures)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gray::SCENARIOS;

    #[test]
    fn light_trials_run_beside_their_counterpart_and_others_run_alone() {
        let waves = plan(&Vec::from_iter(SCENARIOS), &[Subject::Java, Subject::Rookeeper]);
        assert_eq!(waves.concat().len(), 2 * SCENARIOS.len());
        for wave in &waves {
            for (scenario, _) in wave {
                match scenario.load {
                    Load::Light => {
                        assert_eq!(wave.iter().filter(|it| it.0.id == scenario.id).count(), 2)
                    }
                    Load::Frequent | Load::Heavy => assert_eq!(wave.len(), 1),
                }
            }
        }
    }
}
